/**
 * A transaction on a channel of its own. Statements that are started together run one after the other.
 *
 * Not here: repeating it (session-client.ts).
 */
import { DbError } from '../../base/index.ts'
import { withCallerStack } from '../caller-stack.ts'
import type { Transaction, TransactionOptions } from '../client.ts'
import type { Channel, StatementResult } from '../connection/channel.ts'
import { useConsistency } from './consistency.ts'
import type { LogicalSession } from './logical-session.ts'
import type { SelfDeadlocks } from './self-deadlock.ts'
import { isPlain } from './statement-traits.ts'
import { type Lease, Statements } from './statements.ts'
import { Turns } from './turns.ts'

/** The BEGIN that the options ask for. */
export function beginStatement(options: TransactionOptions): string {
  const words = ['BEGIN']
  if (options.isolation !== undefined) words.push(`ISOLATION LEVEL ${options.isolation.toUpperCase()}`)
  if (options.readOnly !== undefined) words.push(options.readOnly ? 'READ ONLY' : 'READ WRITE')
  if (options.deferrable !== undefined) words.push(options.deferrable ? 'DEFERRABLE' : 'NOT DEFERRABLE')
  return words.join(' ')
}

export class ChannelTransaction extends Statements implements Transaction {
  readonly #channel: Channel
  /** The session that the channel was checked out of. */
  readonly #session: LogicalSession
  readonly #turns = new Turns()
  #savepoints = 0
  #open = true
  committed = false

  constructor(
    channel: Channel,
    session: LogicalSession,
    reportsUnknownOutcome: boolean,
    selfDeadlocks: SelfDeadlocks | undefined,
  ) {
    super(reportsUnknownOutcome, selfDeadlocks)
    this.#channel = channel
    this.#session = session
  }

  get open(): boolean {
    return this.#open
  }

  /** Also true after a COMMIT or ROLLBACK that was sent as a statement. */
  get hasEnded(): boolean {
    return !this.#open || (this.#channel.status === 'I' && !this.#channel.broken)
  }

  /** Runs the body of `transaction()`. */
  run<T>(body: (tx: Transaction) => Promise<T>): Promise<T> {
    return this.selfDeadlocks?.run(this.#channel, () => body(this)) ?? body(this)
  }

  protected override async lend(text: string, values: readonly unknown[]): Promise<Lease> {
    const turn = this.#turns.take()
    if (turn !== undefined) await turn
    if (!this.#open) {
      this.#turns.pass()
      throw new DbError('no_active_sql_transaction', 'the transaction has already ended')
    }
    if (!isPlain(text)) this.#session.observe(this.#channel, text, values)
    return { channel: this.#channel, release: () => this.#turns.pass() }
  }

  protected override lendAgain(): Promise<Lease> {
    return this.lend('', [])
  }

  async commit(): Promise<void> {
    const tag = await this.#end('COMMIT')
    if (tag === 'ROLLBACK') {
      throw new DbError(
        'in_failed_sql_transaction',
        'the transaction was rolled back: one of its statements had failed',
      )
    }
  }

  async rollback(): Promise<void> {
    if (this.#open) await this.#end('ROLLBACK')
  }

  async #end(statement: string): Promise<string> {
    const { channel, release } = await this.lend(statement, [])
    this.#open = false
    try {
      await useConsistency(channel, statement, undefined)
      const send = (): Promise<StatementResult> => channel.query(statement, [], false)
      const { tag } = await (statement === 'COMMIT' ? this.sending(channel, statement, send) : send())
      this.committed = tag === 'COMMIT'
      return tag
    } catch (error) {
      throw withCallerStack(error)
    } finally {
      release()
      await this.#session.checkIn(channel)
    }
  }

  async savepoint<T>(body: (tx: Transaction) => Promise<T>): Promise<T> {
    const name = `s${++this.#savepoints}`
    await this.query(`SAVEPOINT ${name}`)
    let result: T
    try {
      result = await body(this)
    } catch (error) {
      if (this.#open) await this.query(`ROLLBACK TO SAVEPOINT ${name}`)
      throw error
    }
    await this.query(`RELEASE SAVEPOINT ${name}`)
    return result
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.rollback()
  }
}
