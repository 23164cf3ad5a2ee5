/**
 * The record of a quorum table's row: a state-based CRDT that carries its own timestamps.
 *
 *   record   stamp │ u8 flags │ i64 expiry, if flagged │ block of cells, if live │ parts
 *   stamp    i64 timestamp │ varint writer
 *   cells    (varint column │ varint length + 1, or 0 for NULL │ value)*
 *   part     u8 kind │ varint column │ stamp │ i64 until │ varint version │ block value │ block guard, if the kind has bit 7
 *   guard    i64 timestamp │ cells
 *
 * The base is the last INSERT (live) or DELETE (a tombstone); timestamp 0 means that there is none. Parts are later
 * changes. A base removes all older parts, and only a seed makes a row visible without a live base (replay.ts).
 */
import { sameBytes, type Timestamp } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { compareKeys } from '../../storage/index.ts'

export interface Stamp {
  readonly timestamp: Timestamp
  /** Breaks ties: the coordinator's node id, or a transaction id. */
  readonly writer: number
}

/** The value of one column, written by UPDATE: a byte 1 and the value, or nothing for NULL. */
export const cellPart = 0
/** The running total of one coordinator's increments from `timestamp` to `until`. The highest `version` is the latest. */
export const shardPart = 1
/** The sum of all shards that ended by `until`. */
export const totalPart = 2
/** A range tombstone, in a partition's record: two blocks, the first key and the end. */
export const rangePart = 3
/** An INSERT that applies only if the row is absent at its stamp: `i64 lifetime │ cells`. Other parts with its stamp apply otherwise. */
export const seedPart = 4
/** A new `i64 lifetime` for a row that is live at its stamp. Version 1: a purge has found that it was. */
export const renewalPart = 5
/** A DELETE that can have a guard. It precedes a seed with its stamp. */
export const deletionPart = 6

export interface Part extends Stamp {
  readonly kind: number
  readonly column: number
  /** No write changes the part after this time. It equals `timestamp` except in counters. */
  readonly until: Timestamp
  readonly version: number
  readonly value: Uint8Array
  /** The part applies only to an insert that has the guard's cells, or is no newer than its timestamp. */
  readonly guard?: Uint8Array | undefined
}

export interface RowRecord extends Stamp {
  /** Undefined for a tombstone, and without a base. */
  readonly cells: Uint8Array | undefined
  /** Wall time in microseconds; 0 for never. */
  readonly expires: number
  readonly parts: readonly Part[]
}

export const liveFlag = 1
export const expiringFlag = 2
const hasGuard = 0x80

export const noBytes = new Uint8Array(0)
export const noParts: readonly Part[] = []
export const noRecord: RowRecord = { timestamp: 0, writer: 0, cells: undefined, expires: 0, parts: noParts }

export function decodeRecord(bytes: Uint8Array): RowRecord {
  if (bytes.length === 0) return noRecord
  const read = new ByteReader(bytes)
  const timestamp = read.i64()
  const writer = read.varint()
  const flags = read.u8()
  const expires = flags & expiringFlag ? read.i64() : 0
  const cells = flags & liveFlag ? read.block() : undefined
  if (read.done) return { timestamp, writer, cells, expires, parts: noParts }
  const parts: Part[] = []
  while (!read.done) {
    const kind = read.u8()
    parts.push({
      kind: kind & ~hasGuard,
      column: read.varint(),
      timestamp: read.i64(),
      writer: read.varint(),
      until: read.i64(),
      version: read.varint(),
      value: read.block(),
      guard: kind & hasGuard ? read.block() : undefined,
    })
  }
  return { timestamp, writer, cells, expires, parts }
}

const out = new ByteWriter(1024)

export function encodeRecord({ timestamp, writer, cells, expires, parts }: RowRecord): Uint8Array {
  if (timestamp === 0 && parts.length === 0) return noBytes
  out.reset()
  out.i64(timestamp)
  out.varint(writer)
  out.u8((cells === undefined ? 0 : liveFlag) | (expires === 0 ? 0 : expiringFlag))
  if (expires !== 0) out.i64(expires)
  if (cells !== undefined) out.block(cells)
  for (const part of parts) {
    out.u8(part.kind | (part.guard === undefined ? 0 : hasGuard))
    out.varint(part.column)
    out.i64(part.timestamp)
    out.varint(part.writer)
    out.i64(part.until)
    out.varint(part.version)
    out.block(part.value)
    if (part.guard !== undefined) out.block(part.guard)
  }
  return out.copy()
}

export function compareStamps(a: Stamp, b: Stamp): number {
  return a.timestamp - b.timestamp || a.writer - b.writer
}

/** The canonical order of parts. Two versions of one part compare equal. */
export function compareParts(a: Part, b: Part): number {
  const byName = a.kind - b.kind || a.column - b.column || compareKeys(a.guard ?? noBytes, b.guard ?? noBytes)
  if (byName !== 0 || a.kind === cellPart || a.kind === totalPart) return byName
  return compareStamps(a, b)
}

function laterPart(a: Part, b: Part): Part {
  const order = a.until - b.until || compareStamps(a, b) || a.version - b.version || compareKeys(a.value, b.value)
  return order >= 0 ? a : b
}

/** Commutative, associative and idempotent: the last write wins for the base and for each cell. */
export function mergeRecords(a: RowRecord, b: RowRecord): RowRecord {
  const base = (compareStamps(a, b) || compareKeys(a.cells ?? noBytes, b.cells ?? noBytes)) >= 0 ? a : b
  if (a.parts.length + b.parts.length === 0) return base
  const parts: Part[] = []
  for (const part of [...a.parts, ...b.parts].sort(compareParts)) {
    if (compareStamps(part, base) <= 0) continue
    const last = parts.length - 1
    if (last >= 0 && compareParts(parts[last], part) === 0) parts[last] = laterPart(parts[last], part)
    else parts.push(part)
  }
  const totals = parts.filter(({ kind }) => kind === totalPart)
  const isFolded = (part: Part): boolean =>
    part.kind === shardPart && totals.some(({ column, until }) => column === part.column && until >= part.until)
  return { ...base, parts: parts.filter((part) => !isFolded(part)) }
}

export function mergeEncoded(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (b.length === 0 || sameBytes(a, b)) return a
  return a.length === 0 ? b : encodeRecord(mergeRecords(decodeRecord(a), decodeRecord(b)))
}

/** Returns the time after which no write of the record can change. */
export function newestOf(record: RowRecord): Timestamp {
  let newest = record.timestamp
  for (const part of record.parts) if (part.until > newest) newest = part.until
  return newest
}

/** As `newestOf` for a stored record. Most records have no parts and are not decoded. */
export function newestAt(bytes: Uint8Array, view: DataView, start: number, end: number): Timestamp {
  let at = start + 8
  while (bytes[at++] >= 0x80);
  const flags = bytes[at++]
  if (flags & expiringFlag) at += 8
  if (flags & liveFlag) {
    let length = 0
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) length |= ((byte = bytes[at++]) & 0x7f) << shift
    at += length
  }
  if (at < end) return newestOf(decodeRecord(bytes.subarray(start, end)))
  return view.getUint32(start) * 2 ** 32 + view.getUint32(start + 4)
}

export function counterValue({ value }: Part): bigint {
  return new DataView(value.buffer, value.byteOffset).getBigInt64(0)
}

export function counterBytes(value: bigint): Uint8Array {
  const bytes = new Uint8Array(8)
  new DataView(bytes.buffer).setBigInt64(0, value)
  return bytes
}

/** Returns the column's latest unguarded value: null for NULL, undefined if the record has no cell for it. */
export function cellOf({ cells, parts }: RowRecord, column: number): Uint8Array | null | undefined {
  const part = parts.find((p) => p.kind === cellPart && p.column === column && p.guard === undefined)
  if (part !== undefined) return assignedBy(part)
  for (const read = new ByteReader(cells ?? noBytes); !read.done;) {
    const [found, length] = [read.varint(), read.varint()]
    const value = length === 0 ? null : read.raw(length - 1)
    if (found === column) return value
  }
  return undefined
}

export function assignedBy({ value }: Part): Uint8Array | null {
  return value.length === 0 ? null : value.subarray(1)
}

/** Decodes cells, by column. */
export function cellsIn(cells: Uint8Array): Map<number, Uint8Array | null> {
  const found = new Map<number, Uint8Array | null>()
  for (const read = new ByteReader(cells); !read.done;) {
    const [column, length] = [read.varint(), read.varint()]
    found.set(column, length === 0 ? null : read.raw(length - 1))
  }
  return found
}

/** Returns whether the record's base was inserted with these cells. */
export function hasCells(record: RowRecord, cells: Uint8Array): boolean {
  for (const [column, wanted] of cellsIn(cells)) {
    const value = cellOf({ ...record, parts: noParts }, column)
    if (value && wanted ? !sameBytes(value, wanted) : value !== wanted) return false
  }
  return true
}
