/**
 * The periods in which a standalone store made no commit because it was not running. It hands out only the timestamps of
 * its commits, so a position inside one comes from another history: the directory is a copy, a restore or a promoted standby.
 */
import { DbError, storageIds, type Timestamp } from '../base/index.ts'
import type { StandaloneStore } from './standalone-store.ts'
import type { TransactionStore } from './store.ts'

/** The key is the start in decimal, and the value the end. They sort before the protected timestamps. */
const prefix = Uint8Array.of(0, 0, 0, storageIds.feed, 0, 1)
const span = { start: prefix, end: Uint8Array.of(0, 0, 0, storageIds.feed, 0, 2) }
/** Replication clients confirm positions just after a commit's. */
const slackMicros = 1_000

const keyOf = (from: Timestamp): Uint8Array => Buffer.concat([prefix, Buffer.from(String(from))])

async function readDowntimes(store: TransactionStore): Promise<[from: Timestamp, to: Timestamp][]> {
  const downtimes: [Timestamp, Timestamp][] = []
  await store.scan(span, (key, value) => {
    downtimes.push([Number(Buffer.from(key.subarray(prefix.length))), Number(Buffer.from(value))])
  })
  return downtimes
}

/** Records the period from a commit until now, unless the disk is full, and forgets those that no reader can reach. */
export async function recordDowntime(store: StandaloneStore, from: Timestamp): Promise<void> {
  const expired = (await readDowntimes(store)).filter(([, to]) => to < store.engine.collectedBefore)
  const set = store.builder()
  for (const [start] of expired) set.delete(keyOf(start))
  set.put(keyOf(from), Buffer.from(String(store.visible > from ? store.visible : store.clock.next())))
  await new Promise((resolve) => store.tryCommit(set, resolve))
}

export async function requireOnHistory(store: TransactionStore, position: Timestamp): Promise<void> {
  if (!(await readDowntimes(store)).some(([from, to]) => position > from + slackMicros && position < to)) return
  throw new DbError('object_not_in_prerequisite_state', 'the position is not on the history of this database', {
    detail:
      'The database has gone back to a copy, a backup or a standby that lacks changes which the reader has received.',
    hint: 'Copy the tables again, and read the changes from the position of that copy.',
  })
}
