/**
 * A best-first walk over the cells of a vector index (cells.ts), with a stopping rule that adapts to the data: a set of nearest
 * entries stands once the walk has read a multiple of the entries that it took to find the last of them. So it stops early where
 * the nearest cells hold the nearest entries, and reads on where they are scattered.
 */
import { END, heapPop, heapPush, heapReplaceTop, knobs, ROW, WAIT, YIELD } from '../../../base/index.ts'
import { type EntryBatch, prefixSpan } from '../../../storage/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { RowKeys, rowKeyOf } from '../../execute/scan/key-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { checkSame } from '../../functions/extensions/float-vector.ts'
import { halfvecOid } from '../../types/oids.ts'
import type { Steps } from '../distance-scan.ts'
import { childCell, childrenMark, fullCell, KnownCells, metricOf, rootCell, type Vector } from './cells.ts'
import { StoredDistance } from './stored-distance.ts'

interface OpenCell {
  readonly key: Uint8Array
  readonly remoteness: number
}

const isMorePromising = (a: OpenCell, b: OpenCell): boolean => a.remoteness < b.remoteness

/** By access method: the setting of the search effort, and its default. */
const efforts: Readonly<Record<string, readonly [setting: string, usual: number]>> = {
  hnsw: ['hnsw.ef_search', 40],
  ivfflat: ['ivfflat.probes', 1],
}

/** Estimate: at the default effort, a recall of 0.99 needs at least this many entries. */
const minEntries = 512
/** Estimate: and needs a set of this size to stand. */
const minWatched = 20
/** Limit: the entries read for recall at the default effort, since data without clusters would need them all. */
const maxEntries = 32_768
/** Limit: further entries for each one taken. */
const maxEntriesPerTaken = 64
/** Estimate: the largest inner products belong to the outliers of a cell, which its centroid predicts less well. */
const productEffort = 2
/** Estimate: the memory of an entry. */
const entryBytes = 64

export class CellSearch {
  /** By entry, and Infinity once it is released. Entries are numbered as they are read. */
  readonly distances: number[] = []
  readonly #cells: OpenCell[] = []
  readonly #keys = new RowKeys()
  readonly #isFarther = (a: number, b: number): boolean => this.distances[a] > this.distances[b]
  /** A binary heap of the cells to visit. */
  readonly #open: OpenCell[]
  readonly #x: Execution
  readonly #storage: number
  readonly #vectorBytes: number
  readonly #distance: StoredDistance
  /** Throws if the query has other dimensions than the index. */
  readonly #check: () => void
  /** Relative to the default. */
  readonly #effort: number
  /** While a round reads, a binary heap with the farthest of its entries on top. */
  #nearest: number[] = []
  #taken = 0
  #memory = 0

  constructor(x: Execution, { info, codec }: IndexAccess, query: Vector) {
    const [setting, usual] = efforts[info.method]
    this.#x = x
    this.#storage = codec.storage
    this.#vectorBytes = 4 * info.columns[0].typmod
    const [{ typmod, type }] = info.columns
    const indexed = query.length === typmod ? query : new Float32Array(typmod)
    this.#check = () => checkSame(query, indexed, type === halfvecOid ? 'halfvec' : 'vector')
    this.#distance = new StoredDistance(metricOf(info), indexed)
    this.#effort = (x.session.numberSetting(setting) / usual) * (metricOf(info) === 'product' ? productEffort : 1)
    this.#open = [{ key: rootCell(codec.storage), remoteness: 0 }]
  }

  /** The entries read so far. */
  get count(): number {
    return this.distances.length
  }

  /** Returns the next nearest entries in order: at least `wanted`, unless the index has no more. It releases the previous ones. */
  *takeNearest(wanted: number): Steps<number[]> {
    const { distances } = this
    const effort = this.#effort
    const size = Math.max(wanted, Math.ceil(minWatched * Math.sqrt(effort)))
    const most = effort * (maxEntries + maxEntriesPerTaken * (this.#taken + size))
    for (const entry of this.#nearest) distances[entry] = Number.POSITIVE_INFINITY
    const nearest: number[] = (this.#nearest = [])
    let target = Math.max(effort * minEntries, this.#taken + size)
    for (let entry = 0; ; entry++) {
      while (entry === distances.length && entry < target && this.#open.length > 0) yield* this.#visitNext(target)
      if (entry === distances.length) break
      if ((entry & 0x3fff) === 0x3fff && this.#x.spent) yield YIELD
      const isFull = nearest.length === size
      if (distances[entry] >= (isFull ? distances[nearest[0]] : Number.POSITIVE_INFINITY)) continue
      if (isFull) heapReplaceTop(nearest, entry, this.#isFarther, undefined)
      else heapPush(nearest, entry, this.#isFarther)
      target = Math.max(target, Math.min(most, (1 + Math.sqrt(effort)) * entry))
    }
    this.#taken += nearest.length
    return nearest.sort((a, b) => distances[a] - distances[b])
  }

  *#visitNext(target: number): Steps {
    const x = this.#x
    const cell = heapPop(this.#open, isMorePromising)!
    if (this.#want(cell)) {
      // A remote cell is fetched together with the next ones.
      const count = Math.ceil((8 * Math.max(target - this.count, this.count)) / fullCell)
      for (const later of this.#open.toSorted((a, b) => a.remoteness - b.remoteness).slice(0, count)) this.#want(later)
    }
    const before = this.count
    const openBefore = this.#open.length
    const cursor = x.tx.cursor(prefixSpan(cell.key))
    try {
      for (let step = cursor.next(fullCell); step !== END; step = cursor.next(fullCell)) {
        if (step === ROW) this.#read(cell, cursor.batch)
        else x.blocker = cursor
        if (step === WAIT) yield WAIT
        else if (x.spent) yield YIELD
      }
    } finally {
      cursor.close()
    }
    const added = this.count - before
    this.#memory += added * entryBytes
    x.grow(added * entryBytes)
    if (added > (this.#open.length > openBefore ? 0 : fullCell)) this.#wear(cell)
  }

  #want({ key }: OpenCell): boolean {
    return this.#x.tx.want({ span: prefixSpan(key), limit: knobs.prefetchWindowRows })
  }

  #read(cell: OpenCell, { slabs, slab, keyStart, valueStart, valueEnd, count }: EntryBatch): void {
    this.#check()
    for (let i = 0; i < count; i++) {
      const { bytes, view } = slabs[slab[i]]
      if (bytes[keyStart[i] + cell.key.length] === childrenMark) {
        for (let at = valueStart[i], child = 0; at < valueEnd[i]; at += this.#vectorBytes, child++) {
          const remoteness = this.#distance.toCentroid(view, at)
          heapPush(this.#open, { key: childCell(cell.key, child), remoteness }, isMorePromising)
        }
        continue
      }
      this.#cells.push(cell)
      this.#keys.add(bytes, valueStart[i] + this.#vectorBytes, valueEnd[i])
      this.distances.push(this.#distance.toEntry(view, valueStart[i]))
    }
  }

  rowKey(table: number, entry: number): Uint8Array {
    const keys = this.#keys
    return rowKeyOf(table, keys.bytes, keys.startOf(entry), keys.startOf(entry + 1))
  }

  noteStale(entry: number): void {
    this.#wear(this.#cells[entry])
  }

  #wear({ key }: OpenCell): void {
    this.#x.session.service(KnownCells).wear(this.#storage, key)
  }

  close(): void {
    this.#x.shrink(this.#memory)
  }
}
