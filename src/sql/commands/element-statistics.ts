/**
 * The most common elements of a table's containers (catalog/elements.ts).
 *
 * Documents are too wide for ANALYZE's reservoir, so they are counted during the scan. The nth row is taken with probability
 * k / n, and weighs n / k (Horvitz and Thompson, 1952). Lossy counting (Manku and Motwani, 2002) bounds the memory.
 */
import { getOrInsert, knobs, probe, type Steps, type Timestamp, YIELD } from '../../base/index.ts'
import { copyOf, hasOutOfLine } from '../../encoding/index.ts'
import { type EntryBatch, slabOf } from '../../storage/index.ts'
import type { ElementStatistics } from '../catalog/descriptors.ts'
import { elementsOf, maxElementLength } from '../catalog/elements.ts'
import { LargeValueReader } from '../execute/large-values.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { CallContext } from '../session/contexts.ts'
import type { Value } from '../types/type.ts'
import { rounded } from './column-statistics.ts'
import type { RowValue } from './index-expressions.ts'

/** Limit: k. The estimates are as precise as those from twice as many rows of equal weight. */
const takenRows = 1500
/** Limit: k times a row's size. */
const takenBytes = 1024 * 1024
/** Limit: a larger row would block the event loop. */
const maxRowBytes = 128 * 1024
const mostCommon = 500
/** Its multiples are spread evenly modulo 1, whatever period the data has. */
const goldenRatio = (Math.sqrt(5) - 1) / 2

class ElementCounts {
  readonly #elements: (value: Value) => readonly string[]
  readonly #counts = new Map<string, { rows: number; weight: number }>()
  /** The occurrences of the elements that were dropped. */
  #dropped = 0

  constructor(elements: (value: Value) => readonly string[]) {
    this.#elements = elements
  }

  add(value: Value, weight: number): void {
    const counts = this.#counts
    for (const element of new Set(this.#elements(value).map((text) => text.slice(0, maxElementLength)))) {
      const count = getOrInsert(counts, element, () => ({ rows: 0, weight: 0 }))
      count.rows++
      count.weight += weight
    }
    if (counts.size <= knobs.maxCountedElements) return
    probe('rareElementsDropped')
    for (let least = 1; counts.size > knobs.maxCountedElements / 2; least *= 2)
      for (const [element, { rows }] of counts) if (rows <= least && counts.delete(element)) this.#dropped += rows
  }

  /** @param rows the number of rows taken, and `weight` their sum */
  finish(rows: number, weight: number): ElementStatistics {
    const all = [...this.#counts]
    // Two occurrences in a sample say little.
    const common = all
      .filter(([, count]) => count.rows > (weight > rows ? 2 : 1))
      .sort(([, a], [, b]) => b.weight - a.weight)
      .slice(0, mostCommon)
    for (const [element] of common) this.#counts.delete(element)
    // Queries ask for an element about as often as it occurs, so the average is over occurrences.
    let [occurrences, pairs] = [this.#dropped, 0]
    for (const count of this.#counts.values()) {
      occurrences += count.rows
      pairs += count.rows * (count.rows - 1)
    }
    return {
      values: common.map(([element]) => element),
      frequencies: common.map(([, count]) => rounded(count.weight / weight)),
      rareFrequency: rounded(pairs / Math.max(1, occurrences * rows)),
    }
  }
}

interface TakenRow {
  readonly key: Uint8Array
  readonly tuple: Uint8Array
  readonly timestamp: Timestamp
  readonly weight: number
}

export class ElementSample {
  readonly #session: CallContext
  readonly #access: TableAccess
  readonly #reader: LargeValueReader
  readonly #counts = new Map<RowValue, ElementCounts>()
  #offered = 0
  #rows = 0
  #weight = 0

  constructor(session: CallContext, access: TableAccess, values: Iterable<RowValue>) {
    this.#session = session
    this.#access = access
    for (const value of values) {
      const elements = elementsOf(value.type, session.types)
      if (elements !== undefined) this.#counts.set(value, new ElementCounts(elements))
    }
    const columns = [...this.#counts.keys()].flatMap((value) => value.columns)
    this.#reader = new LargeValueReader(session.transaction(), session, access, 'snapshot', columns, false)
  }

  *add(batch: EntryBatch): Steps<void> {
    if (this.#counts.size === 0) return
    for (const { key, tuple, timestamp, weight } of this.#take(batch)) {
      if (this.#session.sliceSpent) yield YIELD
      const { bytes, view } = hasOutOfLine(tuple, 0)
        ? yield* this.#reader.assemble(key, tuple, timestamp)
        : slabOf(tuple)
      this.#rows++
      this.#weight += weight
      for (const [{ columns, of }, counts] of this.#counts) {
        const value = of(columns.map((column) => this.#access.read(column, bytes, view, 0)))
        if (value !== null) counts.add(value, weight)
      }
    }
  }

  #take({ count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps }: EntryBatch): TakenRow[] {
    const taken: TakenRow[] = []
    for (let i = 0; i < count; i++) {
      const n = ++this.#offered
      const draw = ((n * goldenRatio) % 1) * n
      if (draw >= takenRows) continue
      const entry = slabs[slab[i]]
      const row = entry.columns?.tuple(valueStart[i]) ?? { slab: entry, start: valueStart[i], end: valueEnd[i] }
      const tuple = copyOf(row.slab.bytes, row.start, row.end)
      let size = tuple.length
      if (hasOutOfLine(tuple, 0)) for (const { length } of this.#reader.wanted(tuple, 0).values()) size += length
      const k = Math.min(takenRows, takenBytes / size)
      if (draw >= k || size > maxRowBytes) continue
      const key = copyOf(entry.bytes, keyStart[i], keyEnd[i])
      taken.push({ key, tuple, timestamp: timestamps[i], weight: Math.max(1, n / k) })
    }
    return taken
  }

  /** Call it once for each value, after the last batch. */
  statisticsOf(value: RowValue): ElementStatistics | undefined {
    return this.#rows === 0 ? undefined : this.#counts.get(value)?.finish(this.#rows, this.#weight)
  }
}
