/**
 * Asks the leaseholder of a key, wherever it is, until one answers or the time is up.
 *
 *   key ─► route ─► own lease: the leaseholder's method as it is
 *                └► other node: request; misrouted: learn what it knows, ask the next of the partition's nodes
 *
 * A request that may have been seen without being answered is asked again only when doing it twice is the same as once.
 *
 * Not here: what is asked (leaseholder.ts), bytes (codec.ts).
 */

import { DbError, knobs, probe, type Timestamp } from '../../base/index.ts'
import { RemoteFailure, serviceTransaction, type Transport } from '../../cluster/index.ts'
import {
  block,
  type Codec,
  flag,
  i64,
  listOf,
  maybe,
  nothing,
  struct,
  u8,
  u16,
  u32,
  varint,
} from '../../encoding/codec.ts'
import { ByteReader, ByteWriter, beginMessage, endMessage } from '../../encoding/index.ts'
import { PeriodicTask, sleep } from '../../io/index.ts'
import { decodeRoute, encodeRoute, type Host, keySpan, nodeOfReplica } from '../../replication/index.ts'
import type { RunState } from '../batched-access.ts'
import { BackgroundWork } from './background-work.ts'
import {
  batchAnswer,
  batchRequest,
  commitRequest,
  handoverRequest,
  leaseId,
  lockAnswer,
  lockRequest,
  outcomeRequest,
  prepareRequest,
  probeRequest,
  readAnswer,
  readRequest,
  releaseRequest,
  resolveRequest,
  retakeRequest,
  retakeResponse,
  span,
  stageRequest,
  unlockRequest,
  validateRequest,
  validity,
} from './codec.ts'
import { chunkEntry } from './commit/chunks.ts'
import { anchorEntry, recordEntry } from './entry.ts'
import type { Leaseholder } from './leaseholder.ts'
import { lockBatchRequest, lockBatchResponse, serveLockBatch } from './locks/serve-lock-batch.ts'
import { lockSpan, spanGrant, spanLockRequest, spanUnlockRequest, unlockSpan } from './locks/span-locks.ts'
import { Misrouted, OutcomeUnknown, Regroup } from './misrouted.ts'
import { feedRequest, feedResponse, serveClock, serveHistory, serveWatch } from './reads/feed-service.ts'
import { clockReading } from './reads/leased-spans.ts'
import { barrierRequest, barrierResponse, serveBarrier } from './reads/read-barrier.ts'
import { tokenRequest, tokenResponse } from './recovery/token-records.ts'
import { noLease, type ReleaseRequest } from './requests.ts'
import { serveBatch } from './serve-batch.ts'

/** How long a statement waits for a partition to have a leaseholder. */
const patienceMs = 5_000
/** A refusal that takes this long follows a wait at the leaseholder, such as a write stall. */
const waitedMs = 1_000
/** The timeout of a request to a node that is not answering heartbeats. */
const attemptMs = 2_000
/** How long a node that is one of several is waited for. */
const nearMs = 1_000
/** How long a node is waited for that is asked though another is known to lead. */
const guessMs = 500
/** How often those who wait look who leads. */
const watchMs = 100
const pauseMs: readonly [number, number] = [5, 40]

export interface Operation<Q, A> {
  readonly code: number
  readonly request: Codec<Q>
  readonly answer: Codec<A>
  readonly run: (at: Leaseholder, request: Q) => A | Promise<A>
  /** Asked twice it does what it does asked once. */
  readonly repeatable: boolean
}

const operations = new Map<number, Operation<any, any>>()

/** Defines an operation and registers it with the server. */
function operation<Q, A>(
  code: number,
  request: Codec<Q>,
  answer: Codec<A>,
  run: (at: Leaseholder, request: Q) => A | Promise<A>,
  repeatable = true,
): Operation<Q, A> {
  const defined = { code, request, answer, run, repeatable }
  operations.set(code, defined)
  return defined
}

export const readOperation = operation(1, readRequest, readAnswer, (at, r) => at.reads.read(r))
export const batchOperation = operation(2, batchRequest, batchAnswer, (at, r) => serveBatch(at, at.reads, r))
export const lockOperation = operation(3, lockRequest, lockAnswer, (at, r) => at.locks.lock(r))
export const revokeFenceOperation = operation(15, span, i64, (at, r) => at.commits.revokeFence(r))
export const commitOperation = operation(4, commitRequest, i64, (at, r) => at.commits.commit(r), false)
export const prepareOperation = operation(5, prepareRequest, i64, (at, r) => at.commits.prepare(r), false)
export const validateOperation = operation(6, validateRequest, nothing, (at, r) => at.validator.validate(r))
export const recordOperation = operation(7, recordEntry, i64, (at, r) => at.commits.record(r), false)
export const resolveOperation = operation(8, resolveRequest, nothing, (at, r) => at.commits.resolve(r))
export const outcomeOperation = operation(9, outcomeRequest, i64, (at, r) => at.commits.outcome(r))
export const forgetOperation = operation(10, anchorEntry, nothing, (at, r) =>
  at.commits.forget(r.transaction, r.anchor),
)
/** The same of nodes that need not lead: see FollowerReads. */
export const nearBatchOperation = operation(12, batchRequest, batchAnswer, (at, r) => serveBatch(at, at.followers, r))
export const chunkOperation = operation(14, chunkEntry, i64, (at, r) => at.large.chunk(r))
export const grantOperation = operation(16, i64, nothing, (at, node) => at.catalogLeases.grant(node))
export const grantAllOperation = operation(27, listOf(u32, u16), nothing, (at, nodes) => {
  for (const node of nodes) at.catalogLeases.grant(node)
})
export const leaseLeftOperation = operation(17, i64, i64, (at, node) => at.catalogLeases.leftMs(node))
export const feedClockOperation = operation(18, feedRequest, feedResponse, serveClock)
export const historyOperation = operation(19, feedRequest, feedResponse, serveHistory)
export const watchOperation = operation(20, feedRequest, nothing, serveWatch)
export const holdOperation = operation(21, i64, nothing, (at, timestamp) => at.machine.history.hold(timestamp))
export const barrierOperation = operation(22, barrierRequest, barrierResponse, serveBarrier)
export const stageOperation = operation(23, stageRequest, validity, (at, r) => at.commits.stage(r), false)
export const probeOperation = operation(24, probeRequest, validity, (at, r) => at.staging.probe(r))
export const handoverOperation = operation(25, handoverRequest, nothing, (at, r) => at.handover.accept(r))
// Operation 26 is retired.
export const unlockOperation = operation(28, unlockRequest, flag, (at, r) => at.locks.unlock(r))
export const clockOperation = operation(29, maybe(block), clockReading, (at, key) => at.leasedSpans.read(key))
export const retakeOperation = operation(30, retakeRequest, retakeResponse, (at, r) => at.handover.retake(r))
export const recallOperation = operation(31, block, nothing, (at, route) => at.handover.onRecall(decodeRoute(route)))
// ROLLING UPGRADES: a gateway from before `since.lockBatches` takes this response for an empty run of locks, and prefetches them.
const emptyRun = struct({ count: varint, node: u32, lease: leaseId, at: i64 })
operation(40, nothing, emptyRun, ({ host }) => ({ count: 0, node: host.nodeId, lease: noLease, at: 0 }))
export const tokenOperation = operation(41, tokenRequest, tokenResponse, (at, r) => at.tokens.search(r))
export const lockBatchOperation = operation(42, lockBatchRequest, lockBatchResponse, serveLockBatch)
export const lockSpanOperation = operation(43, spanLockRequest, spanGrant, lockSpan)
export const unlockSpanOperation = operation(44, spanUnlockRequest, u8, unlockSpan)
const releaseOperation = operation(11, releaseRequest, nothing, (at, r) => at.locks.release(r))

/** A node that holds every lease appends its clock to these responses, which saves the reader a clock round. */
const withClock = new Set([batchOperation.code, lockOperation.code, barrierOperation.code])

/** The transaction that counts a request, with the snapshot that the response to a request sent now can make certain. */
export interface Caller {
  readonly run: RunState
  readonly current: { noteBound(clock: Timestamp): void }
  repeatReleases(node: number): void
}

interface Wait {
  readonly key: Uint8Array
  readonly node: number
  /** It was heard when it was asked. */
  readonly heard: boolean
  /** When it was asked. Monotonic microseconds. */
  readonly sinceMicros: number
  /** Who was known to lead when it was asked. */
  readonly leader: number
  /** Until when it is waited for if that one still leads. Monotonic microseconds. */
  readonly guessUntil: number
  readonly repeatable: boolean
  /** When another node was first known to lead. Monotonic microseconds. */
  movedMicros: number | undefined
  readonly fail: (error: DbError) => void
}

type RoutingHost = Pick<Host, 'io' | 'nodeId' | 'now' | 'transport' | 'peers' | 'liveness' | 'health' | 'heartbeats'> &
  Pick<Host, 'router' | 'directory' | 'replicas' | 'replicaFor' | 'lifecycle' | 'engine'>

export class Routing {
  readonly background: BackgroundWork
  readonly #host: RoutingHost
  readonly #transport: Transport
  readonly #leaseholder: Leaseholder
  /** Requests under way to other nodes. */
  readonly #waits = new Set<Wait>()
  readonly #watch: PeriodicTask
  #watching = false

  constructor(host: RoutingHost, leaseholder: Leaseholder) {
    this.#host = host
    this.#transport = host.transport
    this.#leaseholder = leaseholder
    this.background = new BackgroundWork(host.io)
    const periodMs = (): number => (this.#watching ? watchMs : Number.POSITIVE_INFINITY)
    this.#watch = new PeriodicTask(host.io, 'request supervision', periodMs, () => this.#checkWaits())
    host.transport.onRequest(serviceTransaction, (from, body) => this.#answer(from, body))
  }

  /**
   * Asks for the key's partition. Raises what the leaseholder raises; connection_failure when none answers in time;
   * OutcomeUnknown when a request that must not be repeated got no answer.
   * @param onResponse receives the node that has served the request, unless it is this one
   */
  async ask<Q, A>(
    op: Operation<Q, A>,
    key: Uint8Array,
    request: Q,
    caller?: Caller,
    onResponse?: (node: number) => void,
  ): Promise<A> {
    const { io, liveness, router, directory } = this.#host
    let deadline = this.#host.now() + patienceMs * 1000
    let backlogEnd: number | undefined
    let failed = 0
    let guessed = 0
    for (let turn = 0; ; turn++) {
      if (!router.isComplete && router.find(key) === undefined) await directory.cover([keySpan(key)])
      else if (turn > 0) directory.refreshSoon(key)
      const node = this.#likelyLeader(key, turn, failed) ?? (guessed = this.#nextReplica(key, guessed, failed))
      failed = node
      if (turn > 0) caller?.repeatReleases(node)
      const began = this.#host.now()
      let responded = false
      try {
        if (node === this.#host.nodeId) return await op.run(this.#leaseholder, request)
        const sent = this.#askNode(op, node, request, liveness.hears(node) ? knobs.liveRequestMs : attemptMs, caller)
        const answer = await this.#whileLeading(key, node, op.repeatable, sent)
        if (turn > 0) this.#noteLeader(key, node)
        onResponse?.(node)
        return answer
      } catch (error) {
        if (io.dead) throw error
        responded = error instanceof Misrouted
        if (error instanceof Misrouted && this.#isBacklogged(error) && !this.#lacksMajority(key)) {
          probe('backlogAwaited')
          backlogEnd ??= this.#host.now() + knobs.liveRequestMs * 1000
          if (this.#host.now() < backlogEnd) deadline = this.#host.now() + patienceMs * 1000
        }
        if (error instanceof Misrouted) this.#learn(error, key, node)
        else if (error instanceof Regroup) {
          this.#host.lifecycle.learn(error.route)
          throw error
        } else if (error instanceof RemoteFailure) {
          if (error.sent && !op.repeatable) throw new OutcomeUnknown()
          this.#forgetLeader(key, node)
        } else throw error
      }
      // A wait at a leaseholder is not time spent looking for one.
      if (this.#host.now() - began > (responded ? waitedMs : patienceMs) * 1000)
        deadline = this.#host.now() + patienceMs * 1000
      if (this.#host.now() > deadline) throw unavailable(this.#host, key)
      // The first failure is mostly a stale route; afterwards an election is under way.
      if (turn > 0) await sleep(io.tasks, pauseMs[0] + io.random.below(pauseMs[1] - pauseMs[0]))
    }
  }

  /**
   * The answer, or connection_failure once another node is known to lead, or this one is heard no more: one that stands
   * still, or is cut off, would be waited for until the attempt is over.
   */
  #whileLeading<A>(key: Uint8Array, node: number, repeatable: boolean, answer: Promise<A>): Promise<A> {
    return new Promise((done, fail) => {
      // What must not be repeated is waited for as long as its answer may come.
      const guessUntil = repeatable ? this.#host.now() + guessMs * 1000 : Number.POSITIVE_INFINITY
      const heard = this.#host.liveness.hears(node)
      const wait: Wait = {
        key,
        node,
        heard,
        sinceMicros: this.#host.now(),
        leader: this.leaderOf(key),
        guessUntil,
        repeatable,
        movedMicros: undefined,
        fail,
      }
      this.#waits.add(wait)
      if (!this.#watching) this.#watch.start(watchMs)
      this.#watching = true
      const settle =
        <T>(pass: (outcome: T) => void) =>
        (outcome: T) => {
          this.#waits.delete(wait)
          pass(outcome)
        }
      answer.then(settle(done), settle(fail))
    })
  }

  /** Fails the requests whose node has lost the lease or become unreachable. */
  #checkWaits(): void {
    this.#watching = this.#waits.size > 0
    for (const wait of this.#waits) {
      const { key, node, heard, sinceMicros, leader, guessUntil, fail } = wait
      if (this.#host.now() - sinceMicros >= watchMs * 1000) this.#host.heartbeats.monitor(node)
      if (!this.#host.liveness.hears(node)) this.#host.directory.refreshSoon(key)
      if (heard && !this.#host.liveness.hears(node)) {
        fail(new RemoteFailure('connection_failure', `node ${node} is unreachable`, true))
        continue
      }
      const now = this.leaderOf(key)
      // Asked though another was known to lead, it would have said at once that it does not.
      const guessed = now === leader && this.#host.now() < guessUntil
      if (now === 0 || now === node || guessed || this.#awaitsFormerLeader(wait)) continue
      fail(new RemoteFailure('connection_failure', `node ${node} no longer leads the partition`, true))
    }
  }

  /** After a lease transfer the former leaseholder still responds, and its response spares a commit the fence. */
  #awaitsFormerLeader(wait: Wait): boolean {
    if (wait.repeatable || !this.#host.liveness.responded(wait.node)) return false
    if (this.#host.health.ailmentOf(wait.node) === 'stalled disk') return false
    probe('formerLeaderAwaited')
    wait.movedMicros ??= this.#host.now()
    return this.#host.now() - wait.movedMicros < knobs.formerLeaderWaitMs * 1000
  }

  /** Throws connection_failure if most replicas of the key's partition are known to be unreachable. */
  requireMajority(key: Uint8Array): void {
    if (this.#lacksMajority(key)) throw new DbError('connection_failure', describeOutage(this.#host, key))
  }

  #lacksMajority(key: Uint8Array): boolean {
    const { router, liveness } = this.#host
    const nodes = router.isComplete ? router.find(key)?.nodes : undefined
    return nodes !== undefined && 2 * nodes.filter((node) => liveness.hears(node)).length < nodes.length
  }

  /** During a write stall a node applies no split and no first entry of a term, so a partition can lack its lease, or its route. */
  #isBacklogged(error: Misrouted): boolean {
    return error.isBacklogged || this.#host.engine.stalled
  }

  /** Who leads the key's partition, as far as this node knows; 0 when nobody is known to. */
  leaderOf(key: Uint8Array): number {
    const own = this.#host.replicaFor(key)
    if (own !== undefined && own.raft.leader !== 0) return nodeOfReplica(own.raft.leader)
    return this.#host.router.find(key)?.leader ?? 0
  }

  /** Returns the node that probably leads the key's partition, unless it has just failed. */
  #likelyLeader(key: Uint8Array, turn: number, failed: number): number | undefined {
    const host = this.#host
    const own = host.replicaFor(key)
    if (own !== undefined && own.raft.role === 'leader' && own.serving) return host.nodeId
    // Both sources may be stale, so every fourth attempt asks another replica.
    if (turn % 4 === 3) return undefined
    const known = [own === undefined ? 0 : nodeOfReplica(own.raft.leader), host.router.find(key)?.leader ?? 0]
    return known.find((node) => node !== 0 && node !== failed)
  }

  /** Returns the replica's node that follows the last guess, round robin. Any of them may be the only one with a newer route. */
  #nextReplica(key: Uint8Array, guessed: number, failed: number): number {
    const host = this.#host
    const nodes = host.router.find(key)?.nodes ?? [host.nodeId, ...host.peers()]
    const others = nodes.filter((node) => node !== failed).sort((a, b) => a - b)
    // A request to an unreachable node would only time out.
    const reachable = others.filter((node) => host.liveness.hears(node))
    const candidates = reachable.length > 0 ? reachable : others
    return candidates.find((node) => node > guessed) ?? candidates[0] ?? host.nodeId
  }

  #learn(error: Misrouted, key: Uint8Array, node: number): void {
    const { router } = this.#host
    if (error.route !== undefined) {
      this.#host.lifecycle.learn(error.route)
      const now = router.find(key)
      if (now !== undefined && now.leader !== 0 && now.leader !== node) return
      if (error.route.leader !== 0 && error.route.leader !== node && now !== undefined) {
        router.setLeader(now.partition.id, error.route.leader)
        return
      }
    }
    this.#forgetLeader(key, node)
  }

  /** The node answered, so it leads. */
  #noteLeader(key: Uint8Array, node: number): void {
    const { router } = this.#host
    const route = router.find(key)
    if (route !== undefined && route.leader === 0) router.setLeader(route.partition.id, node)
  }

  #forgetLeader(key: Uint8Array, node: number): void {
    const { router } = this.#host
    const route = router.find(key)
    if (route === undefined || route.leader !== node) return
    // A leader whose lease is being renewed is still the leader: nobody would tell us again that we are.
    if (this.#host.replicas.get(route.partition.id)?.serving) return
    router.setLeader(route.partition.id, 0)
  }

  /** Asks one node, once; undefined when it cannot answer or does not. Raises what is raised there. */
  async askOnce<Q, A>(op: Operation<Q, A>, node: number, request: Q, caller?: Caller): Promise<A | undefined> {
    try {
      return await this.#askNode(op, node, request, nearMs, caller)
    } catch (error) {
      if (this.#host.io.dead || !(error instanceof Misrouted || error instanceof RemoteFailure)) throw error
      return undefined
    }
  }

  async #askNode<Q, A>(op: Operation<Q, A>, node: number, request: Q, timeoutMs: number, caller?: Caller): Promise<A> {
    const snapshot = caller?.current
    const body = encoded(op.code, op.request, request)
    const read = new ByteReader(await this.#transport.request(node, serviceTransaction, body, timeoutMs))
    if (caller !== undefined) {
      caller.run.requests++
      caller.run.bytes += body.length + read.bytes.length
    }
    const status = read.u8()
    if (status === 0) {
      const answer = op.answer.read(read)
      if (!read.done && withClock.has(op.code)) snapshot?.noteBound(read.i64())
      return answer
    }
    if (status === 2) throw new Regroup(decodeRoute(read.block()))
    throw new Misrouted(read.done ? undefined : decodeRoute(read.block()), status === 3)
  }

  async #answer(from: number, body: Uint8Array): Promise<Uint8Array> {
    const read = new ByteReader(body)
    const op = operations.get(read.u8())
    if (op === undefined) throw new DbError('protocol_violation', 'unknown peer request')
    try {
      const { leasedSpans, host } = this.#leaseholder
      const clock = withClock.has(op.code) && leasedSpans.isWhole ? host.clock.next() : 0
      return encoded(0, op.answer, await this.#runFor(from, op, op.request.read(read)), clock)
    } catch (error) {
      if (!(error instanceof Misrouted || error instanceof Regroup)) throw error
      const out = new ByteWriter(128)
      out.u8(error instanceof Regroup ? 2 : this.#isBacklogged(error) ? 3 : 1)
      if (error.route !== undefined) out.block(encodeRoute(error.route))
      return out.take()
    }
  }

  #runFor<Q, A>(gateway: number, op: Operation<Q, A>, request: Q): A | Promise<A> {
    this.#leaseholder.leases.origin = gateway
    try {
      return op.run(this.#leaseholder, request)
    } finally {
      this.#leaseholder.leases.origin = this.#host.nodeId
    }
  }

  /** Tells nodes to release locks; nobody waits for it. */
  release(nodes: ReadonlySet<number>, request: ReleaseRequest): void {
    const { keys } = request
    if (
      keys !== undefined &&
      keys.length > 1 &&
      keys.reduce((sum, key) => sum + key.length + 2, 0) > knobs.releaseBytes
    ) {
      this.release(nodes, { ...request, keys: keys.slice(0, keys.length >> 1) })
      this.release(nodes, { ...request, keys: keys.slice(keys.length >> 1) })
      return
    }
    for (const node of nodes) {
      if (node === this.#host.nodeId) this.#leaseholder.locks.release(request)
      else this.background.send(this.#askNode(releaseOperation, node, request, attemptMs))
    }
  }
}

function encoded<T>(tag: number, codec: Codec<T>, value: T, clock: Timestamp = 0): Uint8Array {
  const out = beginMessage()
  out.u8(tag)
  codec.write(out, value)
  if (clock > 0) out.i64(clock)
  return endMessage(out)
}

function describeOutage({ router, liveness }: RoutingHost, key: Uint8Array): string {
  const route = router.find(key)
  if (route === undefined) return 'partition is unavailable: its replicas are unknown'
  const { partition, nodes } = route
  const down = nodes.filter((node) => !liveness.hears(node))
  const summary = `partition ${partition.id} is unavailable: ${nodes.length - down.length} of ${nodes.length} replicas reachable`
  return down.length === 0
    ? `${summary}, but none holds the lease`
    : `${summary} (unreachable nodes: ${down.join(', ')})`
}

function unavailable(host: RoutingHost, key: Uint8Array): DbError {
  return new DbError('connection_failure', describeOutage(host, key), {
    detail: `This node found no leaseholder for ${patienceMs / 1000} s.`,
    hint: 'Retry when a majority of the partition’s replicas is up and reachable.',
  })
}
