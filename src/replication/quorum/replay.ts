/**
 * Conditional writes without coordination. A record keeps its seeds, renewals and guards until the floor has passed them, and
 * every reader replays them in stamp order. Concurrent upserts of a new key thus have the result of one serial order.
 */
import type { Timestamp } from '../../base/index.ts'
import { ByteReader } from '../../encoding/index.ts'
import {
  compareStamps,
  counterValue,
  deletionPart,
  hasCells,
  mergeRecords,
  noParts,
  noRecord,
  type Part,
  type RowRecord,
  renewalPart,
  seedPart,
} from './record.ts'

export const isSeed = ({ kind }: Part): boolean => kind === seedPart
export const isConditional = ({ kind }: Part): boolean =>
  kind === seedPart || kind === renewalPart || kind === deletionPart
const needsReplay = (part: Part): boolean => part.guard !== undefined || isConditional(part)

export const isLiveAt = ({ cells, expires }: RowRecord, time: Timestamp): boolean =>
  cells !== undefined && (expires === 0 || expires > time)

function expiryOf(part: Part): number {
  const lifetime = Number(counterValue(part))
  return lifetime && part.timestamp + lifetime
}

function seeded(seed: Part): RowRecord {
  const { timestamp, writer, value } = seed
  return { timestamp, writer, cells: value.subarray(8), expires: expiryOf(seed), parts: noParts }
}

/** Returns the inserts that may decide the row: the live base and the seeds, oldest first. */
export function insertsOf(record: RowRecord): RowRecord[] {
  return [...(record.cells === undefined ? [] : [record]), ...record.parts.filter(isSeed).map(seeded)]
}

function guardHolds({ guard }: Part, base: RowRecord): boolean {
  if (guard === undefined) return true
  const read = new ByteReader(guard)
  return base.timestamp <= read.i64() || hasCells(base, read.rest())
}

/**
 * Decides the parts up to `until`. A seed or deletion becomes the base or goes, only the last effective renewal stays, and
 * any other part loses its guard or goes.
 */
export function decided(record: RowRecord, until: Timestamp): RowRecord {
  const isDue = (part: Part): boolean => isConditional(part) && part.timestamp <= until
  let base = record
  let renewal: Part | undefined
  for (const part of record.parts.filter(isDue).sort((a, b) => compareStamps(a, b) || b.kind - a.kind)) {
    if (!guardHolds(part, base)) continue
    const { kind, timestamp, writer } = part
    const isLive = isLiveAt(renewal ? { ...base, expires: expiryOf(renewal) } : base, timestamp)
    if (kind === deletionPart) [base, renewal] = [{ ...noRecord, timestamp, writer }, undefined]
    else if (isSeed(part) && !isLive) [base, renewal] = [seeded(part), undefined]
    else if (!isSeed(part) && (isLive || part.version > 0)) renewal = { ...part, version: 1, guard: undefined }
  }
  const parts = record.parts
    .filter((part) => part.until > until || (!isDue(part) && guardHolds(part, base)))
    .map((part) => (part.until > until || part.guard === undefined ? part : { ...part, guard: undefined }))
  return mergeRecords({ ...base, parts }, { ...noRecord, parts: renewal ? [renewal] : noParts })
}

/** Returns the row without conditional parts, after those up to `until`. The result is for reading, and must not be merged. */
export function replayed(record: RowRecord, until: Timestamp = Number.POSITIVE_INFINITY): RowRecord {
  if (!record.parts.some(needsReplay)) return record
  const row = decided(record, until)
  const renewal = row.parts.find((part) => isConditional(part) && part.timestamp <= until)
  return {
    ...row,
    expires: renewal ? expiryOf(renewal) : row.expires,
    parts: row.parts.filter((part) => !needsReplay(part)),
  }
}
