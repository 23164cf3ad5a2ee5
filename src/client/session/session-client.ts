/**
 * The client over any supply of channels.
 *
 *   query, sql, script, cursor, bulkInsert    a channel for the call, chosen by logical-session.ts
 *   begin, transaction                        a channel of the pool until the end
 *   listen, changes                           a channel of its own
 *   live                                      a channel for all live queries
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
  Listening,
  ListenOptions,
  LiveOptions,
  LiveQuery,
  NodeStatus,
  OrmQuery,
  RetryOptions,
  RowOf,
  Subscription,
  Transaction,
  TransactionOptions,
} from '../client.ts'
import type { Balancer } from '../connection/balancer.ts'
import type { Channel } from '../connection/channel.ts'
import { KeyRoutes, keyRoutesQuery } from '../connection/key-routes.ts'
import { closed, Pool } from '../connection/pool.ts'
import { LiveQueries } from '../live/live-queries.ts'
import { ormStatement } from '../live/orm-statement.ts'
import { rejectUnknownOptions } from '../options.ts'
import { type BackupOptions, type BackupResult, backUp } from './backup.ts'
import { ChannelChangeStream } from './changes.ts'
import { beginAtLevel, checkConsistency, useConsistency } from './consistency.ts'
import { LogicalSession } from './logical-session.ts'
import { SelfDeadlock, SelfDeadlocks } from './self-deadlock.ts'
import type { SessionSettings } from './session-settings.ts'
import { type Lease, Statements } from './statements.ts'
import { ChannelSubscription } from './subscription.ts'
import { beginStatement, ChannelTransaction } from './transaction.ts'
import { originalError } from './transaction-pool.ts'

const beginOptions = ['isolation', 'readOnly', 'deferrable', 'consistency']
const defaultRetries = 5
const failoverRetries = 10
const firstPauseMs = 4
const longestPauseMs = 1000

type Closable = { close(): Promise<void> }

export interface SessionClientOptions {
  readonly io: Io
  /** Opens one more session. */
  readonly connect: () => Promise<Channel>
  /** With failover: opens a session that outlives its node, for calls and LISTEN. It prefers the node at `address`. */
  readonly connectMoving?: ((address?: string) => Promise<Channel>) | undefined
  readonly maxSessions: number
  /** Ends what the sessions were opened on. */
  readonly onClose: () => Promise<void>
  /** Set with the option `discovery`. */
  readonly balancer?: Balancer
  /** Whether `connect` finds another node when one fails, so that a transaction may be retried. */
  readonly failsOver?: boolean
  /** Whether the node can hang or vanish without closing its connections, and another may take over. */
  readonly mayFallSilent?: boolean
  /** Set for an embedded database. */
  readonly fork?: () => Promise<Client>
  readonly serve?: (options: ListenOptions) => Promise<Listening>
  /** Off in a simulation, which reports any call that cannot end. */
  readonly findsSelfDeadlocks?: boolean
}

export class SessionClient extends Statements implements Client {
  readonly #options: SessionClientOptions
  readonly #pool: Pool
  readonly #ownsPool: boolean
  readonly #session: LogicalSession
  /** Each keeps the process running, until its function is called. */
  readonly #subscriptions = new Map<Closable, (() => void) | undefined>()
  readonly #live: LiveQueries
  #closing: Promise<void> | undefined

  constructor(options: SessionClientOptions, sharedPool?: Pool) {
    const { io, connect, maxSessions } = options
    super(
      options.failsOver === true,
      options.findsSelfDeadlocks ? new SelfDeadlocks(io, connect, maxSessions) : undefined,
    )
    this.#options = options
    this.#ownsPool = sharedPool === undefined
    this.#pool = sharedPool ?? new Pool((address) => this.#connectTo(address), options.maxSessions, options.balancer)
    this.#session = new LogicalSession(this.#pool)
    this.#live = new LiveQueries(io, (settings) => this.#connectWith(settings), options.mayFallSilent === true)
    if (options.balancer !== undefined)
      this.#pool.keyRoutes ??= new KeyRoutes(io.clock, (text) => this.#readKeyRoutes(text))
  }

  #connectTo(address?: string): Promise<Channel> {
    const { connectMoving, balancer, connect } = this.#options
    return connectMoving?.(address) ?? balancer?.connect(undefined, address) ?? connect()
  }

  async #readKeyRoutes(statement: string): Promise<string | null> {
    if (this.nodes().length < 2) return null
    const channel = await this.#session.checkOut()
    try {
      return (await channel.query(keyRoutesQuery, [statement], true)).rows[0][0]
    } finally {
      this.#pool.release(channel)
    }
  }

  /** A client on the same pool, with its own settings and transaction block. Closing it leaves the pool open. */
  sibling(): SessionClient {
    return new SessionClient(this.#options, this.#pool)
  }

  protected override lend(text: string, values: readonly unknown[]): Promise<Lease> {
    const lease = this.#session.lend(text, values)
    return this.selfDeadlocks?.session(lease, (late) => late.release()) ?? lease
  }

  protected override lendAgain(channel: Channel): Promise<Lease> {
    return this.#session.lendAgain(channel)
  }

  async begin(options: TransactionOptions = {}): Promise<ChannelTransaction> {
    rejectUnknownOptions(options, beginOptions, 'begin')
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
    const checkingOut = this.#session.checkOut()
    const channel = await (this.selfDeadlocks?.session(checkingOut, (late) => this.#pool.release(late)) ?? checkingOut)
    try {
      const begin = beginStatement(options)
      await useConsistency(channel, begin, undefined)
      if (consistency === undefined) await channel.query(begin, [], false)
      else await beginAtLevel(channel, begin, consistency)
    } catch (error) {
      this.#pool.release(channel)
      throw error
    }
    return new ChannelTransaction(channel, this.#session, this.reportsUnknownOutcome, this.selfDeadlocks)
  }

  async transaction<T>(body: (tx: Transaction) => Promise<T>, options: RetryOptions = {}): Promise<T> {
    rejectUnknownOptions(options, [...beginOptions, 'retries', 'signal'], 'transaction')
    const failsOver = this.#options.failsOver === true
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
        const result = await tx.run(body)
        if (tx.open) await tx.commit()
        return result
      } catch (error) {
        // The error that matters is the body's, even if the connection is gone and rollback fails too.
        await tx?.rollback().catch(() => {})
        // A lost BEGIN has written nothing, whatever its outcome.
        const cause = originalError(error)
        const repeatable =
          isRepeatable(cause) || (failsOver && isOutage(cause, options.readOnly === true || tx === undefined))
        if (backoff.attempts >= retries || !repeatable || tx?.committed) throw error
      }
      const pause = sleep(io.tasks, backoff.next())
      await (io.guest?.during(pause) ?? pause)
    }
  }

  listen(channel: string): Promise<Subscription>
  listen(options?: ListenOptions): Promise<Listening>
  async listen(...args: [(string | ListenOptions)?]): Promise<Subscription | Listening> {
    const [target] = args
    if (typeof target === 'string') return this.#subscribe(target)
    // A channel name that is undefined by mistake must not open a port.
    if (args.length > 0 && target === undefined)
      throw new DbError(
        'invalid_parameter_value',
        'listen() takes a channel name, options or no argument, not undefined',
      )
    if (this.#options.serve !== undefined) return this.#options.serve(target ?? {})
    throw new DbError('feature_not_supported', 'only an embedded database can listen on a port', {
      hint: 'A server already has its ports. For notifications, pass a channel name.',
    })
  }

  async #subscribe(channel: string): Promise<Subscription> {
    const subscription = await ChannelSubscription.open(await this.#connectTo(), channel, (over) => this.#untrack(over))
    this.#track(subscription)
    return subscription
  }

  #track(subscription: Closable): void {
    this.#subscriptions.set(subscription, this.#options.io.guest?.hold())
  }

  #untrack(subscription: Closable): void {
    this.#subscriptions.get(subscription)?.()
    this.#subscriptions.delete(subscription)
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
    rejectUnknownOptions(options, ['after', 'slot', 'signal'], 'changes')
    const connect = (): Promise<Channel> => this.#connectWith(this.#session.settings)
    const ended = (): void => this.#untrack(stream)
    const stream = new ChannelChangeStream<Row>({ io: this.#options.io, client: this, connect, ended }, table, options)
    this.#track(stream)
    return stream
  }

  live<Row = AnyRow>(text: string, values?: readonly unknown[], options?: LiveOptions): LiveQuery<Row>
  live<Query extends OrmQuery>(query: Query, options?: LiveOptions): LiveQuery<RowOf<Query>>
  live(query: string | OrmQuery, second?: readonly unknown[] | LiveOptions, third?: LiveOptions): LiveQuery<unknown> {
    const { values } = this.#session.settings
    if (typeof query !== 'string') return this.#live.open(ormStatement(query), values, ormOptions(second, third))
    if (second !== undefined && !Array.isArray(second))
      throw new DbError('invalid_parameter_value', 'the parameters must be an array')
    return this.#live.open({ text: query, values: [...(second ?? [])] }, values, third)
  }

  /** Opens a session outside the pool. */
  async #connectWith(settings: SessionSettings): Promise<Channel> {
    if (this.#closing !== undefined) throw closed()
    const channel = await this.#options.connect()
    try {
      if (!settings.areAppliedTo(channel)) await settings.applyTo(channel)
      return channel
    } catch (error) {
      await channel.close()
      throw error
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await Promise.all([this.#live, ...this.#subscriptions.keys()].map((subscription) => subscription.close()))
    if (!this.#ownsPool) return this.#session.dropBlock()
    await this.#pool.close()
    await this.#options.onClose()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Options in the wrong place must not be ignored, since they may hold the role. */
function ormOptions(second: unknown, third: unknown): LiveOptions | undefined {
  if (!Array.isArray(second) && third === undefined) return second as LiveOptions | undefined
  throw new DbError('invalid_parameter_value', "an ORM's query has its own parameters", {
    hint: 'Call live(query, options).',
  })
}

/** A node or partition was unavailable, and the transaction had no effect. */
function isOutage(error: unknown, readOnly: boolean): boolean {
  if (!(error instanceof DbError)) return false
  return /^(08006|57P0[123])$/.test(error.sqlstate) || (readOnly && error.code === 'statement_completion_unknown')
}

function isRepeatable(error: unknown): boolean {
  if (error instanceof SelfDeadlock) return false
  return error instanceof DbError && (error.code === 'serialization_failure' || error.code === 'deadlock_detected')
}
