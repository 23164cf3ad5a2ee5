/**
 * The session that serves all live queries of a client with the same role and settings. It asks for results when the server
 * notifies it. If the session is lost, it subscribes again on a new one, which may be on another node.
 */
import { codeOfSqlstate, DbError, type ErrorFields } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { Backoff, equalJitter, waitAtMost } from '../../io/timers.ts'
import type { Channel, StatementResult } from '../connection/channel.ts'
import { formatText } from '../values/values.ts'
import type { LiveMessage, LiveResults } from './live-query.ts'

const firstPauseMs = 20
const longestPauseMs = 1000
/** A node that hangs or loses power closes no connection. So an idle session asks anyway, and bounds the wait for a reply. */
const probeMs = 2000
const minPatienceMs = 5000
/** Lost connections, stopping or lagging nodes, and conflicts with DDL. */
const transientStates = /^(08[^P]|40|57P0|55P03|72000|LE008)/

type ErrorMessage = { readonly error: ErrorFields & { readonly sqlstate: string; readonly message: string } }

export interface LiveRequest {
  readonly text: string
  readonly values: readonly unknown[]
  readonly results: Pick<LiveResults, 'receive' | 'fail' | 'close'>
}

const isTransient = (error: unknown): boolean => error instanceof DbError && transientStates.test(error.sqlstate)

const silentNode = (): DbError => new DbError('connection_failure', 'the node has stopped responding')

export class LiveSession {
  /** Resolves after the last query has been removed and the session closed. */
  readonly ended: Promise<void>
  readonly #io: Io
  readonly #connect: () => Promise<Channel>
  readonly #probes: boolean
  readonly #backoff: Backoff
  /** Each query's id on the current session, if it has one. */
  readonly #ids = new Map<LiveRequest, number | undefined>()
  readonly #subscribed = new Map<number, LiveRequest>()
  readonly #waiting = new Set<LiveRequest>()
  /** The ids without a first result, which may take any time. */
  readonly #loading = new Set<number>()
  #patienceMs = minPatienceMs
  #dropped: number[] = []
  #channel: Channel | undefined
  #notified = false
  #wake: (() => void) | undefined

  /** @param probes whether the node can fall silent while this process runs */
  constructor(io: Io, connect: () => Promise<Channel>, probes: boolean, first: LiveRequest) {
    this.#io = io
    this.#connect = connect
    this.#probes = probes
    this.#backoff = new Backoff(firstPauseMs, longestPauseMs, equalJitter(io.random))
    this.add(first)
    this.ended = this.#run()
  }

  /** False for good once the last query has been removed. */
  get isOpen(): boolean {
    return this.#ids.size > 0
  }

  add(request: LiveRequest): void {
    this.#ids.set(request, undefined)
    this.#waiting.add(request)
    this.#wake?.()
  }

  async remove(request: LiveRequest): Promise<void> {
    const id = this.#ids.get(request)
    this.#ids.delete(request)
    this.#waiting.delete(request)
    if (id !== undefined && this.#subscribed.delete(id)) this.#dropped.push(id)
    const isIdle = this.#wake !== undefined
    this.#wake?.()
    if (this.isOpen) return
    if (!isIdle) this.#channel?.cancel()
    await this.ended
  }

  async close(): Promise<void> {
    await Promise.all([...[...this.#ids.keys()].map(({ results }) => results.close()), this.ended])
  }

  async #run(): Promise<void> {
    while (this.isOpen) {
      try {
        await this.#serve((this.#channel = await this.#connect()))
      } catch (error) {
        if (!isTransient(error)) for (const { results } of [...this.#ids.keys()]) results.fail(error)
      }
      const closed = this.#channel?.close().catch(() => {})
      if (closed !== undefined) await (this.#probes ? waitAtMost(this.#io.tasks, longestPauseMs, closed) : closed)
      this.#channel = undefined
      this.#subscribed.clear()
      this.#loading.clear()
      this.#dropped = []
      for (const request of this.#ids.keys()) this.add(request)
      if (this.isOpen) await waitAtMost(this.#io.tasks, this.#backoff.next(), this.#woken())
      this.#wake = undefined
    }
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = undefined
        resolve()
      }
    })
  }

  /** Returns when the session is lost or no longer needed. */
  async #serve(channel: Channel): Promise<void> {
    channel.onBroken = () => this.#wake?.()
    channel.onMessage = () => {
      this.#notified = true
      this.#wake?.()
    }
    await this.#slowReply(channel, channel.script("SET default_transaction_isolation = 'read committed'"))
    while (this.isOpen && !channel.broken) {
      for (const id of this.#dropped.splice(0)) {
        this.#loading.delete(id)
        await this.#reply(channel, channel.query('select pg_catalog.lattice_unsubscribe($1)', [id], true))
      }
      for (const request of this.#waiting) if (this.#dropped.length === 0) await this.#subscribe(channel, request)
      if (this.#notified) await this.#fetch(channel)
      else if (this.isOpen && !channel.broken && this.#waiting.size + this.#dropped.length === 0) await this.#idle()
    }
  }

  async #idle(): Promise<void> {
    if (!this.#probes) return this.#woken()
    await waitAtMost(this.#io.tasks, probeMs, this.#woken())
    if (this.#wake !== undefined) this.#notified = true
    this.#wake = undefined
  }

  #reply(channel: Channel, call: Promise<StatementResult>): Promise<StatementResult> {
    return this.#probes && this.#loading.size === 0 ? this.#promptReply(call) : this.#slowReply(channel, call)
  }

  /** Gives up after ten times the longest wait so far. A false alarm only costs a new subscription. */
  async #promptReply(call: Promise<StatementResult>): Promise<StatementResult> {
    const { clock, tasks } = this.#io
    const began = clock.monotonicMicros()
    const result = await waitAtMost(tasks, this.#patienceMs, call)
    if (result === undefined) throw silentNode()
    this.#noteWait(began)
    return result
  }

  /** For a call that may take any time. Gives up once a second session cannot see this one in the cluster. */
  #slowReply<T extends object>(channel: Channel, call: Promise<T>): Promise<T> {
    if (!this.#probes) return call
    const { clock, tasks } = this.#io
    const began = clock.monotonicMicros()
    const watch = async (): Promise<T> => {
      for (;;) {
        const result = await waitAtMost(tasks, minPatienceMs, call)
        if (result !== undefined) {
          this.#noteWait(began)
          return result
        }
        const verdict = Promise.race([this.#isListed(channel), call.then(() => true)])
        if ((await waitAtMost(tasks, minPatienceMs, verdict)) !== true) throw silentNode()
      }
    }
    return watch()
  }

  #noteWait(beganMicros: number): void {
    this.#patienceMs = Math.max(this.#patienceMs, (10 * (this.#io.clock.monotonicMicros() - beganMicros)) / 1000)
  }

  /** An error other than a lost connection, such as too_many_connections, comes from a node that responds. */
  async #isListed({ processId }: Channel): Promise<boolean> {
    let other: Channel | undefined
    try {
      other = await this.#connect()
      const listed = await other.query('select 1 from pg_catalog.pg_stat_activity where pid = $1', [processId], true)
      return listed.rows.length > 0
    } catch (error) {
      return !isTransient(error)
    } finally {
      void other?.close().catch(() => {})
    }
  }

  async #subscribe(channel: Channel, request: LiveRequest): Promise<void> {
    const { text, values, results } = request
    this.#waiting.delete(request)
    try {
      const types = values.length === 0 ? [] : await this.#slowReply(channel, channel.parameterTypes(text))
      const texts = values.map((value, i) => formatText(value, types[i] ?? 0))
      const call = channel.query('select pg_catalog.lattice_subscribe($1, $2)', [text, texts], true)
      const [[id]] = (await this.#slowReply(channel, call)).rows
      if (!this.#ids.has(request)) return void this.#dropped.push(id)
      this.#ids.set(request, id)
      this.#subscribed.set(id, request)
      this.#loading.add(id)
    } catch (error) {
      if (channel.broken || isTransient(error)) throw error
      results.fail(error)
    }
  }

  async #fetch(channel: Channel): Promise<void> {
    this.#notified = false
    const { rows } = await this.#reply(
      channel,
      channel.query('select * from pg_catalog.lattice_live_results()', [], true),
    )
    for (const [id, position, json] of rows) {
      const message: LiveMessage | ErrorMessage = JSON.parse(json)
      const results = this.#subscribed.get(id)?.results
      this.#loading.delete(id)
      if ('error' in message) {
        const { sqlstate, message: text, ...fields } = message.error
        const error = new DbError(codeOfSqlstate(sqlstate) ?? 'internal_error', text, { ...fields, sqlstate })
        if (isTransient(error)) throw error
        results?.fail(error)
      } else {
        results?.receive(position, message)
        this.#backoff.reset()
      }
    }
  }
}
