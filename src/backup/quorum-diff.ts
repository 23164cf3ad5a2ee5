/**
 * Reduces a scan of the quorum tables to its differences from earlier backups, by a merge join in key order.
 * Replicas purge tombstones within seconds, so a row that has vanished since gets a tombstone here.
 */
import { DbError, sameBytes } from '../base/index.ts'
import {
  compareStamps,
  decodeRecord,
  encodeRecord,
  insertsOf,
  mergeEncoded,
  noBytes,
  noRecord,
} from '../replication/quorum/index.ts'
import { compareKeys } from '../storage/index.ts'
import type { Manifest } from './repository/manifest.ts'
import type { Repository } from './repository/repository.ts'
import { type Batch, BatchBuilder, EntryReader } from './stream/entries.ts'

/** Entries in ascending key order, with one batch in memory. */
class SortedRun {
  entry = new EntryReader(noBytes)
  readonly #batches: AsyncIterator<Pick<Batch, 'bytes'>>

  constructor(batches: AsyncIterator<Pick<Batch, 'bytes'>>) {
    this.#batches = batches
  }

  /** Moves to the first entry of the next batch. Returns false at the end. */
  async load(): Promise<boolean> {
    const { done, value } = await this.#batches.next()
    if (done) return false
    this.entry = new EntryReader(value.bytes)
    return this.entry.next()
  }
}

/**
 * `earlier` are the backups whose quorum rows a restore merges with the result.
 * Throws snapshot_too_old if only a full backup can hold the current rows.
 */
export async function* diffQuorumRows(
  scan: AsyncIterator<Batch>,
  repository: Repository,
  earlier: readonly Manifest[],
  batchBytes: number | undefined,
): AsyncGenerator<Batch> {
  async function* storedRows({ parts }: Manifest) {
    for (const part of parts) if (part.section === 'quorum') yield { bytes: await repository.readPart(part) }
  }
  const current = new SortedRun(scan)
  const runs: SortedRun[] = []
  for (const run of [current, ...earlier.map((manifest) => new SortedRun(storedRows(manifest)))])
    if (await run.load()) runs.push(run)
  const builder = new BatchBuilder('quorum', batchBytes)
  while (runs.length > 0) {
    let { key } = runs[0].entry
    for (const { entry } of runs) if (compareKeys(entry.key, key) < 0) key = entry.key
    let before: Uint8Array = noBytes
    let now: Uint8Array = noBytes
    let timestamp = 0
    for (let i = runs.length - 1; i >= 0; i--) {
      const { entry } = runs[i]
      if (!sameBytes(entry.key, key)) continue
      if (runs[i] === current) now = entry.value!
      else before = mergeEncoded(before, entry.value!)
      timestamp = Math.max(timestamp, entry.timestamp)
      if (!entry.next() && !(await runs[i].load())) runs.splice(i, 1)
    }
    if (sameBytes(before, now)) continue
    if (hasReturned(before, now)) throw new DbError('snapshot_too_old', 'a quorum row is back that a backup had missed')
    const record = mergeEncoded(now, missedTombstone(before, now))
    if (!sameBytes(mergeEncoded(before, record), before)) builder.add(key, timestamp, record)
    if (builder.isFull) yield* builder.take()
  }
  yield* builder.take()
}

/** A row can be absent for a while after a replica has lost its disk. No record can undo the tombstone that it got then. */
function hasReturned(before: Uint8Array, now: Uint8Array): boolean {
  const [old, current] = [decodeRecord(before), decodeRecord(now)]
  return old.cells === undefined && insertsOf(current).some((insert) => compareStamps(old, insert) > 0)
}

/** Returns the oldest tombstone that deletes `before`, if the row has lost its base since. Any later INSERT wins over it. */
function missedTombstone(before: Uint8Array, now: Uint8Array): Uint8Array {
  const current = decodeRecord(now)
  const [first] = insertsOf(current)
  const lost = insertsOf(decodeRecord(before)).findLast((insert) => !first || compareStamps(insert, first) < 0)
  if (lost === undefined || current.timestamp > 0) return noBytes
  const { timestamp, writer } = lost
  return encodeRecord({ ...noRecord, timestamp, writer: writer + 1 })
}
