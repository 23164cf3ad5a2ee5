/** A SQL session whose results are read in pages. Between pages, the statement is a suspended portal. */
import { asDbError, DbError, END, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Tasks } from '../../../io/index.ts'
import type { Portal, RowSink, SqlSession } from '../../../sql/session-api.ts'
import { nulInText } from '../../../sql/types/string/client-text.ts'
import type { ResultPage, TextRow, TransactionStatus } from './protocol.ts'

/** A page ends with the row that crosses this many characters. */
const pageCharacters = 16 * 1024 * 1024
const maxNotices = 100

export class PagedConnection {
  readonly #session: SqlSession
  readonly #tasks: Tasks
  readonly #admission: Promise<void> | undefined
  #portal: Portal | undefined
  #notices: string[] = []
  #running: Promise<unknown> | undefined
  #ended: DbError | undefined

  constructor(session: SqlSession, tasks: Tasks, admission?: Promise<void>) {
    this.#admission = admission?.catch((error: unknown) => this.close(asDbError(error)))
    this.#session = session
    this.#tasks = tasks
    session.events = {
      notice: ({ severity, error }) => {
        if (this.#notices.length < maxNotices) this.#notices.push(`${severity}: ${error.message}`)
      },
      parameter: () => {},
      notification: () => {},
      terminate: (error) => void this.close(error),
    }
  }

  /** Undefined once the connection has ended. */
  get status(): TransactionStatus | undefined {
    return this.#ended === undefined ? this.#session.status : undefined
  }

  get busy(): boolean {
    return this.#running !== undefined
  }

  /** Whether a transaction or an unfinished result may be holding locks. */
  get holdsLocks(): boolean {
    return this.#portal !== undefined || this.status !== 'I'
  }

  /** Runs one statement and returns up to `limit` rows. Discards the rest of the previous result. */
  execute(text: string, values: readonly (string | null)[], limit: number): Promise<ResultPage> {
    return this.#exclusive(async () => {
      await this.#finish()
      const session = this.#session
      const retryable = session.status === 'I'
      for (;;) {
        try {
          if ([text, ...values].some((value) => value?.includes('\0'))) throw nulInText()
          while (session.parse(text) !== END) await this.#settle(WAIT, session)
          this.#portal = this.#bind(text, values)
          return await this.#page(limit)
        } catch (error) {
          this.#closePortal()
          if (!retryable || !session.repeat(error)) throw error
          await this.#settle(WAIT, session)
        }
      }
    })
  }

  /** Runs COPY … FROM STDIN with the bytes of `source`. */
  copyIn(text: string, source: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#exclusive(async () => {
      while (this.#session.parse(text) !== END) await this.#settle(WAIT, this.#session)
      const portal = (this.#portal = this.#bind(text, []))
      const drive = async (first: Step, next: () => Step): Promise<void> => {
        for (let step = first; step !== END; step = next()) await this.#settle(step, portal)
      }
      for await (const chunk of source) await drive(portal.copyIn(chunk), () => portal.copyIn(new Uint8Array(0)))
      await drive(portal.copyDone(), () => portal.copyDone())
      const run = (): Step => portal.run({ row: () => true, copyOut: () => true }, 0)
      await drive(run(), run)
      await this.#finish()
    })
  }

  /** Returns the next rows of the current result. */
  next(limit: number): Promise<ResultPage> {
    if (this.#ended === undefined && this.#portal === undefined)
      return Promise.reject(new DbError('invalid_cursor_state', 'the connection has no unfinished result'))
    return this.#exclusive(() => this.#page(limit))
  }

  /** Discards the rest of the current result, which releases its locks. */
  discard(): Promise<void> {
    return this.#exclusive(() => this.#finish())
  }

  cancel(): void {
    if (this.busy) this.#session.cancel()
  }

  /** Cancels the running statement and rolls back. */
  async close(reason = new DbError('connection_does_not_exist', 'the connection is closed')): Promise<void> {
    if (this.#ended !== undefined) return
    this.#ended = reason
    // The session's own statement may be the caller.
    await this.#tasks.yield()
    this.cancel()
    await this.#running?.catch(() => {})
    this.#closePortal()
    this.#session.close()
  }

  async #exclusive<T>(work: () => Promise<T>): Promise<T> {
    if (this.#admission !== undefined) await this.#admission
    if (this.#ended !== undefined) throw this.#ended
    if (this.busy) throw new DbError('object_in_use', 'the connection is running another statement')
    this.#session.task.resume()
    const running = work().catch(async (error: unknown) => {
      if (this.#ended !== undefined) throw this.#ended
      this.#notices = []
      this.#closePortal()
      this.#session.fail()
      await this.#finish()
      throw asDbError(error)
    })
    this.#running = running
    try {
      return await running
    } finally {
      this.#running = undefined
      this.#session.task.finish()
    }
  }

  #bind(text: string, values: readonly (string | null)[]): Portal {
    const session = this.#session
    const prepared = session.prepare(text, [])
    const types = prepared.parameterTypes
    if (types.length !== values.length)
      throw new DbError('undefined_parameter', `the statement needs ${types.length} parameters, not ${values.length}`)
    const parsed = values.map((value, i) => (value === null ? null : types[i].parse(value, -1, session.types)))
    return session.bind(prepared, parsed)
  }

  async #page(limit: number): Promise<ResultPage> {
    const portal = this.#portal!
    if (portal.copy !== undefined) {
      throw new DbError('feature_not_supported', 'the console does not support COPY', {
        hint: 'Export the result of a SELECT as CSV, or use \\copy in lattice sql.',
      })
    }
    const { types } = this.#session
    const rows: TextRow[] = []
    let characters = 0
    const sink: RowSink = {
      row(registers) {
        const row = portal.fields!.map(({ slot, type }) =>
          registers[slot] === null ? null : type.format(registers[slot], types),
        )
        rows.push(row)
        for (const value of row) characters += value?.length ?? 0
        return characters < pageCharacters
      },
      copyOut: () => true,
    }
    let step = portal.run(sink, limit)
    while (step !== END && step !== ROW && rows.length < limit && characters < pageCharacters) {
      await this.#settle(step, portal)
      step = portal.run(sink, limit - rows.length)
    }
    const columns = (portal.fields ?? []).map(({ name, type }) => ({ name, type: type.oid }))
    const tag = step === END ? portal.tag : undefined
    if (step === END) await this.#finish()
    return { columns, rows, tag, notices: this.#notices.splice(0), status: this.#session.status }
  }

  /** Ends the statement, and with it an implicit transaction. */
  async #finish(): Promise<void> {
    this.#closePortal()
    for (let step = this.#session.sync(); step !== END; step = this.#session.sync())
      await this.#settle(step, this.#session)
  }

  #closePortal(): void {
    this.#portal?.close()
    this.#portal = undefined
  }

  async #settle(step: Step, waiter: { ready(): Promise<void> }): Promise<void> {
    const { task } = this.#session
    await (step === WAIT ? task.wait(waiter.ready()) : task.yield())
    if (this.#ended !== undefined) throw this.#ended
  }
}
