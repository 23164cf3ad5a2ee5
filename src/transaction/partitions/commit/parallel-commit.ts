/** The gateway's side of parallel commits (docs/protocols.md): one request to each leaseholder, all in one round. */
import { knobs, probe, type Timestamp } from '../../../base/index.ts'
import type { ClusterStore } from '../cluster-store.ts'
import type { RecordEntry } from '../entry.ts'
import { commitTimestampOf } from '../partition-state.ts'
import { isUnknown } from '../recovery/resolution.ts'
import type { AttemptId, OwnerId, StageShare, Validity } from '../requests.ts'
import { stageOperation } from '../routing.ts'
import type { CommitInterrupt } from './commit-interrupt.ts'

export interface ParallelAttempt extends AttemptId {
  readonly store: ClusterStore
  readonly owner: OwnerId
  readonly interrupt: CommitInterrupt
  /** Nodes that may hold its locks. One that releases them with the commit is removed. */
  readonly lockNodes: Set<number> | undefined
}

/** A transaction that is staged everywhere, but whose checks do not reach its timestamp. It needs validation and a record. */
export interface Unvalidated extends RecordEntry {
  readonly staged: readonly StageShare[]
}

/** Returns the commit timestamp, or 0 if the transaction was aborted and may be tried again. */
export async function commitInParallel(
  { store, owner, transaction, started, lockNodes, interrupt }: ParallelAttempt,
  groups: ReadonlyMap<number, readonly StageShare[]>,
): Promise<Timestamp | Unvalidated> {
  const { routing, resolution } = store
  // A leaseholder that only checks stages an empty share, so that recovery can tell that its checks passed.
  const staged = [...groups.values()].flatMap((shares) => shares.filter(({ writes }, i) => i === 0 || writes))
  const [anchor, ...participants] = staged.map(({ key }) => key)
  const slowestMs = Math.max(...[...groups.keys()].map((node) => store.roundTripMs(node) ?? 0))
  const window = groups.size === 1 ? 0 : knobs.parallelCommitWindowMicros + Math.ceil(slowestMs * 1000)
  probe('parallelCommit')
  let responder = 0
  const results = await Promise.allSettled(
    [...groups.values()].map((shares) => {
      const request = { owner, transaction, anchor, participants, windowMicros: window, shares, started }
      return interrupt.guard(
        routing.ask(stageOperation, shares[0].key, request, undefined, (node) => (responder = node)),
      )
    }),
  )
  const failure = results.find((one) =>
    one.status === 'fulfilled' ? one.value.timestamp === 0 : !isUnknown(one.reason),
  )
  if (failure !== undefined) {
    resolution.abort(transaction, staged)
    if (failure.status === 'rejected') throw failure.reason
    return 0
  }
  const validities: Validity[] = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
  if (validities.length < results.length) {
    const outcome = await resolution.settle(transaction, anchor, started)
    if (outcome === 0) resolution.abort(transaction, staged)
    return outcome
  }
  const record = { transaction, timestamp: Math.max(...validities.map((one) => one.timestamp)), anchor, participants }
  if (commitTimestampOf(validities) === 0) return { ...record, staged }
  // A sole leaseholder knows the outcome, so it has released the locks and begun to write the record.
  if (groups.size === 1) lockNodes?.delete(responder)
  else resolution.background(resolution.record(record))
  return record.timestamp
}
