/**
 * Everything a `Queryable` does, on whatever channel it is given: the database takes one from its pool for each call, a
 * transaction has its own.
 *
 * Not here: transactions' beginning and end (transaction.ts), the pool (pool.ts).
 */

import { DbError } from '../../base/index.ts'
import { withCallerStack } from '../caller-stack.ts'
import type {
  AnyRow,
  BulkInsertOptions,
  BulkRow,
  CursorOptions,
  Queryable,
  QueryOptions,
  QueryResult,
} from '../client.ts'
import type { Channel, ChannelCursor, StatementResult } from '../connection/channel.ts'
import { ModelHandles } from '../models/model-handles.ts'
import { rejectUnknownOptions } from '../options.ts'
import { commandOf, rowCountOf } from '../values/rows.ts'
import { renderTemplate } from '../values/sql-template.ts'
import { copyRows, namesOf } from './bulk-insert.ts'
import { checkConsistency, useConsistency } from './consistency.ts'
import type { SelfDeadlocks } from './self-deadlock.ts'
import { endsBlock } from './statement-traits.ts'

const defaultBatchRows = 1000
/** For a statement that finds its session lost. Each idle session of the pool may cost one attempt. */
const maxAttempts = 20
const queryOptions = ['consistency', 'arrays', 'signal']

/** ORMs that take the client for node-postgres pass a configuration object, and would misread the result. */
export function checkText(text: unknown): void {
  if (typeof text === 'string') return
  throw new DbError('invalid_parameter_value', `the statement must be a string, not ${typeof text}`, {
    hint: "For an ORM or a query object of node-postgres, use createPool(db) from 'latticedb/pg'.",
  })
}

/** Cancels on the signal while the body runs. Raises the statement's query_canceled, or at once when already aborted. */
export async function withSignal<T>(
  channel: Channel,
  signal: AbortSignal | undefined,
  body: () => Promise<T>,
): Promise<T> {
  if (signal === undefined) return body()
  if (signal.aborted)
    throw new DbError('query_canceled', 'the statement was canceled before it started', { cause: signal.reason })
  const abort = () => channel.cancel()
  signal.addEventListener('abort', abort, { once: true })
  try {
    return await body()
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/** Exclusive use of a channel, until `release` is called once. */
export interface Lease {
  readonly channel: Channel
  release(): Promise<void> | void
}

export abstract class Statements extends ModelHandles implements Queryable {
  protected readonly reportsUnknownOutcome: boolean
  protected readonly selfDeadlocks: SelfDeadlocks | undefined
  /** Sees the result of each query and script. */
  onResult: ((result: QueryResult<unknown>) => void) | undefined

  /** @param reportsUnknownOutcome whether a lost connection that may have committed is statement_completion_unknown */
  constructor(reportsUnknownOutcome: boolean, selfDeadlocks: SelfDeadlocks | undefined) {
    super()
    this.selfDeadlocks = selfDeadlocks
    this.reportsUnknownOutcome = reportsUnknownOutcome
  }

  /** Runs `send`, which sends `text` on the channel. */
  protected sending<T>(channel: Channel, text: string, send: () => Promise<T>): Promise<T> {
    if (!this.reportsUnknownOutcome || channel.broken || (channel.status !== 'I' && !endsBlock.test(text)))
      return send()
    return send().catch((cause: unknown) => {
      if (!channel.broken || channel.wasRefused || channel.isOutcomeKnown || (cause as DbError).code === 'io_error')
        throw cause
      throw new DbError('statement_completion_unknown', 'the connection was lost, and the outcome is unknown', {
        hint: 'Check whether a write committed before repeating it.',
        cause,
      })
    })
  }

  /** A channel for one call, which will run this text. */
  protected abstract lend(text: string, values: readonly unknown[]): Promise<Lease>
  /** The channel of an open cursor, between batches. Throws when the cursor's transaction has ended. */
  protected abstract lendAgain(channel: Channel): Promise<Lease>

  async #with<T>(
    text: string,
    values: readonly unknown[],
    { signal, consistency }: QueryOptions,
    body: (channel: Channel) => Promise<T>,
    attempt = 1,
  ): Promise<T> {
    checkText(text)
    checkConsistency(consistency)
    let lease: Lease | undefined
    try {
      const { channel } = (lease = await this.lend(text, values))
      const changing = useConsistency(channel, text, consistency)
      if (changing !== undefined) await changing
      const send = (): Promise<T> => this.sending(channel, text, () => body(channel))
      return await this.#watched(channel, signal === undefined ? send() : withSignal(channel, signal, send))
    } catch (error) {
      // bulkInsert has no text, and may have consumed a row.
      const isRepeatable = this.reportsUnknownOutcome && lease?.channel.wasRefused && text !== ''
      if (!isRepeatable || attempt === maxAttempts) throw withCallerStack(error)
    } finally {
      const releasing = lease?.release()
      if (releasing !== undefined) await releasing
    }
    return await this.#with(text, values, { signal, consistency }, body, attempt + 1)
  }

  #resultOf({ rows, fields, tag }: StatementResult): QueryResult<any> {
    const result = { rows, fields, rowCount: rowCountOf(tag), command: commandOf(tag) }
    this.onResult?.(result)
    return result
  }

  /** As `query`, for a driver that parses the values itself. */
  async queryText(text: string, values: readonly unknown[]): Promise<QueryResult<(string | null)[]>> {
    return this.#resultOf(await this.#with(text, values, {}, (channel) => channel.query(text, values, 'text')))
  }

  #watched<T>(channel: Channel, work: Promise<T>): Promise<T> {
    return this.selfDeadlocks?.statement(channel, work) ?? work
  }

  async query<Row = AnyRow>(
    text: string,
    values: readonly unknown[] = [],
    options: QueryOptions = {},
  ): Promise<QueryResult<Row>> {
    rejectUnknownOptions(options, queryOptions, 'query')
    const arrays = options.arrays === true
    return this.#resultOf(await this.#with(text, values, options, (channel) => channel.query(text, values, arrays)))
  }

  async sql<Row = AnyRow>(strings: TemplateStringsArray, ...values: readonly unknown[]): Promise<Row[]> {
    const rendered = renderTemplate(strings, values)
    const { rows } = await this.query<Row>(rendered.text, rendered.values)
    return rows
  }

  async script(text: string): Promise<QueryResult<AnyRow>[]> {
    return this.#with(text, [], {}, async (channel) =>
      (await channel.script(text)).map((result) => this.#resultOf(result)),
    )
  }

  async *cursor<Row = AnyRow>(
    text: string,
    values: readonly unknown[] = [],
    options: CursorOptions = {},
  ): AsyncIterableIterator<Row> {
    rejectUnknownOptions(options, [...queryOptions, 'batchRows'], 'cursor')
    checkConsistency(options.consistency)
    const batchRows = options.batchRows ?? defaultBatchRows
    const open = (channel: Channel) => channel.cursor(text, values, options.arrays === true)
    for await (const rows of this.#batches(await this.lend(text, values), open, batchRows, options)) yield* rows
  }

  async *copyOut(text: string): AsyncIterableIterator<Uint8Array> {
    const open = (channel: Channel) => channel.copyOut(text)
    for await (const pieces of this.#batches(await this.lend(text, []), open, 0, {})) yield* pieces
  }

  async *#batches(
    first: Lease,
    open: (channel: Channel) => Promise<ChannelCursor>,
    count: number,
    { signal, consistency }: QueryOptions,
  ): AsyncIterableIterator<any[]> {
    const { channel } = first
    let lease: Lease | undefined = first
    try {
      await useConsistency(channel, '', consistency)
      const cursor = await open(channel)
      try {
        for (;;) {
          lease ??= await this.lendAgain(channel)
          await useConsistency(channel, '', consistency)
          const batch = await this.#watched(
            channel,
            withSignal(channel, signal, () => cursor.next(count)),
          )
          if (batch.length === 0) return
          if (cursor.detached) {
            await lease.release()
            lease = undefined
          }
          yield batch
        }
      } finally {
        // A transaction that has ended has closed its cursors.
        lease ??= await this.lendAgain(channel).catch(() => undefined)
        if (lease !== undefined) await cursor.close()
      }
    } catch (error) {
      throw withCallerStack(error)
    } finally {
      await lease?.release()
    }
  }

  bulkInsert(
    table: string,
    rows: Iterable<BulkRow> | AsyncIterable<BulkRow>,
    options: BulkInsertOptions = {},
  ): Promise<number> {
    rejectUnknownOptions(options, ['columns', 'progress', 'consistency', 'signal'], 'bulkInsert')
    return this.#with('', [], options, (channel) => copyRows(channel, namesOf(table), rows, options))
  }

  copyIn(text: string, source: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<number> {
    return this.#with(text, [], {}, async (channel) => {
      const copy = await channel.copyIn(text)
      try {
        for await (const chunk of source) await copy.write(chunk)
      } catch (error) {
        await copy.abort(error instanceof Error ? error.message : String(error))
        throw error
      }
      return rowCountOf(await copy.finish())
    })
  }
}
