/**
 * Byte streams multiplexed on a channel between nodes, with credit-based flow control as in HTTP/2. The writes of one turn
 * share a socket write. A stream closes when a message is missing, the connection is lost or the other end is silent.
 *
 *   kind u8 (+ 128 from the end that accepted) │ stream u32 │ sequence number u32 │ payload
 */
import { knobs, microtask, probe } from '../base/index.ts'
import { type Io, PeriodicTask, type Socket } from '../io/index.ts'
import type { NodeId, Transport } from './transport.ts'

const open = 1
const data = 2
const credit = 3
const signal = 4
const ping = 5
const close = 6
const fromAcceptor = 128
const headerBytes = 9
/** Limit: a message's payload. The transport would queue a longer one separately. */
const maxPieceBytes = 60 * 1024
/** Deadline: an end that has sent nothing in one tick pings, and one that has received nothing in `silentTicks` closes. */
const tickMs = 500
const silentTicks = 6
const noBytes = new Uint8Array(0)

/** `pause` stops the sender, whose window of bytes and one more piece may still arrive. */
export class PeerStream implements Socket {
  readonly remoteAddress = ''
  readonly peer: NodeId
  onSignal: (code: number) => void = () => {}
  readonly #post: (kind: number, sequence: number, payload: Uint8Array) => void
  readonly #forget: () => void
  #sent = 0
  #received = 0
  #sentAtTick = 0
  #silence = 0
  /** Bytes that were sent, and that were received, without a credit for them yet. */
  #inFlight = 0
  #uncredited = 0
  /** Writes that wait for credit. */
  readonly #backlog: Uint8Array[] = []
  #isPaused = false
  #isEnding = false
  #isClosed = false
  #onData: (chunk: Uint8Array) => void = () => {}
  #onDrain: () => void = () => {}
  #onClose: (error: undefined) => void = () => {}

  constructor(peer: NodeId, post: (kind: number, sequence: number, payload: Uint8Array) => void, forget: () => void) {
    this.peer = peer
    this.#post = post
    this.#forget = forget
  }

  write(bytes: Uint8Array): boolean {
    if (this.#backlog.length === 0 && this.#room >= bytes.length) {
      this.#inFlight += bytes.length
      this.#send(data, bytes)
      return true
    }
    this.#backlog.push(bytes)
    if (this.#sendBacklog()) return true
    probe('peerStreamFull')
    return false
  }

  /** Sends a code from 0 to 255 ahead of the writes that wait for credit. */
  signal(code: number): void {
    this.#send(signal, Uint8Array.of(code))
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler
  }

  onClose(handler: (error: undefined) => void): void {
    this.#onClose = handler
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#giveCredit()
  }

  end(): void {
    this.#isEnding = true
    if (this.#backlog.length === 0) this.destroy()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#send(close, noBytes)
    this.#closed()
  }

  /** For `PeerStreams`. */
  receive(kind: number, sequence: number, payload: Buffer): void {
    if (kind === close) return this.#closed()
    if (sequence !== this.#received) return this.destroy()
    this.#received = (sequence + 1) >>> 0
    this.#silence = 0
    if (kind === data) {
      this.#uncredited += payload.length
      this.#onData(payload)
      this.#giveCredit()
    } else if (kind === signal) this.onSignal(payload[0])
    else if (kind === credit) {
      this.#inFlight -= payload.readUInt32BE(0)
      if (this.#backlog.length === 0 || !this.#sendBacklog()) return
      if (this.#isEnding) this.destroy()
      else this.#onDrain()
    }
  }

  /** For `PeerStreams`. Ticks are counted instead of time, so that a stall of this node closes nothing. */
  tick(): void {
    if (++this.#silence > silentTicks) {
      probe('peerStreamSilent')
      return this.destroy()
    }
    if (this.#sent === this.#sentAtTick) this.#send(ping, noBytes)
    this.#sentAtTick = this.#sent
  }

  /** The last piece may exceed the window, so that a short write arrives whole or not at all. */
  get #room(): number {
    return this.#inFlight < knobs.peerStreamWindowBytes ? maxPieceBytes : 0
  }

  /** Returns whether all of it has left. */
  #sendBacklog(): boolean {
    const backlog = this.#backlog
    while (backlog.length > 0 && this.#room > 0) {
      const piece = backlog[0].subarray(0, this.#room)
      if (piece.length === backlog[0].length) backlog.shift()
      else backlog[0] = backlog[0].subarray(piece.length)
      this.#inFlight += piece.length
      this.#send(data, piece)
    }
    return backlog.length === 0
  }

  #giveCredit(): void {
    if (this.#isPaused || 2 * this.#uncredited < knobs.peerStreamWindowBytes) return
    const amount = Buffer.allocUnsafe(4)
    amount.writeUInt32BE(this.#uncredited)
    this.#uncredited = 0
    this.#send(credit, amount)
  }

  #send(kind: number, payload: Uint8Array): void {
    if (this.#isClosed) return
    this.#post(kind, this.#sent, payload)
    this.#sent = (this.#sent + 1) >>> 0
  }

  #closed(): void {
    this.#isClosed = true
    this.#backlog.length = 0
    this.#forget()
    microtask(() => this.#onClose(undefined))
  }
}

export class PeerStreams {
  readonly #io: Io
  readonly #transport: Transport
  readonly #channel: number
  readonly #accept: (stream: PeerStream, greeting: Buffer) => void
  /** By `keyOf`. */
  readonly #opened = new Map<number, PeerStream>()
  readonly #accepted = new Map<number, PeerStream>()
  readonly #ticks: PeriodicTask
  /** It starts at random, so that a late message to an earlier incarnation finds no stream. */
  #lastId: number | undefined

  /** @param accept takes a stream that another node has opened, or destroys it. It must not throw. */
  constructor(io: Io, transport: Transport, channel: number, accept: (stream: PeerStream, greeting: Buffer) => void) {
    this.#io = io
    this.#transport = transport
    this.#channel = channel
    this.#accept = accept
    const period = (): number => (this.#opened.size + this.#accepted.size > 0 ? tickMs : Number.POSITIVE_INFINITY)
    this.#ticks = new PeriodicTask(io, 'keepalive of streams', period, () => {
      for (const stream of this.#all()) stream.tick()
    })
    transport.onMessage(channel, (from, bytes) => this.#receive(from, bytes))
    transport.onPeer((peer, event) => {
      if (event === 'down') for (const stream of this.#all()) if (stream.peer === peer) stream.destroy()
    })
  }

  open(peer: NodeId, greeting: Uint8Array): PeerStream {
    const id = (this.#lastId = ((this.#lastId ?? Buffer.from(this.#io.random.bytes(4)).readUInt32BE(0)) + 1) >>> 0)
    this.#post(peer, open, id, 0, greeting)
    return this.#add(this.#opened, peer, id, 0)
  }

  #all(): PeerStream[] {
    return [...this.#opened.values(), ...this.#accepted.values()]
  }

  #add(streams: Map<number, PeerStream>, peer: NodeId, id: number, side: number): PeerStream {
    const stream = new PeerStream(
      peer,
      (kind, sequence, payload) => this.#post(peer, kind | side, id, sequence, payload),
      () => streams.delete(keyOf(peer, id)),
    )
    streams.set(keyOf(peer, id), stream)
    this.#ticks.start()
    return stream
  }

  #post(peer: NodeId, kind: number, id: number, sequence: number, payload: Uint8Array): void {
    const message = Buffer.allocUnsafe(headerBytes + payload.length)
    message[0] = kind
    message.writeUInt32BE(id, 1)
    message.writeUInt32BE(sequence, 5)
    message.set(payload, headerBytes)
    this.#transport.send(peer, this.#channel, message)
  }

  #receive(from: NodeId, bytes: Uint8Array): void {
    const message = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const side = message[0] & fromAcceptor
    const kind = message[0] - side
    const id = message.readUInt32BE(1)
    const payload = message.subarray(headerBytes)
    const stream = (side === fromAcceptor ? this.#opened : this.#accepted).get(keyOf(from, id))
    if (stream !== undefined) stream.receive(kind, message.readUInt32BE(5), payload)
    else if (kind === open) this.#accept(this.#add(this.#accepted, from, id, fromAcceptor), payload)
    else if (kind !== close) this.#post(from, close | (side ^ fromAcceptor), id, 0, noBytes)
  }
}

const keyOf = (peer: NodeId, id: number): number => peer * 2 ** 32 + id
