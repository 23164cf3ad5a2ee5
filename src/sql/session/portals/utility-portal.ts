/**
 * Portals over commands that are not queries. A command is a generator: it yields WAIT with the session's `blocker`
 * set, and returns its tag and rows.
 */
import { DbError, END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Timer } from '../../../io/index.ts'
import type { Node } from '../../parse/parser.ts'
import type { Field, Portal, RowSink } from '../../session-api.ts'
import { textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Value } from '../../types/type.ts'
import type { CommandContext } from '../contexts.ts'
import type { Variables } from '../modules.ts'
import { StatementTiming } from '../statements/statement-monitor.ts'
import { granted } from '../transaction/table-locks.ts'
import { QueryPortal } from './query-portal.ts'

export interface CommandResult {
  readonly tag: string
  readonly rows?: readonly (readonly Value[])[]
}

export type Command = Generator<Step, CommandResult, void>

/** How a command stands to transactions. */
export type Transactional =
  /** Runs in the session's transaction, like a query. */
  | 'inside'
  /** Handles transactions itself. */
  | 'itself'

export abstract class PlainPortal implements Portal {
  readonly fields: readonly Field[] | undefined = undefined
  readonly copy: Portal['copy'] = undefined
  tag = ''
  abstract run(sink: RowSink, maxRows: number): Step
  /** Reports this execution to the statement monitor. */
  monitor(_text: string): void {}
  ready(): Promise<void> {
    return Promise.resolve()
  }
  copyIn(_chunk: Uint8Array): Step {
    throw new DbError('protocol_violation', 'unexpected copy data')
  }
  copyDone(): Step {
    throw new DbError('protocol_violation', 'unexpected end of copy')
  }
  copyFail(_message: string): void {}
  close(): void {}
}

export class EmptyPortal extends PlainPortal {
  run(): Step {
    return END
  }
}

export class UtilityPortal extends PlainPortal {
  override readonly fields: readonly Field[] | undefined
  readonly node: Node
  readonly text: string
  readonly #session: CommandContext
  readonly #last: boolean
  readonly #transactional: Transactional
  readonly #make: () => Command
  #command: Command | undefined
  #timer: Timer | undefined
  #running = false
  #result: CommandResult | undefined
  #at = 0
  #timing: StatementTiming | undefined

  constructor(
    session: CommandContext,
    node: Node,
    text: string,
    last: boolean,
    transactional: Transactional,
    fields: readonly Field[] | undefined,
    make: () => Command,
  ) {
    super()
    this.#session = session
    this.node = node
    this.text = text
    this.#last = last
    this.#transactional = transactional
    this.fields = fields
    this.#make = make
  }

  override monitor(text: string): void {
    const session = this.#session
    this.#timing = new StatementTiming(session, session.database.monitor.countsOf(session, text), text)
  }

  run(sink: RowSink, maxRows: number): Step {
    const timing = this.#timing
    if (timing === undefined) return this.#advance(sink, maxRows)
    timing.start()
    try {
      const step = this.#advance(sink, maxRows)
      if (step === END) timing.end(this.#at)
      else if (step === ROW) timing.pause()
      return step
    } catch (error) {
      timing.end(0, error)
      throw error
    }
  }

  #advance(sink: RowSink, maxRows: number): Step {
    const session = this.#session
    if (this.#result === undefined) {
      if (this.#command === undefined) {
        if (this.#transactional === 'inside') session.startStatement()
        this.#command = this.#transactional === 'inside' ? withSnapshot(session, this.#make()) : this.#make()
        this.#timer = session.timeout.start()
      }
      this.#running = true
      let next: ReturnType<Command['next']>
      try {
        next = this.#command.next()
      } catch (error) {
        this.#timer?.cancel()
        throw error
      } finally {
        this.#running = false
      }
      if (!next.done) {
        // A commit that has begun is seen through: the client is not told of a failure that is none.
        if (session.cancelled !== undefined && !('TransactionStmt' in this.node) && !session.block.tx?.committing) {
          this.#timer?.cancel()
          const error = session.cancelled
          session.cancelled = undefined
          throw error
        }
        return next.value
      }
      this.#timer?.cancel()
      this.#result = next.value
      this.tag = next.value.tag
      if (this.#transactional === 'inside') {
        const stored = session.commitTokens.beginStatement(this.fields === undefined && this.tag !== '')
        if (stored !== undefined) stored.tag = this.tag
      }
    }
    const rows = this.#result.rows ?? []
    let count = 0
    while (this.#at < rows.length) {
      const room = sink.row(rows[this.#at++])
      if (maxRows > 0 && ++count >= maxRows && this.#at < rows.length) return ROW
      if (!room) return YIELD
    }
    if (this.#transactional === 'inside' && this.#last && session.block.finishImplicit() === WAIT) return WAIT
    return END
  }

  override ready(): Promise<void> {
    const wait = this.#session.ready()
    return this.#timing?.watch(wait) ?? wait
  }
  override close(): void {
    // COMMIT and ROLLBACK close all portals, this one among them: it goes on to its end.
    if (this.#running) return
    this.#timing?.end(this.#at)
    this.#timer?.cancel()
    this.#command?.return({ tag: '' })
  }
}

/** The first command of a REPEATABLE READ transaction takes its snapshot, even if it reads nothing. */
function* withSnapshot(session: CommandContext, command: Command): Command {
  const tx = session.block.open()
  if (tx.isolation !== 'read committed' && session.block.outlastsCommand)
    yield* granted(session, () => tx.fixSnapshot(true))
  return yield* command
}

/** EXECUTE: one portal computes the parameters, then the statement's runs. */
export class ExecutePortal extends PlainPortal {
  override readonly fields: readonly Field[] | undefined
  readonly #session: CommandContext
  /** Those that have not ended. */
  readonly #portals: Portal[]
  readonly #last: boolean

  constructor(session: CommandContext, parameters: Portal, statement: Portal, last: boolean) {
    super()
    this.#session = session
    this.#portals = [parameters, statement]
    this.fields = statement.fields
    this.#last = last
  }

  override monitor(text: string): void {
    const statement = this.#portals.at(-1)
    if (statement instanceof QueryPortal || statement instanceof PlainPortal) statement.monitor(text)
  }

  run(sink: RowSink, maxRows: number): Step {
    while (this.#portals.length > 0) {
      const step = this.#portals[0].run(sink, maxRows)
      if (step !== END) return step
      this.tag = this.#portals.shift()!.tag
    }
    return this.#last && this.#session.block.finishImplicit() === WAIT ? WAIT : END
  }

  override ready(): Promise<void> {
    return (this.#portals[0] ?? this.#session).ready()
  }
  override close(): void {
    for (const portal of this.#portals) portal.close()
  }
}

export interface CommandEntry {
  readonly transactional: Transactional
  /** Whether it changes data or objects: refused in a read-only transaction, and may be taken back and run again. */
  readonly writes: boolean
  run(session: CommandContext, node: any, text: string, bound?: Variables): Command
  fields?(session: CommandContext, node: any): readonly Field[] | undefined
}

export type CommandTable = Readonly<Record<string, CommandEntry>>

export function textField(name: string, slot = 0): Field {
  return { name, slot, type: builtinType(textOid), typmod: -1, tableOid: 0, columnNumber: 0 }
}
