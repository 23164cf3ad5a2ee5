/**
 * A client's socket on a worker thread. The worker runs requests itself while it has the session (borrowed-session.ts), and
 * otherwise relays bytes to and from the ordering thread, which also authenticates.
 */
import { END, type Step, WAIT } from '../../base/index.ts'
import type { Socket, Timer, TlsServerOptions } from '../../io/index.ts'
import type { SessionImage } from '../../sql/ports/session-image.ts'
import { endsWithTerminate } from '../../wire/pg/frames.ts'
import { BorrowedSession, type Worker } from './borrowed-session.ts'
import { type LentIdentity, type TlsFacts, windowBytes } from './protocol.ts'
import { RelayedSocket } from './relayed-socket.ts'
import { RequestOutput } from './request-output.ts'
import { maxRequestBytes, type RequestShape, readShape } from './request-shape.ts'

const noBytes = Buffer.alloc(0)
/** Pipelined requests after which other connections get their turn. */
const turnRequests = 128
/** How long a client may take to read the last response and to close. */
const lastWordsMs = 30_000
const clientHello = 0x16
const shape: RequestShape = { length: 0, statement: undefined }

export class WorkerConnection {
  readonly #id: number
  readonly #worker: Worker
  readonly #output: RequestOutput
  #socket: Socket
  #session: BorrowedSession | undefined
  #maxRequestBytes = maxRequestBytes
  /** While this thread has the session: the input from the running or next request on. */
  #input: Buffer | undefined
  #requestBytes = 0
  #forwardedBytes = 0
  #unconsumedBytes = 0
  /** Bytes of the ordering thread whose write it has not been told of. */
  #unreportedBytes = 0
  #isPaused = false
  #isBlocked = false
  #isRunning = false
  #isRecalled = false
  #isClosed = false
  #isOver = false
  #lastWords: Timer | undefined

  constructor(id: number, socket: Socket, worker: Worker) {
    this.#id = id
    this.#worker = worker
    this.#socket = socket
    this.#output = new RequestOutput(
      (bytes) => this.#send(bytes),
      () => this.#isRunning && this.#session!.mayStream,
    )
    this.#attach(socket)
  }

  #attach(socket: Socket): void {
    this.#socket = socket
    socket.onData((chunk) => this.#receive(chunk))
    socket.onDrain(() => this.#drained())
    socket.onClose(() => socket === this.#socket && this.#closed())
    this.#isPaused = false
    socket.resume()
  }

  #receive(chunk: Uint8Array): void {
    if (this.#isOver) return
    const input = this.#input
    if (input === undefined) return this.#forward(chunk)
    this.#input = input.length === 0 ? (chunk as Buffer) : Buffer.concat([input, chunk])
    if (!this.#isRunning) this.#worker.rounds.answer(this)
    this.#regulate()
  }

  #forward(bytes: Uint8Array): void {
    // The rest of a direct TLS handshake must stay in the socket.
    if (this.#forwardedBytes === 0 && bytes[0] === clientHello) this.#unconsumedBytes = Number.POSITIVE_INFINITY
    this.#forwardedBytes += bytes.length
    this.#unconsumedBytes += bytes.length
    this.#worker.calls.tell('received', this.#id, new Uint8Array(bytes))
    this.#regulate()
  }

  input(bytes: Uint8Array): void {
    ;(this.#socket as RelayedSocket).receive(bytes)
  }

  consumed(bytes: number): void {
    this.#unconsumedBytes -= bytes
    this.#regulate()
  }

  #regulate(): void {
    const isFull = !this.#isOver && (this.#input?.length ?? this.#unconsumedBytes) >= windowBytes
    if (isFull === this.#isPaused) return
    this.#isPaused = isFull
    if (isFull) this.#socket.pause()
    else this.#socket.resume()
  }

  #send(bytes: Uint8Array): boolean {
    if (!this.#isClosed && !this.#isOver && !this.#socket.write(bytes)) this.#isBlocked = true
    return !this.#isBlocked
  }

  write(bytes: Uint8Array): void {
    this.#output.release()
    this.#unreportedBytes += bytes.length
    if (this.#send(bytes)) this.#reportSent()
  }

  #reportSent(): void {
    if (this.#unreportedBytes < windowBytes / 4) return
    this.#worker.calls.tell('sent', this.#id, this.#unreportedBytes)
    this.#unreportedBytes = 0
  }

  #drained(): void {
    this.#isBlocked = false
    this.#reportSent()
    this.#output.drained()
    this.#worker.rounds.answer(this)
  }

  async secure(options: TlsServerOptions, begun: Uint8Array | undefined): Promise<TlsFacts> {
    const socket = await this.#worker.io.network.secure!(this.#socket, options, begun)
    this.#unconsumedBytes = this.#forwardedBytes
    // The response must reach the ordering thread before the first decrypted bytes.
    void this.#worker.io.tasks.yield().then(() => this.#isClosed || this.#attach(socket))
    return { parameters: socket.parameters, protocol: socket.protocol, peerCertificate: socket.peerCertificate }
  }

  lend(receivedBytes: number, changes: SessionImage | undefined, identity?: LentIdentity): void {
    if (this.#isOver) return
    if (identity !== undefined) {
      this.#maxRequestBytes = Math.min(maxRequestBytes, identity.messageBytes)
      this.#session = new BorrowedSession(this.#id, identity, this.#worker, this.#output, () => this.#terminated())
    }
    if (changes !== undefined) this.#session!.update(changes)
    if (receivedBytes !== this.#forwardedBytes || this.#isClosed) return
    this.#input = noBytes
    this.#session!.arrive()
  }

  recall(interrupts: boolean): void {
    if (interrupts && this.#isRunning) this.#session?.shutDown()
    this.#isRecalled = true
    this.answer()
  }

  cancel(request: number): void {
    const session = this.#session
    if (session === undefined || (this.#input !== undefined && session.slot.request !== request)) return
    if (this.#input === undefined) this.#worker.calls.tell('cancel', this.#id)
    else if (this.#isRunning) session.cancel()
  }

  /** Runs the requests that have arrived. */
  answer(): void {
    for (let count = 0; this.#input !== undefined && !this.#isRunning && !this.#isOver; count++) {
      if (this.#isRecalled) return this.#giveBack()
      if (this.#input.length === 0 || this.#isBlocked) return
      if (count === turnRequests) return void this.#worker.io.tasks.yield().then(() => this.answer())
      const kind = readShape(this.#input, this.#maxRequestBytes, shape)
      if (kind === 'partial') return
      if (kind === 'other') return this.#giveBack()
      this.#isRunning = true
      this.#requestBytes = shape.length
      const request = shape.length === this.#input.length ? this.#input : this.#input.subarray(0, shape.length)
      const step = this.#session!.begin(request, shape.statement)
      if (step === END) this.#finishRequest()
      else void this.#drive(step)
    }
  }

  async #drive(first: Step): Promise<void> {
    const session = this.#session!
    for (let step = first; step !== END;) {
      try {
        await (step === WAIT ? session.ready() : session.rested())
        step = session.resume()
      } catch (error) {
        step = session.interrupted(error)
      }
    }
    this.#finishRequest()
    if (!this.#isClosed || this.#hasLastRequests) this.answer()
    if (this.#isClosed || this.#isOver) this.#closeSession()
  }

  #finishRequest(): void {
    const session = this.#session!
    this.#isRunning = false
    if (this.#isOver) return
    if (session.hasLeft) return this.#giveBack()
    session.finishRequest()
    const input = this.#input!
    this.#input = this.#requestBytes === input.length ? noBytes : input.subarray(this.#requestBytes)
    this.#worker.rounds.flush(this.#output)
    if (this.#isPaused) this.#regulate()
    if (session.isTerminated) this.#terminated()
  }

  #giveBack(): void {
    const input = this.#input!
    this.#input = undefined
    this.#worker.reportStatistics()
    // The ordering thread writes its responses to such a socket itself.
    if (this.#socket instanceof RelayedSocket) this.#output.release()
    this.#worker.calls.tell('giveBack', this.#id, this.#session!.leave(input))
    if (input.length > 0) this.#forward(input)
  }

  /** The session has ended itself, as after an idle timeout. */
  #terminated(): void {
    if (this.#isOver) return
    this.#session!.finishRequest()
    this.end()
    this.#worker.calls.tell('closed', this.#id)
    this.#lastWords = this.#worker.io.tasks.after(lastWordsMs, () => this.destroy())
  }

  end(): void {
    if (this.#isOver) return
    this.#output.release()
    this.#isOver = true
    this.#regulate()
    this.#socket.end()
    this.#closeSession()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  #closed(): void {
    if (this.#isClosed) return
    this.#isBlocked = false
    this.answer()
    this.#isClosed = true
    this.#lastWords?.cancel()
    this.#closeSession()
  }

  get #hasLastRequests(): boolean {
    return !this.#isOver && this.#input !== undefined && endsWithTerminate(this.#input)
  }

  #closeSession(): void {
    if (this.#isRunning) {
      if (!this.#hasLastRequests) this.#session!.abandon()
      this.#output.drained()
      return
    }
    if (this.#hasLastRequests) this.#giveBack()
    this.#isOver = true
    this.#session?.close()
    if (this.#isClosed && this.#worker.connections.delete(this.#id)) this.#worker.calls.tell('closed', this.#id)
  }
}
