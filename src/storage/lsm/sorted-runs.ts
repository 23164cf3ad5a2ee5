/**
 * The sorted runs that a read consults, newest first: each table of level 0, then each level. A read within one storage id
 * gets only the runs that may hold it, so its cost does not grow with the flushes of other tables.
 */
import { knobs } from '../../base/index.ts'
import { storageIdBytes } from './key-counts.ts'
import type { LevelTable } from './level-table.ts'
import { type BoundView, compareBounds, firstEndingAfter, SearchKey } from './order.ts'

/** Disjoint tables in key order. Never empty. */
export type SortedRun = readonly LevelTable[]

interface Selection {
  readonly runs: readonly SortedRun[]
  /** Reads until it is made again. Finite while a table that may lack the storage id has not been ruled out. */
  usesLeft: number
}

const lastStorage = 0xffff_ffff

const [start, end] = [new SearchKey(), new SearchKey()]
start.length = end.length = storageIdBytes

/** Returns the storage id of all keys in [from, to), or -1 if they may have several. */
export function storageOfSpan(from: BoundView, to: BoundView | undefined): number {
  if (to === undefined || from.length < storageIdBytes || to.length < storageIdBytes) return -1
  const storage = from.view.getUint32(0)
  const last = to.view.getUint32(0) - (to.length === storageIdBytes ? 1 : 0)
  return last === storage ? storage : -1
}

export class SortedRuns {
  readonly #all: readonly SortedRun[]
  readonly #selections = new Map<number, Selection>()

  constructor([level0, ...sorted]: readonly (readonly LevelTable[])[]) {
    this.#all = [...level0.map((table) => [table]), ...sorted.filter((tables) => tables.length > 0)]
  }

  /** @param storage -1 for any key */
  of(storage: number): readonly SortedRun[] {
    if (storage < 0 || storage === lastStorage || this.#all.length === 0) return this.#all
    const known = this.#selections.get(storage)
    if (known !== undefined && known.usesLeft-- > 0) return known.runs
    if (known === undefined && this.#selections.size >= knobs.maxRunSelections) return this.#all
    const selection = this.#select(storage)
    this.#selections.set(storage, selection)
    return selection.runs
  }

  #select(storage: number): Selection {
    start.view.setUint32(0, storage)
    end.view.setUint32(0, storage + 1)
    const runs: SortedRun[] = []
    let usesLeft = Number.POSITIVE_INFINITY
    for (const tables of this.#all) {
      const first = firstEndingAfter(tables, start.view, 0, start.length)
      let last = first
      while (last < tables.length && compareBounds(tables[last].start, end) < 0) last++
      const holds = last - first === 1 ? tables[first].file.holds(start, end) : last > first
      if (holds === undefined) usesLeft = knobs.provisionalSelectionUses
      if (holds !== false) runs.push(tables.slice(first, last))
    }
    return { runs, usesLeft }
  }
}
