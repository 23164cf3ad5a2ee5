/**
 * Functions, operators and casts of the extension hstore.
 *
 * Not here: the type (types/extensions/hstore.ts), h['key'] (plan/expressions/compile-composite.ts).
 */

import { DbError, reserve } from '../../../base/index.ts'
import { arrayOf, memberTest, SqlArray } from '../../types/container/array.ts'
import { CompositeType, SqlRecord } from '../../types/container/record.ts'
import { Hstore, hstoreOf, textsOf } from '../../types/extensions/hstore.ts'
import { compareKeys } from '../../types/member-keys.ts'
import { hstoreOid, textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { scratch, takeBytes } from '../../types/scratch.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { FunctionCode, FunctionMaker } from '../function.ts'
import { hashBytes, hashBytesSeeded } from '../hash.ts'
import { hstoreJson, hstoreJsonb } from '../json/hstore-json.ts'
import { columnsOf } from '../json/json-output.ts'

const textArray = (items: readonly (string | null)[]): SqlArray => arrayOf(textOid, items)

const compare = (a: Hstore, b: Hstore): number => builtinType(hstoreOid).compare(a, b)

export function concatenated(a: Hstore, b: Hstore): Hstore {
  const keys: string[] = []
  const values: (string | null)[] = []
  for (let i = 0, j = 0; i < a.keys.length || j < b.keys.length;) {
    const order = j === b.keys.length ? -1 : i === a.keys.length ? 1 : compareKeys(a.keys[i], b.keys[j])
    keys.push(order < 0 ? a.keys[i] : b.keys[j])
    values.push(order < 0 ? a.values[i] : b.values[j++])
    if (order <= 0) i++
  }
  return new Hstore(keys, values)
}

const contains = (a: Hstore, b: Hstore): boolean => b.keys.every((key, i) => a.get(key) === b.values[i])

function subscriptError(message: string): DbError {
  return new DbError('array_subscript_error', message)
}

function fromArrays(keys: SqlArray | null, values: SqlArray | null): Hstore | null {
  if (keys === null) return null
  if (keys.dimensions.length > 1 || (values !== null && values.dimensions.length > 1))
    throw subscriptError('wrong number of array subscripts')
  const isAlike = (other: SqlArray) =>
    keys.dimensions[0] === other.dimensions[0] && keys.lowerBounds[0] === other.lowerBounds[0]
  if (values !== null && !isAlike(values)) throw subscriptError('arrays must have same bounds')
  return fromPairs(keys.items, values?.items ?? keys.items.map(() => null))
}

function fromPairs(keys: readonly (string | null)[], values: readonly (string | null)[]): Hstore {
  if (keys.includes(null)) throw new DbError('null_value_not_allowed', 'null value not allowed for hstore key')
  return hstoreOf(keys as string[], values)
}

/** {key, value, …} or {{key, value}, …}. */
function fromArray({ dimensions, items }: SqlArray): Hstore {
  if (dimensions.length > 2) throw subscriptError('wrong number of array subscripts')
  if (dimensions.length === 2 && dimensions[1] !== 2) throw subscriptError('array must have two columns')
  if (items.length % 2 !== 0) throw subscriptError('array must have even number of elements')
  return fromPairs(
    items.filter((_, i) => i % 2 === 0),
    items.filter((_, i) => i % 2 === 1),
  )
}

const fromRecord: FunctionMaker = (site, context) => {
  const type = context.types.type(site.argTypes[0])
  return (given: SqlRecord | null) => {
    const row = given ?? (type instanceof CompositeType ? type.row(type.fields.map(() => null)) : null)
    if (row === null) return null
    return hstoreOf(
      columnsOf(row, type),
      row.values.map((value, i) => (value === null ? null : row.types[i].format(value, context))),
    )
  }
}

/** Columns whose names are no keys stay as they are. */
const populateRecord: FunctionMaker = (site, context) => {
  const type = context.types.type(site.argTypes[0])
  if (!(type instanceof CompositeType) && type.name !== 'record')
    throw new DbError('datatype_mismatch', 'first argument must be a rowtype')
  return (row: SqlRecord | null, pairs: Hstore | null) => {
    if (pairs === null) return row
    const fields =
      type instanceof CompositeType
        ? type.fields
        : columnsOf(row!, type).map((name, i) => ({ name, type: row!.types[i], typmod: -1 }))
    const values = fields.map((f, i) => {
      const text = pairs.get(f.name)
      if (text === undefined) return row?.values[i] ?? null
      return text === null ? null : f.type.parse(text, f.typmod, context)
    })
    return new SqlRecord(
      fields.map((f) => f.type),
      values,
      fields.map((f) => f.name),
    )
  }
}

/** The bytes that PostgreSQL keeps the value in. */
function storedBytes(value: Hstore): Uint8Array {
  const texts = textsOf(value)
  const out = scratch()
  const first = 4 + 4 * texts.length
  out.reserve(first)
  out.length = first
  out.slab.view.setUint32(0, 0x8000_0000 + texts.length / 2, true)
  for (let i = 0; i < texts.length; i++) {
    out.utf8(texts[i] ?? '')
    out.slab.view.setUint32(
      4 + 4 * i,
      (out.length - first) | (i === 0 ? 1 << 31 : texts[i] === null ? 1 << 30 : 0),
      true,
    )
  }
  return takeBytes(out)
}

export const hstoreMakers: Record<string, FunctionMaker> = {
  hstore_from_record: fromRecord,
  hstore_populate_record: populateRecord,
}

function reserved(text: string | null): string | null {
  reserve(text?.length ?? 0)
  return text
}

export const hstoreCode: Record<string, FunctionCode> = {
  hstore_fetchval: (a: Hstore, key: string) => a.get(key) ?? null,
  hstore_slice_to_array: (a: Hstore, { dimensions, lowerBounds, items }: SqlArray) =>
    new SqlArray(
      textOid,
      dimensions,
      lowerBounds,
      items.map((key) => (key === null ? null : (a.get(key) ?? null))).map(reserved),
    ),
  hstore_slice_to_hstore: (a: Hstore, keys: SqlArray) => a.filter(memberTest(keys)),
  hstore_exists: (a: Hstore, key: string) => a.get(key) !== undefined,
  hstore_exists_any: (a: Hstore, keys: SqlArray) => keys.items.some((key) => key !== null && a.get(key) !== undefined),
  hstore_exists_all: (a: Hstore, keys: SqlArray) => keys.items.every((key) => key === null || a.get(key) !== undefined),
  hstore_defined: (a: Hstore, key: string) => (a.get(key) ?? null) !== null,
  hstore_delete: (a: Hstore, gone: string) => a.filter((key) => key !== gone),
  hstore_delete_array: (a: Hstore, keys: SqlArray) => {
    const isGone = memberTest(keys)
    return a.filter((key) => !isGone(key))
  },
  hstore_delete_hstore: (a: Hstore, gone: Hstore) => a.filter((key, value) => gone.get(key) !== value),
  hstore_concat: concatenated,
  hstore_contains: contains,
  hstore_contained: (a: Hstore, b: Hstore) => contains(b, a),
  hstore_from_text: (key: string | null, value: string | null) => (key === null ? null : new Hstore([key], [value])),
  hstore_from_arrays: fromArrays,
  hstore_from_array: fromArray,
  hstore_to_json: (a: Hstore) => hstoreJson(a, false),
  hstore_to_json_loose: (a: Hstore) => hstoreJson(a, true),
  hstore_to_jsonb: (a: Hstore) => hstoreJsonb(a, false),
  hstore_to_jsonb_loose: (a: Hstore) => hstoreJsonb(a, true),
  hstore_to_array: (a: Hstore) => textArray(textsOf(a)),
  hstore_to_matrix: (a: Hstore) =>
    a.keys.length === 0 ? textArray([]) : new SqlArray(textOid, [a.keys.length, 2], [1, 1], textsOf(a)),
  hstore_akeys: (a: Hstore) => textArray(a.keys),
  hstore_avals: (a: Hstore) => textArray(a.values),
  hstore_eq: (a: Hstore, b: Hstore) => compare(a, b) === 0,
  hstore_ne: (a: Hstore, b: Hstore) => compare(a, b) !== 0,
  hstore_lt: (a: Hstore, b: Hstore) => compare(a, b) < 0,
  hstore_le: (a: Hstore, b: Hstore) => compare(a, b) <= 0,
  hstore_gt: (a: Hstore, b: Hstore) => compare(a, b) > 0,
  hstore_ge: (a: Hstore, b: Hstore) => compare(a, b) >= 0,
  hstore_cmp: (a: Hstore, b: Hstore) => compare(a, b),
  hstore_hash: (a: Hstore) => hashBytes(storedBytes(a)),
  hstore_hash_extended: (a: Hstore, seed: number | bigint) => hashBytesSeeded(storedBytes(a), seed),
}

export const hstoreSetMakers: Record<string, FunctionMaker> = {
  hstore_skeys: () => (a: Hstore) => a.keys,
  hstore_svals: () => (a: Hstore) => a.values,
  hstore_each: (_site, context: TypeContext) => {
    const types = [textOid, textOid].map((oid) => context.types.type(oid))
    return (a: Hstore): Value => a.keys.map((key, i) => new SqlRecord(types, [key, a.values[i]], ['key', 'value']))
  },
}
