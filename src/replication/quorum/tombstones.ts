/**
 * Deletion by agreement. All replicas of a range have every write up to its floor, so each can purge tombstones up to
 * there by itself. In return, a replica ignores everything at or below its floor, which keeps deleted rows deleted.
 */
import type { Timestamp } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { compareKeys } from '../../storage/index.ts'
import {
  cellPart,
  compareParts,
  compareStamps,
  counterBytes,
  counterValue,
  noRecord,
  type Part,
  type RowRecord,
  rangePart,
  shardPart,
  totalPart,
} from './record.ts'

export function rangeBytes(start: Uint8Array, end: Uint8Array): Uint8Array {
  const out = new ByteWriter(start.length + end.length + 8)
  out.block(start)
  out.block(end)
  return out.copy()
}

/** Returns whether one of a partition's range tombstones deletes the row. */
export function isCovered(ranges: readonly Part[], key: Uint8Array, row: RowRecord): boolean {
  for (const range of ranges) {
    if (compareStamps(row, range) > 0) continue
    const read = new ByteReader(range.value)
    if (compareKeys(key, read.block()) >= 0 && compareKeys(key, read.block()) < 0) return true
  }
  return false
}

/** Returns the writes of a record that are above the floor. */
export function aboveFloor(record: RowRecord, floor: Timestamp): RowRecord {
  const hasOldBase = record.timestamp > 0 && record.timestamp <= floor
  if (!hasOldBase && record.parts.every(({ until }) => until > floor)) return record
  return { ...(hasOldBase ? noRecord : record), parts: record.parts.filter(({ until }) => until > floor) }
}

export function tombstonesIn({ timestamp, cells, parts }: RowRecord): number {
  let count = timestamp > 0 && cells === undefined ? 1 : 0
  for (const { kind } of parts) if (kind === rangePart) count++
  return count
}

/** Returns the lowest floor at which `purge` changes the record, or Infinity. */
export function purgeableAt({ timestamp, cells, expires, parts }: RowRecord): Timestamp {
  let at = Number.POSITIVE_INFINITY
  if (timestamp > 0 && (cells === undefined || expires > 0)) at = Math.max(timestamp, expires)
  for (const { kind, until } of parts)
    if (cells === undefined || (kind !== cellPart && kind !== totalPart)) at = Math.min(at, until)
  return at
}

/**
 * Removes deletions and expired rows up to the floor, and folds counter shards into totals.
 * @param covered a range tombstone at or below the floor deletes the row
 */
export function purge(record: RowRecord, floor: Timestamp, covered: boolean): RowRecord {
  const { cells, expires, parts } = record
  if (covered || cells === undefined || (expires > 0 && expires <= floor)) return aboveFloor(record, floor)
  const isClosed = ({ kind, until }: Part): boolean => (kind === shardPart && until <= floor) || kind === totalPart
  const totals = new Map<number, Part>()
  for (const part of parts.filter(isClosed)) {
    const sum = totals.get(part.column)
    totals.set(part.column, {
      kind: totalPart,
      column: part.column,
      timestamp: Math.max(part.timestamp, sum?.timestamp ?? 0),
      writer: Number.MAX_SAFE_INTEGER,
      until: Math.max(part.until, sum?.until ?? 0),
      version: 0,
      value: counterBytes(counterValue(part) + (sum === undefined ? 0n : counterValue(sum))),
    })
  }
  return { ...record, parts: [...parts.filter((part) => !isClosed(part)), ...totals.values()].sort(compareParts) }
}
