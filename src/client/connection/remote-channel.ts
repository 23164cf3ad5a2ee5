/**
 * A session over the PostgreSQL protocol.
 *
 *   first time   Parse Describe Sync ► types of parameters      then   Bind Describe Execute Sync ► rows
 *   no values    Parse Bind Describe Execute Sync, all at once
 *   cursor       Bind Describe Execute(n) Flush ► rows, Execute(n) Flush ► …, Close Sync
 *
 * Statements with parameters stay prepared, the least recently used one is closed when there are too many.
 *
 * Not here: connecting (remote-socket.ts), reading results (exchange.ts).
 */

import { DbError, TextCache } from '../../base/index.ts'
import { ByteWriter, copyBytes } from '../../encoding/index.ts'
import type { Io, Socket, Timer } from '../../io/index.ts'
import { repeat } from '../../io/timers.ts'
import { settingReport } from '../../sql/session-api.ts'
import * as wire from '../../wire/index.ts'
import type { FrameReader } from '../../wire/pg/frames.ts'
import { authenticationOk, writeBackendKey, writeParameterStatus, writeReady } from '../../wire/pg/server-messages.ts'
import type { Host, RemoteAddress } from '../../wire/pg-client/connection-string.ts'
import { Authenticator, openSocket, startupMessage } from '../../wire/pg-client/remote-socket.ts'
import type { FieldInfo, Message } from '../client.ts'
import type { RowManner } from '../values/rows.ts'
import { formatValue } from '../values/values.ts'
import { type Channel, type ChannelCopyIn, type ChannelCursor, isStale, type StatementResult } from './channel.ts'
import { Exchange } from './exchange.ts'
import { connectToAny } from './host-selection.ts'
import type { Watch } from './node-monitor.ts'

const { backend, frontend } = wire

/** Longest message taken from a server; bytes. */
const messageBytes = 0x7fffffff

/** After this long a cancel request that had no effect is repeated. */
const cancelAgainMs = 100
/** Pieces of COPY output that may wait for their reader before the server has to. */
const piecesAhead = 256

interface PreparedStatement {
  readonly name: string
  readonly parameterTypes: readonly number[]
}

/** A session that may change its connection (failover/failover-session.ts). */
export interface MovingSocket extends Socket {
  /** Its latest connection. */
  readonly current: RemoteChannel
  /** As in `Channel`. */
  readonly lostState: DbError | undefined
  readonly isOutcomeKnown: boolean
  /** Set for a driver that would hide the error of a session's end behind that of its own ROLLBACK. */
  lingers: boolean
  /** The session has ended, and only repeats its error. */
  readonly isEnding: boolean
  /** Keeps the request in flight from being sent again. */
  cancel(): void
}

export class RemoteChannel implements Channel {
  readonly #io: Io
  readonly #address: RemoteAddress
  readonly #place: Host
  readonly #frames = new wire.FrameReader()
  readonly #body = new wire.BodyReader()
  readonly #out = new ByteWriter(4096)
  readonly #prepared = new TextCache<PreparedStatement>(200, 500_000, ({ name }) =>
    wire.writeClose(this.#out, 'S', name),
  )
  #socket!: Socket
  /** Set by `handOver`. */
  #driver: Socket | undefined
  /** Set by `tap`. */
  #tap: ((frame: FrameReader) => void) | undefined
  /** Set by `over`, and then the same as `#socket`. */
  #moving: MovingSocket | undefined
  #unwatch: (() => void) | undefined
  #authenticator: Authenticator | undefined
  #exchange: Exchange | undefined
  #processId = 0
  #secretKey = new Uint8Array(0)
  #nextStatement = 1
  #nextCursor = 1
  #drained: (() => void) | undefined
  #blocked = false
  #paused = false
  #closing = false
  status: 'I' | 'T' | 'E' = 'I'
  broken = false
  wasRefused = false
  /** Whether the request in flight is outside a transaction, uses the extended protocol, and has had no response. */
  #isUnanswered = false
  /** Ends the hold on the process for the request in flight. */
  #release: (() => void) | undefined
  onMessage: (message: Message) => void = () => {}
  onBroken: (error: Error) => void = () => {}
  /** Called once when the connection ends. `lost` is false after `close`. */
  onEnd: (lost: boolean) => void = () => {}
  onNotice: (severity: string, notice: DbError) => void = () => {}
  /** What the server reports of its settings. */
  readonly settings = new Map<string, string>()
  readonly hiddenSettings = new Set<string>()

  private constructor(io: Io, address: RemoteAddress, place: Host) {
    this.#io = io
    this.#address = address
    this.#place = place
    this.#frames.typed()
    this.#frames.limit = messageBytes
  }

  /** Connects to the first suitable host. Throws connection_failure, or the server's error. */
  static connect(io: Io, address: RemoteAddress, watch?: Watch): Promise<RemoteChannel> {
    return connectToAny(address, io.random, async (attempt, place) => {
      const channel = new RemoteChannel(io, attempt, place)
      const severed = new AbortController()
      channel.#unwatch = watch?.(place, (error) => {
        channel.#lose(error)
        if (channel.#socket === undefined) severed.abort()
        else channel.#socket.destroy()
      })
      try {
        await channel.#withinTimeout((signal) => channel.#open(signal), severed)
        return channel
      } catch (error) {
        channel.#unwatch?.()
        channel.#closing = true
        channel.#socket?.destroy()
        throw error
      }
    })
  }

  /** Returns a channel on a session that has logged in already. */
  static over(session: MovingSocket): RemoteChannel {
    const { current } = session
    const channel = new RemoteChannel(current.#io, current.#address, current.#place)
    for (const [name, value] of current.settings) if (!name.startsWith('lattice.')) channel.settings.set(name, value)
    channel.#moving = session
    channel.#attach(session)
    return channel
  }

  /** The channel that has the connection to the server. */
  get connection(): RemoteChannel {
    return this.#moving?.current ?? this
  }

  get processId(): number {
    return this.connection.#processId
  }

  get secretKey(): number {
    return Buffer.from(this.connection.#secretKey).readInt32BE()
  }

  get isEnding(): boolean {
    return this.#moving?.isEnding === true
  }

  get lostState(): DbError | undefined {
    return this.#moving?.lostState
  }

  get isOutcomeKnown(): boolean {
    return this.#moving?.isOutcomeKnown === true
  }

  /** Passes all later messages to the caller, who writes to the returned socket. */
  tap(receive: (frame: FrameReader) => void): Socket {
    this.#tap = receive
    return this.#socket
  }

  /** Closes the connection at once. That does not count as a loss. */
  abort(): void {
    this.#closing = true
    this.#end(false)
    this.#socket.destroy()
  }

  /** Aborts the signal when connect_timeout expires. */
  async #withinTimeout(body: (signal: AbortSignal) => Promise<void>, expiry = new AbortController()): Promise<void> {
    const { connectTimeoutMs } = this.#address
    let timer: Timer | undefined
    const expired = new Promise<never>((_, reject) => {
      if (connectTimeoutMs === 0) return
      timer = this.#io.tasks.after(connectTimeoutMs, () => {
        const message = `timeout while connecting to ${this.#place.host}:${this.#place.port}`
        reject(new DbError('connection_failure', message, { hint: 'Check the address, or raise connect_timeout.' }))
        expiry.abort()
      })
    })
    try {
      await Promise.race([body(expiry.signal), expired])
    } finally {
      timer?.cancel()
    }
  }

  async #open(signal: AbortSignal): Promise<void> {
    const { socket, binding } = await openSocket(this.#io, this.#address, this.#place, signal)
    this.#authenticator = new Authenticator(this.#io, this.#address, binding)
    this.#attach(socket)
    startupMessage(this.#out, this.#address)
    await this.#begin().toEnd()
  }

  #attach(socket: Socket): void {
    this.#socket = socket
    socket.onClose((error) => this.#lose(error))
    socket.onDrain(() => this.#drain())
    socket.onData((chunk) => (this.#driver === undefined ? this.#receive(chunk) : this.#forward(this.#driver, chunk)))
  }

  /** Completes another driver's startup on this new session, and from then on only passes bytes between the two. */
  handOver(driver: Socket): void {
    const out = new ByteWriter(512)
    out.raw(authenticationOk)
    for (const [name, value] of this.settings) writeParameterStatus(out, name, value)
    writeBackendKey(out, this.processId, this.secretKey)
    writeReady(out, 'I')
    this.#driver = driver
    if (this.#moving !== undefined) this.#moving.lingers = true
    const socket = this.#socket
    driver.onData((chunk) => {
      // A server that closes after Terminate has not failed.
      if (chunk.length === 5 && chunk[0] === frontend.terminate) this.#end(false)
      if (!socket.write(chunk)) driver.pause()
    })
    socket.onDrain(() => driver.resume())
    driver.onDrain(() => this.#resume())
    driver.onClose(() => {
      this.#end(false)
      socket.destroy()
    })
    this.onBroken = () => driver.end()
    driver.write(out.copy())
    if (this.broken) driver.end()
  }

  #forward(driver: Socket, chunk: Uint8Array): void {
    if (driver.write(chunk) || this.#paused) return
    this.#paused = true
    this.#socket.pause()
  }

  #receive(chunk: Uint8Array): void {
    try {
      this.#frames.feed(chunk)
      while (this.#frames.next()) {
        if (this.#tap !== undefined) {
          this.#tap(this.#frames)
          continue
        }
        this.#body.open(this.#frames)
        this.#message(this.#frames.type, this.#body)
        this.#isUnanswered = false
      }
    } catch (error) {
      this.#lose(error as Error)
      this.#socket.destroy()
    }
  }

  #message(type: number, body: wire.BodyReader): void {
    const exchange = this.#exchange
    switch (type) {
      case backend.dataRow:
        exchange!.message(type, body)
        return
      case backend.readyForQuery:
        this.status = String.fromCharCode(body.u8()) as 'I' | 'T' | 'E'
        this.#authenticator?.finish()
        this.#authenticator = undefined
        this.#exchange = undefined
        this.#release?.()
        exchange?.mark('ready')
        return
      case backend.error:
        this.#error(wire.readReport(body))
        return
      case backend.notice: {
        const { severity, error } = wire.readReport(body)
        this.onNotice(severity, error)
        return
      }
      case backend.parameterStatus: {
        const [name, value] = [body.cstring(), body.cstring()]
        if (name === settingReport) this.hiddenSettings.add(value)
        else this.settings.set(name, value)
        return
      }
      case backend.authentication:
        this.#authenticator!.take(body, this.#out)
        this.#flush()
        return
      case backend.backendKeyData:
        this.#processId = body.u32()
        this.#secretKey = Uint8Array.from(body.buffer.subarray(body.at, body.end))
        return
      case backend.notification: {
        const processId = body.u32()
        this.onMessage({ processId, channel: body.cstring(), payload: body.cstring() })
        return
      }
      case backend.portalSuspended:
        exchange?.mark('suspended')
        return
      case backend.copyIn:
        exchange?.mark('copyIn')
        return
      case backend.copyOut:
        exchange?.mark('copyOut')
        return
      case backend.copyData:
        this.#copied(exchange!, Uint8Array.from(body.buffer.subarray(body.at, body.end)))
        return
      default:
        exchange?.message(type, body)
    }
  }

  #copied(exchange: Exchange, piece: Uint8Array): void {
    exchange.copied.push(piece)
    exchange.mark('copied')
    if (exchange.copied.length < piecesAhead || this.#paused) return
    this.#paused = true
    this.#socket.pause()
  }

  #resume(): void {
    if (!this.#paused) return
    this.#paused = false
    this.#socket.resume()
  }

  #error(report: { severity: string; sqlstate: string; error: DbError }): void {
    // A server confirms Bind before it executes anything.
    this.wasRefused ||= this.#isUnanswered && report.sqlstate === '57P01'
    this.#exchange?.fail(report.error)
    if (report.severity !== 'ERROR') this.#lose(report.error)
  }

  #lose(cause: Error | undefined): void {
    if (this.broken) return
    this.broken = true
    this.#unwatch?.()
    this.#release?.()
    this.#end(true)
    const error =
      cause instanceof DbError
        ? cause
        : new DbError('connection_failure', 'the connection to the server was lost', { cause })
    const exchange = this.#exchange
    this.#exchange = undefined
    exchange?.lost(error)
    this.#drain()
    if (!this.#closing) this.onBroken(error)
  }

  #end(lost: boolean): void {
    this.onEnd(lost)
    this.onEnd = () => {}
  }

  #flush(): void {
    const out = this.#out
    if (out.length === 0) return
    // Pooled, and already of the type that the socket would convert it to.
    const bytes = Buffer.allocUnsafe(out.length)
    copyBytes(out.bytes, 0, out.length, bytes, 0)
    out.reset()
    if (!this.#socket.write(bytes)) this.#blocked = true
  }

  #drain(): void {
    this.#blocked = false
    const drained = this.#drained
    this.#drained = undefined
    drained?.()
  }

  /** Sends what was written; the exchange gets the answers. */
  #begin(manner: RowManner = 'objects', isSimple = false): Exchange {
    if (this.broken) {
      this.#out.reset()
      this.wasRefused = this.status === 'I' && this.lostState === undefined
      throw this.lostState ?? new DbError('connection_failure', 'the connection to the server was lost')
    }
    const exchange = new Exchange(manner)
    this.#exchange = exchange
    this.#release = this.#io.guest?.hold()
    this.#isUnanswered = this.status === 'I' && !isSimple
    this.#flush()
    this.wasRefused = this.status === 'I' && this.#socket.isWritable === false
    return exchange
  }

  async query(text: string, values: readonly unknown[], arrays: boolean | 'text'): Promise<StatementResult> {
    const out = this.#out
    if (values.length === 0) {
      wire.writeParse(out, '', text, [])
      wire.writeBind(out, '', '', [], [])
    } else await this.#bind(text, values)
    wire.writeDescribe(out, 'P', '')
    wire.writeExecute(out, '', 0)
    wire.writeBare(out, frontend.sync)
    const exchange = this.#begin(arrays === 'text' ? arrays : arrays ? 'arrays' : 'objects')
    try {
      await this.#through(exchange)
    } catch (error) {
      if (!isStale(error) || values.length === 0 || !this.#prepared.delete(text) || this.status !== 'I') throw error
      return this.query(text, values, arrays)
    }
    return exchange.results[0] ?? { rows: [], fields: [], tag: '', returnsRows: false }
  }

  /** Runs an exchange to its end. A statement that turns out to be a COPY is refused: it has its own methods. */
  async #through(exchange: Exchange, simple = false): Promise<void> {
    for (let mark = await exchange.next(); mark !== 'ready'; mark = await exchange.next()) {
      exchange.copied.length = 0
      this.#resume()
      if (mark === 'copyIn') {
        wire.writeCopyFail(this.#out, 'use copyIn for COPY FROM STDIN')
        // A simple query ends by itself: a second ReadyForQuery would be taken for the next statement's.
        if (!simple) wire.writeBare(this.#out, frontend.sync)
        this.#flush()
      }
    }
    if (exchange.error !== undefined) throw exchange.error
  }

  /** Writes a Bind, for which the statement's parameter types must be known. */
  async #bind(text: string, values: readonly unknown[], portal = ''): Promise<void> {
    const { name, parameterTypes } = this.#prepared.use(text) ?? (await this.#prepare(text))
    const bound = values.map((value, i) => formatValue(value, parameterTypes[i] ?? 0))
    wire.writeBind(this.#out, portal, name, bound, [])
  }

  async #prepare(text: string): Promise<PreparedStatement> {
    const out = this.#out
    const name = `s${this.#nextStatement++}`
    wire.writeParse(out, name, text, [])
    wire.writeDescribe(out, 'S', name)
    wire.writeBare(out, frontend.sync)
    const exchange = this.#begin()
    await exchange.toEnd()
    const statement = { name, parameterTypes: exchange.parameterTypes }
    this.#prepared.set(text, statement)
    return statement
  }

  async script(text: string, manner: RowManner = 'objects'): Promise<StatementResult[]> {
    wire.writeQuery(this.#out, text)
    const exchange = this.#begin(manner, true)
    await this.#through(exchange, true)
    return exchange.results
  }

  async describe(text: string): Promise<FieldInfo[]> {
    wire.writeParse(this.#out, '', text, [])
    wire.writeDescribe(this.#out, 'S', '')
    wire.writeBare(this.#out, frontend.sync)
    const exchange = this.#begin()
    await exchange.toEnd()
    return exchange.fields
  }

  async parameterTypes(text: string): Promise<readonly number[]> {
    return (this.#prepared.use(text) ?? (await this.#prepare(text))).parameterTypes
  }

  async cursor(text: string, values: readonly unknown[], arrays: boolean): Promise<ChannelCursor> {
    const detached = this.status === 'T'
    const portal = detached ? `c${this.#nextCursor++}` : ''
    if (values.length === 0) {
      wire.writeParse(this.#out, '', text, [])
      wire.writeBind(this.#out, portal, '', [], [])
    } else await this.#bind(text, values, portal)
    return detached ? this.#detachedCursor(portal, arrays) : this.#attachedCursor(arrays)
  }

  /** Outside of a transaction a portal ends at Sync: Flush is sent instead, and the channel stays busy. */
  #attachedCursor(arrays: boolean): ChannelCursor {
    const out = this.#out
    wire.writeDescribe(out, 'P', '')
    let exchange: Exchange | undefined
    let over = false
    return {
      detached: false,
      next: async (count) => {
        if (over) return []
        wire.writeExecute(out, '', count)
        wire.writeBare(out, frontend.flush)
        if (exchange === undefined) exchange = this.#begin(arrays ? 'arrays' : 'objects')
        else this.#flush()
        over = (await exchange.next()) !== 'suspended'
        if (exchange.error !== undefined) throw exchange.error
        const rows = over ? (exchange.results[0]?.rows ?? []) : exchange.rows
        exchange.rows = []
        return rows
      },
      close: async () => {
        if (exchange?.ended || this.broken) return
        wire.writeClose(out, 'P', '')
        wire.writeBare(out, frontend.sync)
        if (exchange === undefined) exchange = this.#begin()
        else this.#flush()
        // Sync commits, which may fail.
        await exchange.toEnd()
      },
    }
  }

  #detachedCursor(portal: string, arrays: boolean): ChannelCursor {
    const out = this.#out
    let over = false
    return {
      detached: true,
      next: async (count) => {
        if (over) return []
        wire.writeDescribe(out, 'P', portal)
        wire.writeExecute(out, portal, count)
        wire.writeBare(out, frontend.sync)
        const exchange = this.#begin(arrays ? 'arrays' : 'objects')
        over = true
        await exchange.toEnd()
        over = exchange.results.length > 0
        return over ? exchange.results[0].rows : exchange.rows
      },
      close: async () => {
        if (this.broken || this.status !== 'T') return
        wire.writeClose(out, 'P', portal)
        wire.writeBare(out, frontend.sync)
        await this.#begin().toEnd()
      },
    }
  }

  /** Runs a COPY up to its beginning. */
  async #beginCopy(text: string, direction: 'copyIn' | 'copyOut'): Promise<Exchange> {
    wire.writeQuery(this.#out, text)
    const exchange = this.#begin('objects', true)
    const mark = await exchange.next()
    if (mark === direction) return exchange
    if (mark === 'copyIn') {
      wire.writeCopyFail(this.#out, 'not expected')
      this.#flush()
    }
    if (mark !== 'ready') await exchange.toEnd()
    throw new DbError(
      'wrong_object_type',
      `the statement is not COPY ${direction === 'copyIn' ? 'FROM STDIN' : 'TO STDOUT'}`,
    )
  }

  async copyIn(text: string): Promise<ChannelCopyIn> {
    const exchange = await this.#beginCopy(text, 'copyIn')
    return {
      write: async (chunk) => {
        if (exchange.error !== undefined) throw exchange.error
        wire.writeCopyData(this.#out, chunk)
        this.#flush()
        if (this.#blocked) await new Promise<void>((resolve) => (this.#drained = resolve))
        if (this.broken) throw new DbError('connection_failure', 'the connection to the server was lost')
      },
      finish: async () => {
        wire.writeBare(this.#out, frontend.copyDone)
        this.#flush()
        await exchange.toEnd()
        return exchange.results[0]?.tag ?? ''
      },
      abort: async (reason) => {
        if (exchange.ended) return
        wire.writeCopyFail(this.#out, reason)
        this.#flush()
        await exchange.toEnd().catch(() => {})
      },
    }
  }

  async copyOut(text: string): Promise<ChannelCursor> {
    const exchange = await this.#beginCopy(text, 'copyOut')
    return {
      detached: false,
      next: async () => {
        while (exchange.copied.length === 0 && !exchange.ended) await exchange.next()
        if (exchange.error !== undefined) throw exchange.error
        const pieces = exchange.copied
        exchange.copied = []
        this.#resume()
        return pieces
      },
      close: async () => {
        if (exchange.ended) return
        this.cancel()
        this.#resume()
        await this.#through(exchange).catch(() => {})
      },
    }
  }

  /** A request that comes before the server has begun the statement is lost, so it is repeated until the end. */
  cancel(): void {
    const exchange = this.#exchange
    if (exchange === undefined || this.broken) return
    this.#moving?.cancel()
    void this.connection.#requestCancel()
    const timer = repeat(this.#io.tasks, cancelAgainMs, () => {
      if (this.#exchange === exchange && !this.broken) void this.connection.#requestCancel()
      else timer.cancel()
    })
  }

  async #requestCancel(): Promise<void> {
    const out = new ByteWriter(64)
    wire.writeCancelRequest(out, this.processId, this.#secretKey)
    try {
      await this.#withinTimeout(async (signal) => {
        const { socket } = await openSocket(this.#io, this.#address, this.#place, signal)
        socket.write(out.copy())
        socket.end()
      })
    } catch {
      // A server that is gone runs nothing either; the statement's own connection says so.
    }
  }

  async close(): Promise<void> {
    if (this.broken) return
    this.#closing = true
    this.#end(false)
    const closed = new Promise<void>((resolve) => this.#socket.onClose(() => resolve()))
    wire.writeBare(this.#out, frontend.terminate)
    this.#flush()
    this.#socket.end()
    await (this.#io.guest?.during(closed) ?? closed)
  }
}
