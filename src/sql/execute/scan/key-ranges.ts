/** Computes the key spans of an index scan from the values of its bounds. */
import { compareBytes } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { prefixEnd, type Span } from '../../../storage/index.ts'
import { rowsEnd } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import type { Eval, Execution } from '../execution.ts'
import type { KeyCodec } from '../tables.ts'

export interface RangeEnd {
  readonly value: Eval
  readonly inclusive: boolean
  /** Of a row comparison: appends the values of the key's further columns. */
  readonly extend?: (x: Execution, key: ByteWriter) => void
}

/** Bounds of an index scan. Values are computed when it opens, from parameters and outer rows. */
export interface IndexRange {
  /** Equality on the first columns. At most one is a list: `list` is its position, its value an array's items. */
  readonly equals: readonly Eval[]
  readonly list: number
  /** Bounds on the next column. */
  readonly lower: RangeEnd | undefined
  readonly upper: RangeEnd | undefined
  /** The next column must not be NULL (a bound implies it). */
  readonly notNull: boolean
  /** Replaces all of the above by disjoint key spans, in order. */
  readonly spans?: (x: Execution) => Span[]
  readonly text: string | undefined
  readonly uses: ReadonlySet<number>
}

export interface KeySpan {
  readonly start: Uint8Array
  readonly end: Uint8Array | undefined
  /** Of a span that is merged with others: the length of the key columns that have an equality. */
  readonly prefixLength?: number
}

/** Among `equals`: the column IS NULL, where a value that is NULL equals nothing. */
export const nullKey = Symbol('null')

export class KeyRanges {
  readonly #options: { readonly range: IndexRange; readonly unique: boolean; readonly merges?: boolean }
  readonly #codec: KeyCodec
  readonly #key = new ByteWriter(64)
  /** Of the span that was made last. */
  #prefixLength = 0

  constructor(
    options: { readonly range: IndexRange; readonly unique: boolean; readonly merges?: boolean },
    codec: KeyCodec,
  ) {
    this.#options = options
    this.#codec = codec
  }

  /** The key of the columns with an equality, which is the whole key of a unique lookup. Undefined if a value is NULL. */
  equalPrefix(x: Execution): Uint8Array | undefined {
    const key = this.#key
    const { equals } = this.#options.range
    this.#codec.start(key)
    for (let i = 0; i < equals.length; i++) {
      const value = equals[i](x)
      if (value === null || value === undefined) return undefined
      this.#codec.write(i, value === nullKey ? null : value, key)
    }
    // Never used again: the transaction keeps it, among what it relies on, locks and writes.
    return key.copy()
  }

  /** Returns the spans in key order. That of a unique lookup has its key as the start. May suspend. */
  spans(x: Execution): KeySpan[] {
    const { range } = this.#options
    if (range.spans !== undefined) return range.spans(x).map(({ start, end }) => ({ start, end }))
    const values: Value[] = []
    for (let i = 0; i < range.equals.length; i++) values.push(range.equals[i](x))
    if (range.list < 0) {
      const span = this.#makeSpan(x, values)
      return span === undefined ? [] : [span]
    }
    const list = values[range.list]
    if (list === null) return []
    const spans: KeySpan[] = []
    for (const item of list.items) {
      values[range.list] = item
      const span = this.#makeSpan(x, values)
      if (span !== undefined) spans.push(this.#options.merges ? { ...span, prefixLength: this.#prefixLength } : span)
    }
    spans.sort((a, b) => compareBytes(a.start, b.start))
    return spans.filter((s, i) => i === 0 || compareBytes(s.start, spans[i - 1].start) !== 0)
  }

  #makeSpan(x: Execution, values: readonly Value[]): KeySpan | undefined {
    const key = this.#key
    this.#codec.start(key)
    for (let i = 0; i < values.length; i++) {
      if (values[i] === null || values[i] === undefined) return undefined
      this.#codec.write(i, values[i] === nullKey ? null : values[i], key)
    }
    const { range } = this.#options
    const prefix = key.copy()
    this.#prefixLength = prefix.length
    if (this.#options.unique) return { start: prefix, end: undefined }
    if (range.lower === undefined && range.upper === undefined && !range.notNull) {
      if (values.length === 0) return { start: marked(prefix, 0), end: rowsEnd(this.#codec.storage) }
      return { start: prefix, end: prefixEnd(prefix) }
    }
    return this.#bounded(x, prefix, values.length)
  }

  #bounded(x: Execution, prefix: Uint8Array, column: number): KeySpan | undefined {
    const { lower, upper } = this.#options.range
    const { descending } = this.#codec.columns[column]
    const low = lower === undefined ? undefined : lower.value(x)
    const high = upper === undefined ? undefined : upper.value(x)
    if (low === null || high === null) return undefined
    const encode = (value: Value, { extend }: RangeEnd): Uint8Array => {
      const key = this.#key
      key.reset()
      key.raw(prefix)
      this.#codec.write(column, value, key)
      extend?.(x, key)
      return key.copy()
    }
    // In a descending column the bounds trade places; NULLs carry another marker, so both ends stay clear of them.
    const [first, last] = descending ? [upper, lower] : [lower, upper]
    const [firstValue, lastValue] = descending ? [high, low] : [low, high]
    let start = marked(prefix, 1)
    let end: Uint8Array | undefined = marked(prefix, 2)
    if (first !== undefined) {
      const at = encode(firstValue, first)
      start = first.inclusive ? at : (prefixEnd(at) ?? at)
    }
    if (last !== undefined) {
      const at = encode(lastValue, last)
      end = last.inclusive ? prefixEnd(at) : at
    }
    if (end !== undefined && compareBytes(start, end) >= 0) return undefined
    return { start, end }
  }
}

function marked(prefix: Uint8Array, marker: number): Uint8Array {
  const out = new Uint8Array(prefix.length + 1)
  out.set(prefix)
  out[prefix.length] = marker
  return out
}
