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
  deletionPart,
  mergeRecords,
  noRecord,
  type Part,
  type RowRecord,
  rangePart,
  renewalPart,
  shardPart,
  totalPart,
} from './record.ts'
import { decided, isLiveAt, replayed } from './replay.ts'

export function rangeBytes(start: Uint8Array, end: Uint8Array): Uint8Array {
  const out = new ByteWriter(start.length + end.length + 8)
  out.block(start)
  out.block(end)
  return out.copy()
}

/** Returns the row after its partition's range tombstones. */
export function afterRanges(ranges: readonly Part[], key: Uint8Array, record: RowRecord): RowRecord {
  let row = record
  for (const range of ranges) {
    if (compareStamps(row, range) > 0) continue
    const read = new ByteReader(range.value)
    if (compareKeys(key, read.block()) >= 0 && compareKeys(key, read.block()) < 0)
      row = mergeRecords(row, { ...noRecord, timestamp: range.timestamp, writer: range.writer })
  }
  return row
}

/** Returns the writes of a record that are above the floor. */
export function aboveFloor(record: RowRecord, floor: Timestamp): RowRecord {
  const hasOldBase = record.timestamp > 0 && record.timestamp <= floor
  if (!hasOldBase && record.parts.every(({ until }) => until > floor)) return record
  return { ...(hasOldBase ? noRecord : record), parts: record.parts.filter(({ until }) => until > floor) }
}

export function tombstonesIn({ timestamp, cells, parts }: RowRecord): number {
  let count = timestamp > 0 && cells === undefined ? 1 : 0
  for (const { kind } of parts) if (kind === rangePart || kind === deletionPart) count++
  return count
}

/** Returns the lowest floor at which `purge` changes the record, or Infinity. */
export function purgeableAt(record: RowRecord): Timestamp {
  const { timestamp, cells, parts } = record
  const { expires } = replayed(record)
  let at = Number.POSITIVE_INFINITY
  if (timestamp > 0 && (cells === undefined || expires > 0)) at = Math.max(timestamp, expires)
  for (const { kind, until, version, guard } of parts)
    if (
      cells === undefined ||
      guard !== undefined ||
      (kind === renewalPart ? version === 0 : kind !== cellPart && kind !== totalPart)
    )
      at = Math.min(at, until)
  return at
}

/** Removes deletions and expired rows up to the floor, decides conditional parts, and folds counter shards into totals. */
export function purge(stored: RowRecord, floor: Timestamp): RowRecord {
  if (!isLiveAt(replayed(stored, floor), floor)) return aboveFloor(stored, floor)
  const record = decided(stored, floor)
  const { parts } = record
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
