/**
 * One client's connection from accept to close.
 *
 *   accept ─► (TLS at once) ─► first messages ─► (TLS) ─► (SCRAM) ─► conversation ─► closed
 *               │ cancel request: acted on, closed
 *
 * An input chunk is dealt with in one synchronous pass, and its answers leave in one write (rounds.ts). Only
 * when a statement must wait, yields or outruns the reader does `#drive` take over; input that comes meanwhile is kept, up
 * to a limit.
 *
 * Not here: what messages mean to SQL (conversation.ts), how many connections there may be (pg-server.ts).
 */
import { asDbError, DbError, END, knobs, type Step, WAIT, YIELD } from '../../base/index.ts'
import type { Io, SecureSocket, Socket, Task, TlsServerOptions } from '../../io/index.ts'
import { firstCertificate, parseVerifier, ScramServer, serverEndPoint } from '../../security/index.ts'
import type { SqlDatabase, SqlSession } from '../../sql/session-api.ts'
import { PasswordExchange, SaslExchange } from './authentication.ts'
import { Conversation } from './conversation.ts'
import { FrameReader } from './frames.ts'
import { type Condition, conditionCodes } from './health-check.ts'
import { Outbox } from './outbox.ts'
import { applicationProtocol, localAddress } from './protocol.ts'
import type { Rounds } from './rounds.ts'
import * as messages from './server-messages.ts'
import type { SessionCarrier, SessionRelay, SessionSpreader } from './session-carrier.ts'
import { readFirstMessage, type StartupMessage } from './startup.ts'

/** What a connection needs to know of its server. */
export interface ConnectionContext {
  readonly io: Io
  readonly database: SqlDatabase
  readonly rounds: Rounds
  readonly spreader: SessionSpreader | undefined
  readonly messageBytes: number
  readonly authenticationTimeoutMs: number
  readonly tls: TlsServerOptions | undefined
  /** Whether this peer must show a password, and whether it must use TLS. */
  needsPassword(address: string, user: string): boolean
  needsTls(address: string): boolean
  /** Set for a connection through the HTTP port, which always sends its password. Throws invalid_password. */
  readonly checkPassword?: (user: string, password: string, verifier: string | undefined) => void
  readonly operatorPassword: string | undefined
  /** The path of the file with that password, if this peer may learn it. */
  operatorFile(address: string): string | undefined
  readonly mockSecret: Uint8Array
  /** True when a client that has authenticated is one too many. */
  full(): boolean
  /** Responds to a health check. The connection no longer counts as a client's. */
  checked(connection: Connection): Condition
  closed(connection: Connection): void
  /** Its socket is closed too, which a client can put off. */
  left(connection: Connection): void
}

type Phase = 'first' | 'checking' | 'upgrading' | 'cancelling' | 'authenticating' | 'admitting' | 'session' | 'closed'

/** How long a client may take to read the last words and to close. */
const lastWordsMs = 30_000
/** The first byte of a TLS handshake; in clear it would be that of a first message of 369 MB. */
const clientHello = 0x16

export class Connection {
  readonly #context: ConnectionContext
  readonly #address: string
  readonly #serverAddress: string | undefined
  readonly #carrier: SessionCarrier | undefined
  #relay: SessionRelay | undefined
  #spreadRound = 0
  #isRelayFull = false
  #isSocketClosed = false
  #isStopping = false
  #socket: Socket
  #outbox: Outbox
  #frames = new FrameReader()
  #phase: Phase = 'first'
  #secure: SecureSocket['parameters'] | undefined
  /** The server certificate of this connection's handshake. A reload may replace the context's. */
  #certificate = ''
  /** Nothing has come in yet. */
  #fresh = true
  #firstMessages = 0
  #startup: StartupMessage | undefined
  #exchange: SaslExchange | PasswordExchange | undefined
  #session: SqlSession | undefined
  #conversation: Conversation | undefined
  /** Input waits for the next round. */
  #asking = false
  #busy = false
  #handling = false
  #flushScheduled = false
  #paused = false
  #timer: { cancel(): void } | undefined

  /** @param carrier set if a worker thread owns the socket */
  constructor(context: ConnectionContext, socket: Socket, carrier?: SessionCarrier) {
    this.#carrier = carrier
    this.#context = context
    this.#socket = socket
    this.#address = socket.remoteAddress
    this.#serverAddress = socket.ownAddress
    this.#outbox = new Outbox(socket)
    this.#timer = context.io.tasks.after(context.authenticationTimeoutMs, () => {
      this.#fatal(new DbError('query_canceled', 'canceling authentication due to timeout'))
    })
    this.#attach(socket)
  }

  /** Statements begun on this connection. */
  get statements(): number {
    return this.#conversation?.statements ?? 0
  }

  /** Ends the connection with 57P01: once its session is idle, or with `interrupts` as soon as possible. */
  stop(interrupts = false): void {
    this.answer()
    if (this.#phase === 'closed') return
    this.#isStopping = true
    if ((this.#relay ?? this.#carrier)?.recall(() => this.stop(interrupts), interrupts)) return
    if (this.#conversation === undefined) {
      this.#fatal(new DbError('admin_shutdown', 'terminating connection due to administrator command'))
      return
    }
    if (interrupts) this.#conversation.interrupt()
    else this.#conversation.drain()
    if (this.#conversation.ended) this.#finish()
  }

  /** Ends the connection at once. */
  destroy(): void {
    this.#socket.destroy()
    if (!this.#isSocketClosed || this.#relay !== undefined) return
    this.#gone()
    this.#context.left(this)
  }

  #attach(socket: Socket): void {
    socket.onData((chunk) => (this.#relay === undefined ? this.#receive(chunk) : this.#relay.input(chunk)))
    socket.onClose(() => {
      if (socket !== this.#socket) return
      this.#isSocketClosed = true
      if (this.#relay === undefined) return this.#socketClosed()
      // The worker first runs or returns the input that it has.
      this.#outbox.close()
      this.#relay.close()
    })
  }

  #socketClosed(): void {
    this.answer()
    if (this.#busy && this.#phase === 'session' && this.#frames.endsWithTerminate) return this.#outbox.close()
    this.#gone()
    this.#timer?.cancel()
    this.#context.left(this)
  }

  /** Returns the thread that may run this session's requests, if there is one. */
  #lender(): Pick<SessionCarrier, 'lend'> | undefined {
    const { spreader } = this.#context
    if (!spreader?.round || spreader.round === this.#spreadRound || this.#isSocketClosed)
      return this.#relay ?? this.#carrier
    this.#spreadRound = spreader.round
    const pause = (isPaused: boolean): void => {
      this.#isRelayFull = isPaused
      if (isPaused) this.#socket.pause()
      else if (!this.#paused) this.#socket.resume()
    }
    return (this.#relay ??= spreader.spread({
      receive: (chunk) => this.#receive(chunk),
      send: (bytes) => {
        this.#outbox.writer.raw(bytes)
        this.#outbox.flush()
      },
      drained: () => this.#outbox.drained(),
      pause,
      ended: (input) => {
        this.#relay = undefined
        pause(false)
        for (const chunk of input ?? []) this.#receive(chunk)
        if (this.#isSocketClosed) this.#socketClosed()
        else if (input === undefined && this.#phase !== 'closed') this.#finish()
      },
    }))
  }

  #receive(chunk: Uint8Array): void {
    // Several chunks in one turn, as of a COPY, are not joined.
    this.answer()
    if (this.#phase === 'closed') return
    if (this.#fresh) {
      this.#fresh = false
      if (chunk[0] === clientHello && this.#canSecure) {
        this.#secureFirst(chunk)
        return
      }
    }
    this.#frames.feed(chunk)
    if (this.#conversation === undefined) this.#serve()
    else if (!this.#busy) {
      this.#asking = true
      this.#context.rounds.answer(this)
    } else if (this.#frames.unread > knobs.maxBufferedInputBytes && !this.#paused) {
      this.#paused = true
      this.#socket.pause()
    }
  }

  /** Deals with the input that waits for a round, if any does. */
  answer(): void {
    if (!this.#asking) return
    this.#asking = false
    if (this.#phase !== 'closed') this.#serve()
  }

  #serve(): void {
    if (this.#phase === 'admitting') return
    const task = this.#session?.task
    task?.resume()
    const step = this.#pass()
    if (step !== END) void this.#drive(step, task ?? this.#session!.task)
    else if (task !== undefined) this.#awaitInput(task)
  }

  /** A request of many messages, such as a COPY, keeps its class between them. */
  #awaitInput(task: Task): void {
    if (this.#conversation!.idle) task.finish()
    else task.suspend()
  }

  /** Deals with the messages that are there. END: none left. WAIT, YIELD: something is under way. */
  #pass(): Step {
    this.#handling = true
    let handled = 0
    let step: Step = END
    try {
      for (;;) {
        const conversation = this.#conversation
        if (conversation?.ended) {
          this.#finish()
          return END
        }
        // In this order: an ended or upgrading connection takes no more messages.
        if (this.#phase === 'closed' || this.#phase === 'upgrading' || this.#phase === 'cancelling') break
        if (this.#phase === 'admitting' || !this.#frames.next()) break
        if (conversation === undefined) this.#handshake()
        else {
          step = conversation.handle(this.#frames)
          if (step !== END) return step
          if (++handled >= knobs.messagesPerTurn || this.#outbox.blocked) return YIELD
          if (this.#outbox.writer.length >= knobs.outputFlushBytes) this.#outbox.flush()
          if (handled % 8 === 0 && this.#session!.task.isSpent()) return YIELD
        }
      }
      const lender = this.#phase === 'session' && !this.#isStopping ? this.#lender() : undefined
      if (this.#conversation === undefined) this.#outbox.flush()
      else if (lender !== undefined) this.#flushToCarrier(lender, this.#conversation)
      else if (this.#conversation.takeFlushDue()) this.#context.rounds.flush(this.#outbox)
    } catch (error) {
      this.#fatal(asDbError(error))
    } finally {
      this.#handling = false
    }
    return END
  }

  #flushToCarrier(carrier: Pick<SessionCarrier, 'lend'>, conversation: Conversation): void {
    if (conversation.takeFlushDue()) this.#outbox.flush()
    const session = this.#session
    if (conversation.isReady && this.#frames.isEmpty && session?.status === 'I' && this.#phase === 'session')
      carrier.lend(session, this.#context.messageBytes)
  }

  /** Sees to it that what is under way comes to its end, then deals with the input that came meanwhile. */
  async #drive(step: Step, task: Task): Promise<void> {
    const conversation = this.#conversation!
    const outbox = this.#outbox
    this.#busy = true
    while (step !== END) {
      if (conversation.takeFlushDue()) outbox.flush()
      try {
        task.suspend()
        if (step === WAIT) await conversation.ready()
        else if (outbox.blocked) await outbox.drained()
        else await task.yield()
        task.resume()
        if (this.#phase === 'closed') break
        step = conversation.resume()
      } catch (error) {
        task.resume()
        step = conversation.interrupted(error)
      }
      if (step === END) step = this.#pass()
    }
    this.#awaitInput(task)
    this.#busy = false
    if (this.#phase === 'closed') this.#closeSession()
    else if (this.#paused) {
      this.#paused = false
      if (!this.#isRelayFull) this.#socket.resume()
    }
    if (this.#isSocketClosed && this.#relay === undefined) this.#socketClosed()
  }

  #handshake(): void {
    if (this.#phase === 'first') this.#firstMessage()
    else if (this.#phase === 'checking') this.#checkHealth()
    else if (this.#exchange!.take(this.#frames, this.#outbox.writer)) this.#openSession()
  }

  #firstMessage(): void {
    // GSS, TLS, startup. Answers to more would pile up for a client that does not read.
    if (++this.#firstMessages > 3) throw new DbError('protocol_violation', 'too many requests for encryption')
    const first = readFirstMessage(this.#frames)
    const out = this.#outbox.writer
    switch (first.kind) {
      case 'health':
        this.#checkHealth()
        return
      case 'operator':
        out.utf8(this.#context.operatorFile(this.#address) ?? '')
        this.#finish()
        return
      case 'gss':
        out.u8(0x4e) // N
        return
      case 'tls':
        if (this.#secure) throw new DbError('protocol_violation', 'TLS requested on a TLS connection')
        if (this.#canSecure) this.#upgrade()
        else out.u8(0x4e)
        return
      case 'cancel':
        this.#cancelSession(first.processId, first.secretKey)
        return
      case 'startup':
        this.#frames.typed()
        this.#startup = first
        if (first.negotiation) messages.writeNegotiation(out, first.negotiation.version, first.negotiation.options)
        this.#authenticate(first)
    }
  }

  #checkHealth(): void {
    if (readFirstMessage(this.#frames).kind !== 'health' || this.#outbox.blocked)
      throw new DbError(
        'protocol_violation',
        'a connection for health checks must read each response, and send nothing else',
      )
    this.#phase = 'checking'
    this.#timer?.cancel()
    this.#timer = this.#context.io.tasks.after(lastWordsMs, () => this.destroy())
    this.#outbox.writer.u8(conditionCodes[this.#context.checked(this)])
  }

  /** Clients take the close as confirmation, and only then send their next statement. */
  #cancelSession(processId: number, secretKey: number): void {
    const forwarded = this.#context.database.cancel(processId, secretKey)
    if (forwarded === undefined) return this.#finish()
    this.#phase = 'cancelling'
    this.#socket.pause()
    void forwarded.then(() => {
      if (this.#phase === 'closed') return
      this.#finish()
      this.#socket.resume()
    })
  }

  /** Nobody listens in on a Unix domain socket: PostgreSQL offers no TLS there. */
  get #canSecure(): boolean {
    return (
      this.#context.tls !== undefined && this.#context.io.network.secure !== undefined && this.#address !== localAddress
    )
  }

  #upgrade(): void {
    // What follows in clear would be taken for part of the encrypted stream (CVE-2021-23214).
    if (this.#frames.unread > 0) {
      throw new DbError('protocol_violation', 'received unencrypted data after SSL request')
    }
    this.#outbox.writer.u8(0x53) // S
    this.#outbox.flush()
    this.#handOver(undefined, () => {})
  }

  /** A client that spares itself the question (sslnegotiation=direct) must name the protocol that it wants. */
  #secureFirst(hello: Uint8Array): void {
    this.#handOver(Uint8Array.from(hello), ({ protocol }) => {
      if (protocol === applicationProtocol) return
      const message = 'received direct SSL connection request without ALPN protocol negotiation extension'
      this.#fatal(new DbError('protocol_violation', message))
    })
  }

  #handOver(begun: Uint8Array | undefined, then: (socket: SecureSocket) => void): void {
    const plain = this.#socket
    this.#phase = 'upgrading'
    const tls = this.#context.tls!
    this.#certificate = tls.certificate
    const securing = this.#carrier?.secure(tls, begun) ?? this.#context.io.network.secure!(plain, tls, begun)
    securing.then(
      (socket: SecureSocket) => {
        if (this.#phase !== 'upgrading') {
          socket.destroy()
          return
        }
        this.#phase = 'first'
        this.#secure = socket.parameters
        this.#socket = socket
        this.#outbox = new Outbox(socket)
        this.#attach(socket)
        then(socket)
      },
      (error: unknown) => {
        this.#context.io.log.info('tls-handshake-failed', {
          client: this.#address,
          reason: asDbError(error).message,
        })
        plain.destroy()
      },
    )
  }

  #authenticate(startup: StartupMessage): void {
    const context = this.#context
    if (!this.#secure && context.needsTls(this.#address)) {
      throw new DbError('invalid_authorization_specification', 'this server accepts TLS connections only', {
        hint: context.checkPassword
          ? 'Give the node a certificate in "httpTls", and connect with https: or wss:.'
          : 'Connect with sslmode=require or stronger.',
      })
    }
    const { checkPassword } = context
    if (checkPassword !== undefined) {
      const { user } = startup
      this.#phase = 'authenticating'
      this.#exchange = new PasswordExchange((password) =>
        checkPassword(user, password, context.database.verifier(user)),
      )
      this.#exchange.offer(this.#outbox.writer)
      return
    }
    if (!context.needsPassword(this.#address, startup.user)) {
      this.#openSession()
      return
    }
    const stored = context.database.verifier(startup.user)
    const scram = new ScramServer({
      verifier: stored === undefined ? undefined : parseVerifier(stored),
      masterPassword: context.operatorPassword,
      user: startup.user,
      random: context.io.random,
      mockSecret: context.mockSecret,
      channelBinding: this.#secure ? serverEndPoint(firstCertificate(this.#certificate)) : undefined,
    })
    this.#phase = 'authenticating'
    this.#exchange = new SaslExchange(scram)
    this.#exchange.offer(this.#outbox.writer)
  }

  #openSession(): void {
    const { user, database, parameters, replication } = this.#startup!
    if (this.#context.full()) throw new DbError('too_many_connections', 'sorry, too many clients already')
    const session = this.#context.database.connect({
      user,
      database,
      parameters,
      client: this.#address,
      server: this.#serverAddress,
      tls: this.#secure,
      replication,
    })
    this.#session = session
    const admission = this.#context.database.admit?.(session)
    if (admission === undefined) return this.#greet(session)
    this.#phase = 'admitting'
    this.#socket.pause()
    session.events = { ...session.events, terminate: (error) => this.#fatal(error) }
    admission
      .finally(() => this.#socket.resume())
      .then(() => {
        if (this.#phase === 'closed') return
        this.#greet(session)
        this.#serve()
      })
      .catch((error: unknown) => this.#fatal(asDbError(error)))
  }

  #greet(session: SqlSession): void {
    this.#timer?.cancel()
    this.#exchange = undefined
    this.#frames.limit = this.#context.messageBytes
    this.#frames.memory = this.#outbox.memory = session.memory
    const conversation = new Conversation(session, this.#outbox, this.#context.io.log)
    conversation.onIdleOutput = () => this.#idleOutput()
    this.#phase = 'session'
    this.#outbox.writer.raw(messages.authenticationOk)
    conversation.greet()
    this.#outbox.flush()
    this.#conversation = conversation
  }

  /** Notifications and the like that come while nothing is asked: one write for all of a turn. */
  #idleOutput(): void {
    if (this.#handling || this.#flushScheduled || this.#phase === 'closed') return
    this.#flushScheduled = true
    void this.#context.io.tasks.yield().then(() => {
      this.#flushScheduled = false
      if (this.#phase === 'closed') return
      if (this.#conversation?.ended) this.#finish()
      else this.#outbox.flush()
    })
  }

  /** Ends the connection with an error that it cannot survive. */
  #fatal(error: DbError): void {
    if (this.#phase === 'closed') return
    if (error.code === 'internal_error')
      this.#context.io.log.error('connection-failed-internally', { stack: messages.stackOf(error.cause ?? error) })
    else {
      const { sqlstate, message } = error
      this.#context.io.log.info('connection-refused', { client: this.#address, sqlstate, message })
    }
    messages.writeError(this.#outbox.writer, 'FATAL', error)
    this.#finish()
  }

  /** Sends what is left and closes. */
  #finish(): void {
    this.#outbox.release()
    this.#outbox.flush()
    this.#socket.end()
    this.#gone()
    const socket = this.#socket
    this.#timer = this.#context.io.tasks.after(lastWordsMs, () => socket.destroy())
  }

  /** The connection is over, whoever ended it. */
  #gone(): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#relay?.close()
    this.#timer?.cancel()
    this.#outbox.close()
    if (this.#busy) this.#session?.cancel()
    else this.#closeSession()
    this.#context.closed(this)
  }

  #closeSession(): void {
    const session = this.#session
    this.#session = undefined
    try {
      session?.close()
    } catch (error) {
      this.#context.io.log.error('session-close-failed', { stack: messages.stackOf(error) })
    }
  }
}
