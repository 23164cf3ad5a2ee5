/**
 * The gateway's side of a relayed session. It forwards one request at a time to the borrowed session, passes the responses on,
 * and logs the requests of the open block for a takeover.
 *
 *   opening ─► relaying ─ between transactions ──────────────────────► returned
 *                 └─ stream lost ─► takeover ─► (error, skip to Sync) ─┘
 */
import { asDbError, DbError, knobs, probe } from '../../base/index.ts'
import type { PeerStream } from '../../cluster/index.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { drainReport } from '../../sql/session-api.ts'
import {
  backend,
  type FrameReader,
  frontend,
  type GatewayPort,
  type RemoteSession,
  readReport,
} from '../../wire/index.ts'
import { writeError, writeParameterStatus, writeReady } from '../../wire/pg/server-messages.ts'
import { bodyOf, writeFrame } from '../../wire/pg-replay/link.ts'
import { messageReader, Request } from '../../wire/pg-replay/request.ts'
import { ResponseDigest } from '../../wire/pg-replay/response-digest.ts'
import { LostState } from '../../wire/pg-replay/resumption.ts'
import { TransactionLog } from '../../wire/pg-replay/transaction-log.ts'
import { ClientInput, minMessagePartBytes } from './client-input.ts'
import { mayStayRelayed, needsGateway } from './eligibility.ts'
import { GatewayState } from './gateway-state.ts'
import { cancelSignal, interruptSignal, reportName } from './protocol.ts'
import { Takeover } from './takeover.ts'

const idleStatus = 0x49
/** The borrowed session's node has lost track of a commit, whose token still tells the outcome, or has a wrong clock. */
const takeoverStates = ['40003', '57P03']
/** Errors of connections, resources and disks, which the gateway may not have. */
const nodeTrouble = /^(08006|53|58|XX)/

export class RelayedSession implements RemoteSession {
  readonly #session: ClientSession
  readonly #port: GatewayPort
  readonly #onEnd: () => void
  readonly #state: GatewayState
  readonly #log = new TransactionLog()
  readonly #input = new ClientInput()
  readonly #output = messageReader()
  /** Undefined once it is lost. */
  #stream: PeerStream | undefined
  /** 'skipping': the request has failed in a takeover, and the rest of its messages is discarded. */
  #phase: 'opening' | 'relaying' | 'takeover' | 'skipping' | 'ended' = 'opening'
  #request: Request | undefined
  #lastRequest: Request | undefined
  /** Where the outbox has the bytes of the response that are not in its digest yet. */
  #undigested = 0
  #isInBlock = false
  #isCopying = false
  #isStreamFull = false
  #isInputPaused = false
  #isOutputPaused = false
  #isLeaving = false
  #isInterrupted = false
  #wasUsed = true
  #recalled: (() => void) | undefined
  /** In the session's memory account: for the input and the log, and for a long message of a response. */
  #chargedBytes = 0
  #gatheredBytes = 0

  constructor(session: ClientSession, stream: PeerStream, port: GatewayPort, onEnd: () => void) {
    this.#session = session
    this.#stream = stream
    this.#port = port
    this.#onEnd = onEnd
    this.#state = new GatewayState(session)
    this.#output.memory = {
      reserve: (bytes) => {
        session.memory.reserve(bytes)
        this.#gatheredBytes += bytes
      },
      charge: (bytes) => session.memory.charge(bytes),
      release: (bytes) => {
        session.memory.release(bytes)
        this.#gatheredBytes -= bytes
      },
    }
    session.timeouts.busy()
    session.onNode = { cancel: () => stream.signal(cancelSignal) }
    stream.onData((chunk) => this.#guarded(this.#receive, chunk))
    stream.onDrain(() => {
      this.#isStreamFull = false
      this.#guarded(this.#advance, undefined)
    })
    stream.onClose(() => this.#guarded(this.#lose, undefined))
  }

  input(chunk: Uint8Array): void {
    this.#input.add(chunk)
    this.#guarded(this.#advance, undefined)
  }

  recall(returned: () => void, interrupts: boolean): void {
    this.#recalled = returned
    this.#isInterrupted ||= interrupts
    if (interrupts && this.#request !== undefined) this.#stream?.signal(interruptSignal)
    this.#guarded(this.#advance, undefined)
  }

  close(): void {
    if (this.#phase === 'ended') return
    this.#phase = 'ended'
    this.#closeStream()
    this.#session.memory.release(this.#chargedBytes + this.#gatheredBytes)
    this.#onEnd()
  }

  /** Returns the session if it has had no request since the last call. */
  checkIdle(): void {
    // Its idle_session_timeout would start again.
    const isIdle = !this.#wasUsed && !this.#isInBlock && this.#session.timeouts.idleSession === 0
    this.#wasUsed = false
    if (!isIdle || this.#request !== undefined || this.#state.pinned !== null) return
    probe('relayIdle')
    this.#isLeaving = true
    this.#guarded(this.#advance, undefined)
  }

  #guarded<T>(step: (this: RelayedSession, argument: T) => void, argument: T): void {
    try {
      step.call(this, argument)
    } catch (error) {
      this.#port.terminate(asDbError(error))
    }
  }

  // ---- requests

  #advance(): void {
    const input = this.#input
    while ((this.#phase === 'relaying' || this.#phase === 'skipping') && !this.#isStreamFull) {
      const request = this.#request
      if (this.#mustReturn()) return this.#return([])
      if (request?.isOpen === false && !this.#isCopying) {
        if (this.#phase !== 'skipping') break
        this.#endSkipping()
        continue
      }
      const part = input.take(this.#isCopying)
      if (input.isAtEnd) return this.#return([])
      if (part === undefined && !this.#mustReturn()) break
      if (part === undefined) continue
      // The borrowed session has the beginning of a message for a COPY that has failed since.
      if (request === undefined && input.continuesMessage) this.#write(part)
      else if (request === undefined && this.#belongsHere(part)) return this.#return([part])
      else this.#forward(part)
    }
    if (this.#phase !== 'ended') this.#limitBuffers()
  }

  #mustReturn(): boolean {
    if (this.#request !== undefined) return false
    if (this.#isInterrupted) return true
    if (this.#isInBlock || this.#input.isInMessage) return false
    if (this.#stream === undefined || this.#recalled !== undefined) return true
    const { pinned, affinity } = this.#state
    return pinned === null && (this.#isLeaving || affinity !== undefined || !mayStayRelayed(this.#session))
  }

  /** Whether the first part of a request must run at the gateway. */
  #belongsHere(part: Buffer): boolean {
    if (this.#isInBlock || this.#state.pinned !== null) return false
    const hasText = part[0] === frontend.query || part[0] === frontend.parse || part[0] === frontend.close
    return hasText && needsGateway.test(part.toString('latin1', 5, minMessagePartBytes))
  }

  #forward(part: Buffer): void {
    const request = (this.#request ??= new Request())
    const { ending } = this.#input
    this.#wasUsed = true
    if (this.#isCopying) this.#isCopying = ending === 0
    else if (ending !== 0) {
      request.isOpen = false
      request.isSimple = ending !== frontend.sync
    }
    if (this.#phase === 'skipping') return
    request.add(part)
    if (this.#stream === undefined) return this.#takeOver(request)
    if (request.outcome === 'none') {
      request.outcome = 'unknown'
      request.token = this.#state.token
      request.attempts = 1
    }
    if (!request.isRetained) request.parts.length = 0
    this.#write(part)
  }

  #write(part: Buffer): void {
    if (this.#stream?.write(part) === false) this.#isStreamFull = true
  }

  #limitBuffers(): void {
    const isFull = this.#input.bytes > knobs.maxBufferedInputBytes
    if (isFull !== this.#isInputPaused) this.#port.pause((this.#isInputPaused = isFull))
    const bytes = this.#input.bytes + this.#log.bytes + (this.#request?.isRetained ? this.#request.bytes : 0)
    const charged = bytes - (bytes % knobs.memoryQuantumBytes)
    if (charged !== this.#chargedBytes) this.#session.memory.charge(charged - this.#chargedBytes)
    this.#chargedBytes = charged
  }

  // ---- responses

  #receive(chunk: Uint8Array): void {
    const { outbox } = this.#port
    const frames = this.#output
    this.#undigested = outbox.writer.length
    for (frames.feed(chunk); this.#stream !== undefined && frames.next(); ) this.#take(frames)
    if (this.#phase === 'ended') return
    this.#deliver()
    if (!outbox.flush() && !this.#isOutputPaused) void this.#awaitClient()
    this.#advance()
  }

  async #awaitClient(): Promise<void> {
    this.#isOutputPaused = true
    this.#stream?.pause()
    await this.#port.outbox.drained()
    this.#isOutputPaused = false
    this.#stream?.resume()
  }

  #take(frame: FrameReader): void {
    const { type } = frame
    const { writer } = this.#port.outbox
    const request = this.#request
    if (frame.oversized !== undefined) return this.#dropResponse()
    if (type === backend.parameterStatus && this.#takeParameter(frame)) return
    if (type === backend.error && this.#takeError(frame)) return
    if (this.#phase === 'opening') {
      if (type === backend.readyForQuery) this.#phase = 'relaying'
      return
    }
    if (type === backend.readyForQuery) return this.#complete(request!, frame)
    // A replay does not compare notices.
    if (type === backend.notice) this.#deliver()
    writeFrame(writer, frame)
    if (request === undefined) return
    if (type === backend.notice) {
      this.#undigested = writer.length
      request.isDelivered = true
    } else if (type === backend.copyIn) {
      // The server ignores a Sync before the end of the data.
      request.isOpen = !request.isSimple
      this.#isCopying = true
    }
  }

  /** Returns whether the message is for the gateway. */
  #takeParameter(frame: FrameReader): boolean {
    const body = bodyOf(frame)
    const name = body.cstring()
    if (name === reportName) this.#state.take(JSON.parse(body.cstring()))
    else if (name === drainReport) {
      if (this.#request !== undefined && body.cstring() === 'refused') this.#request.outcome = 'none'
      if (this.#isInterrupted) this.#return([])
      else this.#dropResponse()
    } else {
      if (this.#phase !== 'opening') this.#state.reportedSettings.add(name)
      return false
    }
    return true
  }

  /** Returns whether the error has ended the stream. */
  #takeError(frame: FrameReader): boolean {
    const { severity, sqlstate, error } = readReport(bodyOf(frame))
    const request = this.#request
    if (severity !== 'ERROR') this.#port.terminate(error)
    else if (takeoverStates.includes(sqlstate) && this.#state.pinned === null) this.#dropResponse()
    else if (request !== undefined) {
      this.#isLeaving ||= nodeTrouble.test(sqlstate)
      request.isCutCopy ||= this.#isCopying
      this.#isCopying = false
    }
    return this.#stream === undefined
  }

  /** Notes that the client gets the part of the response that is in the outbox. */
  #deliver(): void {
    const request = this.#request
    if (request === undefined || this.#port.outbox.writer.length === this.#undigested) return
    request.isDelivered = true
    this.#digest(request)
  }

  #digest(request: Request): ResponseDigest {
    const { buffer, length } = this.#port.outbox.writer
    const digest = (request.digest ??= new ResponseDigest()).update(buffer, this.#undigested, length)
    this.#undigested = length
    return digest
  }

  #complete(request: Request, ready: FrameReader): void {
    const session = this.#session
    const { writer } = this.#port.outbox
    this.#isInBlock = ready.buffer[ready.start] !== idleStatus
    this.#request = undefined
    this.#lastRequest = request
    this.#isCopying = false
    const { commitTokens, tracksState } = session.cachedSettings
    // The request has turned these reports on.
    if (!this.#isInBlock && (commitTokens || tracksState))
      session.reportChanges!((name, value) => writeParameterStatus(writer, name, value))
    writeFrame(writer, ready)
    if (this.#isInBlock) return this.#log.add(request, this.#digest(request))
    this.#undigested = writer.length
    this.#state.endTransaction()
    if (this.#state.reportedSettings.size > 0) this.#state.reportedSettings.clear()
    this.#log.clear()
  }

  // ---- the end of the relay

  /** Gives the stream up, with the part of the response that has not been delivered. */
  #dropResponse(): void {
    if (this.#request !== undefined) this.#port.outbox.writer.length = this.#undigested
    this.#lose()
  }

  #lose(): void {
    if (this.#stream === undefined) return
    probe('relayLost')
    this.#closeStream()
    this.#phase = 'relaying'
    const { pinned } = this.#state
    if (this.#request !== undefined) return this.#takeOver(this.#request)
    if (pinned !== null) return this.#port.terminate(new LostState(pinned))
    // The next request replays the block.
    if (this.#isInBlock) this.#session.timeouts.idle(true)
    this.#advance()
  }

  #closeStream(): void {
    this.#stream?.destroy()
    this.#stream = this.#session.onNode = undefined
    this.#isStreamFull = false
  }

  #takeOver(request: Request): void {
    this.#phase = 'takeover'
    this.#session.timeouts.busy()
    this.#continueHere(request).catch((error: unknown) => this.#port.terminate(asDbError(error)))
  }

  async #continueHere(request: Request): Promise<void> {
    const { outbox } = this.#port
    // The caller may be in the middle of the stream's output.
    await undefined
    const result = await new Takeover(this.#session, this.#port, this.#state).run(request, this.#log, this.#isInBlock)
    if (this.#phase === 'ended') return
    if (result === undefined) return this.#return(request.parts)
    this.#isInBlock = this.#isCopying = false
    if (result instanceof DbError) {
      if (this.#state.pinned !== null) return this.#port.terminate(result)
      writeError(outbox.writer, 'ERROR', result)
      this.#phase = 'skipping'
    } else {
      outbox.writer.raw(result.response)
      if (result.loss !== undefined) return this.#port.terminate(result.loss)
      this.#request = undefined
      this.#phase = 'relaying'
    }
    outbox.flush()
    this.#advance()
  }

  #endSkipping(): void {
    const { outbox } = this.#port
    writeReady(outbox.writer, this.#session.status)
    outbox.flush()
    this.#request = undefined
  }

  /** @param taken input that was taken, and that the gateway's session is to run */
  #return(taken: readonly Uint8Array[]): void {
    const session = this.#session
    probe('relayReturned')
    this.close()
    if (session.status === 'I') {
      this.#state.installUnnamed()
      this.#noteLatestStatement()
    }
    // Unless it is known already, a new window of transactions decides where the session goes next.
    session.lockAffinity.node = this.#state.affinity
    session.timeouts.idle(session.status !== 'I')
    if (this.#isInputPaused) this.#port.pause(false)
    this.#port.outbox.flush()
    this.#port.returned(this.#isInterrupted ? [] : [...taken, ...this.#input.rest()])
    this.#recalled?.()
  }

  #noteLatestStatement(): void {
    try {
      const text = this.#lastRequest?.contents(this.#state.texts()).texts.at(-1)
      if (text !== undefined) this.#session.latestStatement.note(text)
    } catch (error) {
      // The borrowed session has reported the malformed message.
      if (!(error instanceof DbError)) throw error
    }
  }
}
