/** Validates the row locks that no commit request carries: those of a large transaction, or of one without writes. */
import { DbError, knobs, probe, type Timestamp } from '../../../base/index.ts'
import type { LockSet } from '../../buffer/lock-set.ts'
import { forKeyShare, forNoKeyUpdate } from '../../lock-table.ts'
import { storageEnd } from '../../transaction.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { Regroup } from '../misrouted.ts'
import { type KeyCheck, latestTimestamp, type OwnerId, type SpanCheck, type ValidateRequest } from '../requests.ts'
import { unlockOperation, validateOperation } from '../routing.ts'
import type { LockLeases } from './lock-leases.ts'

export function lockCheck(locks: LockSet, id: number): KeyCheck {
  return { key: locks.key(id), at: locks.timestamp(id), mode: locks.mode(id) }
}

/**
 * Call after the prepares, which outlast a lease. A lapse repeats only the batch that misses a lock, so the validation ends
 * even if leases lapse more often than it takes. Throws serialization_failure, Regroup.
 */
export async function validateLocks(
  store: ClusterStore,
  locks: LockSet,
  leases: LockLeases | undefined,
  request: Omit<ValidateRequest, 'checks'>,
): Promise<void> {
  const { routing, io } = store
  probe('manyLocksValidated')
  const validate = (keys: KeyCheck[], spans: SpanCheck[]): Promise<void> =>
    routing.ask(validateOperation, keys[0]?.key ?? spans[0].start, { ...request, checks: { keys, spans, tails: [] } })
  // One span check shows that a storage is unchanged since the first lock in it. That saves a look-up per row.
  const unchanged = new Map<number, Timestamp>()
  for (let id = 0; id < locks.size; id++) {
    if (id % knobs.validatedLocksPerTurn === 0) await io.scheduler.pace('preparing a large commit')
    if (locks.mode(id) < forKeyShare) continue
    const storage = locks.storage(id)
    if (!(unchanged.get(storage)! <= locks.timestamp(id))) unchanged.set(storage, locks.timestamp(id))
  }
  for (const [storage, at] of unchanged) {
    const span = { start: storageEnd(storage - 1), end: storageEnd(storage), at }
    await Promise.all(store.groupSpans([span]).map((spans) => validate([], spans))).catch((error: unknown) => {
      if (!(error instanceof DbError) || error.code !== 'serialization_failure') throw error
      unchanged.delete(storage)
    })
  }
  for (let id = 0; id < locks.size;) {
    const ids: number[] = []
    const checks: KeyCheck[] = []
    for (
      const end = Math.min(locks.size, id + knobs.validatedLocksPerTurn);
      id < end && checks.length < knobs.validatedLocksPerRequest;
      id++
    ) {
      const mode = locks.mode(id)
      if (mode < 0) continue
      if (!unchanged.has(locks.storage(id))) checks.push(lockCheck(locks, id))
      // The other modes also protect foreign keys, so they must still be held.
      else if (mode !== forNoKeyUpdate) checks.push({ key: locks.key(id), at: request.upTo, mode })
      if (checks.length > ids.length) ids.push(id)
    }
    const groups = Map.groupBy(checks, ({ key }) => store.partitionOf(key))
    const check = (): Promise<unknown> => Promise.all(Array.from(groups.values(), (keys) => validate(keys, [])))
    await Promise.all([io.scheduler.pace('preparing a large commit'), leases?.whileHeld(check, ids) ?? check()])
  }
}

/**
 * Validates the locks of a transaction that has written nothing. With one leaseholder, their release does that.
 * Throws serialization_failure.
 * @param nodes those that hold its locks; one that has released them is removed
 */
export async function confirmLocks(
  store: ClusterStore,
  owner: OwnerId,
  locks: LockSet,
  nodes: Set<number>,
): Promise<void> {
  const { routing } = store
  const confirm = async (keys: readonly KeyCheck[]): Promise<unknown> =>
    Promise.all(
      Array.from(Map.groupBy(keys, ({ key }) => store.partitionOf(key)).values(), (own) => {
        const request = {
          owner,
          transaction: 0,
          upTo: latestTimestamp,
          wait: true,
          checks: { keys: own, spans: [], tails: [] },
        }
        return routing
          .ask(validateOperation, own[0].key, request)
          .catch((error: unknown) => (error instanceof Regroup ? confirm(own) : Promise.reject(error)))
      }),
    )
  for (let id = 0; id < locks.size;) {
    const keys: KeyCheck[] = []
    for (; id < locks.size && keys.length < knobs.validatedLocksPerRequest; id++)
      if (locks.mode(id) >= 0) keys.push(lockCheck(locks, id))
    if (id === locks.size && nodes.size === 1 && keys.length > 0) {
      let responder = 0
      const areKept = await routing.ask(
        unlockOperation,
        keys[0].key,
        { owner, keys },
        undefined,
        (node) => (responder = node),
      )
      if (areKept) return void nodes.delete(responder)
    }
    await Promise.all([confirm(keys), store.io.scheduler.pace('preparing a large commit')])
  }
}
