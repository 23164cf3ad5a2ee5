/**
 * Index-only scans: turns an index entry into a row tuple that has the columns in use, so the row itself is not fetched.
 * The tuple's other columns are NULL, and their bytes are arbitrary.
 *
 *   key     storage id │ marker, column │ marker, column │ …        value   marker, column │ …
 *                        the index's columns                                the row's key
 *
 * An entry is there for as long as its row has these values, version by version, so that it is seen when the row is.
 *
 * Not here: types whose keys do not give the value back (numeric loses its scale, char(n) its blanks), descending
 * columns of variable length.
 */

import { type ByteWriter, columnWidths, type RowLayout, type Words, writeFixed } from '../../../encoding/index.ts'
import {
  boolOid,
  dateOid,
  int2Oid,
  int4Oid,
  int8Oid,
  nameOid,
  oidOid,
  textOid,
  timestampOid,
  timestamptzOid,
  uuidOid,
  varcharOid,
} from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { firstCell, hasIncluded, nullLength, suffixStart } from '../included-columns.ts'
import { type IndexAccess, type KeyColumn, present, type TableAccess } from '../tables.ts'

/** How a type's key bytes differ from its binary form: the sign bit is flipped, a NUL follows, not at all. */
const forms = new Map<number, 'signed' | 'ended' | 'same'>([
  [int2Oid, 'signed'],
  [int4Oid, 'signed'],
  [int8Oid, 'signed'],
  [dateOid, 'signed'],
  [timestampOid, 'signed'],
  [timestamptzOid, 'signed'],
  [textOid, 'ended'],
  [varcharOid, 'ended'],
  [nameOid, 'ended'],
  [boolOid, 'same'],
  [uuidOid, 'same'],
  [oidOid, 'same'],
])

interface Part {
  readonly type: Type
  readonly form: 'signed' | 'ended' | 'same' | undefined
  /** In the table's current layout, or -1 if the column is skipped. */
  readonly position: number
  /** Inverts the bytes of a descending column. */
  readonly mask: number
  /** The bytes of a variable-width value in the current entry. */
  start: number
  end: number
}

export class EntryReader {
  readonly #layout: RowLayout
  readonly #key: readonly Part[]
  readonly #value: readonly Part[]
  /** Empty unless an INCLUDE column is read. */
  readonly #included: readonly Part[]
  /** The variable-width columns in use, in the layout's order. */
  readonly #variable: readonly Part[]

  private constructor(layout: RowLayout, key: readonly Part[], value: readonly Part[], included: readonly Part[]) {
    this.#layout = layout
    this.#key = key
    this.#value = value
    this.#included = included
    this.#variable = [...key, ...value, ...included]
      .filter(({ position }) => position >= 0 && layout.kinds[position] === 'bytes')
      .sort((a, b) => a.position - b.position)
  }

  /** Returns undefined unless the entries hold all these columns. Pseudo columns are ignored. */
  static make(access: TableAccess, index: IndexAccess, wanted: Iterable<number>): EntryReader | undefined {
    if (!index.ordered) return undefined
    const missing = new Set([...wanted].filter((column) => column > 0))
    const take = (column: number): number => (missing.delete(column) ? access.positions[column - 1] : -1)
    const parts = (columns: readonly KeyColumn[], numbers: readonly number[]): Part[] => {
      const out: Part[] = []
      for (const [i, { type, descending }] of columns.entries()) {
        const form = type.fold === undefined ? forms.get(type.oid) : undefined
        // The end of an inverted value is known only from its type's length.
        if (descending && form !== 'signed') break
        out.push({ type, form, position: form ? take(numbers[i]) : -1, mask: descending ? 0xff : 0, start: 0, end: 0 })
      }
      return out.slice(0, out.findLastIndex(({ position }) => position >= 0) + 1)
    }
    const key = parts(
      index.codec.columns,
      index.info.columns.map((c) => (c.pivots === undefined ? c.column : 0)),
    )
    const value = parts(access.key.columns, access.keyColumns)
    const included = (missing.size === 0 ? [] : index.info.include).map(
      (n): Part => ({ type: access.types[n - 1], form: undefined, position: take(n), mask: 0, start: 0, end: 0 }),
    )
    return missing.size > 0 ? undefined : new EntryReader(access.current, key, value, included)
  }

  /** Whether the entry whose value begins at `value` has the INCLUDE columns in use. */
  covers(bytes: Uint8Array, value: number): boolean {
    return this.#included.length === 0 || hasIncluded(bytes, value)
  }

  /** Appends the tuple of an entry that it covers. `key` and `value` are positions in their arrays. */
  writeTuple(keys: Uint8Array, key: number, values: Words, value: number, out: ByteWriter): void {
    const layout = this.#layout
    const tuple = out.length
    out.reserve(layout.variableStart)
    const { buffer } = out
    buffer[tuple] = layout.id >>> 8
    buffer[tuple + 1] = layout.id
    for (let at = tuple + 2; at < tuple + layout.bitmapEnd; at++) buffer[at] = 0xff
    out.length += layout.variableStart
    this.#readKey(this.#key, keys, key + 4, out.buffer, tuple)
    this.#readKey(this.#value, values.bytes, suffixStart(values.bytes, value), out.buffer, tuple)
    this.#readIncluded(values, value + firstCell, out.buffer, tuple)
    const variable = this.#variable
    for (let i = 0, base = out.length; i < variable.length; i++) {
      const part = variable[i]
      const endAt = tuple + layout.endsStart + 4 * layout.offsets[part.position]
      if (layout.offsets[part.position] > 0) out.u32At(endAt - 4, out.length - base)
      out.range(this.#key.includes(part) ? keys : values.bytes, part.start, part.end)
      out.u32At(endAt, out.length - base)
    }
  }

  /** Copies the fixed-width columns of a key to the tuple, and locates the others. */
  #readKey(parts: readonly Part[], bytes: Uint8Array, start: number, to: Buffer, tuple: number): void {
    const { kinds, offsets } = this.#layout
    for (let i = 0, at = start; i < parts.length; i++) {
      const part = parts[i]
      const { type, form, position, mask } = part
      part.start = part.end = 0
      if (bytes[at++] !== present) {
        this.#clear(position, to, tuple)
        continue
      }
      const from = at
      at = type.skipKey(bytes, from)
      if (position < 0) continue
      setNotNull(to, tuple, position)
      if (kinds[position] === 'bytes') {
        part.start = from
        part.end = form === 'ended' ? at - 1 : at
        continue
      }
      const field = tuple + offsets[position]
      for (let k = from; k < at; k++) to[field + k - from] = bytes[k] ^ mask
      if (form === 'signed') to[field] ^= 0x80
    }
  }

  /** Vectors read the number of a NULL too. */
  #clear(position: number, to: Buffer, tuple: number): void {
    if (position < 0) return
    const field = tuple + this.#layout.offsets[position]
    to.fill(0, field, field + columnWidths[this.#layout.kinds[position]])
  }

  /** The same as `#readKey` for the INCLUDE columns. */
  #readIncluded({ bytes, view }: Words, start: number, to: Buffer, tuple: number): void {
    const { kinds, offsets } = this.#layout
    const parts = this.#included
    for (let i = 0, at = start; i < parts.length; i++) {
      const part = parts[i]
      const { type, position } = part
      const length = view.getUint16(at)
      part.start = at + 2
      part.end = at = part.start + (length === nullLength ? 0 : length)
      if (length === nullLength) this.#clear(position, to, tuple)
      if (position < 0 || length === nullLength) continue
      setNotNull(to, tuple, position)
      if (kinds[position] !== 'bytes')
        writeFixed(to, tuple + offsets[position], kinds[position], type.decode(bytes, part.start, part.end))
    }
  }
}

function setNotNull(bytes: Uint8Array, tuple: number, position: number): void {
  bytes[tuple + 2 + (position >> 3)] &= ~(1 << (position & 7))
}
