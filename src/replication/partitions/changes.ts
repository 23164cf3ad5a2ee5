/**
 * Changes of a partition that its leader carries out step by step: replicas come and go, leadership moves, spans are cut.
 *
 *   add      learner ─► catches up (snapshot, log) ─► voter
 *   move     learner ─► catches up ─► voter in place of the other, in one joint change
 *   split    freeze ─► nothing prepared or in flight ─► one entry
 *   merge    see merge-coordinator.ts
 *
 * Whoever decides (the controller) asks the leader; each change ends within its time or is taken back.
 *
 * Not here: what should change (controller).
 */

import { DbError, knobs, onDbError } from '../../base/index.ts'
import { Rpc, serviceChanges } from '../../cluster/index.ts'
import { encode } from '../../encoding/codec.ts'
import { Backoff, sleep, waitAtMost } from '../../io/index.ts'
import { type Configuration, replicasOf } from '../raft/index.ts'
import { covers, nodeOfReplica, replicaOn } from './descriptor.ts'
import type { Host } from './host.ts'
import { kindSplit } from './machine.ts'
import { MergeCoordinator, type MergeHost, type MergeRequest } from './merge-coordinator.ts'
import { splitEntry } from './partition-entries.ts'
import type { Outcome, PartitionReplica } from './partition-replica.ts'
import { until } from './until.ts'

export type Change =
  | {
      readonly kind: 'replicas'
      readonly partition: number
      readonly add?: number
      readonly remove?: number
      /** The voters' nodes that the change was planned for. */
      readonly expected?: readonly number[]
      /** The added replica stays a learner. */
      readonly learner?: boolean
    }
  /** Absorbs the next partition, which is `right`. */
  | { readonly kind: 'merge'; readonly partition: number; readonly right: number }
  | MergeRequest
  | { readonly kind: 'transfer'; readonly partition: number; readonly to: number }
  | { readonly kind: 'split'; readonly partition: number; readonly key: string }
  | { readonly kind: 'locks'; readonly partition: number; readonly locks: string; readonly term?: number }

const changeRpc = new Rpc<Change, unknown>(serviceChanges)

const catchUpMs = 60_000
const configurationMs = 10_000
const quiescenceMs = 3_000
const transferMs = 2_000

type ChangeHost = MergeHost &
  Pick<Host, 'transport' | 'clockGuard' | 'health' | 'snapshotSender' | 'newId' | 'sharedLogs'>

export class Changes {
  readonly #host: ChangeHost
  readonly #running = new Set<number>()
  readonly #merges: MergeCoordinator

  constructor(host: ChangeHost) {
    this.#host = host
    this.#merges = new MergeCoordinator(host, (node, request, timeoutMs) => this.ask(node, request, timeoutMs))
    changeRpc.serve(host.transport, (change) => this.run(change))
  }

  /** Asks a partition's leader, here or elsewhere. */
  async ask(leader: number, change: Change, timeoutMs: number = catchUpMs + configurationMs): Promise<unknown> {
    if (leader === this.#host.nodeId) return await this.run(change)
    return changeRpc.call(this.#host.transport, leader, change, timeoutMs)
  }

  /** Raises object_not_in_prerequisite_state when this node does not lead the partition or the change did not end. */
  async run(change: Change): Promise<unknown> {
    const replica = this.#host.replicas.get(change.partition)
    if (replica === undefined) throw notLeading(change.partition)
    if (change.kind === 'locks') {
      this.#host.clockGuard.check()
      if (replica.damage !== undefined) throw new DbError('object_not_in_prerequisite_state', replica.damage)
      if (replica.isBacklogged) throw backlogged(change.partition)
      this.#host.machine.events.importLocks(
        replica,
        change.term ?? replica.raft.term,
        Buffer.from(change.locks, 'base64'),
      )
      return undefined
    }
    if (change.kind === 'confirm') return this.#merges.serve(replica, change)
    return this.#exclusively(replica, async () => {
      if (change.kind === 'transfer') return this.#transfer(replica, change.to)
      if (change.kind === 'unseal') return this.#merges.serve(replica, change)
      if (replica.merging) throw inProgress(change.partition)
      if (change.kind === 'split') return this.#split(replica, Buffer.from(change.key, 'base64'))
      if (change.kind === 'merge') return this.#merge(replica, change.right)
      if (change.expected !== undefined && `${change.expected}` !== `${replica.voterNodes()}`)
        throw new DbError('object_not_in_prerequisite_state', 'the replicas have changed since the move was planned')
      return this.#changeReplicas(replica, change.add, change.remove, change.learner === true)
    })
  }

  async #exclusively<T>(replica: PartitionReplica, work: () => Promise<T>): Promise<T> {
    const { id } = replica.partition
    if (!replica.serving) throw notLeading(id)
    if (this.#running.has(id)) throw inProgress(id)
    const { sharedLogs } = this.#host
    this.#running.add(id)
    sharedLogs.changing.add(replica)
    try {
      if (sharedLogs.involves(replica)) await sharedLogs.awaitSeparation(replica)
      return await work()
    } finally {
      this.#running.delete(id)
      sharedLogs.changing.delete(replica)
    }
  }

  /** Takes learners out that a change which did not end has left behind, except on the nodes to keep. */
  async dropLearners(replica: PartitionReplica, keeps: (node: number) => boolean): Promise<void> {
    const { voters, learners } = replica.raft.configuration
    const kept = learners.filter((learner) => keeps(nodeOfReplica(learner)))
    if (kept.length < learners.length)
      await this.#exclusively(replica, () => this.#configure(replica, { voters, learners: kept }))
  }

  /** Ends a merge that failed, or that an earlier leader left open. */
  abandonMerge(left: PartitionReplica): Promise<void> {
    return this.#exclusively(left, () => this.#merges.abandon(left))
  }

  async #merge(left: PartitionReplica, id: number): Promise<void> {
    const right = this.#host.replicas.get(id)
    const { end } = left.partition
    if (right === undefined) throw notLeading(id)
    if (end === undefined || Buffer.compare(end, right.partition.start) !== 0)
      throw new DbError('object_not_in_prerequisite_state', 'only adjacent partitions can merge')
    await this.#exclusively(right, () => this.#merges.merge(left, right))
  }

  async #changeReplicas(
    replica: PartitionReplica,
    add: number | undefined,
    remove: number | undefined,
    staysLearner: boolean,
  ): Promise<void> {
    const { raft } = replica
    const gone = remove === undefined ? [] : replicasOf(raft.configuration).filter((r) => nodeOfReplica(r) === remove)
    if (remove === this.#host.nodeId && add !== undefined) {
      // The new replica takes the lease along with the data, and then removes this one.
      await this.#changeReplicas(replica, add, undefined, false)
      const expected = replica.voterNodes()
      await this.#transfer(replica, add)
      await this.#askWhenLeading(add, { kind: 'replicas', partition: replica.partition.id, remove, expected })
      return
    }
    if (remove === this.#host.nodeId) {
      const heir = raft.configuration.voters.find((r) => nodeOfReplica(r) !== remove)
      if (heir !== undefined) await this.#transfer(replica, nodeOfReplica(heir))
      throw new DbError('object_in_use', 'leadership was transferred; retry at the new leader')
    }
    let fresh: number | undefined
    if (add !== undefined) {
      fresh = replicasOf(raft.configuration).find((r) => nodeOfReplica(r) === add)
      fresh ??= replicaOn(add, raft.lastIndex + 1)
      const learner = fresh
      if (!replicasOf(raft.configuration).includes(learner)) {
        const { voters, learners } = raft.configuration
        await this.#configure(replica, { voters, learners: [...learners, learner] })
      }
      const caughtUp = () => {
        const progress = raft.progress().find((p) => p.replica === learner)
        return (
          progress !== undefined &&
          progress.state === 'replicate' &&
          progress.match + knobs.maxPromotionLagEntries >= raft.lastIndex
        )
      }
      const isReceiving = (): boolean =>
        replica.serving &&
        this.#host.snapshotSender.progressMicros(add) > Math.max(0, this.#host.now() - configurationMs * 1000)
      let isCaughtUp: boolean
      do isCaughtUp = await until(this.#host, replica, caughtUp, catchUpMs)
      while (!isCaughtUp && isReceiving())
      if (!isCaughtUp) {
        const { voters, learners } = raft.configuration
        await this.#configure(replica, { voters, learners: learners.filter((r) => r !== learner) })
        throw new DbError('object_not_in_prerequisite_state', `the replica on node ${add} did not catch up in time`)
      }
    }
    if (staysLearner) fresh = undefined
    const { voters, learners } = raft.configuration
    const next = voters.filter((r) => !gone.includes(r))
    if (fresh !== undefined && !next.includes(fresh)) next.push(fresh)
    const rest = learners.filter((r) => r !== fresh && !gone.includes(r))
    if (voters.some((r) => gone.includes(r))) await this.#requireMajority(replica, next)
    await this.#configure(replica, { voters: next, learners: rest })
    this.#host.routes.update(replica)
  }

  /** Waits until a majority of the voters has stored the current log. Without one, a change to them would stop all writes. */
  async #requireMajority(replica: PartitionReplica, voters: readonly number[]): Promise<void> {
    const { raft, partition } = replica
    const { liveness, health } = this.#host
    const { lastIndex } = raft
    const isWorking = (node: number): boolean => liveness.hears(node) && health.ailmentOf(node) !== 'stalled disk'
    const majorityHas = (index: number): boolean => {
      const all = [...raft.progress(), { replica: replica.id, match: replica.durableIndex }]
      const current = all.filter((one) => voters.includes(one.replica) && one.match >= index)
      return 2 * current.filter((one) => isWorking(nodeOfReplica(one.replica))).length > voters.length
    }
    await until(this.#host, replica, () => majorityHas(lastIndex) || !majorityHas(0), configurationMs)
    if (raft.role !== 'leader') throw notLeading(partition.id)
    if (majorityHas(lastIndex)) return
    throw new DbError('object_not_in_prerequisite_state', `partition ${partition.id} would have no working majority`, {
      hint: 'Restart or replace its failed nodes first.',
    })
  }

  /** A node that was just handed the leadership needs a Raft round before it serves. */
  async #askWhenLeading(node: number, change: Change): Promise<void> {
    for (const backoff = new Backoff(5, transferMs); ;) {
      const pauseMs = backoff.next()
      await sleep(this.#host.io.tasks, pauseMs)
      try {
        await this.ask(node, change)
        return
      } catch (error) {
        if (!(error instanceof DbError) || pauseMs > transferMs / 4) throw error
      }
    }
  }

  /** Proposes a configuration until it is taken, and waits until it holds by itself. */
  async #configure(
    replica: PartitionReplica,
    next: { voters: readonly number[]; learners: readonly number[] },
  ): Promise<void> {
    const { raft } = replica
    const same = (a: readonly number[], b: readonly number[]) => a.length === b.length && a.every((r) => b.includes(r))
    const holds = ({ voters, outgoing, learners }: Configuration) =>
      outgoing.length === 0 && same(voters, next.voters) && same(learners, next.learners)
    if (holds(replica.state.configuration)) return
    let proposed = false
    const done = await until(
      this.#host,
      replica,
      () => {
        if (!proposed) proposed = replica.proposeConfiguration(next)
        return holds(replica.state.configuration)
      },
      configurationMs,
    )
    if (!done || raft.role !== 'leader')
      throw new DbError('object_not_in_prerequisite_state', 'the replica change timed out')
  }

  /** The next leader is told of our locks, then leads. */
  async #transfer(replica: PartitionReplica, to: number): Promise<void> {
    const { machine, transport, liveness } = this.#host
    // The planner may not know yet that the node has failed, and writes would pause until the request timed out.
    if (!liveness.hears(to)) throw new DbError('object_not_in_prerequisite_state', `node ${to} is unreachable`)
    const ailment = this.#host.health.ailmentOf(to)
    if (ailment !== undefined) throw new DbError('object_not_in_prerequisite_state', `node ${to} is sick: ${ailment}`)
    if (replica.applyingSlowly && this.#host.health.ailmentOf(this.#host.nodeId) === undefined)
      throw backlogged(replica.partition.id)
    replica.frozen = true
    try {
      const spanLocks = machine.events.awaitSpanLocks?.(replica)
      if (spanLocks !== undefined) await waitAtMost(this.#host.io.tasks, transferMs / 4, spanLocks)
      // Losing and regaining the leadership during the wait unfreezes it.
      if (spanLocks !== undefined && !(replica.frozen && replica.serving)) throw notLeading(replica.partition.id)
      const locks = Buffer.from(machine.events.exportLocks(replica)).toString('base64')
      await changeRpc.call(
        transport,
        to,
        { kind: 'locks', partition: replica.partition.id, locks, term: replica.raft.term },
        transferMs,
      )
      if (!replica.serving || !replica.transfer(to)) throw notLeading(replica.partition.id)
      await until(this.#host, replica, () => replica.raft.role !== 'leader' || !replica.raft.transferring, transferMs)
      if (replica.raft.role === 'leader')
        throw new DbError('object_not_in_prerequisite_state', `node ${to} did not take the leadership`)
    } finally {
      replica.frozen = false
    }
  }

  async #prepareSplit(replica: PartitionReplica, key: Uint8Array): Promise<boolean> {
    // Losing and regaining the leadership during a wait clears it.
    replica.frozen = true
    const isPrepared = await this.#host.machine.events.prepareSplit(replica, key).catch(onDbError())
    return isPrepared === true && replica.frozen && replica.serving
  }

  async #split(replica: PartitionReplica, key: Uint8Array): Promise<unknown> {
    const { partition } = replica
    if (!covers(partition, key) || Buffer.compare(partition.start, key) === 0)
      throw new DbError('invalid_parameter_value', 'the split key must lie inside the partition')
    replica.frozen = true
    const quiet = await until(this.#host, replica, () => this.#host.machine.quiescent(replica), quiescenceMs)
    if (!quiet || !replica.serving || !(await this.#prepareSplit(replica, key))) {
      replica.frozen = false
      throw new DbError('object_in_use', 'the partition has transactions in flight')
    }
    const fields = { kind: kindSplit, generation: replica.partition.generation, id: this.#host.newId(), key }
    return await new Promise((done, fail) => {
      const end = (outcome: Outcome): void => {
        replica.frozen = false
        if (outcome.kind === 'applied' && outcome.result !== undefined) done(outcome.result)
        else fail(new DbError('object_not_in_prerequisite_state', 'the partition was not split'))
      }
      if (replica.propose(encode(splitEntry, fields), 0, end, true)) return
      replica.frozen = false
      fail(notLeading(partition.id))
    })
  }
}

function notLeading(partition: number): DbError {
  return new DbError('object_not_in_prerequisite_state', `this node does not lead partition ${partition}`)
}

/** The next leader would not serve until it had applied the entries. */
function backlogged(partition: number): DbError {
  return new DbError('object_in_use', `partition ${partition} is applying a large commit`, {
    hint: 'Retry when it has ended.',
  })
}

function inProgress(partition: number): DbError {
  return new DbError('object_in_use', `a change to partition ${partition} is already in progress`)
}
