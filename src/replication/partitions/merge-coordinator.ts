/**
 * Merges two adjacent partitions whose replicas are on the same nodes, at the node that leads both.
 *
 *   left:  begin ────────────────────────────────────► commit          or, abandoned:  … ─► end
 *   right:        └─► seal ─► durable on every node ─┘                        └─► unseal ─┘
 *
 * Only the leader that logged `begin` commits, and only in that term. Any other leader that finds an open merge
 * abandons it. The design follows CockroachDB's range merges.
 */
import { DbError, probe } from '../../base/index.ts'
import type { Configuration } from '../raft/index.ts'
import { confirmApplied } from './confirm.ts'
import { nodeOfReplica } from './descriptor.ts'
import type { Host, LocalNode } from './host.ts'
import { encodeMerge, type MergeEntry } from './merge-entry.ts'
import type { PartitionReplica } from './partition-replica.ts'
import { until } from './until.ts'

export type MergeRequest =
  /** To every node: confirm that the replica will apply up to `index`, even after a crash. */
  | { readonly kind: 'confirm'; readonly partition: number; readonly index: number }
  /** To the leader of the right side. */
  | { readonly kind: 'unseal'; readonly partition: number; readonly epoch: number }

/** The right side is unavailable while it waits for a step, so each wait is short. */
const stepMs = 1_000

export type MergeHost = LocalNode & Pick<Host, 'liveness' | 'router' | 'routes'>

export class MergeCoordinator {
  readonly #host: MergeHost
  readonly #ask: (node: number, request: MergeRequest, timeoutMs: number) => Promise<unknown>

  constructor(host: MergeHost, ask: (node: number, request: MergeRequest, timeoutMs: number) => Promise<unknown>) {
    this.#host = host
    this.#ask = ask
  }

  /** The caller excludes other changes to both partitions. After an error it must call `abandon` until that succeeds. */
  async merge(left: PartitionReplica, right: PartitionReplica): Promise<void> {
    const host = this.#host
    const { machine, liveness } = host
    const { term } = left.raft
    left.frozen = right.frozen = true
    try {
      const quiet = await until(host, left, () => machine.quiescent(left) && machine.quiescent(right), stepMs)
      if (!quiet) throw new DbError('object_in_use', 'the partitions have transactions in flight')
      if (left.merging || right.merging) throw new DbError('object_in_use', 'an earlier merge has not ended')
      if (!hasSameNodes(left, right)) throw notMerged('their replicas are on different nodes')
      if (!left.nodes().every((node) => liveness.hears(node))) throw notMerged('a replica is unreachable')
      const rightTerm = right.raft.term
      const { epoch } = right.merge
      const beginIndex = await this.#log(left, { step: 'begin', right: right.partition.id, epoch })
      if (right.raft.term !== rightTerm || !machine.quiescent(right)) throw notMerged('the right side changed')
      const sealIndex = await this.#log(right, { step: 'seal', epoch })
      await Promise.all([this.#confirmAll(left, beginIndex), this.#confirmAll(right, sealIndex)])
      if (left.raft.term !== term || !right.merge.sealed || !machine.quiescent(left))
        throw notMerged('the leadership changed')
      const generation = Math.max(left.partition.generation, right.partition.generation) + 1
      const merged = { ...left.partition, end: right.partition.end, generation }
      const outcomes = machine.exportOutcomes(right)
      const commit = { step: 'commit', merged, sealIndex, timestamp: host.clock.next(), outcomes } as const
      // No time limit: abandoning the merge is safe only once this entry cannot commit.
      await this.#log(left, commit, Number.POSITIVE_INFINITY)
      host.routes.publishMerged(right.partition.id)
    } finally {
      left.frozen = right.frozen = false
    }
  }

  /** Reopens the right side of a merge that will not commit. */
  async abandon(left: PartitionReplica): Promise<void> {
    const { right: partition, rightEpoch: epoch } = left.merge
    if (partition === 0 || !left.serving) return
    const { replicas, router } = this.#host
    const leader = replicas.get(partition)?.leaderNode || router.byId(partition)?.leader
    if (!leader) throw notMerged('the right side has no leader')
    probe('mergeAbandoned')
    await this.#ask(leader, { kind: 'unseal', partition, epoch }, 2 * stepMs)
    if (left.merge.right === partition && left.merge.rightEpoch === epoch) await this.#log(left, { step: 'end' })
  }

  async serve(replica: PartitionReplica, request: MergeRequest): Promise<void> {
    if (request.kind === 'confirm') return confirmApplied(this.#host.log, replica, request.index)
    if (replica.merge.epoch <= request.epoch) await this.#log(replica, { step: 'unseal', epoch: request.epoch })
  }

  #confirmAll(replica: PartitionReplica, index: number): Promise<unknown> {
    const request = { kind: 'confirm', partition: replica.partition.id, index } as const
    return Promise.all(replica.nodes().map((node) => this.#ask(node, request, stepMs)))
  }

  /** Returns the entry's index once it is applied here. */
  async #log(replica: PartitionReplica, entry: MergeEntry, ms: number = stepMs): Promise<number> {
    let applied: boolean | undefined
    const payload = encodeMerge(replica.partition.generation, entry)
    const taken = replica.proposeMerge(payload, entry.step === 'seal', ({ kind }) => {
      applied = kind === 'applied'
    })
    const { lastIndex, term } = replica.raft
    if (taken) await until(this.#host, replica, () => applied !== undefined || replica.raft.term !== term, ms)
    if (applied !== true) throw notMerged(`its ${entry.step} entry was not committed in time`)
    return lastIndex
  }
}

export function hasSameNodes(left: PartitionReplica, right: PartitionReplica): boolean {
  const show = ({ voters, outgoing, learners }: Configuration): string =>
    [voters, outgoing, learners].map((ids) => ids.map(nodeOfReplica).sort((a, b) => a - b)).join(';')
  const all = [left, right].flatMap(({ raft, state }) => [raft.configuration, state.configuration])
  return all.every((one) => one.outgoing.length === 0 && show(one) === show(all[0]))
}

function notMerged(reason: string): DbError {
  return new DbError('object_not_in_prerequisite_state', `the partitions were not merged: ${reason}`)
}
