/** Turns the conditions on a quorum table into the keys or spans to read. The scan tests all conditions again. */
import { sameBytes } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { indexSpace, maxIndexedBytes, partitionKey, startTable, tokenKey } from '../../replication/quorum/index.ts'
import type { Eval, Execution } from '../../sql/execute/execution.ts'
import { type KeyCodec, present } from '../../sql/execute/tables.ts'
import type { Value } from '../../sql/types/type.ts'
import { compareKeys, prefixEnd } from '../../storage/index.ts'
import type { RowCodec } from './row-codec.ts'
import type { RowSpan } from './row-reader.ts'

export interface End {
  readonly value: Eval
  readonly inclusive: boolean
}

/** Equalities or lists on the first columns of a key, then a range on the next. */
export interface KeySearch {
  readonly equals: readonly { readonly value: Eval; readonly list: boolean }[]
  readonly lower: End | undefined
  readonly upper: End | undefined
}

/** Returns each combination of the values that the equalities allow. */
function combinations(x: Execution, { equals }: KeySearch): Value[][] {
  let rows: Value[][] = [[]]
  for (const { value, list } of equals) {
    const given = value(x)
    if (given === null) return []
    if (!list) for (const row of rows) row.push(given)
    else {
      const items = (given.items as Value[]).filter((item) => item !== null)
      x.grow(64 * rows.length * items.length)
      rows = rows.flatMap((row) => items.map((item) => [...row, item]))
    }
  }
  return rows
}

function distinct<T>(items: T[], keyOf: (item: T) => Uint8Array): T[] {
  if (items.length < 2) return items
  items.sort((a, b) => compareKeys(keyOf(a), keyOf(b)))
  return items.filter((item, i) => i === 0 || !sameBytes(keyOf(item), keyOf(items[i - 1])))
}

/** For a search with an equality on every key column. */
export function rowKeys(x: Execution, codec: RowCodec, search: KeySearch): Uint8Array[] {
  return distinct(
    combinations(x, search).map((values) => codec.rowKey(values)),
    (key) => key,
  )
}

/** Returns the span of the keys that continue `prefix` with a non-NULL value within the bounds. */
function boundedSpan(
  x: Execution,
  prefix: Uint8Array,
  codec: KeyCodec,
  column: number,
  { lower, upper }: KeySearch,
): RowSpan | undefined {
  const extended = (write: (out: ByteWriter) => void): Uint8Array => {
    const out = new ByteWriter(prefix.length + 16)
    out.raw(prefix)
    write(out)
    return out.copy()
  }
  const ends = codec.columns[column].descending ? [upper, lower] : [lower, upper]
  const [start, end] = ends.map((bound, isEnd) => {
    if (bound === undefined) return extended((out) => out.u8(present + isEnd))
    const value = bound.value(x)
    if (value === null) return undefined
    const key = extended((out) => codec.write(column, value, out))
    return bound.inclusive === (isEnd === 1) ? prefixEnd(key) : key
  })
  return start && end && compareKeys(start, end) < 0 ? { start, end } : undefined
}

/** For a search that fixes the partition key and leaves some clustering columns open. */
export function partitionSpans(x: Execution, codec: RowCodec, search: KeySearch): RowSpan[] {
  const spans = combinations(x, search).flatMap((values) => {
    const span = boundedSpan(x, codec.prefix(values), codec.key, values.length, search)
    return span ? { ...span, partition: partitionKey(codec.prefix(values.slice(0, codec.table.partitionColumns))) } : []
  })
  return distinct(spans, ({ start }) => start)
}

/** For a search on token(), or none. The bounds count as inclusive. */
export function tokenSpans(x: Execution, { table }: RowCodec, { lower, upper }: KeySearch): RowSpan[] {
  const [low, high] = [lower === undefined ? 0 : lower.value(x), upper === undefined ? 2 ** 32 : upper.value(x)]
  if (low === null || high === null || low > high || high < 0 || low > 0xffff_ffff) return []
  const key = (token: number): Uint8Array => tokenKey(table.replicas, table.descriptor.storage, Math.max(0, token))
  return [{ start: key(Number(low)), end: key(Number(high) + 1) }]
}

/** Index entries hold only the first bytes of a value, so longer bounds are widened. */
export function indexSpans(
  x: Execution,
  replicas: number,
  index: number,
  codec: KeyCodec,
  search: KeySearch,
): RowSpan[] {
  const prefix = startTable(new ByteWriter(16), indexSpace, replicas, index).copy()
  const exactly = (value: Value): KeySearch => {
    const end = { value: () => value, inclusive: true }
    return { equals: [], lower: end, upper: end }
  }
  const searches = search.equals.length === 0 ? [search] : combinations(x, search).map(([value]) => exactly(value))
  const limit = prefix.length + maxIndexedBytes
  return searches
    .flatMap((one) => boundedSpan(x, prefix, codec, 0, one) ?? [])
    .map(({ start, end }) => ({
      start: start.length > limit ? start.subarray(0, limit) : start,
      end: end.length > limit ? prefixEnd(end.subarray(0, limit))! : end,
    }))
}
