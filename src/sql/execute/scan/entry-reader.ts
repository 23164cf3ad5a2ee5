/**
 * Columns out of index entries, for queries that ask for no others: the row itself need not be fetched.
 *
 *   key     storage id │ marker, column │ marker, column │ …        value   marker, column │ …
 *                        the index's columns                                the row's key
 *
 * An entry is there for as long as its row has these values, version by version, so that it is seen when the row is.
 *
 * Not here: types whose keys do not give the value back (numeric loses its scale, char(n) its blanks), descending
 * columns, INCLUDE columns, which entries do not hold.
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
}

const scratch = new Uint8Array(8)

export class EntryReader {
  readonly #key: readonly Part[]
  readonly #value: readonly Part[]

  private constructor(key: readonly Part[], value: readonly Part[]) {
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
        // What stands behind a descending column cannot be found.
        if (descending) break
        const form = forms.get(type.oid)
        const register = form === undefined ? -1 : (missing.get(numbers[i]) ?? -1)
        if (register >= 0) {
          missing.delete(numbers[i])
          last = i + 1
        }
        out.push({ type, form, register })
      }
      return out.slice(0, last)
    }
    const key = parts(
      index.codec.columns,
      index.info.columns.map((c) => c.column),
    )
    const value = parts(access.key.columns, access.keyColumns)
    return missing.size > 0 ? undefined : new EntryReader(key, value)
  }

  /** @param key where the entry's key begins, @param value where its value does, both in `bytes`. */
  read(r: Value[], bytes: Uint8Array, key: number, value: number): void {
    if (this.#key.length > 0) readParts(this.#key, r, bytes, key + 4)
    if (this.#value.length > 0) readParts(this.#value, r, bytes, value)
  }
}

function readParts(parts: readonly Part[], r: Value[], bytes: Uint8Array, start: number): void {
  let at = start
  for (let i = 0; i < parts.length; i++) {
    const { type, form, register } = parts[i]
    if (bytes[at++] !== present) {
      if (register >= 0) r[register] = null
      continue
    }
    const end = type.skipKey(bytes, at)
    if (register >= 0) {
      if (form === 'signed') {
        for (let k = at; k < end; k++) scratch[k - at] = bytes[k]
        scratch[0] ^= 0x80
        r[register] = type.decode(scratch, 0, end - at)
      } else r[register] = type.decode(bytes, at, form === 'ended' ? end - 1 : end)
    }
    at = end
  }
}
