/**
 * Moves rows into column blocks early when scans would take them by column: from the memtable by a flush, and from SSTables of
 * earlier formats by a rewrite. Each row that such a scan gets as a tuple earns the rewrite of one entry.
 */
import { knobs, probe } from '../../../base/index.ts'
import type { LevelTable } from '../level-table.ts'
import { type Pick, pickRewrite } from './pick.ts'

/** Limit: the storage ids whose credit is kept. */
const maxStorages = 1024

export class ColumnConversions {
  #memtableCredit = 0
  /** By storage id. */
  readonly #credits = new Map<number, number>()
  #sinceCheck = 0

  /** Returns whether the rows have earned the flush of a memtable with so many entries, and then spends the credit. */
  earnsFlush(rows: number, entries: number): boolean {
    this.#memtableCredit += rows
    if (this.#memtableCredit < Math.max(entries * knobs.columnFlushShare, knobs.columnFlushTuples)) return false
    this.#memtableCredit = 0
    probe('columnConversion')
    return true
  }

  /** Returns whether it is time to ask for work. */
  earn(storage: number, rows: number): boolean {
    if (this.#credits.size === maxStorages) this.#credits.clear()
    this.#credits.set(storage, (this.#credits.get(storage) ?? 0) + rows)
    this.#sinceCheck += rows
    if (this.#sinceCheck < knobs.readCompactionKeys) return false
    this.#sinceCheck = 0
    return true
  }

  /** Returns a rewrite that has been earned, and spends the credit. Cold SSTables stay where they are. */
  pick(levels: readonly (readonly LevelTable[])[]): Pick | undefined {
    for (const [storage, credit] of this.#credits) {
      if (credit < knobs.readCompactionKeys) continue
      const isDue = ({ file }: LevelTable): boolean =>
        !file.hasShapes && file.coldObject === undefined && (file.keyCounts?.get(storage) ?? 0) >= knobs.columnBlockRows
      const level = levels.findIndex((tables) => tables.some(isDue))
      if (level < 0) {
        this.#credits.delete(storage)
        continue
      }
      const metas = levels.map((tables) => tables.map(({ meta }) => meta))
      const pick = pickRewrite(metas, level, levels[level].find(isDue)!.meta)
      const cost = [...pick.upper, ...pick.lower].reduce((sum, { entries }) => sum + entries, 0)
      if (cost > credit) continue
      this.#credits.set(storage, credit - cost)
      probe('columnConversion')
      return pick
    }
    return undefined
  }
}
