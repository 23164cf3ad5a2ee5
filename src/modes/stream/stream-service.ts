/** A node's part in stream replication. It runs the replicator while it holds the lease, and routes operations to it. */

import { DbError, type ErrorCode, knobs } from '../../base/index.ts'
import type { Observation } from '../../io/index.ts'
import { Scope } from '../../replication/stream/index.ts'
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import { type SqlStreams, type StreamOptions, StreamStats, type StreamStatus } from '../../sql/ports/stream.ts'
import type { CallContext, Planning } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { streamKey, streamSpaces } from '../../transaction/index.ts'
import { operations, status } from './operations.ts'
import { placedTables } from './replica.ts'
import { Replicator } from './replicator.ts'
import { StreamSession } from './stream-session.ts'
import { streamTables } from './stream-table.ts'

const topic = 'streams'
const countTopic = 'stream-peers'
const announceMs = 5_000
const stateKey = streamKey(streamSpaces.logState)
const leaseCheckMs = 250
/** How long an operation waits for a replicator, and a shutdown for the broker. */
const startupMs = 10_000
const drainMs = 2_000
const callTimeoutMs = 3_600_000

type Operations = typeof operations
type Argument<Name extends keyof Operations> = Parameters<Operations[Name]>[1]
type Result<Name extends keyof Operations> = Awaited<ReturnType<Operations[Name]>>

interface Call {
  readonly name: keyof Operations
  readonly argument: unknown
}

/** Null if the node does not run the replicator. */
type Reply =
  | { readonly result: unknown }
  | { readonly error: Pick<DbError, 'message' | 'detail' | 'hint'> & { readonly code: ErrorCode } }
  | null

export class StreamService implements DatabaseService, SqlStreams {
  readonly options: StreamOptions
  readonly stats = new StreamStats()
  /** Whether there is a broker or there has been a stream table. Until then nothing runs. */
  inUse: boolean
  /** The registered peers, this one included, as the replicator last announced them. */
  peerCount = 1
  readonly #database: Database
  readonly #scope: Scope
  #replicator: Replicator | undefined
  /** The reason why the last run ended. */
  #failure: string | undefined

  constructor(database: Database, options: StreamOptions = {}) {
    this.#database = database
    this.options = options
    this.inUse = options.broker !== undefined
    this.#scope = new Scope(database.io)
    database.cluster?.onBroadcast(topic, (call: Call) => this.#serve(call))
    database.cluster?.onBroadcast(countTopic, (count: number) => void (this.peerCount = count))
    database.io.problems.watch(() => this.#problems())
  }

  start(): void {
    this.inUse ||= placedTables(this.#database).size > 0
    this.#scope.loop(() => this.#run())
  }

  participant(session: CallContext & Planning): StreamSession {
    return new StreamSession(this, session)
  }

  catalogChanged(before: Catalog, database: number, changes: readonly Change[]): void {
    if (!changes.some(({ kind }) => kind === 'relation' || kind === 'function')) return
    if (streamTables(before).size + streamTables(this.#database.catalog(database)).size === 0) return
    this.inUse = true
    if (this.#replicator !== undefined) this.#replicator.replica.outdated = true
    this.#scope.notify()
  }

  /** Gives the broker a moment to take the last commits, since a short-lived program may not run again soon. */
  async stop(): Promise<void> {
    const alone = this.#database.cluster === undefined
    if (alone && this.options.broker !== undefined && !this.#database.io.dead)
      await this.#scope
        .until(() => this.#replicator !== undefined, drainMs)
        .then(() => this.#replicator?.drain(drainMs))
        .catch(() => {})
    this.#scope.end()
    // In a cluster the replicator may be waiting for a majority, and ends with the transport.
    if (alone) await this.#scope.join()
  }

  status(): StreamStatus | undefined {
    return this.#replicator && status(this.#replicator)
  }

  *#problems(): Iterable<Observation> {
    const { peers, tables = [] } = this.status() ?? {}
    if (peers === undefined && this.#failure !== undefined && this.#leads)
      yield ['stream', 'replication', this.#failure]
    // Stream tables may be used without a broker.
    if (this.options.broker === undefined) return
    const problem = peers?.find(({ self }) => self)?.problem
    if (problem !== undefined) yield ['stream', 'replication', problem]
    for (const { name, problem } of tables) if (problem !== undefined) yield ['stream', `table ${name}`, problem]
  }

  /** Runs an operation on the node that has the replicator. Throws cannot_connect_now if none has. */
  async call<Name extends keyof Operations>(name: Name, argument: Argument<Name>): Promise<Result<Name>> {
    const { cluster, io } = this.#database
    const call = { name, argument }
    for (const deadline = io.clock.monotonicMicros() + startupMs * 1000; io.clock.monotonicMicros() < deadline;) {
      const reply = this.#leads
        ? await this.#serve(call)
        : ((await cluster!.askLeader(stateKey, topic, call, callTimeoutMs)) as Reply)
      if (reply !== null && 'result' in reply) return reply.result as Result<Name>
      if (reply !== null) throw new DbError(reply.error.code, reply.error.message, reply.error)
      await this.#scope.until(() => this.#replicator?.scope.active === true && this.#leads, leaseCheckMs)
    }
    throw new DbError('cannot_connect_now', 'stream replication is not running', {
      detail: this.#failure && `Its last run on this node ended because ${this.#failure}.`,
      hint: 'Retry. The log shows the cause as "stream-replication-stopped".',
    })
  }

  get #leads(): boolean {
    return this.#database.cluster?.leads(stateKey) ?? true
  }

  async #serve({ name, argument }: Call): Promise<Reply> {
    const replicator = this.#replicator
    if (!replicator?.scope.active) return null
    try {
      return {
        result: await (operations[name] as (replicator: Replicator, argument: unknown) => unknown)(
          replicator,
          argument,
        ),
      }
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      const { code, message, detail, hint } = error
      return replicator.scope.active ? { error: { code, message, detail, hint } } : null
    }
  }

  /** It repeats the count for nodes that have restarted. */
  async #announceCount({ scope, registry }: Replicator): Promise<void> {
    for (;;) {
      const { changes, peers } = registry
      this.peerCount = peers.length + 1
      if (this.options.broker !== undefined) await this.#database.cluster?.broadcast(countTopic, this.peerCount)
      await scope.until(() => registry.changes !== changes, announceMs)
    }
  }

  async #run(): Promise<void> {
    const { io } = this.#database
    await this.#scope.until(() => this.inUse)
    while (!this.#leads) await this.#scope.sleep(leaseCheckMs)
    const scope = new Scope(io, this.#scope)
    scope.spawn(async () => {
      this.#replicator = await Replicator.start(this.#database, scope, this.options, this.stats)
      this.#replicator.replica.outdated = true
      this.#failure = undefined
      scope.notify()
      await this.#announceCount(this.#replicator)
    })
    if (this.#database.cluster !== undefined)
      scope.loop(async () => {
        await scope.sleep(leaseCheckMs)
        if (!this.#leads) scope.end()
      })
    const reason = (await scope.ended) as DbError
    await scope.join()
    this.#replicator?.replica.close()
    this.#replicator = undefined
    this.#scope.check()
    if (reason.code !== 'cannot_connect_now' && reason.message !== this.#failure)
      io.log.warn('stream-replication-stopped', { reason: reason.message })
    this.#failure = reason.message
    await this.#scope.sleep(knobs.streamRestartMs)
  }
}
