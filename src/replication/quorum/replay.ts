/**
 * Conditional writes without coordination. A record keeps its seeds and renewals until the floor has passed them, and every
 * reader replays them in stamp order. Concurrent upserts of a new key thus have the result of one serial order.
 */
import type { Timestamp } from '../../base/index.ts'
import {
  compareParts,
  compareStamps,
  counterValue,
  noParts,
  type Part,
  type RowRecord,
  renewalPart,
  seedPart,
} from './record.ts'

export const isSeed = ({ kind }: Part): boolean => kind === seedPart
export const isConditional = ({ kind }: Part): boolean => kind === seedPart || kind === renewalPart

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

/** Decides the conditional parts up to `until`: a seed becomes the base or goes, and only the last effective renewal stays. */
export function decided(record: RowRecord, until: Timestamp): RowRecord {
  const isDue = (part: Part): boolean => isConditional(part) && part.timestamp <= until
  let base = record
  let renewal: Part | undefined
  for (const part of record.parts.filter(isDue).sort(compareStamps)) {
    const isLive = isLiveAt(renewal ? { ...base, expires: expiryOf(renewal) } : base, part.timestamp)
    if (isSeed(part) && !isLive) [base, renewal] = [seeded(part), undefined]
    else if (!isSeed(part) && (isLive || part.version > 0)) renewal = { ...part, version: 1 }
  }
  const parts = record.parts.filter((part) => !isDue(part) && compareStamps(part, base) > 0)
  return { ...base, parts: renewal ? [...parts, renewal].sort(compareParts) : parts }
}

/** Returns the row without conditional parts, after those up to `until`. The result is for reading, and must not be merged. */
export function replayed(record: RowRecord, until: Timestamp = Number.POSITIVE_INFINITY): RowRecord {
  if (!record.parts.some(isConditional)) return record
  const row = decided(record, until)
  const renewal = row.parts.find((part) => isConditional(part) && part.timestamp <= until)
  return {
    ...row,
    expires: renewal ? expiryOf(renewal) : row.expires,
    parts: row.parts.filter((part) => !isConditional(part)),
  }
}
