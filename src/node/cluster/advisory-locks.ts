/**
 * Advisory locks of a whole cluster: held in the memory of the node that leads their place in the keyspace.
 *
 *   session at gateway G ── lock ──► leader L of the place        L sweeps: what does G still want?
 *                        ◄─ granted                               G sweeps: tells whoever leads what it holds
 *
 * A new leader knows of no locks. It recalls them, and grants none until every gateway has responded or has had time to.
 * The sweeps on either side make up for lost messages.
 *
 * A lock is a lease, which each request for it renews. The leader takes a contended lock from a silent gateway once that has
 * expired. The gateway counts on a shorter lease, and renews it between a holder's prepare and commit.
 *
 * Not here: locks of rows and tables (transaction/).
 */

import { DbError, getOrInsert, knobs } from '../../base/index.ts'
import { Rpc, serviceAdvisory } from '../../cluster/index.ts'
import { PeriodicTask, sleep, waitWhile } from '../../io/index.ts'
import { LockOwner } from '../../transaction/index.ts'
import type { OpenedCluster } from './cluster.ts'

const requestMs = 10_000
const sweepMs = 500
const maxGrantedKeys = 10_000
const pauseMs = 20
/** How often a waiting gateway looks whether the leader has changed. */
const watchMs = 100
/** How much less of a lease the gateway counts on, since clocks drift and timers are late. */
const marginMicros = 200_000
/** Time for gateways to take their locks again after the lead has moved. */
const graceMicros = 1_500_000
/** Where in the keyspace they all are, so that one node finds their deadlocks: a storage that no table has. */
const place = Uint8Array.of(0, 0, 0, 4)

interface Lock {
  readonly session: number
  readonly key: string
  readonly mode: number
}

/** The answer has a truth for each lock: it is held; for 'wanted', it is still wanted. A node that knows 'recall' returns one. */
interface Request {
  readonly act: 'lock' | 'try' | 'again' | 'unlock' | 'wanted' | 'recall'
  readonly locks: readonly Lock[]
}

const rpc = new Rpc<Request, boolean[]>(serviceAdvisory)

interface Held {
  readonly lock: Lock
  /** How often the session has taken it. */
  count: number
  /** Requests under way. */
  pending: number
  leader: number
  /** When the last request that the leader granted was sent. Monotonic microseconds. */
  renewedMicros: number
}

export class AdvisoryLocks {
  readonly #opened: OpenedCluster
  readonly #nodeId: number
  /** As leader: the sessions that hold or wait, by "node:session". */
  readonly #owners = new Map<string, LockOwner>()
  /** As gateway: what our sessions hold or ask for, by "session mode key". */
  readonly #wanted = new Map<string, Held>()
  /** As leader: what was asked for since the sweep began. An answer about these may be of the past. */
  readonly #renewed = new Set<string>()
  /** As leader: the keys granted in this term, or undefined once they are too many. A late holder has lost such a lock. */
  #granted: Set<string> | undefined
  /** Runs when another session may have had a lock that this one holds. */
  onLost: (session: number) => void = () => {}
  /** As leader: when each gateway last took or renewed a lock. Monotonic microseconds, as is `#graceEndMicros`. */
  readonly #renewedMicros = new Map<number, number>()
  #graceEndMicros = 0
  /** As gateway: counts the recalls. Each voids the grants in flight, which the new leader would not hear of. */
  #recalls = 0
  /** In which this node leads; 0: it does not. */
  #term = 0
  readonly #sweeps: PeriodicTask

  constructor(opened: OpenedCluster) {
    this.#opened = opened
    this.#nodeId = opened.host.nodeId
    rpc.serve(opened.host.transport, (request, from) => this.#serve(from, request))
    // The sweep releases a restarted node's old locks. The news of a restart may arrive after it has taken new ones.
    opened.membership.onChange((member) => {
      if (member.state === 'dead' || member.state === 'left') this.#forgetNode(member.nodeId)
    })
    opened.host.heartbeats.onRound.add(() => this.#expireLeases())
    this.#sweeps = new PeriodicTask(opened.store.io, 'advisory lock sweep', sweepMs, () => this.#sweep()).start()
  }

  stop(): void {
    void this.#sweeps.stop()
  }

  // ---- as gateway

  /** See `SqlCluster.lockAdvisory`. */
  async lock(session: number, key: string, mode: number, wait: boolean, signal: AbortSignal): Promise<boolean> {
    const lock = { session, key, mode }
    const name = nameOf(lock)
    const held = getOrInsert(this.#wanted, name, () => ({ lock, count: 0, pending: 0, leader: 0, renewedMicros: 0 }))
    const withdraw = () => this.#letGo(held)
    signal.addEventListener('abort', withdraw)
    held.pending++
    try {
      const granted = (await this.#askLeader(held, wait, signal)) && !signal.aborted
      if (granted) held.count++
      return granted
    } finally {
      signal.removeEventListener('abort', withdraw)
      held.pending--
      this.#tidy(name, held)
    }
  }

  unlock(session: number, key: string, mode: number): Promise<unknown> | undefined {
    const name = nameOf({ session, key, mode })
    const held = this.#wanted.get(name)
    if (held === undefined || held.count === 0) return undefined
    held.count--
    this.#tidy(name, held)
    return this.#letGo(held)
  }

  /** See `SqlCluster.confirmAdvisory`. */
  confirm(session: number, locks: Iterable<Omit<Lock, 'session'>>): Promise<boolean> | undefined {
    const oldest = this.#opened.host.now() - knobs.gatewayLeaseMicros + marginMicros
    const all = Array.from(locks, ({ key, mode }) => this.#wanted.get(nameOf({ session, key, mode })))
    if (all.some((held) => !held?.count)) return Promise.resolve(false)
    const expired = all.filter((held): held is Held => held !== undefined && held.renewedMicros < oldest)
    return expired.length === 0 ? undefined : this.#confirm(expired)
  }

  async #confirm(locks: readonly Held[]): Promise<boolean> {
    const { host, store } = this.#opened
    for (const deadline = host.now() + requestMs * 1000; ; await sleep(store.io.tasks, pauseMs)) {
      const leader = await store.findLeader(place)
      try {
        return (await this.#renew(leader, locks)) && locks.every(({ count }) => count > 0)
      } catch (error) {
        if (!(error instanceof DbError) || host.now() > deadline) throw error
      }
    }
  }

  /** If the request is lost, the leader's sweep releases the lock before the request times out. */
  #letGo({ count, leader, lock }: Held): Promise<unknown> | undefined {
    if (count > 0 || leader === 0) return undefined
    const sent = this.#ask(leader, { act: 'unlock', locks: [lock] }, 3 * sweepMs).catch(() => {})
    this.#opened.store.routing.background.send(sent)
    return sent
  }

  #tidy(name: string, held: Held): void {
    if (held.count === 0 && held.pending === 0) this.#wanted.delete(name)
  }

  async #askLeader(held: Held, wait: boolean, signal: AbortSignal): Promise<boolean> {
    const { host, store } = this.#opened
    const deadline = host.now() + requestMs * 1000
    for (let first = true; !signal.aborted; first = false) {
      // Taken by this session already: the lock is one at its leader, counted here.
      if (held.count > 0) return true
      try {
        const leader = (first && store.routing.leaderOf(place)) || (await store.findLeader(place))
        if (signal.aborted) break
        held.leader = leader
        const [recalls, sentMicros] = [this.#recalls, host.now()]
        const isCurrent = (): boolean =>
          this.#recalls === recalls && [0, leader].includes(store.routing.leaderOf(place))
        const asked = this.#ask(leader, { act: wait ? 'lock' : 'try', locks: [held.lock] })
        const response = await waitWhile(store.io.tasks, watchMs, isCurrent, asked)
        if (response === undefined || this.#recalls !== recalls) continue
        held.renewedMicros = sentMicros
        return response[0]
      } catch (error) {
        if (!(error instanceof DbError) || !passing(error)) throw error
        if (!wait && host.now() > deadline)
          throw new DbError('connection_failure', `could not take the advisory lock: ${error.message}`, {
            hint: 'Retry the statement.',
          })
      }
      await sleep(store.io.tasks, pauseMs)
    }
    return false
  }

  async #ask(node: number, request: Request, timeoutMs = requestMs): Promise<boolean[]> {
    if (node === this.#nodeId) return this.#serve(node, request)
    return rpc.call(this.#opened.host.transport, node, request, timeoutMs)
  }

  // ---- as leader

  #serve(from: number, { act, locks }: Request): Promise<boolean[]> {
    if (act === 'recall') return this.#onRecall(from)
    return Promise.all(locks.map((lock) => this.#serveOne(from, act, lock)))
  }

  async #serveOne(from: number, act: Request['act'], lock: Lock): Promise<boolean> {
    if (act === 'wanted') return this.#wanted.has(nameOf(lock))
    const { host, store } = this.#opened
    const { advisory } = store
    const { session, key, mode } = lock
    this.#noteLead()
    const owner = this.#owner(`${from}:${session}`)
    const waitsForIt = owner.waiting?.lock.key === key && owner.waiting.mode === mode
    // A session waits for one thing at a time: who asks for another has given the first up.
    if (act === 'unlock' ? waitsForIt : act !== 'again' && !waitsForIt) endWait(owner, 'the lock wait was canceled')
    if (act === 'unlock') {
      advisory.release(owner, key, mode)
      return false
    }
    if (host.replicaFor(place)?.holdsLease(host.clock.last) !== true)
      throw new DbError('object_not_in_prerequisite_state', 'this node is not the advisory lock leader')
    this.#renewed.add(nameOf(lock))
    this.#renewedMicros.set(from, host.now())
    if (advisory.holds(owner, key, mode)) return true
    if (act === 'again') return this.#granted?.has(key) === false && advisory.tryAcquire(owner, key, mode)
    if (host.now() < this.#graceEndMicros && this.#opened.membership.members.length > 1)
      throw new DbError('object_not_in_prerequisite_state', 'sessions are reacquiring their advisory locks')
    if (this.#granted !== undefined && this.#granted.add(key).size > maxGrantedKeys) this.#granted = undefined
    if (act === 'try') return advisory.tryAcquire(owner, key, mode)
    if (advisory.acquire(owner, key, mode)) return true
    // Requests that were repeated share it.
    const wait = owner.waiting!
    await wait.promise
    if (owner.waiting === wait) owner.waiting = undefined
    if (wait.error !== undefined) throw wait.error
    return true
  }

  #owner(name: string): LockOwner {
    return getOrInsert(this.#owners, name, () => new LockOwner(Number(name.split(':')[1])))
  }

  #noteLead(): void {
    const { host } = this.#opened
    const replica = host.replicaFor(place)
    const term = replica?.serving ? replica.raft.term : 0
    if (term === this.#term) return
    this.#term = term
    this.#granted = new Set()
    this.#graceEndMicros = host.now() + graceMicros
    const why = 'the advisory lock leader has changed'
    // A release would grant the lock to a waiter, although its holder takes it again at the new leader.
    for (const owner of this.#owners.values()) endWait(owner, why)
    for (const name of [...this.#owners.keys()]) this.#forget(name, why)
    if (term !== 0) void this.#recall(term)
  }

  async #recall(term: number): Promise<void> {
    const { host, store } = this.#opened
    const recallAt = async (node: number): Promise<boolean> => {
      // This node may not hold its lease yet.
      for (; this.#term === term && host.now() < this.#graceEndMicros; await sleep(store.io.tasks, pauseMs)) {
        const response = await this.#ask(node, { act: 'recall', locks: [] }).catch(() => undefined)
        if (response !== undefined) return response[0] === true
      }
      return false
    }
    const areDone = await Promise.all([this.#nodeId, ...host.peers()].map(recallAt))
    if (this.#term === term && !areDone.includes(false)) this.#graceEndMicros = 0
  }

  async #onRecall(leader: number): Promise<boolean[]> {
    this.#recalls++
    // A grant that has just arrived is counted first.
    await this.#opened.store.io.tasks.yield()
    await this.#renew(leader, [...this.#wanted.values()])
    return [true]
  }

  #expireLeases(): void {
    const { host, store } = this.#opened
    for (const node of store.gatewayLeases.blockers(store.advisory, this.#owners)) {
      if (host.now() - (this.#renewedMicros.get(node) ?? 0) < knobs.gatewayLeaseMicros) continue
      // That fences the commits which it may have sent already.
      store.forgetNode(node)
      this.#forgetNode(node)
    }
  }

  #forgetNode(node: number): void {
    const why = 'the session’s node is down'
    const names = [...this.#owners.keys()].filter((name) => name.startsWith(`${node}:`))
    // Otherwise one of its sessions would be granted the lock of another, and lose it at once.
    for (const name of names) endWait(this.#owners.get(name)!, why)
    for (const name of names) this.#forget(name, why)
  }

  #forget(name: string, why: string): void {
    const owner = this.#owners.get(name)
    if (owner === undefined) return
    this.#owners.delete(name)
    endWait(owner, why)
    this.#opened.store.advisory.releaseAll(owner)
  }

  // ---- sweeps

  #sweep(): Promise<unknown> {
    this.#noteLead()
    return Promise.all([this.#sweepOwners(), this.#takeAgain()])
  }

  /** Asks gateways what their sessions still want, and releases the rest. */
  async #sweepOwners(): Promise<void> {
    const { advisory } = this.#opened.store
    const byNode = new Map<number, { lock: Lock; owner: LockOwner }[]>()
    this.#renewed.clear()
    for (const [name, owner] of this.#owners) {
      const node = Number(name.split(':')[0])
      const list = byNode.get(node) ?? []
      const before = list.length
      for (const { key, mode } of advisory.heldBy(owner)) list.push({ lock: { session: owner.id, key, mode }, owner })
      if (list.length > before) byNode.set(node, list)
      else if (owner.waiting === undefined) this.#owners.delete(name)
    }
    for (const [node, list] of byNode) {
      try {
        const wanted = await this.#ask(node, { act: 'wanted', locks: list.map(({ lock }) => lock) }, 2 * sweepMs)
        for (const [i, { lock, owner }] of list.entries())
          if (!wanted[i] && !this.#renewed.has(nameOf(lock))) advisory.release(owner, lock.key, lock.mode)
      } catch (error) {
        if (!(error instanceof DbError)) throw error
      }
    }
  }

  /** Takes what our sessions hold again. Also at the same leader: it may have restarted, or not have led in between. */
  async #takeAgain(): Promise<void> {
    if (this.#wanted.size === 0) return
    const { store } = this.#opened
    try {
      await this.#renew(await store.findLeader(place), [...this.#wanted.values()])
    } catch (error) {
      if (!(error instanceof DbError)) throw error
    }
  }

  /** Returns false if a lock is lost. */
  async #renew(leader: number, locks: readonly Held[]): Promise<boolean> {
    const { host, store } = this.#opened
    const all = locks.filter(({ count }) => count > 0)
    if (all.length === 0) return true
    for (const held of all) held.leader = leader
    const sentMicros = host.now()
    // A silent leader may have a successor, whose grace period is short.
    const timeoutMs = sweepMs + Math.ceil(store.roundTripMs(leader) ?? 0)
    const kept = await this.#ask(leader, { act: 'again', locks: all.map(({ lock }) => lock) }, timeoutMs)
    for (const [i, held] of all.entries()) {
      if (kept[i]) held.renewedMicros = sentMicros
      if (kept[i] || held.count === 0) continue
      store.io.log.warn('advisory-lock-lost', { ...held.lock })
      this.onLost(held.lock.session)
    }
    return !kept.includes(false)
  }
}

function endWait(owner: LockOwner, why: string): void {
  owner.waiting?.abort(new DbError('object_not_in_prerequisite_state', why))
  owner.waiting = undefined
}

/** Whether asking again a little later can help. */
function passing(error: DbError): boolean {
  return (
    error.code === 'connection_failure' ||
    // A starting node may lead the partition before it has registered this service.
    error.code === 'feature_not_supported' ||
    error.code === 'object_not_in_prerequisite_state' ||
    error.code === 'query_canceled'
  )
}

/** Sessions of different nodes have different numbers. */
function nameOf({ session, key, mode }: Lock): string {
  return `${session} ${mode} ${key}`
}
