/**
 * Membership at work: the gossip core (members.ts) over a transport and a clock. It tells the transport where nodes
 * are, and the rest of the node who is there.
 *
 * Not here: the protocol (members.ts), what follows from a death (replication, placement).
 */
import { getOrInsert } from '../base/index.ts'
import { type Io, PeriodicTask } from '../io/index.ts'
import { type Coordinate, moved, origin, predictedMs, Unreliability } from './coordinates.ts'
import { decodeGossip, encodeGossip } from './gossip-message.ts'
import { type HostStatus, hostKey, isHostStatus } from './host-status.ts'
import type { InfoEntry, Json } from './info.ts'
import { isPresent, type Member } from './member.ts'
import { defaultGossip, type Effects, type GossipOptions, type MemberEvent, Members } from './members.ts'
import { channelGossip, type NodeId, type Transport } from './transport.ts'

export interface MembershipOptions {
  readonly io: Io
  readonly transport: Transport
  /** Our own record; its version is 1 at the start of an incarnation. */
  readonly self: Member
  /** Whom we know already: from the sponsor, or kept from an earlier start. */
  readonly known?: readonly Member[]
  readonly gossip?: Partial<GossipOptions>
}

export type MemberHandler = (member: Member, previous: Member | undefined) => void

/** A stall only ever lengthens a round trip, so coordinates use the shortest of this many. */
const filterSamples = 4
/** Round trips after which our coordinate is worth publishing. */
const settledSamples = 12
/** Earlier round trips that are replayed with each new one, on average. */
const replays = 8

export class Membership {
  readonly #io: Io
  readonly #transport: Transport
  readonly #core: Members
  readonly #gossipMs: number
  readonly #onChange: MemberHandler[] = []
  readonly #onInfo: ((entry: InfoEntry) => void)[] = []
  readonly #onExpelled: ((reason: 'left' | 'incarnation') => void)[] = []
  readonly #coordinates = new Map<NodeId, Coordinate>()
  readonly #reliability = new Map<NodeId, Unreliability>()
  readonly #roundTrips = new Map<NodeId, number[]>()
  #samples = 0
  /** The targets of the last few pings. */
  recentlyPinged: readonly NodeId[] = []
  #members: readonly Member[] | undefined
  #present: readonly Member[] | undefined
  #gossip: PeriodicTask | undefined
  #garbage = 0
  #closed = false

  private constructor(options: MembershipOptions) {
    this.#io = options.io
    this.#transport = options.transport
    const gossip = { ...defaultGossip, ...options.gossip }
    this.#gossipMs = gossip.gossipMs
    this.#core = new Members(options.self, gossip, options.io.random)
  }

  static start(options: MembershipOptions): Membership {
    const membership = new Membership(options)
    const { transport } = options
    transport.onMessage(channelGossip, (from, bytes) => membership.#receive(from, bytes))
    transport.onPeer((peer, event) => {
      if (event === 'up') membership.#act(membership.#core.contact(peer))
      else membership.#core.suspectSoon(peer)
    })
    membership.learn(options.known ?? [])
    const tick = (): void => membership.#act(membership.#core.tick(membership.#now()))
    membership.#gossip = new PeriodicTask(membership.#io, 'gossip', membership.#gossipMs, tick).start()
    return membership
  }

  get self(): Member {
    return this.#core.self
  }

  /** Everybody known, by node id; the dead and the departed included. */
  get members(): readonly Member[] {
    return (this.#members ??= [...this.#core.all].sort((a, b) => a.nodeId - b.nodeId))
  }

  /** Those that are neither dead nor departed. */
  get present(): readonly Member[] {
    return (this.#present ??= this.members.filter(isPresent))
  }

  get(node: NodeId): Member | undefined {
    return this.#core.get(node)
  }

  /** Messages and entries that were dropped as corrupt. */
  get garbage(): number {
    return this.#garbage
  }

  /** Counts an entry whose value its reader could not decode. */
  countGarbage(): void {
    this.#garbage++
  }

  /** Compares all state with another node soon. */
  resync(): void {
    this.#core.resync()
  }

  /** Called for every record that is new or changed, our own included, in the same turn. */
  onChange(handler: MemberHandler): void {
    this.#onChange.push(handler)
  }

  /** The cluster does not know us any more, or a later start of this node took our place: the node has to stop. */
  onExpelled(handler: (reason: 'left' | 'incarnation') => void): void {
    this.#onExpelled.push(handler)
  }

  /** Says something new of ourselves: that we are alive now, that we drain, new addresses. */
  change(patch: Partial<Omit<Member, 'nodeId' | 'incarnation' | 'version'>>): void {
    this.#act(this.#core.change(patch))
  }

  /** Takes records in that a seed gave; newer ones are kept. */
  learn(members: readonly Member[]): void {
    this.#act(this.#core.learn(members, this.#now()))
  }

  /** Declares that another node has left for good; it cannot come back under its id. */
  remove(node: NodeId): void {
    this.#act(this.#core.remove(node))
  }

  /** Leaves for good and tells everybody within reach. */
  leave(): void {
    this.change({ state: 'left' })
    this.#act(this.#core.broadcast())
  }

  /** Spreads a hint; `null` removes it. Without a version it is above the one known and, roughly, the time. */
  publish(key: string, value: Json, version?: number): void {
    this.#publish(key, value, version, undefined)
  }

  /** As `publish`, for a hint that may take seconds to spread and must cause no message of its own. */
  publishLazily(key: string, value: Json): void {
    this.#publish(key, value, undefined, true)
  }

  #publish(key: string, value: Json, version: number | undefined, lazy: true | undefined): void {
    const known = this.#core.info.get(key)?.version ?? 0
    const chosen = version ?? Math.max(known + 1, this.#io.clock.wallMicros())
    this.#act(this.#core.publish({ key, value, version: chosen, node: this.self.nodeId, lazy }))
  }

  /** The last status that a node published, possibly in an earlier incarnation. */
  status(node: NodeId): HostStatus | undefined {
    const value = this.info(hostKey(node))
    return isHostStatus(value) ? value : undefined
  }

  /** The newest value known; undefined when there is none or it was removed. */
  info(key: string): Json | undefined {
    return this.#core.info.get(key)?.value ?? undefined
  }

  infoEntries(prefix: string): InfoEntry[] {
    return [...this.#core.info.entries(prefix)]
  }

  /** Called for every entry that is new or newer, our own included. */
  onInfo(handler: (entry: InfoEntry) => void): void {
    this.#onInfo.push(handler)
  }

  /** Our own coordinate once it has settled, or the newest that is known of another node. */
  coordinate(node: NodeId): Coordinate | undefined {
    if (node === this.self.nodeId) return this.#samples >= settledSamples ? this.#core.coordinate : undefined
    return this.status(node)?.coordinate ?? this.#coordinates.get(node)
  }

  /** The round trip to a node as its coordinate predicts it; undefined while that is unknown. Milliseconds. */
  roundTripMs(node: NodeId): number | undefined {
    const there = this.coordinate(node)
    return there && predictedMs(this.#core.coordinate, there)
  }

  /** Records that a node responded in time, or timed out. */
  observe(node: NodeId, answered: boolean): void {
    const reliability = getOrInsert(this.#reliability, node, () => new Unreliability())
    reliability.note(answered, this.#now())
  }

  /** From 0, all pings answered, towards 1. */
  unreliability(node: NodeId): number {
    return this.#reliability.get(node)?.score(this.#now()) ?? 0
  }

  close(): void {
    this.#closed = true
    void this.#gossip?.stop()
  }

  #now(): number {
    return this.#io.clock.monotonicMicros()
  }

  #receive(from: NodeId, bytes: Uint8Array): void {
    if (this.#closed) return
    const message = decodeGossip(bytes)
    if (message === undefined) this.#garbage++
    else this.#act(this.#core.receive(from, message, this.#now()))
  }

  #act({ messages, events }: Effects): void {
    if (events.some(({ kind }) => kind === 'member' || kind === 'expelled')) this.#members = this.#present = undefined
    if (this.#closed) return
    // Addresses first: messages may go to nodes that are new.
    for (const event of events) if (event.kind === 'member') this.#located(event.member)
    for (const { to, message } of messages) this.#transport.send(to, channelGossip, encodeGossip(message))
    for (const event of events) this.#report(event)
  }

  #located(member: Member): void {
    if (member.nodeId !== this.self.nodeId && member.state !== 'left') {
      this.#transport.setAddress(member.nodeId, member.host, member.peerPort)
    }
  }

  #report(event: MemberEvent): void {
    const { log } = this.#io
    if (event.kind === 'member') {
      const { member, previous } = event
      if (member.state !== previous?.state) log.info('member', { node: member.nodeId, state: member.state })
      for (const handler of this.#onChange) handler(member, previous)
    } else if (event.kind === 'info') for (const handler of this.#onInfo) handler(event.entry)
    else if (event.kind === 'ping') this.#measured(event.node, event.answered, event.rttMicros, event.coordinate)
    else if (event.kind === 'corrupt') this.#garbage++
    else if (event.kind === 'refuted') log.warn('member-refuted', { by: event.by })
    else for (const handler of this.#onExpelled) handler(event.reason)
  }

  #measured(node: NodeId, answered: boolean, rttMicros: number | undefined, there: Coordinate | undefined): void {
    this.observe(node, answered)
    this.recentlyPinged = [...this.recentlyPinged.slice(-7), node]
    if (rttMicros === undefined || there === undefined) return
    this.#coordinates.set(node, there)
    const recent = [...(this.#roundTrips.get(node) ?? []), rttMicros / 1000].slice(-filterSamples)
    this.#roundTrips.set(node, recent)
    this.#samples++
    this.#core.coordinate = moved(this.#core.coordinate ?? origin, there, Math.min(...recent), this.#io.random)
    // A ping measures one peer, so replaying the others' round trips makes the coordinate settle much sooner.
    for (const [other, samples] of this.#roundTrips) {
      if (other === node || !isPresent(this.get(other)!) || this.#io.random.below(this.#roundTrips.size) >= replays)
        continue
      this.#core.coordinate = moved(
        this.#core.coordinate,
        this.coordinate(other)!,
        Math.min(...samples),
        this.#io.random,
      )
    }
  }
}
