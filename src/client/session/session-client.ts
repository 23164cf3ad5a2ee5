/**
 * The client over any supply of channels.
 *
 *   query, sql, script, cursor, bulkInsert    a channel for the call, chosen by logical-session.ts
 *   begin, transaction                        a channel of the pool until the end
 *   listen, changes                           a channel of its own
 *
 * Not here: where channels come from (open.ts).
 */

import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { Backoff, fullJitter, sleep } from '../../io/timers.ts'
import type {
  AnyRow,
  ChangeOptions,
  ChangeStream,
  Client,
  NodeStatus,
  RetryOptions,
  Subscription,
  Transaction,
  TransactionOptions,
} from '../client.ts'
import type { Balancer } from '../connection/balancer.ts'
import type { Channel } from '../connection/channel.ts'
import { Pool } from '../connection/pool.ts'
import { warnOfOptions } from '../options.ts'
import { type BackupOptions, type BackupResult, backUp } from './backup.ts'
import { ChannelChangeStream } from './changes.ts'
import { beginAtLevel, checkConsistency, useConsistency } from './consistency.ts'
import { LogicalSession } from './logical-session.ts'
import { type Lease, Statements } from './statements.ts'
import { ChannelSubscription } from './subscription.ts'
import { beginStatement, ChannelTransaction } from './transaction.ts'

const beginOptions = ['isolation', 'readOnly', 'deferrable', 'consistency']
const defaultRetries = 5
const failoverRetries = 10
const firstPauseMs = 4
const longestPauseMs = 1000

export interface SessionClientOptions {
  readonly io: Io
  /** Opens one more session. */
  readonly connect: () => Promise<Channel>
  readonly maxSessions: number
  /** Ends what the sessions were opened on. */
  readonly onClose: () => Promise<void>
  /** Set with the option `discovery`. */
  readonly balancer?: Balancer
  /** Set for an embedded database. */
  readonly fork?: () => Promise<Client>
}

export class SessionClient extends Statements implements Client {
  readonly #options: SessionClientOptions
  readonly #pool: Pool
  readonly #ownsPool: boolean
  readonly #session: LogicalSession
  readonly #subscriptions = new Set<{ close(): Promise<void> }>()
  #closing: Promise<void> | undefined

  constructor(options: SessionClientOptions, sharedPool?: Pool) {
    super(options.balancer !== undefined)
    this.#options = options
    this.#ownsPool = sharedPool === undefined
    this.#pool = sharedPool ?? new Pool(options.connect, options.maxSessions, options.balancer)
    this.#session = new LogicalSession(this.#pool)
  }

  /** A client on the same pool, with its own settings and transaction block. Closing it leaves the pool open. */
  sibling(): SessionClient {
    return new SessionClient(this.#options, this.#pool)
  }

  protected override lend(text: string, values: readonly unknown[]): Promise<Lease> {
    return this.#session.lend(text, values)
  }

  protected override lendAgain(channel: Channel): Promise<Lease> {
    return this.#session.lendAgain(channel)
  }

  begin(options: TransactionOptions = {}): Promise<ChannelTransaction> {
    warnOfOptions(options, beginOptions, 'begin')
    return this.#begin(options)
  }

  async #begin(options: TransactionOptions): Promise<ChannelTransaction> {
    const { consistency } = options
    checkConsistency(consistency)
    if (this.#session.inBlock && this.#options.maxSessions === 1) {
      throw new DbError('active_sql_transaction', "the client's only session is inside a transaction block", {
        hint: 'Run COMMIT or ROLLBACK first, or raise maxSessions.',
      })
    }
    const channel = await this.#session.checkOut()
    try {
      const begin = beginStatement(options)
      await useConsistency(channel, begin, undefined)
      if (consistency === undefined) await channel.query(begin, [], false)
      else await beginAtLevel(channel, begin, consistency)
    } catch (error) {
      this.#pool.release(channel)
      throw error
    }
    return new ChannelTransaction(channel, this.#session, this.reportsUnknownOutcome)
  }

  async transaction<T>(body: (tx: Transaction) => Promise<T>, options: RetryOptions = {}): Promise<T> {
    warnOfOptions(options, [...beginOptions, 'retries', 'signal'], 'transaction')
    const failsOver = this.#options.balancer !== undefined
    const retries = options.retries ?? (failsOver ? failoverRetries : defaultRetries)
    const { io } = this.#options
    const backoff = new Backoff(firstPauseMs, longestPauseMs, fullJitter(io.random))
    for (;;) {
      if (options.signal?.aborted) {
        throw new DbError('query_canceled', 'the transaction was canceled before its next attempt', {
          cause: options.signal.reason,
        })
      }
      let tx: ChannelTransaction | undefined
      try {
        tx = await this.#begin(options)
        const result = await body(tx)
        if (tx.open) await tx.commit()
        return result
      } catch (error) {
        // The error that matters is the body's, even if the connection is gone and rollback fails too.
        await tx?.rollback().catch(() => {})
        const repeatable = isRepeatable(error) || (failsOver && isOutage(error, options.readOnly === true))
        if (backoff.attempts >= retries || !repeatable || tx?.committed) throw error
      }
      await sleep(io.tasks, backoff.next())
    }
  }

  async listen(channel: string): Promise<Subscription> {
    const subscription = await ChannelSubscription.open(await this.#options.connect(), channel, (over) =>
      this.#subscriptions.delete(over),
    )
    this.#subscriptions.add(subscription)
    return subscription
  }

  backup(destination: string, options: BackupOptions = {}): Promise<BackupResult> {
    return backUp(this, destination, options)
  }

  nodes(): NodeStatus[] {
    return this.#options.balancer?.status() ?? []
  }

  async fork(): Promise<Client> {
    if (this.#options.fork !== undefined) return this.#options.fork()
    throw new DbError('feature_not_supported', 'only an embedded database can be forked', {
      hint: "Open one with open(':memory:') or open(directory).",
    })
  }

  changes<Row = AnyRow>(table: string, options: ChangeOptions = {}): ChangeStream<Row> {
    warnOfOptions(options, ['after', 'slot', 'signal'], 'changes')
    const connect = async (): Promise<Channel> => {
      if (this.#closing !== undefined) throw new DbError('connection_does_not_exist', 'the client is closed')
      return this.#session.configure(await this.#options.connect())
    }
    const ended = (): void => void this.#subscriptions.delete(stream)
    const stream = new ChannelChangeStream<Row>({ io: this.#options.io, client: this, connect, ended }, table, options)
    this.#subscriptions.add(stream)
    return stream
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#subscriptions].map((subscription) => subscription.close()))
    if (!this.#ownsPool) return this.#session.dropBlock()
    await this.#pool.close()
    await this.#options.onClose()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** A node or partition was unavailable, and the transaction had no effect. */
function isOutage(error: unknown, readOnly: boolean): boolean {
  if (!(error instanceof DbError)) return false
  return /^(08006|57P0[123])$/.test(error.sqlstate) || (readOnly && error.code === 'statement_completion_unknown')
}

function isRepeatable(error: unknown): boolean {
  return error instanceof DbError && (error.code === 'serialization_failure' || error.code === 'deadlock_detected')
}
