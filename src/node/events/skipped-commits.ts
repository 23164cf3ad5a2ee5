/**
 * Recovers large SQL commits that an event store of placement 1 skipped. It replayed their log entries without their
 * parts, so its next flush marked them as applied.
 */
import { logStreams, maxTimestamp, WAIT } from '../../base/index.ts'
import { WriteSetBuilder, WriteSetReader } from '../../encoding/index.ts'
import { partsOf, type SoloReplica } from '../../replication/solo.ts'
import { type CommitLog, type Engine, type LogRecord, writeSetOf } from '../../storage/index.ts'
import type { StandaloneStore } from '../../transaction/index.ts'

/** Commits again each write that is newer than its key's newest version. Idempotent. */
export async function recoverSkippedCommits(
  log: CommitLog,
  store: StandaloneStore,
  replica: SoloReplica,
): Promise<void> {
  const { engine, clock } = store
  const { node: stream, commitParts: partStream } = logStreams
  const read = async (of: number, to: number, visit: (record: LogRecord) => void): Promise<void> => {
    if (to > 0 && log.firstIndex(of) <= to) await log.read(of, log.firstIndex(of), to, visit)
  }
  const counts = new Map<number, number>()
  await read(partStream, log.lastIndex(partStream), ({ transactionId: id }) =>
    counts.set(id, (counts.get(id) ?? 0) + 1),
  )
  if (counts.size === 0) return
  const commits: LogRecord[] = []
  await read(stream, engine.flushed(stream), (record) => {
    if (store.partsOf(record.payload) === counts.get(record.transactionId))
      commits.push({ ...record, payload: new Uint8Array(record.payload) })
  })
  clock.observe(engine.newestInTables)
  // Newest first, so that a recovered write hides the older ones of its key.
  for (const commit of commits.toReversed()) {
    const { timestamp } = new WriteSetReader(commit.payload)
    // Below the GC threshold an absent key may have been deleted.
    if (timestamp <= engine.collectedBefore) break
    for await (const part of partsOf(commit, { log, machine: store, partStream })) {
      const writes = await missingWrites(engine, writeSetOf(part), timestamp)
      if (writes.count > 0)
        await new Promise<void>((applied) => replica.propose(writes.finish(clock.next()), 0, applied))
    }
  }
}

async function missingWrites(engine: Engine, part: Uint8Array, timestamp: number): Promise<WriteSetBuilder> {
  const writes = new WriteSetBuilder()
  const found = engine.found()
  for (const entry = new WriteSetReader(part); entry.next();) {
    const key = part.subarray(entry.keyStart, entry.keyEnd)
    while (engine.get(key, maxTimestamp, found) === WAIT) await found.ready()
    if (found.timestamp >= timestamp) continue
    if (entry.valueStart < 0) writes.delete(key)
    else writes.put(key, part.subarray(entry.valueStart, entry.valueEnd))
  }
  return writes
}
