/**
 * The keys of quorum tables. They lie in a node-local part of the engine, and replicas exchange them unchanged.
 *
 *   row            0 0 0 0 3 │ 0 │ replicas │ table │ token │ partition key │ clustering key │ u16 partition length
 *   partition      0 0 0 0 3 │ 0 │ replicas │ table │ token │ partition key │ 0              │ u16 partition length
 *   index entry    0 0 0 0 3 │ 1 │ replicas │ index │ value │ the row's key from its token on
 *   hint           0 0 0 0 3 │ 2 │ node │ sequence
 *   state          0 0 0 0 3 │ 3 │ kind │ id
 *
 * The partition length counts the bytes before the clustering key. It is 0 in tables without clustering columns, which
 * have no partition records. Key columns start with a non-zero byte, so a partition's record precedes its rows.
 */
import { getU32, nodeLocalSpaces } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Span } from '../../storage/index.ts'

export const rowSpace = 0
export const indexSpace = 1
export const hintSpace = 2
export const stateSpace = 3

const spaceAt = 5
const replicasAt = 6
const tableAt = 7
export const tokenAt = 11
export const columnsAt = 15

/** The token space is divided into this many equal ranges, the virtual nodes of the ring. */
export const rangeCount = 1024
const rangeShift = 22

export interface Entry {
  readonly key: Uint8Array
  /** Empty stands for no record. */
  readonly record: Uint8Array
}

/** Resets `out` to the prefix of a space. */
export function startKey(out: ByteWriter, space: number): ByteWriter {
  out.reset()
  out.u32(0)
  out.u8(nodeLocalSpaces.quorum)
  out.u8(space)
  return out
}

/** Resets `out` to the prefix of a table's rows or of an index's entries. */
export function startTable(out: ByteWriter, space: number, replicas: number, id: number): ByteWriter {
  startKey(out, space).u8(replicas)
  out.u32(id)
  return out
}

export function spaceSpan(space: number): Span {
  const out = new ByteWriter(8)
  return { start: startKey(out, space).copy(), end: startKey(out, space + 1).copy() }
}

export function tableSpan(space: number, replicas: number, id: number): { start: Uint8Array; end: Uint8Array } {
  const out = new ByteWriter(16)
  return { start: startTable(out, space, replicas, id).copy(), end: startTable(out, space, replicas, id + 1).copy() }
}

/** Returns the first key of a table with at least this token. 2^32 gives the end of the table. */
export function tokenKey(replicas: number, table: number, token: number): Uint8Array {
  if (token > 0xffff_ffff) return tableSpan(rowSpace, replicas, table).end
  const out = startTable(new ByteWriter(16), rowSpace, replicas, table)
  out.u32(token)
  return out.copy()
}

export function firstToken(range: number): number {
  return range * 2 ** rangeShift
}

export const spaceOf = (key: Uint8Array): number => key[spaceAt]
export const replicasOf = (key: Uint8Array): number => key[replicasAt]
export const tableOf = (key: Uint8Array): number => getU32(key, tableAt)

/** Returns the range of a row key that starts at `start`. A bound without a token is in range 0. */
export function rangeOf(key: Uint8Array, start = 0): number {
  return getU32(key, start + tokenAt) >>> rangeShift
}

/** Returns the last range that a span of one table's rows can reach. */
export function lastRangeOf({ start, end }: Span): number {
  return end === undefined || tableOf(end) !== tableOf(start) ? rangeCount - 1 : rangeOf(end)
}

function partitionLength(key: Uint8Array): number {
  return (key[key.length - 2] << 8) | key[key.length - 1]
}

export function isPartitionKey(key: Uint8Array): boolean {
  const length = partitionLength(key)
  return length > 0 && key[length] === 0
}

/** Returns the key of the record that holds the range tombstones of a partition. */
export function partitionKey(prefix: Uint8Array, length = prefix.length): Uint8Array {
  const key = new Uint8Array(length + 3)
  key.set(prefix.subarray(0, length))
  key[length + 1] = length >>> 8
  key[length + 2] = length
  return key
}

/** Returns undefined for a row of a table without clustering columns. */
export function partitionKeyOf(key: Uint8Array): Uint8Array | undefined {
  const length = partitionLength(key)
  return length === 0 ? undefined : partitionKey(key, length)
}

/** Returns the key as a string for maps and sets. */
export function keyName(key: Uint8Array): string {
  return Buffer.prototype.latin1Slice.call(key, 0, key.length)
}
