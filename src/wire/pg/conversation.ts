/**
 * The conversation after authentication: a client's messages in, a session driven, answers into the outbox.
 *
 * It is one step machine without a promise. `handle` takes a message and answers END when it is dealt with, WAIT or
 * YIELD when `resume` must be called again (after `ready()`, or after a turn of the loop). What is under way stands in
 * `#doing`; everything that a prepared statement's Bind, Execute and Sync need is done in straight calls.
 *
 *   handle ──► nothing under way ──► reading │ script │ execute │ sync │ copying │ feeding │ copyEnd
 *                   ▲                                │ error: ErrorResponse, session.fail(),
 *                   └────────────────────────────────┘        extended: skip to Sync; simple: sync at once
 *
 * The answer to the only statement between two Syncs is held until it is certain: what got in its way is no error when the
 * session can repeat it.
 *
 * Source: PostgreSQL manual, "Message Flow".
 *
 * Not here: the socket, startup and authentication (connection.ts), what a statement does (the session).
 */
import {
  asDbError,
  type DbError,
  END,
  DbError as Failure,
  knobs,
  ROW,
  requireMemory,
  type Step,
  WAIT,
  YIELD,
} from '../../base/index.ts'
import type { Log } from '../../io/index.ts'
import { resumeFunction, resumeReport } from '../../sql/ports/failover-protocol.ts'
import {
  type CopyStream,
  drainReport,
  mostUnread,
  type Notice,
  type Portal,
  type Prepared,
  type RowSink,
  type Script,
  type SessionEvents,
  type SqlSession,
  tooManyUnread,
} from '../../sql/session-api.ts'
import type { Value } from '../../sql/types/type.ts'
import { BodyReader } from './body.ts'
import { fatal, noFunctionCalls, noPortal, noStatement, Shutdown, shutdown } from './conversation-errors.ts'
import type { FrameReader } from './frames.ts'
import type { Outbox } from './outbox.ts'
import { readFormats, readParameters } from './parameters.ts'
import { noFormats, PortalFormats } from './portal-formats.ts'
import { backend, frontend } from './protocol.ts'
import { type RowShape, RowShapes } from './rows.ts'
import * as messages from './server-messages.ts'

const idle = 0
const script = 1
const execute = 2
const sync = 3
/** Between CopyInResponse and CopyDone: the client talks. */
const copying = 4
/** The session takes in a CopyData. */
const feeding = 5
const copyEnd = 6
/** A long text is being parsed; `#afterReading` goes on with it. */
const reading = 7
/** The session waits before the statement is run again. */
const repeating = 8
/** COPY BOTH: the portal's stream sends by itself while the client's messages are handled. */
const streaming = 9
/** The request waits for the session, as for admission; `#afterReading` goes on with it. */
const queued = 10

const noBytes = new Uint8Array(0)

/** A Bind message. */
interface Binding {
  readonly name: string
  readonly prepared: Prepared
  readonly values: readonly Value[]
  readonly formats: readonly number[]
}

const startsWork = (type: number): boolean =>
  type === frontend.parse || type === frontend.bind || type === frontend.query

export class Conversation implements RowSink, SessionEvents {
  readonly #session: SqlSession
  readonly #outbox: Outbox
  readonly #log: Log
  readonly #body = new BodyReader()
  readonly #shapes: RowShapes
  readonly #formats = new PortalFormats()

  #doing = idle
  /** The message under way belongs to the extended protocol: after an error all is skipped up to Sync. */
  #extended = false
  #skipping = false
  #text = ''
  #afterReading: (() => Step) | undefined
  #script: Script | undefined
  #statements = 0
  #portal: Portal | undefined
  #shape: RowShape | undefined
  /** How many rows the running portal may send still, 0: all. */
  #maxRows = 0
  /** The last Bind since Sync. */
  #binding: Binding | undefined
  /** Execute messages since Sync. */
  #executed = 0
  /** Sync came before the statement was to be repeated. */
  #syncDue = false
  /** Where the row that is being written starts in the outbox, else -1. */
  #rowStart = -1
  #ended = false
  #draining: 'patient' | 'announced' | 'interrupting' | undefined
  /** Output that the client is entitled to see now, as PostgreSQL would send it. */
  #flushDue = false
  /** Statements begun since the start; a metric. */
  statements = 0
  /** Called when something is to be sent while no message is being handled. */
  onIdleOutput: () => void = () => {}
  /** Sees each error first. It returns the error to report, or undefined to drop the request without a response. */
  divert: ((thrown: unknown) => unknown) | undefined
  /** True from ReadyForQuery to the next message. */
  isReady = true

  constructor(session: SqlSession, outbox: Outbox, log: Log) {
    this.#session = session
    this.#outbox = outbox
    this.#log = log
    this.#shapes = new RowShapes(session.types.types)
    session.events = this
    // A long value is copied once more on its way into the row. Only a row can be cut off by an error.
    outbox.writer.admit = (bytes) => {
      if (this.#rowStart >= 0) requireMemory(session.memory, 2 * bytes)
    }
  }

  /** Tells the session's settings and key, and that it is ready. */
  greet(): void {
    const out = this.#outbox.writer
    for (const [name, value] of this.#session.reported()) messages.writeParameterStatus(out, name, value)
    this.#session.reportChanges?.(this.#report)
    for (const warning of this.#session.startupWarnings ?? []) messages.writeNotice(out, 'WARNING', warning)
    messages.writeBackendKey(out, this.#session.processId, this.#session.secretKey)
    messages.writeReady(out, this.#session.status)
  }

  readonly #report = (name: string, value: string): void =>
    messages.writeParameterStatus(this.#outbox.writer, name, value)

  /** True after Terminate or a fatal error: flush and close. */
  get ended(): boolean {
    return this.#ended
  }

  /** True between statements. */
  get idle(): boolean {
    return this.#doing === idle
  }

  /** True while a Sync ends the implicit transaction. */
  get isCommitting(): boolean {
    return this.#doing === sync
  }

  /** Whether output waits that must not be held back. Asking resets it. */
  takeFlushDue(): boolean {
    const due = this.#flushDue
    this.#flushDue = false
    return due
  }

  /** The node drains: the session ends with 57P01 as soon as it is idle. */
  drain(): void {
    this.#draining ??= 'patient'
    if (this.#doing === streaming) this.terminate(shutdown())
    else if (this.isReady) this.#leaveIfIdle()
  }

  /** The node's grace period is over: the session ends with 57P01 now, or after a commit in flight. */
  interrupt(): void {
    this.#draining = 'interrupting'
    if (this.isReady) this.#leaveIfIdle()
    else if (this.#doing === idle || this.#doing === copying) this.terminate(shutdown())
    else this.#session.cancel(shutdown())
  }

  #leaveIfIdle(): void {
    const { status, mobility } = this.#session
    const isPatient = this.#draining !== 'interrupting'
    if (this.#ended || (isPatient && status !== 'I')) return
    if (!isPatient || mobility !== 'listening') this.#end(shutdown())
    else if (this.#draining !== 'announced') {
      // The client closes this session once its next one listens.
      this.#draining = 'announced'
      this.#report(drainReport, 'move')
      this.onIdleOutput()
    }
  }

  /** What WAIT waits for. */
  ready(): Promise<void> {
    const doing = this.#doing
    return doing === sync || doing === reading || doing === repeating || doing === queued
      ? this.#session.ready()
      : this.#portal!.ready()
  }

  /** Deals with the frame's message. END: done. WAIT, YIELD: `resume` until END. */
  handle(frame: FrameReader): Step {
    const isFirst = this.isReady
    this.isReady = false
    try {
      if (frame.oversized !== undefined) return this.#rejectOversized(frame.type, frame.oversized)
      if (isFirst && startsWork(frame.type) && this.#session.admit() === WAIT) return this.#queue(frame)
      if (this.#doing === streaming) return this.#duringStream(frame)
      return this.#doing === copying ? this.#duringCopy(frame) : this.#dispatch(frame)
    } catch (error) {
      return this.#failed(error)
    }
  }

  #queue(frame: FrameReader): Step {
    this.#doing = queued
    this.#extended = frame.type !== frontend.query
    this.#afterReading = () => this.#dispatch(frame)
    return WAIT
  }

  /** Goes on with what `handle` left under way. */
  resume(): Step {
    try {
      switch (this.#doing) {
        case queued:
          return this.#continue()
        case reading:
          return this.#read()
        case script:
          return this.#runScript()
        case execute:
          return this.#runPortal()
        case sync:
          return this.#finishSync()
        case repeating:
          return this.#repeat()
        case feeding:
          return this.#feed(noBytes)
        case copyEnd:
          return this.#endCopy()
        default:
          return END
      }
    } catch (error) {
      return this.#failed(error)
    }
  }

  /** An error that came out of `ready()`. */
  interrupted(error: unknown): Step {
    return this.#failed(error)
  }

  /** Fails the statement and keeps the connection: libpq drops the error if the server closes while it is sending. */
  #rejectOversized(type: number, error: DbError): Step {
    if (this.#doing !== copying) {
      if (this.#skipping || type === frontend.copyData) return END
      this.#extended = type !== frontend.query && type !== frontend.functionCall
    }
    return this.#failed(error)
  }

  #dispatch(frame: FrameReader): Step {
    const type = frame.type
    if (type === frontend.terminate) {
      this.#ended = true
      return END
    }
    if (type !== frontend.sync) {
      if (this.#skipping) return END
      // The client may be told by now what was held.
      this.#outbox.release()
    }
    const body = this.#body
    body.open(frame)
    // Sync commits the statement that was running.
    if (this.#draining === 'interrupting' && type !== frontend.sync) {
      this.#end(shutdown())
      return END
    }
    switch (type) {
      case frontend.bind:
        this.#extended = true
        return this.#bind(body)
      case frontend.execute:
        this.#extended = true
        this.#session.syncFollows = frame.nextType === frontend.sync
        return this.#execute(body)
      case frontend.sync:
        this.#extended = false
        this.#skipping = false
        this.#doing = sync
        return this.#finishSync()
      case frontend.query:
        this.#extended = false
        return this.#query(body)
      case frontend.parse:
        this.#extended = true
        return this.#parse(body)
      case frontend.describe:
        this.#extended = true
        return this.#describe(body)
      case frontend.close:
        this.#extended = true
        return this.#close(body)
      case frontend.flush:
        this.#flushDue = true
        return END
      case frontend.copyData:
      case frontend.copyDone:
      case frontend.copyFail:
        // A COPY that failed leaves these behind; the client could not know yet.
        return END
      case frontend.functionCall:
        this.#extended = false
        return this.#callFunction(body)
      default:
        this.#end(new Failure('protocol_violation', `invalid frontend message type ${type}`))
        return END
    }
  }

  #callFunction(body: BodyReader): Step {
    const isResumption = body.end - body.at > 4 && body.u32() === resumeFunction
    const call = (isResumption ? this.#session.resume?.(body.cstring()) : undefined) ?? noFunctionCalls()
    const advance = (): Step => {
      const next = call.next()
      this.#doing = next.done ? sync : queued
      this.#afterReading = next.done ? undefined : advance
      if (!next.done) return WAIT
      this.#report(resumeReport, next.value)
      return this.#finishSync()
    }
    return advance()
  }

  #query(body: BodyReader): Step {
    const text = body.cstring()
    body.finish()
    this.statements++
    this.#binding = undefined
    if (this.#session.status === 'I') this.#outbox.hold()
    return this.#ask(text)
  }

  #ask(text: string): Step {
    this.#text = text
    if (this.#session.parse(text) !== END) return this.#await(text, () => this.#startScript(text))
    return this.#startScript(text)
  }

  #startScript(text: string): Step {
    this.#doing = script
    this.#statements = 0
    this.#maxRows = 0
    this.#formats.clear()
    this.#dropUnnamed()
    this.#script = this.#session.script(text)
    return this.#runScript()
  }

  #await(text: string, then: () => Step): Step {
    this.#doing = reading
    this.#text = text
    this.#afterReading = then
    return WAIT
  }

  #read(): Step {
    const step = this.#session.parse(this.#text)
    if (step !== END) return step
    return this.#continue()
  }

  #continue(): Step {
    const then = this.#afterReading!
    this.#afterReading = undefined
    this.#doing = idle
    return this.#ended ? END : then()
  }

  /** A simple query does away with the unnamed statement and portal. */
  #dropUnnamed(): void {
    const { statements, portals } = this.#session
    if (statements.size > 0) statements.delete('')
    portals.get('')?.close()
    portals.delete('')
  }

  #runScript(): Step {
    for (;;) {
      if (this.#portal === undefined) {
        const portal = this.#script!.next()
        if (portal === undefined) break
        if (++this.#statements > 1) this.#outbox.release()
        this.#portal = portal
        this.#shape = portal.fields && this.#shapes.of(portal.fields, noFormats)
        if (this.#shape !== undefined) this.#outbox.writer.raw(this.#shape.description)
        if (this.#beginCopy(portal)) return END
      }
      const step = this.#portal.run(this, 0)
      if (step === END && this.#portal.stream !== undefined) return this.#beginStream(this.#portal.stream)
      if (step === ROW) continue
      if (step !== END) return step
      this.#complete()
      if (this.#statements > 1 && this.#session.task.isSpent()) return YIELD
    }
    if (this.#statements === 0) this.#outbox.writer.raw(messages.emptyQueryResponse)
    this.#script = undefined
    this.#doing = sync
    return this.#finishSync()
  }

  /** The portal of a script is through. */
  #complete(): void {
    const portal = this.#portal!
    this.#portal = undefined
    this.#tag(portal)
    portal.close()
  }

  #tag(portal: Portal): void {
    const out = this.#outbox.writer
    if (portal.copy?.direction === 'out') out.raw(messages.copyDoneMessage)
    if (portal.tag === '') out.raw(messages.emptyQueryResponse)
    else messages.writeCommandComplete(out, portal.tag)
  }

  #parse(body: BodyReader): Step {
    const name = body.cstring()
    const text = body.cstring()
    const count = body.u16()
    const types = new Array<number>(count)
    for (let i = 0; i < count; i++) types[i] = body.u32()
    body.finish()
    const session = this.#session
    if (name !== '' && session.statements.has(name)) {
      throw new Failure('duplicate_prepared_statement', `prepared statement "${name}" already exists`)
    }
    if (name === '') session.statements.delete('')
    if (session.parse(text) !== END) return this.#await(text, () => this.#prepare(name, text, types))
    return this.#prepare(name, text, types)
  }

  #prepare(name: string, text: string, types: readonly number[]): Step {
    const session = this.#session
    session.statements.set(name, session.prepare(text, types, name === ''))
    this.#outbox.writer.raw(messages.parseComplete)
    return END
  }

  #bind(body: BodyReader): Step {
    const session = this.#session
    const portalName = body.name()
    const name = body.name()
    const prepared = session.statements.get(name) ?? noStatement(name)
    const values = readParameters(body, name, prepared, session.types)
    const formats = readFormats(body)
    body.finish()
    const old = session.portals.get(portalName)
    if (old !== undefined) {
      if (portalName !== '') throw new Failure('duplicate_cursor', `cursor "${portalName}" already exists`)
      old.close()
    }
    this.#open({ name: portalName, prepared, values, formats })
    this.#outbox.writer.raw(messages.bindComplete)
    return END
  }

  #open(binding: Binding): void {
    const { name, prepared, values, formats } = binding
    const portal = this.#session.bind(prepared, values)
    if (formats.length > 1 && formats.length !== (portal.fields?.length ?? 0)) {
      throw new Failure(
        'protocol_violation',
        `bind message has ${formats.length} result formats but query has ${portal.fields?.length ?? 0} columns`,
      )
    }
    this.#session.portals.set(name, portal)
    this.#formats.bound(name, portal, formats)
    this.#binding = binding
  }

  #describe(body: BodyReader): Step {
    const kind = body.u8()
    const name = body.name()
    body.finish()
    const out = this.#outbox.writer
    let fields: Portal['fields']
    let formats = noFormats
    if (kind === 0x53) {
      const prepared = this.#session.statements.get(name) ?? noStatement(name)
      messages.writeParameterDescription(out, prepared.parameterTypes)
      fields = prepared.fields
    } else if (kind === 0x50) {
      const portal = this.#session.portals.get(name) ?? noPortal(name)
      fields = portal.fields
      formats = this.#formats.of(name, portal)
    } else throw new Failure('protocol_violation', `invalid DESCRIBE message subtype ${kind}`)
    out.raw(fields === undefined ? messages.noData : this.#shapes.of(fields, formats).description)
    return END
  }

  #execute(body: BodyReader): Step {
    const name = body.name()
    const maxRows = body.i32()
    body.finish()
    this.statements++
    this.#maxRows = maxRows > 0 ? maxRows : 0
    if (this.#executed++ === 0 && this.#binding?.name === name && this.#session.status === 'I') this.#outbox.hold()
    return this.#run(name)
  }

  #run(name: string): Step {
    const portal = this.#session.portals.get(name) ?? noPortal(name)
    this.#portal = portal
    this.#shape = portal.fields && this.#shapes.of(portal.fields, this.#formats.of(name, portal))
    this.#doing = execute
    if (portal.copy !== undefined && this.#beginCopy(portal)) return END
    return this.#runPortal()
  }

  #runPortal(): Step {
    const step = this.#portal!.run(this, this.#maxRows)
    if (step === END) this.#tag(this.#portal!)
    else if (step === ROW) this.#outbox.writer.raw(messages.portalSuspended)
    else return step
    this.#portal = undefined
    this.#doing = this.#syncDue ? sync : idle
    return this.#syncDue ? this.#finishSync() : END
  }

  #close(body: BodyReader): Step {
    const kind = body.u8()
    const name = body.name()
    body.finish()
    if (kind === 0x53) this.#session.statements.delete(name)
    else if (kind === 0x50) {
      this.#session.portals.get(name)?.close()
      this.#session.portals.delete(name)
      this.#formats.closed(name)
    } else throw new Failure('protocol_violation', `invalid CLOSE message subtype ${kind}`)
    this.#outbox.writer.raw(messages.closeComplete)
    return END
  }

  #finishSync(): Step {
    const step = this.#session.sync()
    if (step !== END) return step
    this.#endRequest()
    const status = this.#session.status
    if (status === 'I') this.#formats.clear()
    this.#session.reportChanges?.(this.#report)
    messages.writeReady(this.#outbox.writer, status)
    this.#flushDue = true
    if (this.#draining !== undefined) this.#leaveIfIdle()
    return END
  }

  #endRequest(): void {
    this.#doing = idle
    this.#outbox.release()
    this.#body.close()
    // The next request of a pipeline starts as a short one.
    this.#session.task.usedMicros = 0
    this.#text = ''
    this.#binding = undefined
    this.#executed = 0
    this.#syncDue = false
    this.isReady = true
  }

  /** Announces a COPY. True when the client speaks next. */
  #beginCopy(portal: Portal): boolean {
    const copy = portal.copy
    if (copy === undefined) return false
    this.#outbox.release()
    messages.writeCopyResponse(this.#outbox.writer, copy.direction, copy.binary, copy.columns)
    if (copy.direction === 'out') return false
    this.#doing = copying
    this.#flushDue = true
    return true
  }

  #duringCopy(frame: FrameReader): Step {
    switch (frame.type) {
      case frontend.copyData:
        this.#doing = feeding
        return this.#feed(frame.buffer.subarray(frame.start, frame.end))
      case frontend.copyDone:
        this.#doing = copyEnd
        return this.#endCopy()
      case frontend.copyFail: {
        this.#body.open(frame)
        const reason = this.#body.cstring()
        this.#portal!.copyFail(reason)
        throw new Failure('query_canceled', `COPY from stdin failed: ${reason}`)
      }
      case frontend.flush:
      case frontend.sync:
        // Drivers that pipeline send them before they know that the statement is a COPY.
        return END
      case frontend.terminate:
        this.#ended = true
        return END
      default: {
        const type = '0x' + frame.type.toString(16).toUpperCase().padStart(2, '0')
        throw new Failure('protocol_violation', `unexpected message type ${type} during COPY from stdin`)
      }
    }
  }

  #beginStream(stream: CopyStream): Step {
    const outbox = this.#outbox
    outbox.release()
    outbox.writer.raw(messages.copyBothResponse)
    this.#doing = streaming
    const flush = (): Promise<void> => {
      outbox.flush()
      return outbox.drained()
    }
    stream.run({ send: (bytes) => void (this.#ended || this.copyOut(bytes)), flush }).catch((error: unknown) => {
      if (this.#portal?.stream !== stream || this.#ended) return
      this.#failed(error)
      this.onIdleOutput()
    })
    return END
  }

  #duringStream(frame: FrameReader): Step {
    if (frame.type === frontend.copyData) this.#portal!.stream!.receive(frame.buffer.subarray(frame.start, frame.end))
    else if (frame.type === frontend.terminate) this.#ended = true
    else if (frame.type === frontend.copyDone) {
      // libpq expects one CommandComplete for the copy and another for the command.
      this.#outbox.writer.raw(messages.copyDoneMessage)
      messages.writeCommandComplete(this.#outbox.writer, 'COPY 0')
      this.#complete()
      this.#doing = script
      return this.#runScript()
    } else throw new Failure('protocol_violation', `unexpected message type ${frame.type} during replication`)
    return END
  }

  #feed(chunk: Uint8Array): Step {
    const step = this.#portal!.copyIn(chunk)
    if (step === END) this.#doing = copying
    return step
  }

  #endCopy(): Step {
    const step = this.#portal!.copyDone()
    if (step !== END) return step
    if (this.#extended) {
      this.#doing = execute
      return this.#runPortal()
    }
    this.#doing = script
    return this.#runScript()
  }

  /** Binds and runs the statement again whose answer was taken back. */
  #repeat(): Step {
    if (this.#binding === undefined) return this.#ask(this.#text)
    this.#open(this.#binding)
    return this.#run(this.#binding.name)
  }

  /** An error reached the conversation: tell it, abort, and go to where the protocol continues. */
  #failed(caught: unknown): Step {
    this.#portal?.close()
    this.#portal = undefined
    this.#script = undefined
    const thrown = this.divert === undefined ? caught : this.divert(caught)
    if (thrown === undefined && this.divert !== undefined) {
      this.#rowStart = -1
      this.#endRequest()
      return END
    }
    if (this.#outbox.holding && this.#session.repeat(thrown)) {
      this.#outbox.takeBack()
      this.#rowStart = -1
      this.#syncDue ||= this.#doing === sync
      this.#doing = repeating
      return WAIT
    }
    this.#outbox.release()
    const error = asDbError(thrown)
    if (error.code === 'internal_error')
      this.#log.error('statement-failed-internally', { stack: messages.stackOf(thrown) })
    const inSync = this.#doing === sync
    // An output function raised in the middle of a row: what is written of it must not go out.
    if (this.#rowStart >= 0) this.#outbox.writer.length = this.#rowStart
    this.#rowStart = -1
    this.#doing = idle
    if (fatal.has(error.code)) {
      this.#end(error)
      return END
    }
    messages.writeError(this.#outbox.writer, 'ERROR', error)
    // Not only at Sync: a client that sent Flush waits, and its Flush is skipped now.
    this.#flushDue = true
    try {
      this.#session.fail()
      if (this.#extended) {
        this.#skipping = true
        return END
      }
      this.#doing = sync
      return this.#finishSync()
    } catch (second) {
      // The session cannot even roll back: it is of no more use.
      this.#doing = idle
      this.#log.error('session-failed', { stack: messages.stackOf(second), inSync })
      this.#end(asDbError(second))
      return END
    }
  }

  #end(error: DbError): void {
    // Without this report, a client takes 57P01 for pg_terminate_backend() and does not resume the session.
    if (error instanceof Shutdown && this.#session.mobility !== undefined)
      this.#report(drainReport, this.isReady ? 'refused' : 'interrupted')
    messages.writeError(this.#outbox.writer, 'FATAL', error)
    this.#ended = true
  }

  // RowSink

  readonly takesSlices = true

  row(registers: readonly Value[]): boolean {
    const outbox = this.#outbox
    if (this.#maxRows > 0) this.#maxRows--
    this.#rowStart = outbox.writer.length
    this.#shape!.write(registers, outbox.writer, this.#session.types)
    // A slow client leaves the row in memory.
    if (outbox.writer.length > knobs.largeMessageBytes) requireMemory(this.#session.memory, outbox.writer.length)
    this.#rowStart = -1
    return outbox.writer.length < knobs.outputFlushBytes || outbox.flush()
  }

  copyOut(bytes: Uint8Array): boolean {
    const outbox = this.#outbox
    const at = messages.begin(outbox.writer, backend.copyData)
    outbox.writer.raw(bytes)
    messages.end(outbox.writer, at)
    return outbox.writer.length < knobs.outputFlushBytes || outbox.flush()
  }

  // SessionEvents

  notice(notice: Notice): void {
    this.#outbox.release()
    messages.writeNotice(this.#outbox.writer, notice.severity, notice.error)
    this.#flushDue = true
    this.#afterEvent()
  }

  parameter(name: string, value: string): void {
    this.#outbox.release()
    messages.writeParameterStatus(this.#outbox.writer, name, value)
    this.#afterEvent()
  }

  notification(processId: number, channel: string, payload: string): void {
    messages.writeNotification(this.#outbox.writer, processId, channel, payload)
    if (this.#outbox.unreadBytes > mostUnread) this.terminate(tooManyUnread())
    else this.#afterEvent()
  }

  terminate(error: DbError): void {
    if (this.#ended) return
    this.#end(error)
    this.onIdleOutput()
  }

  #afterEvent(): void {
    if (this.#doing === idle) this.onIdleOutput()
  }
}
