/**
 * Multiranges: ranges of one type that neither overlap nor touch, in their order.
 *
 *   text     {[1,3),[5,9)}   {}
 *   binary   count │ (length, range) …   32 bits each
 *   key      01 key of the range, for each; 00 at the end
 *
 * Not here: operators and functions (functions/multiranges.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, fieldEnd, readI32, shortData, type TypeFacts } from '../base-type.ts'
import { keyString } from '../scratch.ts'
import type { TypeContext } from '../type.ts'
import { youngArray } from '../young-array.ts'
import { emptyRange, type RangeType, SqlRange } from './range.ts'

export class SqlMultirange {
  readonly ranges: readonly SqlRange[]

  constructor(ranges: readonly SqlRange[]) {
    this.ranges = ranges
  }

  /** From the first bound to the last. */
  get span(): SqlRange {
    const { ranges } = this
    return ranges.length === 0 ? emptyRange : new SqlRange(false, ranges[0].lower, ranges[ranges.length - 1].upper)
  }
}

/** Returns the nonempty ranges of a range or multirange. */
export function rangesIn(value: SqlRange | SqlMultirange): readonly SqlRange[] {
  return value instanceof SqlMultirange ? value.ranges : value.empty ? [] : [value]
}

/** A range's text: up to the bracket that closes it, quotes and escapes passed over. */
const written = /[[(](?:\\.|"(?:\\.|[^"\\])*"|[^"\\\])])*[\])]/sy

export class MultirangeType extends BaseType {
  readonly #range: () => RangeType
  #resolved: RangeType | undefined

  /** @param range answers the type of the ranges; asked on first use. */
  constructor(facts: TypeFacts, range: () => RangeType) {
    super(facts, 'bytes')
    this.#range = range
  }

  get range(): RangeType {
    this.#resolved ??= this.#range()
    return this.#resolved
  }

  /** The ranges together: in order, those that overlap or touch made one. */
  make(ranges: readonly SqlRange[]): SqlMultirange {
    const type = this.range
    const out: SqlRange[] = []
    const isSorted = ranges.every((range, i) => i === 0 || type.compare(ranges[i - 1], range) <= 0)
    for (const range of isSorted ? ranges : ranges.toSorted((a, b) => type.compare(a, b))) {
      if (range.empty) continue
      const last = out[out.length - 1]
      if (last !== undefined && (type.overlaps(last, range) || type.touches(last.upper, range.lower)))
        out[out.length - 1] = type.merge(last, range)
      else out.push(range)
    }
    return new SqlMultirange(out)
  }

  parse(text: string, typmod: number, context: TypeContext): SqlMultirange {
    const fail = (detail: string) =>
      new DbError('invalid_text_representation', `malformed multirange literal: "${text}"`, { detail })
    let at = 0
    const next = (): string | undefined => {
      while (/\s/.test(text[at] ?? '')) at++
      return text[at]
    }
    if (next() !== '{') throw fail('Missing left brace.')
    at++
    const ranges: SqlRange[] = []
    for (let first = true; ; first = false) {
      const c = next()
      if (c === undefined) throw fail('Unexpected end of input.')
      if (c === '}' && first) break
      if (/^empty/i.test(text.slice(at, at + 5))) at += 5
      else if (c === '[' || c === '(') {
        written.lastIndex = at
        const range = written.exec(text)
        if (range === null) throw fail('Unexpected end of input.')
        ranges.push(this.range.parse(range[0], typmod, context))
        at = written.lastIndex
      } else throw fail('Expected range start.')
      const after = next()
      if (after === undefined) throw fail('Unexpected end of input.')
      if (after === '}') break
      if (after !== ',') throw fail('Expected comma or end of multirange.')
      at++
    }
    at++
    if (next() !== undefined) throw fail('Junk after closing right brace.')
    return this.make(ranges)
  }

  format({ ranges }: SqlMultirange, context: TypeContext): string {
    return `{${ranges.map((range) => this.range.format(range, context)).join(',')}}`
  }

  encode({ ranges }: SqlMultirange, out: ByteWriter, forClient = false): void {
    out.u32(ranges.length)
    for (const range of ranges) {
      const at = out.length
      out.u32(0)
      this.range.encode(range, out, forClient)
      out.u32At(at, out.length - at - 4)
    }
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): SqlMultirange {
    if (end - start < 4) throw shortData()
    const count = readI32(bytes, start) >>> 0
    const ranges = youngArray<SqlRange>(Math.min(count, (end - start) >> 2))
    for (let i = 0, at = start + 4; i < count; i++) {
      const next = fieldEnd(bytes, at, end)
      ranges[i] = this.range.decode(bytes, at + 4, next, client)
      at = next
    }
    return client === undefined ? new SqlMultirange(ranges) : this.make(ranges)
  }

  override compare({ ranges: a }: SqlMultirange, { ranges: b }: SqlMultirange): number {
    for (let i = 0; i < a.length && i < b.length; i++) {
      const order = this.range.compare(a[i], b[i])
      if (order !== 0) return order
    }
    return a.length - b.length
  }

  override key(value: SqlMultirange): string {
    return keyString(this, value)
  }

  override encodeKey({ ranges }: SqlMultirange, out: ByteWriter): void {
    for (const range of ranges) {
      out.u8(1)
      this.range.encodeKey(range, out)
    }
    out.u8(0)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    let at = start
    while (bytes[at] !== 0) at = this.range.skipKey(bytes, at + 1)
    return at + 1
  }
}
