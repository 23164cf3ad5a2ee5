/**
 * Long texts are parsed by a worker while the session waits and the loop serves others.
 *
 *   session.parse(text)  short: END, and `script` or `prepare` parse it themselves, without a promise
 *                        long:  WAIT … END, and they take the statements that lie ready here
 *
 * A node parses one long text at a time, so that the other workers stay with storage. A statement that is cancelled or
 * out of time does not wait for the worker; its text leaves the queue, or the answer is thrown away.
 *
 * Not here: the job (parse/parse-job.ts).
 */
import { DbError, END, knobs, type Reservations, requireMemory, type Step, WAIT } from '../../../base/index.ts'
import type { Io, Timer } from '../../../io/index.ts'
import { withEscapes } from '../../parse/backslashes.ts'
import { parseJob, statementsOf } from '../../parse/parse-job.ts'
import { longestText, parse as parseText, type RawStatement } from '../../parse/parser.ts'
import { tooManyTerms } from '../../parse/tree-pieces.ts'
import { statementBytes } from '../../parse/tree-size.ts'
import { shortText } from '../../session-api.ts'
import type { CallContext, StatementLifecycle } from '../contexts.ts'

/** A text on its way through the worker. */
class Parse {
  readonly text: string
  statements: RawStatement[] | undefined
  error: unknown
  readonly finished: Promise<void>
  readonly memory: Reservations
  /** The memory that the text needs as a statement. */
  readonly bytes: number
  /** Whether that is too much to stay in a worker. */
  readonly isLarge: boolean
  #finish!: () => void

  constructor(text: string, { memory, database }: CallContext) {
    this.text = text
    this.memory = memory
    this.bytes = text.length > longestText ? 0 : statementBytes(text, database.memory.sessions.limit)
    this.isLarge = this.bytes > database.memory.sessions.limit / 4
    this.finished = new Promise((resolve) => {
      this.#finish = resolve
    })
  }

  get over(): boolean {
    return this.statements !== undefined || this.error !== undefined
  }

  done(statements: RawStatement[]): void {
    if (this.over) return
    this.statements = statements
    this.#finish()
  }

  fail(error: unknown): void {
    if (this.over) return
    this.error = error
    this.#finish()
  }
}

/** A node's long texts, one after the other. */
export class ParseQueue {
  readonly #io: Io
  readonly #waiting: Parse[] = []
  #busy = false

  constructor(io: Io) {
    this.#io = io
  }

  add(parse: Parse): void {
    this.#waiting.push(parse)
    if (!this.#busy) void this.#work()
  }

  async #work(): Promise<void> {
    this.#busy = true
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (next.over) continue
      try {
        next.memory.reserve(next.bytes)
        await this.#parse(next).finally(() => next.memory.release(next.bytes))
      } catch (error) {
        next.fail(error)
      }
    }
    this.#busy = false
  }

  async #parse(parse: Parse): Promise<void> {
    const job = { ...parseJob, endsWorker: parse.isLarge }
    const steps = statementsOf(await this.#io.tasks.cpu(job, parse.text).catch(tooLarge))
    while (!parse.over) {
      const step = steps.next()
      if (step.done) parse.done(step.value)
      else await this.#io.scheduler.pace('parsing')
    }
  }
}

/** The worker did not survive the text, or the job found no memory. */
function tooLarge(cause: unknown): never {
  const lost = cause instanceof Error && /worker thread ended|out of memory/.test(cause.message)
  throw lost ? tooManyTerms(cause) : cause
}

/** What a session has sent to be parsed. */
export class Reading {
  readonly #session: CallContext & StatementLifecycle
  readonly #knows: (text: string) => boolean
  #parse: Parse | undefined
  #timer: Timer | undefined

  /** standard_conforming_strings */
  conforming = true

  /** @param knows whether a text can run without being parsed */
  constructor(session: CallContext & StatementLifecycle, knows: (text: string) => boolean) {
    this.#knows = knows
    this.#session = session
  }

  /** What the client has sent as the grammar reads it. @param warns of escapes in strings that are not marked for them */
  written(text: string, warns = false): string {
    if (this.conforming) return text
    const silent = !warns || this.#session.settings.get('escape_string_warning') === 'off'
    return withEscapes(text, (escaped) => {
      if (!silent) this.#warn(escaped)
    })
  }

  #warn(escaped: string): void {
    const [what, hint] =
      escaped === "'"
        ? ["\\'", "Use '' to write quotes in strings, or use the escape string syntax (E'...')."]
        : escaped === '\\'
          ? ['\\\\', "Use the escape string syntax for backslashes, e.g., E'\\\\'."]
          : ['escape', "Use the escape string syntax for escapes, e.g., E'\\r\\n'."]
    const code = 'nonstandard_use_of_escape_character'
    this.#session.notice(`nonstandard use of ${what} in a string literal`, 'WARNING', { code, hint })
  }

  /** See SqlSession.parse. */
  advance(text: string): Step {
    if (text.length <= shortText) return END
    if (this.#parse?.text !== text && this.#knows(text)) return END
    if (text.length <= knobs.minWorkerParseLength && this.#parse?.text !== text && this.#parsedHere(text)) return END
    const session = this.#session
    if (this.#parse?.text !== text) this.#begin(text)
    const parse = this.#parse!
    if (session.cancelled !== undefined) parse.fail(session.cancelled)
    if (!parse.over) {
      session.blocker = { ready: () => parse.finished }
      return WAIT
    }
    this.#timer?.cancel()
    const error = session.cancelled ?? parse.error
    if (error === undefined) return END
    session.cancelled = undefined
    this.#parse = undefined
    throw error
  }

  /** False when the text is too deep for the loop. What else is wrong with it is raised by whoever takes the statements. */
  #parsedHere(text: string): boolean {
    const parse = new Parse(text, this.#session)
    requireMemory(parse.memory, parse.bytes)
    try {
      parse.done(parseText(text))
      this.#parse = parse
      return true
    } catch (error) {
      return !(error instanceof DbError && error.code === 'statement_too_complex')
    }
  }

  #begin(text: string): void {
    const session = this.#session
    this.abort(new DbError('query_canceled', 'canceling statement'))
    session.timeouts.busy()
    session.cancelled = undefined
    session.latestStatement.note(text)
    this.#timer = session.timeout.start()
    this.#parse = new Parse(text, session)
    session.database.parses.add(this.#parse)
  }

  /** The statements of a text that was parsed here, once. */
  take(text: string): RawStatement[] | undefined {
    const parse = this.#parse
    if (parse === undefined || parse.text !== text) return undefined
    this.#parse = undefined
    return parse.statements
  }

  /** Ends what is under way. */
  abort(error: DbError): void {
    this.#timer?.cancel()
    this.#parse?.fail(error)
  }
}
