/**
 * Read-triggered compaction, as in LevelDB and Pebble. After scattered updates, a scan merges several sorted runs key by key,
 * at several times the cost of reading one. Each key that a scan finds shadowed earns its storage id the rewrite of one entry,
 * so these compactions never do more work than the scans have wasted.
 */
import { knobs, probe, storageOfKey } from '../../../base/index.ts'
import type { TableMeta } from '../sstable/table-meta.ts'
import { type Levels, overlapping, type Pick } from './pick.ts'

/** Limit: the storage ids whose credit is kept. */
const maxStorages = 1024
/** Estimate: with fewer tombstones among its entries, scans gain little from a merge. */
const minDeletedShare = 1 / 8

export class ReadCompactions {
  readonly #credits = new Map<number, number>()
  #sinceCheck = 0

  /** Returns whether it is time to ask for work. */
  earn(storage: number, keys: number): boolean {
    if (keys === 0) return false
    if (this.#credits.size === maxStorages) this.#credits.clear()
    this.#credits.set(storage, (this.#credits.get(storage) ?? 0) + keys)
    this.#sinceCheck += keys
    if (this.#sinceCheck < knobs.readCompactionKeys) return false
    this.#sinceCheck = 0
    return true
  }

  /** Returns a merge that has been earned, and spends the credit. */
  pick(levels: Levels): Pick | undefined {
    for (const [storage, credit] of this.#credits) {
      const pick = credit < knobs.readCompactionKeys ? undefined : nextMerge(levels, storage)
      if (
        pick &&
        this.#spend(
          storage,
          [...pick.upper, ...pick.lower].reduce((sum, { entries }) => sum + entries, 0),
        )
      )
        return pick
    }
    return undefined
  }

  /** The same for a flush of the memtable, once the storage's SSTables are merged. */
  picksFlush(levels: Levels, storage: number, entries: number): boolean {
    return nextMerge(levels, storage) === undefined && this.#spend(storage, Math.max(entries, knobs.readCompactionKeys))
  }

  #spend(storage: number, entries: number): boolean {
    const left = this.#credits.get(storage)! - entries
    if (left < 0) return false
    probe('readCompaction')
    this.#credits.set(storage, left)
    return true
  }
}

/** The credit with which VACUUM has the storage's next merge done, if tombstones are a large enough share of it. */
export function creditOfDeletions(levels: Levels, storage: number): number {
  const upper = nextMerge(levels, storage)?.upper ?? []
  return upper.reduce((sum, { deletions }) => sum + deletions, 0) / minDeletedShare
}

/** Merges the newest SSTable of the storage that lies above another one into the next level that it overlaps. */
function nextMerge(levels: Levels, storage: number): Pick | undefined {
  const mayHold = ({ start, end }: TableMeta): boolean => storageOfKey(start) <= storage && storage <= storageOfKey(end)
  for (const [level, tables] of levels.entries())
    for (const table of tables.filter(mayHold)) {
      const upper = level === 0 ? tables : [table]
      const beneath = levels.map((others, at) => (at > level ? overlapping(others, upper) : []))
      if (upper.length === 1 && !beneath.some((lower) => lower.some(mayHold))) continue
      const outputLevel = Math.max(
        1,
        beneath.findIndex((lower) => lower.length > 0),
      )
      return { level, outputLevel, upper, lower: beneath[outputLevel], move: false }
    }
  return undefined
}
