/**
 * A simulated network of byte streams between named hosts. A link has a seeded latency and may have a bandwidth, and carries
 * many segments at once, which it splits at random. A cut holds them back, as TCP's retransmissions would, until it heals.
 * A dead process resets its connections.
 */
import { DbError } from '../base/index.ts'
import type { ConnectOptions, Listener, Network, Socket } from '../io/index.ts'
import type { SimIo } from './sim-io.ts'
import type { SimRandom } from './sim-random.ts'
import type { SimWorld } from './sim-world.ts'

/** Bytes in flight above which a writer is told to stop. */
const window = 256 * 1024
/** Bytes that arrive together, at least one chunk. */
const mostAtOnce = 64 * 1024

/** Bytes that arrive together over a throttled link. */
const throttledSegment = 4096
/** How often and how long a connection attempt is repeated to a host that does not respond. */
const synMicros = 1_000_000
const synAttempts = 30

export interface Throttle {
  readonly bytesPerSecond: number
  /** When the link has sent all that it was given. */
  idleMicros: number
}

interface SimListener {
  readonly io: SimIo
  readonly accept: (socket: Socket) => void
}

export class SimInternet {
  readonly world: SimWorld
  readonly random: SimRandom
  /** Bounds of one way's delay. Microseconds. */
  delayMicros: readonly [low: number, high: number] = [50, 500]
  readonly listeners = new Map<string, SimListener>()
  /** Directions in which nothing passes, and how many faults say so. */
  readonly #cuts = new Map<string, number>()
  /** Additional delays by direction. */
  readonly #slowed = new Map<string, number>()
  readonly #throttles = new Map<string, Throttle>()
  /** The pairs of hosts between which not even a reset or a refusal passes. */
  readonly #silences = new Set<(a: string, b: string) => boolean>()
  readonly #afterSilence: (() => void)[] = []
  readonly #sockets = new Map<SimIo, Set<SimSocket>>()
  #nextPort = 50_000

  constructor(world: SimWorld) {
    this.world = world
    this.random = world.random.fork('network')
  }

  attach(io: SimIo): Network {
    this.#sockets.set(io, new Set())
    return {
      listen: (host, port, accept) => this.#listen(io, host, port, accept),
      connect: (host, port, options) => this.#connect(io, host, port, options),
    }
  }

  /** Nothing passes between two hosts, in either direction, until healed. */
  cut(a: string, b: string): void {
    this.block(a, b)
    this.block(b, a)
  }

  /** Nothing passes from one host to another until healed, or until the function that it returns was called as well. */
  block(from: string, to: string): () => void {
    const way = `${from} ${to}`
    this.world.trace.note('block', 0, 0, way)
    this.#cuts.set(way, (this.#cuts.get(way) ?? 0) + 1)
    let over = false
    return () => {
      const count = this.#cuts.get(way)
      if (over || count === undefined) return
      over = true
      if (count > 1) this.#cuts.set(way, count - 1)
      else this.#cuts.delete(way)
      this.world.trace.note('unblock', 0, 0, way)
      this.#pumpAll()
    }
  }

  /** What goes from one host to another takes so much longer, until the function that it returns is called. */
  slow(from: string, to: string, micros: number): () => void {
    const way = `${from} ${to}`
    this.world.trace.note('slow', micros, 0, way)
    this.#slowed.set(way, (this.#slowed.get(way) ?? 0) + micros)
    let over = false
    return () => {
      if (over) return
      over = true
      this.#slowed.set(way, (this.#slowed.get(way) ?? 0) - micros)
    }
  }

  /** Limits the bandwidth from one host to another, for all their connections together. Returns a function that ends that. */
  throttle(from: string, to: string, bytesPerSecond: number): () => void {
    const [way, throttle] = [`${from} ${to}`, { bytesPerSecond, idleMicros: 0 }]
    this.world.trace.note('throttle', bytesPerSecond, 0, way)
    this.#throttles.set(way, throttle)
    return () => void (this.#throttles.get(way) === throttle && this.#throttles.delete(way))
  }

  throttleOf(from: string, to: string): Throttle | undefined {
    return this.#throttles.size === 0 ? undefined : this.#throttles.get(`${from} ${to}`)
  }

  /** Drops every packet between a host and the others, by default all. Returns a function that ends that. */
  silence(host: string, other?: string): () => void {
    const drops = (a: string, b: string): boolean => a === host && b !== host && b === (other ?? b)
    this.world.trace.note('silence', 0, 0, host)
    this.#silences.add(drops)
    return () => {
      if (!this.#silences.delete(drops)) return
      this.#pumpAll()
      for (const run of this.#afterSilence.splice(0)) run()
    }
  }

  isSilent(a: string, b: string): boolean {
    for (const drops of this.#silences) if (drops(a, b) || drops(b, a)) return true
    return false
  }

  /** Runs once packets pass between the hosts. */
  whenAudible(a: string, b: string, run: () => void): void {
    if (this.isSilent(a, b)) this.#afterSilence.push(() => this.whenAudible(a, b, run))
    else run()
  }

  /** Ends all cuts. */
  heal(): void {
    this.#cuts.clear()
    this.#pumpAll()
  }

  isCut(from: string, to: string): boolean {
    return (this.#cuts.size > 0 && this.#cuts.has(`${from} ${to}`)) || this.isSilent(from, to)
  }

  #pumpAll(): void {
    for (const sockets of this.#sockets.values()) for (const socket of sockets) socket.pump()
  }

  /** An incarnation ended: its listeners vanish, its peers see a reset. */
  drop(io: SimIo): void {
    for (const [address, listener] of this.listeners) if (listener.io === io) this.listeners.delete(address)
    for (const socket of this.#sockets.get(io) ?? []) socket.reset()
    this.#sockets.delete(io)
  }

  forget(socket: SimSocket): void {
    this.#sockets.get(socket.io)?.delete(socket)
  }

  /** One way's delay, drawn anew each time. */
  delay(from: string, to: string): number {
    const micros = this.random.between(this.delayMicros[0], this.delayMicros[1])
    return this.#slowed.size === 0 ? micros : micros + (this.#slowed.get(`${from} ${to}`) ?? 0)
  }

  async #listen(io: SimIo, host: string, port: number, accept: (socket: Socket) => void): Promise<Listener> {
    const chosen = port === 0 ? this.#nextPort++ : port
    const address = `${host}:${chosen}`
    this.world.trace.note('listen', chosen, 0, host)
    if (this.listeners.has(address)) throw new DbError('object_in_use', `could not listen on ${address}: it is taken`)
    this.listeners.set(address, { io, accept })
    return {
      port: chosen,
      close: async () => {
        this.listeners.delete(address)
      },
    }
  }

  async #connect(io: SimIo, host: string, port: number, { signal }: ConnectOptions = {}): Promise<Socket> {
    this.world.trace.note('connect', port, 0, host)
    for (let left = synAttempts; left > 0 && !signal?.aborted && this.isSilent(io.host, host); left--)
      await new Promise<void>((done) => {
        io.later(synMicros, done)
        signal?.addEventListener('abort', () => done(), { once: true })
      })
    return new Promise((done, fail) => {
      io.later(this.delay(io.host, host) + this.delay(host, io.host), () => {
        const listener = this.listeners.get(`${host}:${port}`)
        const there = listener?.io.host ?? host
        if (
          listener === undefined ||
          listener.io.dead ||
          signal?.aborted ||
          this.isCut(io.host, there) ||
          this.isCut(there, io.host)
        ) {
          fail(new DbError('connection_failure', `could not connect to ${host}:${port}`))
          return
        }
        const ours = new SimSocket(this, io, `${host}:${port}`)
        const theirs = new SimSocket(this, listener.io, `${io.host}:${this.#nextPort++}`)
        ours.peer = theirs
        theirs.peer = ours
        this.#sockets.get(io)?.add(ours)
        this.#sockets.get(listener.io)?.add(theirs)
        // A process that is stopped accepts when it goes on; its machine has answered already.
        if (listener.io.paused) listener.io.later(0, () => listener.accept(theirs))
        else listener.accept(theirs)
        done(ours)
      })
    })
  }
}

export class SimSocket implements Socket {
  readonly remoteAddress: string
  readonly io: SimIo
  peer: SimSocket | undefined
  readonly #internet: SimInternet
  readonly #data: ((chunk: Uint8Array) => void)[] = []
  readonly #drain: (() => void)[] = []
  #onClose: ((error: Error | undefined) => void) | undefined
  /** What has arrived and waits for a reader. */
  readonly #arrived: Uint8Array[] = []
  /** What was written and has not arrived. */
  readonly #outgoing: Uint8Array[] = []
  #outgoingBytes = 0
  /** The segments in flight, in order, each as its count of the first `#outgoing` bytes. 0 is the end. */
  readonly #segments: { bytes: number; readonly sentMicros: number; readonly dueMicros: number }[] = []
  #flyingBytes = 0
  #moving = false
  #paused = false
  #ended = false
  #closed = false
  #blocked = false

  constructor(internet: SimInternet, io: SimIo, remoteAddress: string) {
    this.#internet = internet
    this.io = io
    this.remoteAddress = remoteAddress
  }

  write(bytes: Uint8Array): boolean {
    this.#internet.world.trace.noteBytes('send', this.remoteAddress, 0, bytes)
    if (this.#closed || this.#ended || bytes.length === 0) return true
    this.#outgoing.push(bytes)
    this.#outgoingBytes += bytes.length
    this.pump()
    this.#blocked ||= this.#outgoingBytes > window
    return !this.#blocked
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#data.push(handler)
    this.#deliver()
  }

  onDrain(handler: () => void): void {
    this.#drain.push(handler)
  }

  onClose(handler: (error: Error | undefined) => void): void {
    this.#onClose = handler
  }

  pause(): void {
    this.#paused = true
  }

  resume(): void {
    this.#paused = false
    this.#deliver()
    this.peer?.pump()
  }

  end(): void {
    if (this.#ended || this.#closed) return
    this.#ended = true
    this.pump()
  }

  destroy(): void {
    this.#close(undefined)
    this.#closePeer(undefined)
  }

  /** The other side's machine or process died. */
  reset(): void {
    this.#closed = true
    this.#closePeer(new Error('connection reset by peer'))
  }

  #closePeer(error: Error | undefined): void {
    const { peer } = this
    if (peer === undefined) return
    this.#internet.whenAudible(this.io.host, peer.io.host, () => peer.io.later(this.#delay(), () => peer.#close(error)))
  }

  /** Sends what was written, unless the link is cut or the receiver's buffer is full. */
  pump(): void {
    const { peer } = this
    if (peer === undefined) return
    const { world } = this.#internet
    const isOpen = !this.#closed && !this.#internet.isCut(this.io.host, peer.io.host)
    if (isOpen && !(peer.#paused && peer.#arrived.length > 4)) this.#launch(peer)
    if (this.#moving || this.#segments.length === 0) return
    this.#moving = true
    world.schedule(Math.max(0, this.#segments[0].dueMicros - world.nowMicros), () => this.#arrive(peer), peer.io)
  }

  #launch(peer: SimSocket): void {
    const { nowMicros } = this.#internet.world
    const throttle = this.#internet.throttleOf(this.io.host, peer.io.host)
    const most = throttle === undefined ? mostAtOnce : throttledSegment
    // A throttled connection queues little in the link, so that others get their share.
    const limit = Math.min(
      this.#outgoingBytes,
      window,
      Math.max(most, (throttle?.bytesPerSecond ?? Number.POSITIVE_INFINITY) / 4),
    )
    while (this.#flyingBytes < limit) {
      const bytes = Math.min(most, this.#outgoingBytes - this.#flyingBytes)
      const last = this.#segments.at(-1)
      let sentMicros = nowMicros
      if (throttle !== undefined)
        sentMicros = throttle.idleMicros =
          Math.max(nowMicros, throttle.idleMicros) + Math.ceil((bytes * 1e6) / throttle.bytesPerSecond)
      this.#flyingBytes += bytes
      if (last?.sentMicros === sentMicros && last.bytes + bytes <= most) last.bytes += bytes
      else this.#segments.push({ bytes, sentMicros, dueMicros: sentMicros + this.#delay() })
    }
    if (this.#ended && this.#flyingBytes === this.#outgoingBytes && this.#segments.at(-1)?.bytes !== 0)
      this.#segments.push({ bytes: 0, sentMicros: nowMicros, dueMicros: nowMicros + this.#delay() })
  }

  #arrive(peer: SimSocket): void {
    const { random, world } = this.#internet
    const segments = this.#segments
    if (peer.io.dead || peer.#closed) return
    const [first] = segments
    if (first.bytes === 0) {
      peer.#close(undefined)
      this.#close(undefined)
      return
    }
    while (first.bytes < mostAtOnce && segments[1]?.bytes > 0 && segments[1].dueMicros <= world.nowMicros)
      first.bytes += segments.splice(1, 1)[0].bytes
    const bytes = first.bytes > 1 && random.chance(0.2) ? random.between(1, first.bytes - 1) : first.bytes
    first.bytes -= bytes
    if (first.bytes === 0) segments.shift()
    this.#moving = false
    peer.#arrived.push(this.#take(bytes))
    peer.#deliver()
    if (this.#blocked && !this.#closed && this.#outgoingBytes <= window / 2) {
      this.#blocked = false
      for (const handler of this.#drain) handler()
    }
    this.pump()
  }

  #take(bytes: number): Uint8Array {
    const out = new Uint8Array(bytes)
    for (let at = 0; at < bytes;) {
      const chunk = this.#outgoing.shift()!
      if (chunk.length > bytes - at) this.#outgoing.unshift(chunk.subarray(bytes - at))
      out.set(chunk.subarray(0, bytes - at), at)
      at += chunk.length
    }
    this.#outgoingBytes -= bytes
    this.#flyingBytes -= bytes
    return out
  }

  #delay(): number {
    return this.#internet.delay(this.io.host, this.peer?.io.host ?? '')
  }

  #deliver(): void {
    while (this.#arrived.length > 0 && !this.#paused && this.#data.length > 0 && !this.#closed && !this.io.dead) {
      const chunk = this.#arrived.shift()!
      for (const handler of this.#data) handler(chunk)
    }
  }

  #close(error: Error | undefined): void {
    if (this.#closed) return
    this.#paused = false
    this.#deliver()
    this.#closed = true
    this.#internet.forget(this)
    if (!this.io.dead) this.#onClose?.(error)
  }
}
