/**
 * The leaseholder's side of a lock batch (lock-batch.ts). It locks the keys of one Raft partition in order, up to the first that
 * another transaction holds. A key whose newest version is the expected one costs one byte of the response.
 */
import { DbError, END, knobs, maxTimestamp, successor, type Timestamp, WAIT } from '../../../base/index.ts'
import { block, i64, listOf, struct, u32 } from '../../../encoding/codec.ts'
import { covers } from '../../../replication/index.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import { leaseId, lockAnswer, ownerId } from '../codec.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted } from '../misrouted.ts'
import type { LeaseId, LockAnswer, OwnerId } from '../requests.ts'
import { notGranted } from './row-locks.ts'

/** Added to a key's lock mode. A key with neither flag always gets a `LockAnswer`. */
export const expectsUnchanged = 4
export const expectsUnused = 8

/** The outcomes for a key. */
export const unanswered = 0
export const asExpected = 1
export const answered = 2

export interface LockBatchRequest {
  readonly owner: OwnerId
  /** `expectsUnchanged` expects no later version. */
  readonly since: Timestamp
  readonly maxBytes: number
  /** For each key: its lock mode and expectation. */
  readonly modes: Uint8Array
  readonly keys: readonly Uint8Array[]
}

export interface LockBatchResponse {
  readonly node: number
  readonly lease: LeaseId
  /** The timestamp of the locks that are `asExpected`. */
  readonly at: Timestamp
  /** For each key. Invariant: the first is not `unanswered`. */
  readonly outcomes: Uint8Array
  /** For each `answered` key: a refusal, or a grant with the newest version. */
  readonly answers: readonly LockAnswer[]
}

export const lockBatchRequest = struct<LockBatchRequest>({
  owner: ownerId,
  since: i64,
  maxBytes: u32,
  modes: block,
  keys: listOf(block),
})

export const lockBatchResponse = struct<LockBatchResponse>({
  node: u32,
  lease: leaseId,
  at: i64,
  outcomes: block,
  answers: listOf(lockAnswer),
})

/** Returns the span of the keys that expect no change, if they ascend. Scattered keys are cheaper to check one by one. */
function ascendingSpan({ keys, modes }: LockBatchRequest): Span | undefined {
  for (let i = 0; i < keys.length; i++)
    if ((modes[i] & expectsUnchanged) === 0 || (i > 0 && compareKeys(keys[i - 1], keys[i]) >= 0)) return undefined
  return { start: keys[0], end: successor(keys[keys.length - 1]) }
}

/** Throws Misrouted, disk_full. */
export async function serveLockBatch(
  { host, leases, locks, pending }: Pick<Leaseholder, 'host' | 'leases' | 'locks' | 'pending'>,
  request: LockBatchRequest,
): Promise<LockBatchResponse> {
  const { owner, since, keys, modes } = request
  const { engine, nodeId: node } = host
  const replica = leases.serving(keys[0], since)
  const [holder, lease, at, found] = [locks.of(owner), locks.leaseOf(replica), host.clock.next(), engine.found()]
  const [outcomes, span] = [new Uint8Array(keys.length), ascendingSpan(request)]
  const answers: LockAnswer[] = []
  const isUnchanged = (part: Span): boolean =>
    since >= engine.collectedBefore && engine.changed(part, since, maxTimestamp, found) === END
  let bytesLeft = request.maxBytes
  let next = 0

  /** Returns a promise after which to go on, or undefined at the end. */
  const lockSlice = (): Promise<void> | undefined => {
    const recall = locks.recalls.get(replica)
    if (recall !== undefined) return recall
    locks.heldBy(owner)?.pager.check()
    const areUnchanged = span !== undefined && isUnchanged(span)
    for (const end = next + knobs.batchSliceReads; next < keys.length && bytesLeft > 0; next++) {
      if (next === end) return host.io.scheduler.pace('serving a batch')
      const key = keys[next]
      const mode = modes[next] & 3
      // The gateway has missed a split.
      if (!covers(replica.partition, key)) continue
      // A commit in flight and a span lock end without a lock, so waiting for them cannot deadlock.
      const commit = pending.busy && pending.blocking(keyText(key, 0, key.length), maxTimestamp, owner.session)
      const wait = commit ? commit.ready() : locks.spans.blocking(holder, key)
      if (wait !== undefined) return wait
      let isExpected =
        areUnchanged || ((modes[next] & expectsUnchanged) !== 0 && isUnchanged({ start: key, end: successor(key) }))
      found.timestamp = 0
      const step = isExpected ? END : engine.get(key, maxTimestamp, found)
      if (step === WAIT) return found.ready()
      isExpected ||= (modes[next] & expectsUnused) !== 0 && step === END && found.timestamp === 0
      const heldSince = holder.waiting === undefined ? locks.tryLock(holder, key, mode, at) : undefined
      outcomes[next] = heldSince !== undefined && isExpected ? asExpected : answered
      if (heldSince === undefined) return void answers.push(notGranted(node))
      if (isExpected) continue
      answers.push(locks.grantWith(replica, found, step !== END, heldSince))
      bytesLeft -= answers[answers.length - 1].value?.length ?? 0
    }
    return undefined
  }

  // A transfer has already sent the locks of a frozen replica to the next leader.
  while (leases.serves(keys[0], 0) === replica && !replica.frozen && locks.leaseOf(replica) === lease) {
    const wait = lockSlice()
    if (wait === undefined) break
    await wait
    if (!locks.isOwner(owner, holder)) throw new DbError('query_canceled', 'the transaction has ended')
  }
  if (outcomes[0] === unanswered) throw new Misrouted(undefined)
  return { node, lease, at, outcomes, answers }
}
