/**
 * Columns out of index entries, for queries that ask for no others: the row itself need not be fetched.
 *
 *   key     storage id │ marker, column │ marker, column │ …        value   marker, column │ …
 *                        the index's columns                                the row's key
 *
 * An entry is there for as long as its row has these values, version by version, so that it is seen when the row is.
 *
 * Not here: types whose keys do not give the value back (numeric loses its scale, char(n) its blanks), descending
 * columns of variable length.
 */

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
import type { Type, Value } from '../../types/type.ts'
import { hasIncluded, readIncluded, suffixStart } from '../included-columns.ts'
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
  /** -1: it is passed over. */
  readonly register: number
  /** Inverts the bytes of a descending column. */
  readonly mask: number
}

const scratch = new Uint8Array(8)

export class EntryReader {
  readonly #key: readonly Part[]
  readonly #value: readonly Part[]
  /** Empty unless an INCLUDE column is read. */
  readonly #included: readonly Part[]

  private constructor(key: readonly Part[], value: readonly Part[], included: readonly Part[]) {
    this.#included = included
    this.#key = key
    this.#value = value
  }

  /** @returns undefined when entries do not give all of the columns that have a register. */
  static make(
    access: TableAccess,
    index: IndexAccess,
    registers: ReadonlyMap<number, number>,
  ): EntryReader | undefined {
    if (!index.ordered) return undefined
    const missing = new Map([...registers].filter(([column]) => column > 0))
    const parts = (columns: readonly KeyColumn[], numbers: readonly number[]): Part[] => {
      const out: Part[] = []
      let last = 0
      for (let i = 0; i < columns.length; i++) {
        const { type, descending } = columns[i]
        const form = type.fold === undefined ? forms.get(type.oid) : undefined
        // The end of an inverted value is known only from its type's length.
        if (descending && form !== 'signed') break
        const register = form === undefined ? -1 : (missing.get(numbers[i]) ?? -1)
        if (register >= 0) {
          missing.delete(numbers[i])
          last = i + 1
        }
        out.push({ type, form, register, mask: descending ? 0xff : 0 })
      }
      return out.slice(0, last)
    }
    const key = parts(
      index.codec.columns,
      index.info.columns.map((c) => (c.pivots === undefined ? c.column : 0)),
    )
    const value = parts(access.key.columns, access.keyColumns)
    const included = (missing.size === 0 ? [] : index.info.include).map((column): Part => {
      const register = missing.get(column) ?? -1
      missing.delete(column)
      return { type: access.types[column - 1], form: undefined, register, mask: 0 }
    })
    return missing.size > 0 ? undefined : new EntryReader(key, value, included)
  }

  /** Returns false if the entry lacks its INCLUDE columns. `key` and `value` are positions in their arrays. */
  read(r: Value[], keyBytes: Uint8Array, key: number, valueBytes: Uint8Array, value: number): boolean {
    if (this.#included.length > 0) {
      if (!hasIncluded(valueBytes, value)) return false
      readIncluded(this.#included, r, valueBytes, value)
    }
    if (this.#key.length > 0) readParts(this.#key, r, keyBytes, key + 4)
    if (this.#value.length > 0) readParts(this.#value, r, valueBytes, suffixStart(valueBytes, value))
    return true
  }
}

function readParts(parts: readonly Part[], r: Value[], bytes: Uint8Array, start: number): void {
  let at = start
  for (let i = 0; i < parts.length; i++) {
    const { type, form, register, mask } = parts[i]
    if (bytes[at++] !== present) {
      if (register >= 0) r[register] = null
      continue
    }
    const end = type.skipKey(bytes, at)
    if (register >= 0) {
      if (form === 'signed') {
        for (let k = at; k < end; k++) scratch[k - at] = bytes[k] ^ mask
        scratch[0] ^= 0x80
        r[register] = type.decode(scratch, 0, end - at)
      } else r[register] = type.decode(bytes, at, form === 'ended' ? end - 1 : end)
    }
    at = end
  }
}
