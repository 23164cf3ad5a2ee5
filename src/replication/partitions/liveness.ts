/**
 * Promises between nodes, on which all leases rest (as CockroachDB's store liveness; leases after Gray and Cheriton, 1989).
 *
 *   leader's node L ── heartbeat(sent, ceiling) ──► S      S promises until its own now + lease not to help to elect
 *                   ◄── support(sent echoed) ──────        another leader in any group that it follows L in
 *   L counts on S until sent + lease − margin, by L's own monotonic clock: L's interval lies inside S's promise.
 *
 * One stream of heartbeats per pair of nodes serves all partitions, so quiet partitions cost nothing.
 *
 * The ceiling bounds what L may have served: L answers reads only at timestamps ≤ a ceiling that a quorum has heard of.
 * Whoever is elected after L collects the voters' ceilings and starts above the highest.
 *
 * S promises only to an L that hears S: a leader whose messages arrive but who hears nobody could otherwise neither lead
 * nor be replaced. To one that does not, it only says that it is there.
 *
 *   heartbeat   u8 1 │ f64 sent micros │ f64 ceiling │ f64 micros since L heard S, -1: never │ f64 incarnation
 *               │ f64 life │ f64 log │ u8 1: its disk is full
 *   support     u8 2 │ f64 sent micros │ f64 ceiling │ f64 incarnation of the supporter │ f64 log of L's former lives
 *               │ f64 wall clock │ f64 hybrid clock │ u8 1: the wall clock is trusted
 *   echo        u8 3 │ the same fields
 *   with vitals u8 4 │ the fields of a heartbeat │ u8 ailment │ u32 disk micros │ u32 link micros │ u32 lag micros
 *
 * `life` is drawn anew by every process: a copy of a directory may begin the same incarnation once more.
 * `log` counts what the node has made durable. Nodes remember it of each other over restarts: one that comes back with less
 * has lost acknowledged entries and votes, as a disk restored from a backup has, and must not take part.
 *
 * Behind them ride closed timestamps (closed-timestamps.ts): closings behind a heartbeat, what has come behind its answer.
 *
 * Not here: sending (heartbeats.ts), which partitions lean on which nodes (raft's quorum).
 */

import { DbError, type HybridClock, maxSkewMicros, type Timestamp } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { ClockGuard } from './clock-guard.ts'

/** How long a promise holds on the supporter's clock. */
export const leaseMicros = 500_000
/** How much less the leader counts on, for clocks that drift apart and for what runs between check and use. */
const marginMicros = 50_000
export const heartbeatMs = 100
/** How far above its clock a node may serve reads before the next heartbeat. */
const ceilingMicros = 700_000
/**
 * How far above a reader's snapshot a version may be that was acknowledged before the reader began: clocks are apart by
 * maxSkew, and a new leader starts above the ceiling of the former one, which may have been ahead as far again.
 */
export const uncertaintyMicros = ceilingMicros + 2 * maxSkewMicros
/** The same for a clock that runs ahead already: it goes on by a microsecond at a time. */
const leastCeilingMicros = 50_000

const heartbeatKind = 1
const supportKind = 2
const echoKind = 3
const vitalsKind = 4
const heartbeatBytes = 50
const vitalsBytes = 13
const answerBytes = 50

export type Ailment = 'slow links' | 'slow disk' | 'stalled disk'

/** By their code in a heartbeat. */
const ailments: readonly (Ailment | undefined)[] = [undefined, 'slow links', 'slow disk', 'stalled disk']

/** A node's measurements of itself (node-health.ts). */
export interface Vitals {
  readonly ailment: Ailment | undefined
  /** The duration of a durable write. */
  readonly diskMicros: number
  /** The round trip to the nearest node of its region. */
  readonly linkMicros: number
  /** The recent lag of its event loop. */
  readonly lagMicros: number
}

export function isHeartbeat(bytes: Uint8Array): boolean {
  return bytes[0] === heartbeatKind || bytes[0] === vitalsKind
}

/** Where what rides behind a message begins. */
export function livenessBytes(bytes: Uint8Array): number {
  if (bytes[0] === vitalsKind) return heartbeatBytes + vitalsBytes
  return isHeartbeat(bytes) ? heartbeatBytes : answerBytes
}

/** The clocks in a response, if its sender trusts them. */
export function clocksOf(bytes: Uint8Array): { wall: number; clock: Timestamp } | undefined {
  if (isHeartbeat(bytes) || bytes[49] !== 1) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return { wall: view.getFloat64(33), clock: view.getFloat64(41) }
}

/** What a node has said of its log. */
interface KnownLog {
  incarnation: number
  life: number
  durable: number
  /** The same of its former lives. */
  before: number
}

export interface LivenessOptions {
  readonly self: number
  readonly incarnation: number
  /** Of this process: random. */
  readonly life: number
  readonly clock: HybridClock
  readonly guard: ClockGuard
  /** The wall clock as the system reports it, trusted or not. */
  readonly wall: () => number
  /** Monotonic microseconds. */
  readonly now: () => number
  /** The node never ran before: it has promised nothing that a restart could have forgotten. */
  readonly fresh: boolean
  /** Counts what our log has made durable. */
  readonly durable: () => number
  /** Our disk takes no more than must be. */
  readonly full: () => boolean
  /** Returns undefined until every node can decode them. */
  readonly vitals?: () => Vitals | undefined
  /** Others have seen more of our log than there is. */
  readonly lost: () => void
  /** Whether a node that gets no heartbeats counts as reachable. */
  readonly presumes: (node: number, withinMicros: number) => boolean
}

interface NodePromise {
  until: number
  ceiling: Timestamp
}

interface Support {
  until: number
  ceiling: Timestamp
  incarnation: number
}

export class NodeLiveness {
  readonly #options: LivenessOptions
  readonly #self: number
  readonly #clock: HybridClock
  readonly #guard: ClockGuard
  readonly #now: () => number
  readonly #started: number
  readonly #fresh: boolean
  /** Other nodes whose disks are full. */
  readonly #fullNodes = new Set<number>()
  /** What was durable when this life began. */
  readonly #found: number
  readonly #logs = new Map<number, KnownLog>()
  /** What we promised to others. */
  readonly #promises = new Map<number, NodePromise>()
  /** When nodes last answered us. */
  readonly #heard = new Map<number, number>()
  /** Smoothed round trips. Microseconds. */
  readonly #roundTrips = new Map<number, number>()
  readonly #lastRoundTrips = new Map<number, number>()
  readonly #vitals = new Map<number, Vitals>()
  /** What others promised to us. */
  readonly #supports = new Map<number, Support>()
  #reserved: Timestamp = 0

  constructor(options: LivenessOptions) {
    this.#options = options
    this.#self = options.self
    this.#clock = options.clock
    this.#guard = options.guard
    this.#now = options.now
    this.#fresh = options.fresh
    this.#started = options.now()
    this.#found = options.durable()
  }

  /** False for one lease duration after a restart: promises of the former life may still be counted on. */
  mayVote(): boolean {
    return this.#fresh || this.#now() - this.#started >= leaseMicros
  }

  /** Whether we have promised the node not to help to elect another leader. */
  supporting(node: number): boolean {
    if (node === this.#self) return true
    const promise = this.#promises.get(node)
    return promise !== undefined && promise.until > this.#now()
  }

  /** Whether the node is reachable, as far as is known. No safety property rests on this. */
  hears(node: number, withinMicros = leaseMicros): boolean {
    return this.responded(node, withinMicros) || this.#options.presumes(node, withinMicros)
  }

  /** Whether the node has answered a heartbeat lately. */
  responded(node: number, withinMicros = leaseMicros): boolean {
    return node === this.#self || this.#now() - (this.#heard.get(node) ?? Number.NEGATIVE_INFINITY) <= withinMicros
  }

  /** When the node last responded to a heartbeat, or 0. Monotonic microseconds. */
  respondedMicros(node: number): number {
    return this.#heard.get(node) ?? 0
  }

  /** Returns undefined for a node that has not responded lately. */
  vitalsOf(node: number): Vitals | undefined {
    return this.responded(node) ? this.#vitals.get(node) : undefined
  }

  lastRoundTripTo(node: number): number {
    return this.#lastRoundTrips.get(node) ?? 0
  }

  /** Whether the node's disk has room, as far as it has said. */
  hasRoom(node: number): boolean {
    return node === this.#self ? !this.#options.full() : !this.#fullNodes.has(node)
  }

  /** Whether no node is known to have a full disk. */
  get allHaveRoom(): boolean {
    return this.#fullNodes.size === 0 && !this.#options.full()
  }

  /** Whether the node's promise to us holds now. */
  supportedBy(node: number): boolean {
    return this.supportedUntil(node) > this.#now()
  }

  /** Until when, by our monotonic clock, the node's promise to us holds; 0 when there is none. */
  supportedUntil(node: number): number {
    if (node === this.#self) return Number.POSITIVE_INFINITY
    return this.#supports.get(node)?.until ?? 0
  }

  /** The highest timestamp that we may serve reads at as far as this node is concerned. */
  ceilingAt(node: number): Timestamp {
    if (node === this.#self) return Number.POSITIVE_INFINITY
    return this.#supports.get(node)?.ceiling ?? 0
  }

  /** Keeps later leaders above a timestamp that the clock has not reached. Returns it, lowered to the lead that a clock may have. */
  reserve(timestamp: Timestamp): Timestamp {
    const reserved = Math.floor(
      Math.min(timestamp, this.#clock.last + Math.max(0, ceilingMicros - this.#clock.aheadMicros)),
    )
    this.#reserved = Math.max(this.#reserved, reserved)
    return reserved
  }

  /** Above everything that any leader we promised to may have served: what a vote carries. */
  highestCeiling(): Timestamp {
    let highest = Math.max(this.#clock.last, this.#reserved)
    for (const { ceiling } of this.#promises.values()) highest = Math.max(highest, ceiling)
    // What we promised before a restart is forgotten; it cannot have been further ahead than this.
    return this.#fresh ? highest : Math.max(highest, this.#restartCeiling)
  }

  get #restartCeiling(): Timestamp {
    // No vote is cast before the clock is trusted, and a ceiling computed earlier would be too low.
    if (!this.#guard.trusted) return this.#firstCeiling ?? 0
    this.#firstCeiling ??= this.#clock.next() + this.#room() + maxSkewMicros
    return this.#firstCeiling
  }
  #firstCeiling: Timestamp | undefined

  /** The slowest smoothed round trip to a node that answered; 0 when none has. Microseconds. */
  get roundTripMicros(): number {
    let slowest = 0
    for (const [node, micros] of this.#roundTrips) if (this.supportedBy(node)) slowest = Math.max(slowest, micros)
    return slowest
  }

  #measure(node: number, micros: number): void {
    this.#lastRoundTrips.set(node, micros)
    // No lease could rest on such a node: a connection was broken, and what had waited in it comes now.
    if (micros > leaseMicros) return
    // It falls at once, because a node that has stalled answers its backlog of heartbeats, the newest last.
    const known = this.#roundTrips.get(node) ?? micros
    this.#roundTrips.set(node, Math.min(micros, known + (micros - known) / 4))
  }

  heartbeat(to: number): Uint8Array {
    const vitals = this.#options.vitals?.()
    // A node with an untrusted clock or a stalled disk asks for no promises, so its followers elect another leader.
    const heard = this.#guard.trusted && vitals?.ailment !== 'stalled disk' ? this.#heard.get(to) : undefined
    const out = new ByteWriter(heartbeatBytes + vitalsBytes)
    out.u8(vitals === undefined ? heartbeatKind : vitalsKind)
    out.f64(this.#now())
    out.f64(this.#clock.next() + this.#room())
    out.f64(heard === undefined ? -1 : this.#now() - heard)
    out.f64(this.#options.incarnation)
    out.f64(this.#options.life)
    out.f64(this.#options.durable())
    out.u8(this.#options.full() ? 1 : 0)
    if (vitals === undefined) return out.copy()
    out.u8(ailments.indexOf(vitals.ailment))
    for (const micros of [vitals.diskMicros, vitals.linkMicros, vitals.lagMicros])
      out.u32(Math.min(0xffff_ffff, Math.round(micros)))
    return out.copy()
  }

  /** A new leader starts above the ceilings of the old one: measured from the wall clock, or elections would add up. */
  #room(): number {
    return Math.max(leastCeilingMicros, ceilingMicros - this.#clock.aheadMicros)
  }

  /**
   * Takes a message in and returns the answer to it, if it asks for one. `restarted` is told of a new incarnation, or
   * that a promise began anew.
   */
  receive(from: number, bytes: Uint8Array, restarted: (node: number) => void): Uint8Array | undefined {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const kind = bytes[0]
    const sent = view.getFloat64(1)
    const ceiling = view.getFloat64(9)
    if (kind === vitalsKind) {
      const [diskMicros, linkMicros, lagMicros] = [view.getUint32(51), view.getUint32(55), view.getUint32(59)]
      this.#vitals.set(from, { ailment: ailments[bytes[50]], diskMicros, linkMicros, lagMicros })
    }
    if (isHeartbeat(bytes)) {
      this.#noteLog(from, view.getFloat64(25), view.getFloat64(33), view.getFloat64(41))
      if (bytes[49] === 1) this.#fullNodes.add(from)
      else this.#fullNodes.delete(from)
      return this.#answer(from, sent, ceiling, view.getFloat64(17))
    }
    if (kind !== supportKind && kind !== echoKind)
      throw new DbError('protocol_violation', `liveness message of kind ${kind}`)
    const incarnation = view.getFloat64(17)
    if (view.getFloat64(25) > this.#found) this.#options.lost()
    this.#measure(from, this.#now() - sent)
    const silent = this.#now() - (this.#heard.get(from) ?? Number.NEGATIVE_INFINITY) > leaseMicros
    this.#heard.set(from, this.#now())
    this.#guard.record(from, sent, {
      wallMicros: view.getFloat64(33),
      hybrid: view.getFloat64(41),
      trusted: bytes[49] === 1,
    })
    // After all wall clocks were set back, hybrid clocks no longer follow them and must follow each other.
    const { groupClock } = this.#guard
    if (this.#guard.trusted && groupClock > this.#guard.wallMicros() + uncertaintyMicros)
      this.#clock.observe(groupClock)
    if (kind === supportKind && sent >= this.#guard.resetMicros)
      this.#supported(from, sent, ceiling, incarnation, restarted)
    // Now that we hear it, it may promise: without waiting for the next turn.
    return silent ? this.heartbeat(from) : undefined
  }

  #noteLog(from: number, incarnation: number, life: number, durable: number): void {
    const known = this.#logs.get(from)
    if (known === undefined) this.#logs.set(from, { incarnation, life, durable, before: 0 })
    else if (incarnation > known.incarnation || (incarnation === known.incarnation && life !== known.life)) {
      known.incarnation = incarnation
      known.life = life
      known.before = Math.max(known.before, known.durable)
      known.durable = durable
    } else if (incarnation === known.incarnation) known.durable = Math.max(known.durable, durable)
  }

  #supported(
    from: number,
    sent: number,
    ceiling: Timestamp,
    incarnation: number,
    restarted: (node: number) => void,
  ): void {
    let known = this.#supports.get(from)
    if (known === undefined) this.#supports.set(from, (known = { until: 0, ceiling: 0, incarnation }))
    if (incarnation < known.incarnation) return
    // A promise that has lapsed and is given anew is another promise: what was acknowledged under the old one says nothing.
    const lapsed = known.until <= this.#now()
    if (incarnation > known.incarnation) {
      known.incarnation = incarnation
      known.until = 0
      known.ceiling = 0
    }
    if (lapsed || known.until === 0) restarted(from)
    known.until = Math.max(known.until, sent + leaseMicros - marginMicros)
    known.ceiling = Math.max(known.ceiling, ceiling)
  }

  #answer(from: number, sent: number, ceiling: Timestamp, sinceHeard: number): Uint8Array {
    const promises = this.mayVote() && sinceHeard >= 0 && sinceHeard <= leaseMicros
    if (promises) {
      const until = this.#now() + leaseMicros
      const promise = this.#promises.get(from)
      if (promise === undefined) this.#promises.set(from, { until, ceiling })
      else {
        promise.until = until
        promise.ceiling = Math.max(promise.ceiling, ceiling)
      }
    }
    const out = new ByteWriter(answerBytes)
    out.u8(promises ? supportKind : echoKind)
    out.f64(sent)
    out.f64(ceiling)
    out.f64(this.#options.incarnation)
    out.f64(this.#logs.get(from)?.before ?? 0)
    out.f64(this.#options.wall())
    out.f64(this.#clock.last)
    out.u8(this.#guard.trusted ? 1 : 0)
    return out.copy()
  }

  /** Stops relying on the promises of other nodes: they may have expired while this machine slept. */
  dropSupports(): void {
    for (const support of this.#supports.values()) support.until = 0
  }

  /** Nodes whose promise from us has run out since it was last asked. */
  lapsed(): number[] {
    const now = this.#now()
    const out: number[] = []
    for (const [node, promise] of this.#promises) {
      if (promise.until === 0 || promise.until > now) continue
      promise.until = 0
      out.push(node)
    }
    return out
  }
}
