/**
 * Commits at the gateway. Locks only schedule; validation decides.
 *
 * commit-paths.ts chooses the protocol, and parallel-commit.ts has the parallel one. A two-phase commit runs as follows:
 *
 *   prepare on every written partition (after chunks) ─► C = the highest prepare timestamp
 *   ─► every partition of the checks: nothing has changed up to C ─► record at the anchor: committed
 *   ─► (nobody waits) resolve everywhere else, then forget the record
 *
 * When an answer is lost, the transaction is fenced where it would have been decided: from then on it is committed or
 * it never will be, and in that case it is committed again under another id. It ends with 40003 if that partition is
 * unavailable, or may have forgotten the outcome.
 *
 * Not here: recovery of what a dead gateway left (cluster-store.ts).
 */
import { assert, DbError, maxTimestamp, probe, type Timestamp } from '../../../base/index.ts'
import { Backoff, equalJitter, sleep } from '../../../io/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { LockSet } from '../../buffer/lock-set.ts'
import type { Overlay } from '../../buffer/overlay.ts'
import { storageEnd } from '../../transaction.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { encodeWrite } from '../entry.ts'
import type { LockLeases } from '../locks/lock-leases.ts'
import { lockCheck, validateLocks } from '../locks/validate-locks.ts'
import { Regroup } from '../misrouted.ts'
import { isUnknown } from '../recovery/resolution.ts'
import type { TokenRecord } from '../recovery/token-keys.ts'
import type { Checks, OwnerId, SpanCheck } from '../requests.ts'
import { commitOperation, prepareOperation, revokeFenceOperation, validateOperation } from '../routing.ts'
import { isContention } from './commit-conflicts.ts'
import type { CommitInterrupt } from './commit-interrupt.ts'
import { chooseCommitPath, hasManyLocks, isChunked } from './commit-paths.ts'
import { findRoutes } from './commit-routes.ts'
import { commitInParallel } from './parallel-commit.ts'
import { type Share, Shares } from './shares.ts'

export interface Commitment {
  readonly owner: OwnerId
  readonly overlay: Overlay
  readonly locks: LockSet
  readonly lockLeases: LockLeases | undefined
  readonly checks: Checks
  readonly record: TokenRecord | undefined
  readonly interrupt: CommitInterrupt
  /** Confirms locks that no leaseholder validates. It needs two phases: their next holder must meet the prepares. */
  readonly lastCheck: (() => Promise<void> | undefined) | undefined
  /** Nodes that may hold its locks. One that releases them with the commit is removed. */
  readonly lockNodes: Set<number> | undefined
}

/** One attempt to commit, under its own transaction id. */
export interface Attempt extends Commitment {
  readonly store: ClusterStore
  readonly transaction: number
  readonly started: Timestamp
  readonly first: boolean
  /** The locks are too many for the commit or prepare requests. */
  readonly manyLocks: boolean
}

/** How often partitions may split, or nodes fail, under a commit before it is given up. */
const maxRegroups = 20
/** How often a commit gives way to others, with pauses of up to a second. */
const maxContentions = 1_000

/** The commit timestamp. Raises serialization_failure, statement_completion_unknown, connection_failure. */
export async function commitAcross(store: ClusterStore, commitment: Commitment): Promise<Timestamp> {
  const { owner, overlay, locks, lockLeases, checks, lockNodes, record, interrupt, lastCheck } = commitment
  const manyLocks = hasManyLocks(store, locks)
  let backoff: Backoff | undefined
  for (let attempt = 0, contentions = 0; ; attempt++) {
    if (attempt > 1 || contentions > 0)
      await sleep(store.io.tasks, (backoff ??= new Backoff(1, 1_000, equalJitter(store.io.random))).next())
    interrupt.check()
    const isLast = attempt - contentions >= maxRegroups
    const transaction = store.newTransactionId()
    store.coordinating.add(transaction)
    // A large commit uses its routes for a long time.
    const holds = Number(manyLocks || isChunked(store, overlay))
    store.host.directory.holds += holds
    try {
      const first = attempt === 0
      if (!store.host.router.isComplete) await findRoutes(store, commitment, fencedTables(overlay), !first)
      const timestamp = await tryCommit({
        owner,
        overlay,
        locks,
        lockLeases,
        checks,
        lockNodes,
        record,
        interrupt,
        lastCheck,
        store,
        transaction,
        started: store.clock.next(),
        manyLocks,
        first,
      })
      if (timestamp > 0) return timestamp
    } catch (error) {
      if (error instanceof Regroup) probe('commitRegrouped')
      else if (!isContention(error) || checks.keys.some((check) => check.optimistic) || ++contentions > maxContentions)
        throw error
      else probe('commitGaveWay')
    } finally {
      store.coordinating.delete(transaction)
      store.host.directory.holds -= holds
    }
    if (isLast) throw notCommitted()
  }
}

/** Returns 0 if the attempt failed only because a response was lost. */
async function tryCommit(attempt: Attempt): Promise<Timestamp> {
  const { store, transaction, overlay, locks, checks, manyLocks } = attempt
  const divided = new Shares(store, transaction)
  try {
    if (isChunked(store, overlay)) await divided.sendWrites(overlay, attempt.record)
    else divided.addWrites(overlay, attempt.record)
  } catch (error) {
    store.resolution.abort(transaction, divided.list())
    if (isUnknown(error)) return 0
    throw error
  }
  const keys = [...checks.keys]
  for (let id = 0; id < locks.size && !manyLocks; id++) if (locks.mode(id) >= 0) keys.push(lockCheck(locks, id))
  // These tails always pass. They make the fence's leaseholder confirm where the table's first partition ends.
  const fenced = fencedTables(overlay)
  divided.addChecks({ keys, spans: checks.spans, tails: [...checks.tails, ...fenced] })
  const shares = divided.list()
  assert(shares[0].writes !== undefined, 'a transaction that commits has written')
  const path = chooseCommitPath(attempt, shares, fenced)
  if (path.kind === 'one-phase') return commitOne(attempt, shares)
  if (path.kind === 'two-phase') return commitSeveral(attempt, shares, path.cachedFences)
  const result = await commitInParallel(attempt, path.groups)
  if (typeof result === 'number') return result
  probe('stagedIntervalsDisjoint')
  try {
    await allOf(shares.map((share) => validate(attempt, share, result.timestamp)))
  } catch (error) {
    store.resolution.abort(transaction, result.staged)
    if (isUnknown(error)) return 0
    throw error
  }
  return store.resolution.record(result)
}

/** The spans of the tables whose schema fence the transaction writes. */
function fencedTables(overlay: Overlay): SpanCheck[] {
  const out: SpanCheck[] = []
  for (const storage of overlay.storages()) {
    const start = storageEnd(storage - 1)
    if (overlay.find(start) >= 0) out.push({ start, end: storageEnd(storage), at: maxTimestamp })
  }
  return out
}

async function commitOne(attempt: Attempt, shares: readonly Share[]): Promise<Timestamp> {
  const { store, owner, transaction, started } = attempt
  const [{ key, writes, chunks, tails }] = shares
  const keys = shares.length === 1 ? shares[0].keys : shares.flatMap((share) => share.keys)
  const spans = shares.length === 1 ? shares[0].spans : shares.flatMap((share) => share.spans)
  const request = { owner, transaction, started, payload: encodeWrite(writes!), checks: { keys, spans, tails } }
  const released = (node: number): unknown => chunks === 0 && attempt.lockNodes?.delete(node)
  try {
    return await attempt.interrupt.guard(store.routing.ask(commitOperation, key, request, undefined, released))
  } catch (error) {
    if (!isUnknown(error)) {
      if (chunks > 0) store.resolution.abort(transaction, shares)
      throw error
    }
  }
  return await store.resolution.settle(transaction, key, started)
}

async function commitSeveral(
  attempt: Attempt,
  shares: readonly Share[],
  cachedFences: readonly Span[],
): Promise<Timestamp> {
  const { store, owner, transaction, started } = attempt
  const { routing } = store
  probe('twoPhaseCommit')
  const written = shares.filter((s) => s.writes !== undefined)
  // Losing the anchor leaves all participants in doubt, so it has more than one replica if any partition does.
  const isSingle = (key: Uint8Array): number => Number(store.host.router.find(key)?.nodes.length === 1)
  const [anchor, ...participants] = written.map((s) => s.key).sort((a, b) => isSingle(a) - isSingle(b))
  const prepare = (share: Share): Promise<Timestamp> =>
    routing.ask(prepareOperation, share.key, {
      owner,
      transaction,
      started,
      anchor,
      writes: share.writes!,
      checks: share,
    })
  let timestamp: Timestamp
  try {
    const prepared = await attempt.interrupt.guard(allOf(written.map(prepare)))
    timestamp = Math.max(...prepared)
    const validateAll = (): Promise<unknown> => allOf(shares.map((s) => validate(attempt, s, timestamp)))
    const revoking = allOf(cachedFences.map((span) => routing.ask(revokeFenceOperation, span.start, span)))
    await allOf([revoking, validateAll()])
    const revoked = Math.max(0, ...(await revoking))
    if (revoked > timestamp) {
      timestamp = revoked
      await validateAll()
    }
    if (attempt.manyLocks)
      await validateLocks(store, attempt.locks, attempt.lockLeases, {
        owner,
        transaction,
        upTo: timestamp,
        wait: false,
      })
    if (attempt.lastCheck !== undefined) await attempt.interrupt.guard(Promise.resolve(attempt.lastCheck()))
  } catch (error) {
    store.resolution.abort(transaction, written)
    if (isUnknown(error)) return 0
    throw error
  }
  return store.resolution.record({ transaction, timestamp, anchor, participants })
}

/** Checks a share up to the commit timestamp. Written keys were checked by the prepare, which protects them since. */
async function validate(attempt: Attempt, share: Share, upTo: Timestamp): Promise<void> {
  const { store, owner, transaction, overlay, interrupt } = attempt
  const keys = share.keys.filter(({ key }) => share.writes === undefined || overlay.find(key) < 0)
  if (keys.length + share.spans.length === 0) return
  const checks = { keys, spans: share.spans, tails: [] }
  await interrupt.guard(
    store.routing.ask(validateOperation, share.key, { owner, transaction, upTo, checks, wait: false }),
  )
}

function notCommitted(): DbError {
  return new DbError('connection_failure', 'the transaction was not committed: a partition could not be reached', {
    hint: 'The transaction had no effect. Retry it.',
  })
}

/** All results, or the first failure once none is under way any more. */
async function allOf<T>(promises: readonly Promise<T>[]): Promise<T[]> {
  const settled = await Promise.allSettled(promises)
  for (const one of settled) if (one.status === 'rejected') throw one.reason
  return settled.map((one) => (one as PromiseFulfilledResult<T>).value)
}
