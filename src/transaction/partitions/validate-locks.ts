/** Validates more row locks than fit in a commit request, a batch at a time, after the transaction has prepared. */
import { DbError, type Timestamp } from '../../base/index.ts'
import type { LockSet } from '../buffer/lock-set.ts'
import { forKeyShare, forNoKeyUpdate } from '../lock-table.ts'
import { storageEnd } from '../transaction.ts'
import type { ClusterStore } from './cluster-store.ts'
import type { KeyCheck, SpanCheck, ValidateRequest } from './requests.ts'
import { validateOperation } from './routing.ts'

/** The keys of one request, which the leaseholder checks in one step. */
const batchKeys = 4096
const sliceLocks = 65_536

export function lockCheck(locks: LockSet, id: number): KeyCheck {
  return { key: locks.key(id), at: locks.timestamp(id), mode: locks.mode(id) }
}

/** Throws serialization_failure, Regroup. */
export async function validateLocks(
  store: ClusterStore,
  locks: LockSet,
  request: Omit<ValidateRequest, 'checks'>,
): Promise<void> {
  const { routing, io } = store
  const validate = (keys: KeyCheck[], spans: SpanCheck[]): Promise<void> =>
    routing.ask(validateOperation, keys[0]?.key ?? spans[0].start, { ...request, checks: { keys, spans, tails: [] } })
  // One span check shows that a storage is unchanged since the first lock in it. That saves a look-up per row.
  const unchanged = new Map<number, Timestamp>()
  for (let id = 0; id < locks.size; id++) {
    if (id % sliceLocks === 0) await io.tasks.yield()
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
  for (let id = 0; id < locks.size; ) {
    const checks: KeyCheck[] = []
    for (const end = Math.min(locks.size, id + sliceLocks); id < end && checks.length < batchKeys; id++) {
      const mode = locks.mode(id)
      if (mode < 0) continue
      if (!unchanged.has(locks.storage(id))) checks.push(lockCheck(locks, id))
      // The other modes also protect foreign keys, so they must still be held.
      else if (mode !== forNoKeyUpdate) checks.push({ key: locks.key(id), at: request.upTo, mode })
    }
    const groups = Map.groupBy(checks, ({ key }) => store.partitionOf(key))
    await Promise.all([io.tasks.yield(), ...Array.from(groups.values(), (keys) => validate(keys, []))])
  }
}
