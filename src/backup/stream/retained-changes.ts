/** Keeps unread changes for a `ChangeReader`: MVCC versions, dropped tables, and the tombstones of quorum tables. */
import type { Timestamp } from '../../base/index.ts'
import { sealLagMicros } from '../../replication/quorum/index.ts'
import type { TransactionStore } from '../../transaction/index.ts'
import { oldestProtected } from '../../transaction/protections.ts'

const prefix = 'changes '
export const jobProtectionPrefix = 'backup job '

/** As `feed.protect`. */
export function keepChanges(store: TransactionStore, reader: string, at: Timestamp, limitMs: number): Promise<void> {
  return store.feed.protect(prefix + reader, at, limitMs)
}

/** Returns the time up to which quorum replicas may purge tombstones, or Infinity. */
export async function changeHorizon(store: TransactionStore): Promise<Timestamp> {
  return (await oldestProtected(store, store.wallMicros(), prefix)) - sealLagMicros
}

/** Returns the oldest time of a backup in flight or of an archive, or Infinity. Quorum tables dropped since then must stay. */
export async function oldestUnread(store: TransactionStore): Promise<Timestamp> {
  const oldest = (named: string): Promise<Timestamp> => oldestProtected(store, store.wallMicros(), named)
  return Math.min(await oldest(prefix), await oldest(jobProtectionPrefix))
}
