/** The distribution of one column, from its values in ANALYZE's sample. */

import { knobs, type Steps, YIELD } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { ColumnStatistics } from '../catalog/descriptors.ts'
import { hasKeys, hasPart } from '../catalog/stored-constants.ts'
import { KeySort } from '../execute/operators/incremental-sort.ts'
import { BytesKey } from '../execute/operators/sort-keys.ts'
import type { CatalogAccess, Waiting } from '../session/contexts.ts'
import { byteaOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { plainContext, type Type, type Value } from '../types/type.ts'

const buckets = 100

/** Shortens a frequency's JSON. */
export function rounded(frequency: number): number {
  return Number(frequency.toPrecision(7))
}

/** Stands for a wide value, which is not compared with others: it counts as the only one of its kind. */
export class WideValue {
  readonly bytes: number

  constructor(bytes: number) {
    this.bytes = bytes
  }
}

/** The distinct values that are neither NULL nor wide, in order if the type has one, with the number of their occurrences. */
interface Groups {
  readonly size: number
  readonly counts: Int32Array
  value(group: number): Value
}

/** Calls `visit` with 0 to `count` - 1, and yields whenever the time slice is over. */
export function* inSlices(session: Waiting, count: number, visit: (i: number) => unknown): Steps<void> {
  for (let from = 0; from < count; from += knobs.analyzeSliceValues) {
    if (session.sliceSpent) yield YIELD
    visitRange(from, Math.min(count, from + knobs.analyzeSliceValues), visit)
  }
}

function visitRange(from: number, to: number, visit: (i: number) => unknown): void {
  for (let i = from; i < to; i++) visit(i)
}

/** Groups values by sorting their index keys as bytes. So each is decoded once, and none stays on the heap. */
class Grouping {
  readonly #type: Type
  readonly #isOrdered: boolean
  /** Limit: the sample's size times that of a value that is not wide. */
  readonly #keys = new ByteWriter(1024)
  /** By key: its row, and its start in `#keys`. */
  readonly #rows: Int32Array
  readonly #bounds: Int32Array
  #count = 0

  constructor(sampled: number, type: Type, isOrdered: boolean) {
    this.#type = type
    this.#isOrdered = isOrdered
    this.#rows = new Int32Array(sampled)
    this.#bounds = new Int32Array(sampled + 1)
  }

  add(row: number, value: Value): void {
    if (this.#isOrdered) this.#type.encodeKey(value, this.#keys)
    else this.#keys.utf8(String(this.#type.key(value)))
    this.#rows[this.#count++] = row
    this.#bounds[this.#count] = this.#keys.length
  }

  *finish(session: Waiting, valueAt: (row: number) => Value): Steps<Groups> {
    const [count, rows, bounds] = [this.#count, this.#rows, this.#bounds]
    const type = builtinType(byteaOid)
    const bytes = { type, slabs: [this.#keys.slab], starts: bounds, ends: bounds.subarray(1) }
    const key = new BytesKey({ bytes, nulls: undefined }, { type, descending: false, nullsFirst: false })
    const sort = new KeySort(count, [key])
    const slice = {
      get spent(): boolean {
        return session.sliceSpent
      },
    }
    while (sort.step(slice) === YIELD) yield YIELD
    const order = Int32Array.from(sort.order)
    const counts = new Int32Array(count)
    let size = 0
    yield* inSlices(session, count, (i) => {
      if (size === 0 || key.compare(order[size - 1], order[i]) !== 0) order[size++] = order[i]
      counts[size - 1]++
    })
    return { size, counts, value: (group) => valueAt(rows[order[group]]) }
  }
}

/** Returns the bounds of buckets with equally many values. A group counts for at most 1,000, and a common one for none. */
function bucketBounds({ size, counts, value }: Groups, common: readonly number[]): Value[] {
  const weights = counts.slice(0, size)
  for (const group of common) weights[group] = 0
  let total = 0
  for (let group = 0; group < size; group++) total += weights[group] = Math.min(weights[group], 1000)
  if (total < 2) return []
  const last = Math.min(buckets, total - 1)
  const bounds: Value[] = []
  for (let group = 0, end = weights[0]; bounds.length <= last;) {
    if (Math.floor((bounds.length * (total - 1)) / last) < end) bounds.push(value(group))
    else end += weights[++group]
  }
  return bounds
}

/**
 * @param valueAt decodes the column in a row of the sample, which has `sampled` rows
 * @param total the table's row count
 * @param mostCommon the number of values to list. A column with up to twice as many lists all, and needs no histogram
 */
export function* columnStatistics(
  session: Waiting & CatalogAccess,
  valueAt: (row: number) => Value,
  sampled: number,
  total: number,
  type: Type,
  mostCommon = 100,
): Steps<ColumnStatistics> {
  const plain = plainContext(session.types)
  const text = (v: Value): string => type.format(v, plain)
  // Rows can be compared only up to their first field without an order.
  const isOrdered = !hasPart(session.types.types, type.oid, (part) => !part.ordered)
  const grouping = hasKeys(session.types.types, type.oid) ? new Grouping(sampled, type, isOrdered) : undefined
  let [n, narrow, widths] = [0, 0, 0]
  yield* inSlices(session, sampled, (row) => {
    const value = valueAt(row)
    if (value === null) return
    if (n++ < 100 && type.hashable) widths += value instanceof WideValue ? value.bytes : text(value).length
    if (value instanceof WideValue) return
    narrow++
    grouping?.add(row, value)
  })
  const nullFraction = sampled === 0 ? 0 : 1 - n / sampled
  if (n === 0 || grouping === undefined)
    return {
      nullFraction,
      averageWidth: 0,
      distinct: 0,
      commonValues: [],
      commonFrequencies: [],
      histogram: [],
      correlation: 0,
    }
  const groups = yield* grouping.finish(session, valueAt)
  const { counts } = groups
  const d = groups.size + n - narrow
  let once = n - narrow
  const hasFew = d <= 2 * mostCommon
  const frequent: number[] = []
  yield* inSlices(session, groups.size, (group) => {
    if (counts[group] === 1) once++
    else if (hasFew || counts[group] > (n / d) * 1.25) frequent.push(group)
  })
  // Haas and Stokes' Duj1 estimator, as PostgreSQL's; a column without repetition counts as unique.
  const estimate = once === n ? total * (1 - nullFraction) : (n * d) / (n - once + (once * n) / Math.max(1, total))
  const distinct = estimate > 0.1 * total ? -Math.min(1, estimate / Math.max(1, total)) : Math.round(estimate)
  const common = frequent.sort((a, b) => counts[b] - counts[a]).slice(0, hasFew ? d : mostCommon)
  if (session.sliceSpent) yield YIELD
  return {
    nullFraction,
    averageWidth: Math.round(widths / Math.min(100, n)),
    distinct,
    commonValues: common.map((group) => text(groups.value(group))),
    commonFrequencies: common.map((group) => rounded(counts[group] / sampled)),
    histogram: isOrdered ? bucketBounds(groups, common).map(text) : [],
    correlation: 0,
  }
}
