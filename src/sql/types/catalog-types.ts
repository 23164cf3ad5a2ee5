/**
 * Types that the catalogs use: reg* (an oid shown as the object's name), tid, pg_lsn, and the pseudo types.
 *
 * Not here: resolving names (the catalog behind TypeContext.names).
 */

import { DbError } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { BaseType, canonical, expectLength, invalidSyntax, readI32, readI64, writeI64 } from './base-type.ts'
import { formatArray, SqlArray } from './container/array.ts'
import { keyBytes, skipKeyBytes } from './key-encoding.ts'
import { UnsignedType } from './number/integers.ts'
import { scratch, takeBytes } from './scratch.ts'
import { formatHex } from './string/bytea.ts'
import { TextType } from './string/text.ts'
import type { RegKind, TypeContext, Value } from './type.ts'

export class RegType extends UnsignedType {
  override parse(text: string, _typmod?: number, context?: TypeContext): number {
    if (text === '-') return 0
    if (/^\d+$/.test(text)) return super.parse(text)
    return context!.names.lookup(this.name as RegKind, text)
  }

  override format(value: number, context?: TypeContext): string {
    if (value === 0 && this.name.startsWith('regoper')) return '0'
    return value === 0 ? '-' : context!.names.display(this.name as RegKind, value, context)
  }

  override writeText(value: number, out: ByteWriter, context?: TypeContext): void {
    out.utf8(this.format(value, context))
  }
}

/**
 * A row's place, "(block,offset)", as PostgreSQL writes it; here it is the row's key. Of a table with a primary key that is
 * more than such a pair can hold, and is written as "(hexadecimal digits)".
 */
export class TidType extends BaseType {
  parse(text: string): string {
    const key = /^\s*\(((?:[0-9a-f]{2})+)\)\s*$/.exec(text)
    if (key !== null) return `(${key[1]})`
    const match = /^\s*\(\s*(\d+)\s*,\s*(\d+)\s*\)\s*$/.exec(text)
    if (match === null || Number(match[1]) > 0xffffffff || Number(match[2]) > 0xffff) throw invalidSyntax('tid', text)
    return `(${Number(match[1])},${Number(match[2])})`
  }

  format(value: string): string {
    return value
  }

  encode(value: string, out: ByteWriter): void {
    const place = placeOf(value)
    // An odd number of bytes: a block and an offset take six.
    if (!Number.isInteger(place)) return void out.utf8(value.slice(0, -1))
    out.u32(Math.floor(place / 0x10000))
    out.u16(place % 0x10000)
  }

  decode(bytes: Uint8Array, start: number, end: number): string {
    if ((end - start) % 2 === 1) return this.parse(`${Buffer.from(bytes.subarray(start, end)).toString('latin1')})`)
    expectLength(start, end, 6)
    return `(${readI32(bytes, start) >>> 0},${(bytes[start + 4] << 8) | bytes[start + 5]})`
  }

  override compare(a: string, b: string): number {
    return placeOf(a) - placeOf(b) || (a < b ? -1 : a > b ? 1 : 0)
  }

  override encodeKey(value: string, out: ByteWriter): void {
    const bytes = scratch()
    this.encode(value, bytes)
    keyBytes(takeBytes(bytes), out)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    return skipKeyBytes(bytes, start)
  }
}

/** Returns block × 65536 + offset. Primary keys lie within the first page, so that ranges of pages cover each of them once. */
function placeOf(tid: string): number {
  let block = -1
  let value = 0
  for (let i = 1; i < tid.length - 1; i++) {
    const code = tid.charCodeAt(i)
    if (code === 0x2c) block = value
    value = code === 0x2c ? 0 : value * 10 + code - 0x30
  }
  return block < 0 ? 1.5 : block * 0x10000 + value
}

export const rowIdsPerPage = 0xffff
/** Format: a cluster's row ids are sparse and begin here. Their pages would lie beyond any table's size, so they show as keys. */
const firstClusterRowId = 2 ** 35

/** The place of a row, out of its key: the storage's number and what tells it from the storage's other rows. */
export function tidOf(key: Uint8Array): string {
  const { length } = key
  if (length === 12) {
    const id = (readI32(key, 4) >>> 0) * 0x1_0000_0000 + (readI32(key, 8) >>> 0)
    // No row has offset 0, where the inclusive ranges of parallel readers meet.
    const block = Math.floor((id - 1) / rowIdsPerPage)
    if (id > 0 && id < firstClusterRowId) return `(${block},${id - block * rowIdsPerPage})`
  }
  return `(${formatHex(key.subarray(4))})`
}

/** Unsigned 64 bits: pg_lsn ("16/B374D848") and xid8. A number while safe, else a bigint. */
export class Unsigned64Type extends BaseType {
  parse(text: string): number | bigint {
    if (this.name === 'pg_lsn') {
      const match = /^([0-9A-Fa-f]{1,8})\/([0-9A-Fa-f]{1,8})$/.exec(text)
      if (match === null) throw invalidSyntax('pg_lsn', text)
      return canonical((BigInt(`0x${match[1]}`) << 32n) | BigInt(`0x${match[2]}`))
    }
    if (!/^\s*\d+\s*$/.test(text)) throw invalidSyntax(this.name, text)
    return canonical(BigInt.asUintN(64, BigInt(text.trim())))
  }

  format(value: number | bigint): string {
    if (this.name !== 'pg_lsn') return String(value)
    const big = BigInt(value)
    return `${(big >> 32n).toString(16).toUpperCase()}/${(big & 0xffffffffn).toString(16).toUpperCase()}`
  }

  encode(value: number | bigint, out: ByteWriter): void {
    writeI64(value, out)
  }

  decode(bytes: Uint8Array, start: number, end: number): number | bigint {
    expectLength(start, end, 8)
    const value = readI64(bytes, start)
    return value < 0 ? canonical(BigInt.asUintN(64, BigInt(value))) : value
  }

  override compare(a: number | bigint, b: number | bigint): number {
    return a < b ? -1 : a > b ? 1 : 0
  }

  override encodeKey(value: number | bigint, out: ByteWriter): void {
    writeI64(value, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 8
  }
}

/** Types whose text we keep as it is and never interpret (pg_node_tree, aclitem, …). */
export class OpaqueType extends TextType {}

/** Pseudo types: values of them may pass through, but nobody types them in. */
export class PseudoType extends BaseType {
  parse(): Value {
    throw new DbError('feature_not_supported', `cannot accept a value of type ${this.name}`)
  }

  format(value: Value, context: TypeContext): string {
    if (value instanceof SqlArray) return formatArray(value, context.types.type(value.elementOid), context)
    throw new DbError('feature_not_supported', `cannot display a value of type ${this.name}`)
  }

  encode(): void {
    throw new DbError('feature_not_supported', `cannot display a value of type ${this.name}`)
  }

  decode(): Value {
    throw new DbError('feature_not_supported', `cannot accept a value of type ${this.name}`)
  }
}

export class VoidType extends BaseType {
  override get ordered(): boolean {
    return false
  }

  parse(): string {
    return ''
  }

  format(): string {
    return ''
  }

  encode(): void {}

  decode(): string {
    return ''
  }
}

/** A type of the catalog that has no implementation here: known by name, but it takes no values. */
export class UnsupportedType extends PseudoType {
  override get ordered(): boolean {
    return false
  }

  override get hashable(): boolean {
    return false
  }

  override parse(): Value {
    throw new DbError('feature_not_supported', `type ${this.name} is not supported`)
  }
}

/** pg_mcv_list: only ANALYZE makes its values, so what takes them apart can trust their shape. Input is 0A000. */
export class McvListType extends OpaqueType {
  override parse(): string {
    throw new DbError('feature_not_supported', `cannot accept a value of type ${this.name}`)
  }
}

/** The inverse of `tidOf`. Returns undefined for a tid that no key has. */
export function keyOfTid(storage: number, tid: string): Uint8Array | undefined {
  const [block, offset] = tid.slice(1, -1).split(',')
  const id =
    offset === undefined ? block : (Number(block) * rowIdsPerPage + Number(offset)).toString(16).padStart(16, '0')
  const key = new Uint8Array(Buffer.from(storage.toString(16).padStart(8, '0') + id, 'hex'))
  return tidOf(key) === tid ? key : undefined
}
