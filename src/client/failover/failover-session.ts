/**
 * Transparent failover: a proxy between a driver and a succession of nodes, which the driver sees as one connection.
 *
 * It forwards one request at a time and holds its response back until ReadyForQuery, so that a lost node leaves a request
 * either answered or not. It logs the requests of the open block, and reconnects when the next request needs it.
 */
import { asDbError, type DbError, knobs, probe } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import { Backoff, equalJitter, sleep } from '../../io/timers.ts'
import { backend, type FrameReader, frontend, readReport } from '../../wire/index.ts'
import { writeError } from '../../wire/pg/server-messages.ts'
import type { MovingSocket, RemoteChannel } from '../connection/remote-channel.ts'
import { commitsOnly } from '../session/statement-traits.ts'
import { NotificationMerge } from './notification-merge.ts'
import { maxReplayBytes, messageReader, Request } from './request.ts'
import { LostState, lossOf, type Rebuilt, Resumption } from './resumption.ts'
import { bodyOf, type LinkEvents, ServerLink, writeFrame } from './server-link.ts'
import { SessionState } from './session-state.ts'
import { CannotResume, newDigest, TransactionLog } from './transaction-log.ts'

/** Limit: a longer response reaches the driver in parts, after which its request cannot be sent again. */
const maxHeldBytes = 1024 * 1024
/** Deadline: an older token is renewed before use. The server keeps its outcome for twice as long. */
const tokenRenewalMicros = 1_800_000_000
const bufferBytes = 4096
const idleStatus = 0x49
const syncMessage = Uint8Array.of(frontend.sync, 0, 0, 0, 4)
const copyMessages: readonly number[] = [frontend.copyData, frontend.copyDone, frontend.copyFail]

/** See transaction/partitions/commit-conflicts.ts. */
const lostLockDetail = /row locks was lost/

const seriesOf = (token: string): string => token.split('-')[1]

/** Returns the writer's contents, and empties it. */
function drain(writer: ByteWriter): Buffer {
  const bytes = Buffer.allocUnsafe(writer.length)
  writer.buffer.copy(bytes, 0, 0, writer.length)
  writer.reset()
  if (writer.buffer.length > 16 * bufferBytes) writer.buffer = Buffer.allocUnsafeSlow(bufferBytes)
  return bytes
}

export class FailoverSession implements MovingSocket {
  readonly remoteAddress = ''
  current: RemoteChannel
  lostState: DbError | undefined
  isOutcomeKnown = false
  readonly #io: Io
  readonly #connect: () => Promise<RemoteChannel>
  readonly #timeoutMs: number
  readonly #state = new SessionState()
  readonly #log = new TransactionLog()
  readonly #input = messageReader()
  /** The driver's messages that are not yet a part of `#request`. */
  readonly #gathered = new ByteWriter(bufferBytes)
  readonly #held = new ByteWriter(bufferBytes)
  readonly #links = new Set<ServerLink>()
  /** The link that gets the next request. */
  #link: ServerLink | undefined
  #lostMicros = 0
  #request: Request | undefined
  #isInBlock = false
  /** The driver waits for output before it sends Sync. */
  #isFlushing = false
  #isCopying = false
  /** The session is reconnecting, or runs a request of its own. */
  #isBusy = false
  #isPaused = false
  #isInputFull = false
  #isClosed = false
  #overlap: { readonly old: ServerLink; readonly merge: NotificationMerge } | undefined
  #onData: (chunk: Uint8Array) => void = () => {}
  readonly #onDrain: (() => void)[] = []
  readonly #onClose: ((error: Error | undefined) => void)[] = []

  /** @param connect opens a session like `first` on any node */
  constructor(io: Io, first: RemoteChannel, connect: () => Promise<RemoteChannel>, timeoutMs: number) {
    this.#io = io
    this.#connect = connect
    this.#timeoutMs = timeoutMs
    this.current = first
    this.#link = this.#attach(first)
  }

  // ---- the driver's side

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed) return true
    this.#input.feed(bytes)
    this.#advance()
    return !(this.#isInputFull ||= this.#input.unread > maxReplayBytes && !this.#takesInput)
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler
  }

  onDrain(handler: () => void): void {
    this.#onDrain.push(handler)
  }

  onClose(handler: (error: Error | undefined) => void): void {
    this.#onClose.push(handler)
  }

  pause(): void {
    this.#link?.pause((this.#isPaused = true))
  }

  resume(): void {
    this.#isPaused = false
    this.#link?.pause(false)
  }

  end(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    void Promise.all([...this.#links].map((link) => link.close())).then(() => this.#closed())
  }

  destroy(): void {
    this.#isClosed = true
    for (const link of this.#links) link.abort()
    this.#closed()
  }

  #closed(): void {
    for (const handler of this.#onClose.splice(0)) handler(undefined)
  }

  #fail(error: DbError | undefined): void {
    if (this.#isClosed) return
    if (error instanceof LostState) this.lostState = error
    this.#held.reset()
    if (error !== undefined) {
      writeError(this.#held, 'FATAL', error)
      this.#onData(drain(this.#held))
    }
    this.destroy()
  }

  // ---- requests

  get #takesInput(): boolean {
    if (this.#isBusy || this.#isClosed || this.#link?.isFull) return false
    return this.#request === undefined || this.#request.isOpen || this.#isCopying
  }

  #advance(): void {
    const link = this.#link
    if (link?.drain === 'move' && this.#takesInput && this.#request === undefined && !this.#isInBlock)
      void this.#whileBusy(this.#move(link))
    if (this.#request !== undefined) this.#send(this.#request)
    while (this.#takesInput && this.#input.next()) this.#take(this.#input)
    if (!this.#isInputFull || !this.#takesInput) return
    this.#isInputFull = false
    for (const handler of this.#onDrain) handler()
  }

  #take(frame: FrameReader): void {
    const { type } = frame
    if (type === frontend.terminate) return this.end()
    const isCopy = copyMessages.includes(type)
    // The rest of a COPY that has failed.
    if (isCopy && !this.#isCopying) return
    const request = (this.#request ??= new Request())
    writeFrame(this.#gathered, frame)
    if (this.#isCopying) this.#isCopying = type !== frontend.copyDone && type !== frontend.copyFail
    else if (type === frontend.flush) this.#isFlushing = true
    else if (type === frontend.sync || type === frontend.query || type === frontend.functionCall) {
      request.isOpen = false
      request.isSimple = type !== frontend.sync
    } else if (this.#gathered.length <= maxReplayBytes) return
    request.add(drain(this.#gathered))
    this.#send(request)
  }

  #send(request: Request): void {
    const link = this.#link
    if (this.#isBusy || this.#isClosed || (request.sentParts === request.parts.length && request.outcome === 'unknown'))
      return
    if (request.bytes === 0) return
    if (link === undefined) return void this.#whileBusy(this.#resume(request))
    if (request.outcome === 'none') {
      const age = this.#io.clock.monotonicMicros() - link.tokenMicros
      if (age > tokenRenewalMicros && link.token !== '') return void this.#whileBusy(this.#renewToken(link))
      request.outcome = 'unknown'
      request.token = link.token
      request.attempts++
    }
    for (const part of request.takeUnsent()) link.write(part)
  }

  async #whileBusy(work: Promise<void>): Promise<void> {
    this.#isBusy = true
    await work.catch((error: unknown) => this.#fail(asDbError(error)))
    this.#isBusy = false
    this.#advance()
  }

  async #renewToken(link: ServerLink): Promise<void> {
    link.tokenMicros = this.#io.clock.monotonicMicros()
    await link.call([syncMessage], () => {}).catch(() => {})
  }

  // ---- responses

  readonly #events: LinkEvents = {
    message: (link, frame) => {
      if (link === this.#link) this.#receive(link, frame)
    },
    notification: (link, frame) => {
      const overlap = this.#overlap
      const text = overlap && frame.buffer.toString('latin1', frame.start, frame.end)
      if (overlap === undefined || overlap.merge.admits(text!, link === overlap.old)) this.#deliverNow(frame)
    },
    changed: () => this.#advance(),
    lost: (link) => this.#lost(link),
  }

  #attach(channel: RemoteChannel): ServerLink {
    for (const link of this.#links) if (!link.isOpen) this.#links.delete(link)
    const link = new ServerLink(channel, this.#io.clock, this.#events)
    this.#links.add(link)
    if (this.#isClosed) link.abort()
    return link
  }

  #deliverNow(frame: FrameReader): void {
    const out = new ByteWriter(frame.end - frame.start + 5)
    writeFrame(out, frame)
    this.#onData(drain(out))
  }

  #receive(link: ServerLink, frame: FrameReader): void {
    const { type } = frame
    const request = this.#request
    if (request?.outcome !== 'unknown') return this.#deliverNow(frame)
    if (type === backend.notice) {
      if (++request.notices <= request.deliveredNotices) return
      request.deliveredNotices++
      return this.#deliverNow(frame)
    }
    writeFrame(this.#held, frame)
    if (type === backend.readyForQuery) return this.#complete(link, request, frame.buffer[frame.start] !== idleStatus)
    if (type === backend.error) {
      const { sqlstate, error } = readReport(bodyOf(frame))
      request.isInDoubt = sqlstate === '40003'
      request.hasLostLock = sqlstate === '40001' && lostLockDetail.test(error.detail ?? '')
      request.isCutCopy ||= this.#isCopying
      this.#isCopying = false
    }
    if (type === backend.copyIn) {
      // The server ignores a Sync before the end of the data.
      request.isOpen = !request.isSimple
      this.#isCopying = this.#isFlushing = true
    }
    const limit = request.isDelivered ? knobs.outputFlushBytes : maxHeldBytes
    if (!this.#isFlushing && type !== backend.copyOut && this.#held.length <= limit) return
    const part = drain(this.#held)
    if (this.#isInBlock) (request.digest ??= newDigest()).update(part)
    request.isDelivered = true
    this.#onData(part)
    if (type === backend.copyIn) this.#advance()
  }

  #complete(link: ServerLink, request: Request, isInBlock: boolean): void {
    // The node has lost track of the commit and has given its series up. Its token still tells the outcome.
    const isResolvable = request.isInDoubt && request.token !== '' && seriesOf(link.token) !== seriesOf(request.token)
    if (isResolvable && !request.isDelivered && lossOf(this.#state) === undefined) {
      link.abort()
      return this.#lost(link)
    }
    const response = drain(this.#held)
    if (request.hasLostLock && this.#isInBlock && !isInBlock)
      return void this.#whileBusy(this.#replayBlock(link, request, response))
    const isRecorded = isInBlock && (this.#isInBlock || !request.isDelivered)
    if (isInBlock) this.#log.add(request, isRecorded ? (request.digest ?? newDigest()).update(response) : undefined)
    this.#finish(link, isInBlock, response)
    this.#advance()
  }

  #finish(link: ServerLink, isInBlock: boolean, response: Uint8Array): void {
    this.#state.take(link.takeReports())
    if (!isInBlock) {
      this.#state.endTransaction()
      this.#log.clear()
    }
    this.#isInBlock = isInBlock
    this.#isFlushing = this.#isCopying = false
    this.#request = undefined
    this.#onData(response)
  }

  // ---- changing nodes

  #lost(link: ServerLink): void {
    if (link !== this.#link) return
    this.#link = undefined
    this.#lostMicros = this.#io.clock.monotonicMicros()
    this.#held.reset()
    const { fatal, drain, isTracked } = link
    const isOutage = fatal === undefined || drain === 'refused' || drain === 'interrupted'
    if (!isOutage || !isTracked) return this.#fail(fatal)
    const request = this.#request
    if (request === undefined || request.bytes === 0) {
      const loss = lossOf(this.#state)
      this.isOutcomeKnown = loss !== undefined
      if (loss !== undefined) this.#fail(loss)
      return
    }
    if (drain === 'refused' && request.outcome === 'unknown') {
      request.outcome = 'none'
      if (request.isRetained) request.attempts--
    }
    request.sentParts = request.notices = 0
    request.isInDoubt = false
    if (!this.#isBusy) void this.#whileBusy(this.#resume(request))
  }

  async #resume(request: Request): Promise<void> {
    const { clock, random, tasks } = this.#io
    const resumption = new Resumption(request, this.#state, this.#log, this.#isInBlock)
    const deadline = this.#lostMicros + this.#timeoutMs * 1000
    const backoff = new Backoff(5, 200, equalJitter(random))
    let cause: DbError | undefined
    while (resumption.needsConnection && !this.#isClosed) {
      let link: ServerLink | undefined
      try {
        link = this.#attach(await this.#connect())
        const rebuilt = await resumption.run(link)
        if (link.isOpen) return this.#adopt(link, rebuilt)
      } catch (error) {
        link?.abort()
        cause = asDbError(error)
      }
      if (cause instanceof CannotResume || cause?.retryable === false || clock.monotonicMicros() > deadline) break
      if (resumption.needsConnection) await sleep(tasks, backoff.next())
    }
    this.isOutcomeKnown = true
    this.#fail(resumption.failure(cause))
  }

  /**
   * Replays a block whose COMMIT has failed because leaders changed too quickly for its row locks to follow. If that is not
   * possible, the driver gets the error and keeps its session.
   */
  async #replayBlock(old: ServerLink, request: Request, failure: Uint8Array): Promise<void> {
    request.outcome = 'none'
    request.hasLostLock = false
    const resumption = new Resumption(request, this.#state, this.#log, true)
    const { texts, isSingle } = request.contents(this.#state.texts())
    let link: ServerLink | undefined
    try {
      if (isSingle && commitsOnly.test(texts[0]) && resumption.needsConnection) {
        link = this.#attach(await this.#connect())
        await resumption.run(link)
      }
    } catch {
      link?.abort()
    }
    if (!link?.isOpen) return this.#finish(old, false, failure)
    probe('blockReplayedForLostLock')
    this.#state.take(link.takeReports())
    request.sentParts = request.notices = 0
    this.#adopt(link)
    old.abort()
  }

  #adopt(link: ServerLink, rebuilt?: Rebuilt): void {
    this.#link = link
    this.current = link.channel
    link.pause(this.#isPaused)
    if (rebuilt === undefined) return
    this.#finish(link, false, rebuilt.response)
    this.isOutcomeKnown = rebuilt.loss !== undefined
    if (rebuilt.loss !== undefined) this.#fail(rebuilt.loss)
  }

  /** Moves an idle session that listens. Both sessions listen for a moment, so that no notification falls between them. */
  async #move(old: ServerLink): Promise<void> {
    if (this.#state.pinned !== null) throw lossOf(this.#state)
    if (this.#state.channels.length === 0) {
      // It has stopped listening since the node asked, so its next request can reconnect.
      old.abort()
      return this.#lost(old)
    }
    const merge = new NotificationMerge()
    this.#overlap = { old, merge }
    try {
      const link = this.#attach(await this.#connect())
      await this.#state.restore(link)
      if (!link.isOpen || !old.isOpen) throw lossOf(this.#state)
      merge.forgetOld()
      this.#adopt(link)
    } catch {
      throw lossOf(this.#state)
    }
    this.#io.tasks.after(knobs.listenOverlapMs, () => {
      if (this.#overlap?.old === old) this.#overlap = undefined
      old.abort()
    })
  }
}
