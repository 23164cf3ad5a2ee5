/**
 * Lock runs: one request locks many rows of a partition, in order, up to the first that it cannot lock at once.
 *
 * The response is a count. A run needs no dry run and returns no versions, because it also stops at a row that has changed since
 * the statement read it. Its locks are taken in their turn, so they are never spare ones (gateway-locks.ts).
 */
import { END, maxTimestamp, ROW, successor, type Timestamp } from '../../../base/index.ts'
import { block, i64, listOf, struct, u8, u32, varint } from '../../../encoding/codec.ts'
import { covers } from '../../../replication/index.ts'
import { compareKeys } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import { leaseId, ownerId } from '../codec.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted } from '../misrouted.ts'
import type { LeaseId, OwnerId } from '../requests.ts'

export interface LockRunRequest {
  readonly owner: OwnerId
  readonly mode: number
  /** The run ends at a row with a later version. 0 accepts any. */
  readonly unchangedSince: Timestamp
  readonly keys: readonly Uint8Array[]
}

export interface LockRunResponse {
  /** The leading keys that are locked. */
  readonly count: number
  readonly node: number
  readonly lease: LeaseId
  readonly at: Timestamp
}

export const lockRunRequest = struct<LockRunRequest>({
  owner: ownerId,
  mode: u8,
  unchangedSince: i64,
  keys: listOf(block),
})
export const lockRunResponse = struct<LockRunResponse>({ count: varint, node: u32, lease: leaseId, at: i64 })

/** Throws Misrouted, disk_full. */
export function serveLockRun(
  { host, leases, locks, pending }: Pick<Leaseholder, 'host' | 'leases' | 'locks' | 'pending'>,
  { owner, mode, unchangedSince, keys }: LockRunRequest,
): LockRunResponse {
  const { engine, clock } = host
  const replica = leases.serving(keys[0], unchangedSince)
  // A transfer has already sent the locks to the next leader.
  if (replica.frozen) throw new Misrouted(undefined)
  locks.heldBy(owner)?.pager.check()
  const holder = locks.of(owner)
  const found = engine.found()
  const at = clock.next()
  let end = 0
  let ascends = true
  if (!locks.recalls.has(replica) && holder.waiting === undefined)
    for (; end < keys.length && covers(replica.partition, keys[end]); end++)
      ascends &&= end === 0 || compareKeys(keys[end - 1], keys[end]) < 0
  const isSpanUnchanged = (): boolean =>
    unchangedSince >= engine.collectedBefore &&
    engine.changed({ start: keys[0], end: successor(keys[end - 1]) }, unchangedSince, maxTimestamp, found) === END
  const areUnchanged = unchangedSince === 0 || (end > 0 && ascends && isSpanUnchanged())
  let count = 0
  for (; count < end; count++) {
    const key = keys[count]
    if (pending.busy && pending.blocking(keyText(key, 0, key.length), maxTimestamp, owner.session) !== undefined) break
    if (!areUnchanged && (engine.get(key, maxTimestamp, found) !== ROW || found.timestamp > unchangedSince)) break
    if (!locks.tryLock(holder, key, mode, at)) break
  }
  return { count, node: host.nodeId, lease: locks.leaseOf(replica), at }
}
