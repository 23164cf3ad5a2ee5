/**
 * The loops over the numbers of a column block. They read the rows `places[from]` to `places[to - 1]`.
 *
 * Adjacent rows are first widened by a native copy, which waits for many cache lines at once. Other rows are gathered.
 */
import type { NumberColumn, StringColumn } from '../../../storage/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import { touched } from './string-table.ts'

const widened = new Int32Array(batchCapacity)

/** Estimate: so many values of a column share a cache line. */
const valuesPerLine = 16
/** Estimate: fewer rows lie in about the line that `prefetchRow` has read. */
const minPrefetchedRows = 4

/** Reads a row's value or its place, so that the processor waits for those of many blocks at once. */
export function prefetchRow(column: NumberColumn | StringColumn, row: number): void {
  const array = column.isNumbers ? column.values : (column.codes ?? column.bounds)
  if (array !== undefined) touched[0] = array[row]
}

/** Reads about one value in each cache line, so that the processor waits for all lines at once. */
function prefetch(values: ArrayLike<number>, places: Int32Array, from: number, to: number): void {
  if (to - from < minPrefetchedRows) return
  const step = 1 + (((valuesPerLine * (to - from)) / values.length) | 0)
  let sum = 0
  for (let i = from; i < to; i += step) sum ^= values[places[i]]
  touched[0] = sum
}

export function blockNumbers(
  { values, base }: NumberColumn,
  places: Int32Array,
  from: number,
  to: number,
  areAdjacent: boolean,
  out: Float64Array,
): void {
  if (values === undefined) out.fill(base, from, to)
  else if (areAdjacent && base === 0) out.set(values.subarray(places[from], places[to - 1] + 1), from)
  else if (areAdjacent) {
    widened.set(values.subarray(places[from], places[to - 1] + 1), from)
    for (let i = from; i < to; i++) out[i] = base + (widened[i] >>> 0)
  } else {
    prefetch(values, places, from, to)
    // Each width has a loop of its own, so that V8 sees one kind of array in it. Doubles have no base.
    if (values instanceof Uint8Array) for (let i = from; i < to; i++) out[i] = base + values[places[i]]
    else if (values instanceof Uint16Array) for (let i = from; i < to; i++) out[i] = base + values[places[i]]
    else if (values instanceof Uint32Array) for (let i = from; i < to; i++) out[i] = base + values[places[i]]
    else for (let i = from; i < to; i++) out[i] = values[places[i]]
  }
}

/** Appends the `rows` whose values lie within the bounds to `kept`, and returns its new count. */
export function keepWithin(
  { values, nulls, base, min, max }: NumberColumn,
  low: number,
  high: number,
  places: Int32Array,
  rows: Int32Array,
  from: number,
  to: number,
  areAdjacent: boolean,
  kept: Int32Array,
  count: number,
): number {
  const least = Math.max(low, min) - base
  const most = Math.min(high, max) - base
  let n = count
  if (nulls === undefined && (values === undefined || (min >= low && max <= high))) {
    kept.set(rows.subarray(from, to), n)
    return n + to - from
  }
  if (nulls !== undefined || values instanceof Float64Array || max - min >= 2 ** 30) {
    for (let i = from; i < to; i++) {
      const value = values === undefined ? 0 : values[places[i]]
      kept[n] = rows[i]
      n += +(value >= least) & +(value <= most) & (nulls === undefined ? 1 : 1 - nulls[places[i]])
    }
    return n
  }
  if (areAdjacent) {
    widened.set(values!.subarray(places[from], places[to - 1] + 1))
    return keepWidened(to - from, least | 0, (most - least) | 0, rows[from], kept, n)
  }
  prefetch(values!, places, from, to)
  for (let i = from, first = least | 0, width = (most - least) | 0; i < to; i++) {
    const offset = (values![places[i]] - first) | 0
    kept[n] = rows[i]
    n = (n + (~(offset | (width - offset)) >>> 31)) | 0
  }
  return n
}

function keepWidened(size: number, first: number, width: number, row: number, kept: Int32Array, count: number): number {
  let n = count
  for (let i = 0; i < size; i++) {
    const offset = (widened[i] - first) | 0
    kept[n] = (row + i) | 0
    n = (n + (~(offset | (width - offset)) >>> 31)) | 0
  }
  return n
}
