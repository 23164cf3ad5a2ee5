/**
 * A session of a database in this process. The driver of its steps: END is the end, WAIT awaits, YIELD gives the loop a
 * turn.
 *
 * Not here: values' meaning (values.ts), opening the database (open.ts).
 */

import { asDbError, DbError, END, ROW, type Step, TextCache, WAIT, YIELD } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import {
  type Field,
  type Portal,
  type Prepared,
  type RowSink,
  type SqlDatabase,
  type SqlSession,
  settingReport,
  shortText,
} from '../../sql/session-api.ts'
import { nulInText } from '../../sql/types/string/client-text.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { presentType } from '../../sql/types/user-types.ts'
import type { FieldInfo, Message } from '../client.ts'
import { RowMaker } from '../values/rows.ts'
import { formatValue, parserOf } from '../values/values.ts'
import { type Channel, type ChannelCopyIn, type ChannelCursor, isStale, type StatementResult } from './channel.ts'

/** COPY output collected before it is handed out; bytes. */
const copyBytes = 64 * 1024

const nothing = new Uint8Array(0)

/** The boolean, number and string types whose values are JavaScript's own. */
const sharedTypes = new Set([16, 20, 21, 23, 26, 700, 701, 25, 1043, 19, 705])
const asItIs = (value: Value): unknown => value

function fieldInfo(field: Field): FieldInfo {
  return {
    name: field.name,
    tableID: field.tableOid,
    columnID: field.columnNumber,
    dataTypeID: field.type.oid,
    dataTypeSize: field.type.length,
    dataTypeModifier: field.typmod,
  }
}

/** Takes rows out of registers as the caller wants them. */
class RowCollector implements RowSink {
  rows: any[] = []
  readonly copied: Uint8Array[] = []
  #copiedBytes = 0
  readonly fields: FieldInfo[]
  readonly #maker: RowMaker
  readonly #columns: { slot: number; read: (value: Value) => unknown }[]

  constructor(fields: readonly Field[], session: SqlSession, arrays: boolean | 'text') {
    this.fields = fields.map(fieldInfo)
    this.#maker = new RowMaker(this.fields, arrays ? 'arrays' : 'objects')
    this.#columns = fields.map(({ slot, type }) => ({
      slot,
      read: arrays === 'text' ? (value: Value) => type.format(value, session.types) : reader(type, session),
    }))
  }

  row(registers: readonly Value[]): boolean {
    const columns = this.#columns
    const values = new Array<unknown>(columns.length)
    for (let i = 0; i < columns.length; i++) {
      const value = registers[columns[i].slot]
      values[i] = value === null ? null : columns[i].read(value)
    }
    this.rows.push(this.#maker.make(values))
    return true
  }

  copyOut(bytes: Uint8Array): boolean {
    this.copied.push(Uint8Array.from(bytes))
    this.#copiedBytes += bytes.length
    return this.#copiedBytes < copyBytes
  }

  result(portal: Portal): StatementResult {
    return { rows: this.rows, fields: this.fields, tag: portal.tag, returnsRows: portal.fields !== undefined }
  }

  takeCopied(): Uint8Array[] {
    this.#copiedBytes = 0
    return this.copied.splice(0)
  }
}

/** What JavaScript shares with a type goes as it is; the rest through the text form, so that both clients agree. */
function reader(type: Type, session: SqlSession): (value: Value) => unknown {
  let base = type
  while (base.kind === 'd') base = session.types.types.type(base.base)
  if (sharedTypes.has(base.oid)) return asItIs
  if (base.oid === 17) return (value: Uint8Array) => Buffer.from(value)
  const parse = parserOf(base.oid)
  return (value) => parse(type.format(value, session.types))
}

export class EmbeddedChannel implements Channel {
  readonly #io: Io
  readonly #session: SqlSession
  readonly #prepared = new TextCache<Prepared>(200, 500_000)
  readonly hiddenSettings = new Set<string>()
  broken = false
  /** Why the session is over. */
  #reason: DbError | undefined
  /** What a statement has waited for last. */
  #wait: Promise<void> | undefined
  onMessage: (message: Message) => void = () => {}
  onBroken: (error: Error) => void = () => {}

  constructor(
    io: Io,
    database: Pick<SqlDatabase, 'connect'>,
    user: string,
    databaseName: string,
    applicationName: string,
  ) {
    if (io.guest?.failure !== undefined) throw io.guest.failure
    this.#io = io
    this.#session = database.connect({
      user,
      database: databaseName,
      parameters: new Map([['application_name', applicationName]]),
      client: '',
    })
    this.#session.events = {
      notice: () => {},
      parameter: (name, value) => void (name === settingReport && this.hiddenSettings.add(value)),
      notification: (processId, channel, payload) => this.onMessage({ processId, channel, payload }),
      terminate: (error) => {
        if (this.broken) return
        this.broken = true
        this.#reason = error
        // Perhaps a statement of its own asks for that.
        void io.tasks.yield().then(() => this.#end())
        this.onBroken(error)
      },
    }
  }

  get status(): 'I' | 'T' | 'E' {
    return this.#session.status
  }

  get processId(): number {
    return this.#session.processId
  }

  /** Awaits what a step says. */
  async #settle(step: Step, ready: () => Promise<void>): Promise<void> {
    if (step === WAIT) {
      this.#wait = this.#io.guest?.during(ready()) ?? ready()
      await this.#session.task.wait(this.#wait)
    } else if (step !== END && step !== ROW) await this.#session.task.yield()
    this.#requireLive()
  }

  /** Raises what has ended the session. */
  #requireLive(): void {
    const reason = this.#io.guest?.failure ?? this.#reason
    if (reason !== undefined) throw reason
  }

  #step(portal: Portal, sink: RowSink, maxRows: number): Step {
    this.#requireLive()
    this.#session.task.resume()
    const step = portal.run(sink, maxRows)
    this.#session.task.suspend()
    return step
  }

  /** Runs a portal to its end, or to its row limit. */
  async #run(portal: Portal, sink: RowSink, maxRows: number, first = this.#step(portal, sink, maxRows)): Promise<Step> {
    for (let step = first; ; step = this.#step(portal, sink, maxRows)) {
      if (step === END || step === ROW) return step
      await this.#settle(step, () => portal.ready())
    }
  }

  #syncStep(): Step {
    this.#requireLive()
    const step = this.#session.sync()
    if (step === END) this.#session.task.finish()
    return step
  }

  async #sync(first = this.#syncStep()): Promise<void> {
    for (let step = first; step !== END; step = this.#syncStep()) await this.#settle(step, () => this.#session.ready())
  }

  /**
   * Whatever fails aborts what the session was doing, as the protocol does. A body that is a single statement is run again
   * when the session can repeat it.
   */
  async #guarded<T>(body: () => T | Promise<T>, single = false): Promise<T> {
    if (this.broken) throw this.#io.guest?.failure ?? new DbError('connection_does_not_exist', 'the session is closed')
    const repeats = single && this.status === 'I'
    for (let waits = false; ;) {
      try {
        if (waits || this.#session.admit() === WAIT) await this.#settle(WAIT, () => this.#session.ready())
        this.#session.task.resume()
        this.#session.syncFollows = repeats
        const running = body()
        const result = running instanceof Promise ? await running : running
        const step = this.#syncStep()
        if (step !== END) await this.#sync(step)
        // A transaction's statements skip admission, and awaiting them runs only microtasks.
        if (this.status !== 'I' && this.#io.scheduler.isOverloaded) await this.#io.tasks.yield()
        return result
      } catch (error) {
        if (this.#io.guest?.failure !== undefined) throw this.#io.guest.failure
        waits = repeats && this.#session.repeat(error)
        if (waits) continue
        this.#session.fail()
        await this.#sync()
        throw asDbError(error)
      }
    }
  }

  /** Whether `#parsed` must be awaited before `#bind`. A long text is not parsed again for that. */
  #waitsToBind(text: string): boolean {
    if (text.length > shortText && this.#prepared.get(text) !== undefined) return false
    return this.#waits(text)
  }

  /** Long texts are parsed beside the loop, and queries wait for DDL on their tables. */
  #waits(text: string): boolean {
    this.#requireLive()
    return this.#session.parse(text) !== END
  }

  async #parsed(text: string): Promise<void> {
    do await this.#settle(WAIT, () => this.#session.ready())
    while (this.#waits(text))
  }

  #prepare(text: string): Prepared {
    const known = this.#prepared.use(text)
    if (known !== undefined) return known
    const made = this.#session.prepare(text, [])
    this.#prepared.set(text, made)
    return made
  }

  #bind(text: string, values: readonly unknown[]): Portal {
    this.#requireLive()
    try {
      return this.#bindTo(this.#prepare(text), values)
    } catch (error) {
      // Its columns have changed, and nobody was told of the old ones.
      if (!isStale(error) || !this.#prepared.delete(text)) throw error
      return this.#bindTo(this.#prepare(text), values)
    }
  }

  #bindTo(prepared: Prepared, values: readonly unknown[]): Portal {
    const types = prepared.parameterTypes
    if (values.length !== types.length) {
      throw new DbError(
        'protocol_violation',
        `bind message supplies ${values.length} parameters, but prepared statement "" requires ${types.length}`,
      )
    }
    return this.#session.bind(
      prepared,
      values.map((value, i) => this.#value(value, presentType(types[i], this.#session.types))),
    )
  }

  #value(value: unknown, type: Type): Value {
    const formatted = formatValue(value, type.oid)
    if (formatted === null) {
      if (type.kind === 'd') this.#session.types.checkDomain?.(type.oid, null)
      return null
    }
    if (typeof formatted !== 'string') return type.decode(formatted, 0, formatted.length, this.#session.types)
    if (formatted.includes('\0')) throw nulInText()
    return type.parse(formatted, -1, this.#session.types)
  }

  #collector(portal: Portal, arrays: boolean | 'text'): RowCollector {
    return new RowCollector(portal.fields ?? [], this.#session, arrays)
  }

  query(text: string, values: readonly unknown[], arrays: boolean | 'text'): Promise<StatementResult> {
    const run = (): StatementResult | Promise<StatementResult> => this.#collect(this.#bind(text, values), arrays)
    return this.#guarded(() => (this.#waitsToBind(text) ? this.#parsed(text).then(run) : run()), true)
  }

  /** Runs and closes a portal. Returns a promise only if it has to wait or yield. */
  #collect(portal: Portal, arrays: boolean | 'text'): StatementResult | Promise<StatementResult> {
    let rest: Promise<Step> | undefined
    try {
      if (portal.copy?.direction === 'in') portal.copyFail('use copyIn for COPY FROM STDIN')
      const collector = this.#collector(portal, arrays)
      const step = this.#step(portal, collector, 0)
      if (step === END) return collector.result(portal)
      rest = this.#run(portal, collector, 0, step)
      return rest.then(() => collector.result(portal)).finally(() => portal.close())
    } finally {
      if (rest === undefined) portal.close()
    }
  }

  script(text: string): Promise<StatementResult[]> {
    return this.#guarded(async () => {
      if (this.#waits(text)) await this.#parsed(text)
      const script = this.#session.script(text)
      const results: StatementResult[] = []
      for (let portal = script.next(); portal !== undefined; portal = script.next()) {
        results.push(await this.#collect(portal, false))
        if (this.#session.task.isSpent()) await this.#settle(YIELD, () => this.#session.ready())
      }
      return results
    })
  }

  describe(text: string): Promise<FieldInfo[]> {
    return this.#guarded(async () => {
      if (this.#waits(text)) await this.#parsed(text)
      return (this.#session.prepare(text, []).fields ?? []).map(fieldInfo)
    })
  }

  parameterTypes(text: string): Promise<readonly number[]> {
    return this.#guarded(async () => {
      if (this.#waitsToBind(text)) await this.#parsed(text)
      return this.#prepare(text).parameterTypes.map(({ oid }) => oid)
    })
  }

  async cursor(text: string, values: readonly unknown[], arrays: boolean): Promise<ChannelCursor> {
    let portal: Portal | undefined
    let collector: RowCollector | undefined
    let over = false
    const fail = async (error: unknown) => {
      over = true
      this.#session.fail()
      await this.#sync()
      throw asDbError(error)
    }
    return {
      detached: this.status === 'T',
      next: async (count) => {
        if (over) return []
        try {
          if (portal === undefined && this.#waitsToBind(text)) await this.#parsed(text)
          portal ??= this.#bind(text, values)
          collector ??= this.#collector(portal, arrays)
          if ((await this.#run(portal, collector, count)) === END) over = true
        } catch (error) {
          return fail(error)
        }
        const rows = collector.rows
        collector.rows = []
        return rows
      },
      close: async () => {
        portal?.close()
        await this.#sync().catch(fail)
      },
    }
  }

  async #copy(text: string, direction: 'in' | 'out'): Promise<Portal> {
    const portal = this.#bind(text, [])
    if (portal.copy?.direction === direction) return portal
    portal.close()
    throw new DbError(
      'wrong_object_type',
      `the statement is not COPY ${direction === 'in' ? 'FROM STDIN' : 'TO STDOUT'}`,
    )
  }

  /** Starts a COPY; an error ends the implicit transaction as always. */
  async #startCopy(text: string, direction: 'in' | 'out'): Promise<Portal> {
    try {
      return await this.#copy(text, direction)
    } catch (error) {
      this.#session.fail()
      await this.#sync()
      throw asDbError(error)
    }
  }

  async copyIn(text: string): Promise<ChannelCopyIn> {
    const portal = await this.#startCopy(text, 'in')
    const feed = async (take: () => Step) => {
      this.#session.task.resume()
      for (let step = take(); step !== END; step = portal.copyIn(nothing)) {
        await this.#settle(step, () => portal.ready())
      }
      this.#session.task.suspend()
    }
    let over = false
    const guarded = async <T>(body: () => Promise<T>): Promise<T> => {
      try {
        this.#requireLive()
        return await body()
      } catch (error) {
        over = true
        portal.close()
        this.#session.fail()
        await this.#sync()
        throw asDbError(error)
      }
    }
    return {
      write: (chunk) => guarded(() => feed(() => portal.copyIn(chunk))),
      finish: () =>
        guarded(async () => {
          for (let step = portal.copyDone(); step !== END; step = portal.copyDone()) {
            await this.#settle(step, () => portal.ready())
          }
          await this.#run(portal, new RowCollector([], this.#session, false), 0)
          await this.#sync()
          over = true
          return portal.tag
        }),
      abort: async (reason) => {
        if (!over) await guarded(async () => portal.copyFail(reason)).catch(() => {})
      },
    }
  }

  async copyOut(text: string): Promise<ChannelCursor> {
    const portal = await this.#startCopy(text, 'out')
    const collector = new RowCollector([], this.#session, false)
    let over = false
    return {
      detached: false,
      next: async () => {
        while (!over && collector.copied.length === 0) {
          try {
            const step = portal.run(collector, 0)
            if (step === END) over = true
            else await this.#settle(step, () => portal.ready())
          } catch (error) {
            over = true
            this.#session.fail()
            throw asDbError(error)
          }
        }
        this.#session.task.suspend()
        return collector.takeCopied()
      },
      close: async () => {
        portal.close()
        await this.#sync()
      },
    }
  }

  cancel(): void {
    this.#session.cancel()
  }

  async close(): Promise<void> {
    if (this.broken) return
    this.broken = true
    this.#reason = new DbError('connection_does_not_exist', 'the session is closed')
    await this.#end()
  }

  /** A commit on its way to the log cannot be taken back, and is waited for; other waits are cancelled. */
  async #end(): Promise<void> {
    if (this.#io.guest?.failure !== undefined) return
    this.#session.cancel()
    await this.#wait?.catch(() => {})
    this.#session.task.finish()
    this.#session.close()
  }
}
