/**
 * The client: one interface, whether the database lives in this process or behind the PostgreSQL protocol.
 *
 *   await using db = await open('./data')                     // or ':memory:', or 'postgres://host/database'
 *   const { rows } = await db.query<{ id: number }>('select id from t where name = $1', ['Ada'])
 *   const people = await db.sql<Person>`select * from person where age > ${30}`
 *   await db.transaction(async (tx) => { … }, { isolation: 'serializable', retries: 5 })
 *
 * Values come back as: bool boolean · int2 int4 oid float4 float8 number · int8 number when it is a safe integer, else
 * bigint · numeric, date, time, timestamp, interval, uuid, text and the rest string, as PostgreSQL writes them ·
 * timestamptz Date (±Infinity for 'infinity') · json jsonb parsed · bytea Uint8Array · arrays of these as arrays · NULL null.
 * Parameters may be any of these, and objects for json; undefined is NULL.
 *
 * Every error is a `DbError` with PostgreSQL's fields: sqlstate, detail, hint, constraint, position, …
 *
 * Not here: how a statement gets to the database (remote-channel.ts, embedded-channel.ts).
 */

import type { Collection } from './models/collection.ts'
import type { CollectionOptions, Document } from './models/collection-types.ts'
import type { GeoCollection } from './models/geo-collection.ts'
import type { Graph } from './models/graph.ts'
import type { KeyValue, KeyValueOptions } from './models/key-value.ts'
import type { TimeSeries } from './models/time-series.ts'
import type { Columns, TimeSeriesOptions } from './models/time-series-types.ts'
import type { BackupOptions, BackupResult } from './session/backup.ts'

export type { ErrorCode } from '../base/index.ts'
export { DbError } from '../base/index.ts'

/** A result column, named as node-postgres names its parts. */
export interface FieldInfo {
  readonly name: string
  /** Oid of the table the column comes from, 0 for an expression. */
  readonly tableID: number
  /** Number of the column in that table, 0 for an expression. */
  readonly columnID: number
  readonly dataTypeID: number
  /** Bytes, or negative for a type of variable size. */
  readonly dataTypeSize: number
  /** Type modifier, -1 for none. */
  readonly dataTypeModifier: number
}

export interface QueryResult<Row> {
  readonly rows: Row[]
  /** Rows returned or changed; 0 for commands that count none. */
  readonly rowCount: number
  /** The first words of the command tag: 'SELECT', 'INSERT', 'CREATE TABLE'. */
  readonly command: string
  readonly fields: FieldInfo[]
}

export type AnyRow = Record<string, any>

/** How many replicas of a quorum table must respond. */
export type Consistency = 'one' | 'two' | 'quorum' | 'local_quorum' | 'all'

export interface QueryOptions {
  /**
   * The level for quorum tables in this call. Default: the transaction's, or `lattice.consistency`.
   *
   *   await db.query('select * from readings where sensor = $1', [7], { consistency: 'one' })
   */
  readonly consistency?: Consistency
  /** Rows as arrays in the order of `fields` instead of objects. */
  readonly arrays?: boolean
  /** Cancels the statement: it fails with query_canceled. */
  readonly signal?: AbortSignal
}

export interface CursorOptions extends QueryOptions {
  /** Rows fetched at once. Default 1,000. */
  readonly batchRows?: number
}

export interface Progress {
  readonly rows: number
  /** Bytes sent, in COPY's text format. */
  readonly bytes: number
}

export interface BulkInsertOptions {
  /** The level for a quorum table. */
  readonly consistency?: Consistency
  /** Columns to fill. Default: the keys of the first row. */
  readonly columns?: readonly string[]
  /** Called about every 64 KiB, and once at the end. */
  readonly progress?: (progress: Progress) => void
  readonly signal?: AbortSignal
}

/** Objects by column name, or arrays in the order of `columns`. */
export type BulkRow = Readonly<Record<string, unknown>> | readonly unknown[]

/** What runs statements: the database itself, or one transaction on it. */
export interface Queryable {
  /** Runs one statement with parameters $1, $2, …. Raises what the statement raises. */
  query<Row = AnyRow>(text: string, values?: readonly unknown[], options?: QueryOptions): Promise<QueryResult<Row>>

  /**
   * Runs a tagged template, every `${}` of which is a parameter, and answers the rows. A `${}` that holds a `Fragment`
   * (made by `fragment` or `identifier`) becomes part of the text.
   */
  sql<Row = AnyRow>(strings: TemplateStringsArray, ...values: readonly unknown[]): Promise<Row[]>

  /** Runs any number of statements separated by semicolons, without parameters; one result a statement. */
  script(text: string): Promise<QueryResult<AnyRow>[]>

  /**
   * Runs a query whose rows are fetched in batches while they are read. Leaving the loop early ends the query.
   *
   *   for await (const row of db.cursor('select * from big')) …
   */
  cursor<Row = AnyRow>(text: string, values?: readonly unknown[], options?: CursorOptions): AsyncIterableIterator<Row>

  /**
   * Inserts many rows by COPY: all of them or, when one fails, none. `table` is a name as it stands in the catalog,
   * with a schema in front of a dot if need be. Answers the number of rows. In a transaction `rows` must not come from
   * that transaction, which does one thing at a time and would wait for itself.
   */
  bulkInsert(
    table: string,
    rows: Iterable<BulkRow> | AsyncIterable<BulkRow>,
    options?: BulkInsertOptions,
  ): Promise<number>

  /**
   * Returns a collection of JSON documents. Its table is created on first use.
   *
   *   await db.collection<Person>('people').insertOne({ name: 'Ada' })
   *   await db.collection<{ at: Date }>('visits', { bson: true }).insertOne({ at: new Date() })
   */
  collection<T extends object = Document>(
    name: string,
    options: CollectionOptions & { bson: true },
  ): Collection<T, true>
  collection<T extends object = Document>(name: string, options?: CollectionOptions & { bson?: false }): Collection<T>
  collection<T extends object = Document>(name: string, options?: CollectionOptions): Collection<T, boolean>

  /**
   * Returns a key-value namespace. Its table is created on first use.
   *
   *   await db.kv<string>('sessions', { ttl: '1 hour' }).put('token', 'ada')
   */
  kv<V = unknown>(namespace: string, options?: KeyValueOptions): KeyValue<V>

  /** Returns a property graph: `await db.graph('social').query('MATCH (a:Person) RETURN a.name')`. */
  graph(name: string): Graph

  /**
   * Returns a collection of GeoJSON features with a spatial index. Its table is created on first use.
   *
   *   await db.geo<{ name: string }>('cafes').near([2.35, 48.85], { limit: 10 }).toArray()
   */
  geo<P extends object = Record<string, unknown>>(name: string): GeoCollection<P>

  /**
   * Returns a time series. Its table is created on first use.
   *
   *   await db.timeSeries('readings', { columns: { celsius: 'float8' } }).insert([{ time: new Date(), celsius: 21.5 }])
   */
  timeSeries<const C extends Columns, T extends string = 'time'>(
    name: string,
    options: TimeSeriesOptions<C, T>,
  ): TimeSeries<C, T>

  /** COPY … FROM STDIN with the bytes of `source`. Answers the number of rows. */
  copyIn(text: string, source: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<number>

  /** COPY … TO STDOUT: the bytes, in pieces that may end anywhere. */
  copyOut(text: string): AsyncIterableIterator<Uint8Array>
}

export type Isolation = 'read committed' | 'repeatable read' | 'serializable'

export interface TransactionOptions {
  /** Default: the session's default_transaction_isolation, which is 'read committed'. */
  readonly isolation?: Isolation
  readonly readOnly?: boolean
  /** For serializable read-only transactions: wait for a snapshot that needs no checks. */
  readonly deferrable?: boolean
  /** The level for quorum tables in this transaction. Default: `lattice.consistency`. */
  readonly consistency?: Consistency
}

export interface RetryOptions extends TransactionOptions {
  /** How often the body runs again after serialization_failure or deadlock_detected. Default 5; 10 with `discovery`. */
  readonly retries?: number
  readonly signal?: AbortSignal
}

export interface Transaction extends Queryable, AsyncDisposable {
  /** True until commit or rollback. */
  readonly open: boolean
  /** Raises serialization_failure and the like; in_failed_sql_transaction when a statement had failed before. */
  commit(): Promise<void>
  /** Does nothing when the transaction is over. */
  rollback(): Promise<void>
  /** Runs the body inside a savepoint: when it throws, what it did is undone and the transaction goes on. */
  savepoint<T>(body: (tx: Transaction) => Promise<T>): Promise<T>
}

export interface Message {
  readonly channel: string
  readonly payload: string
  /** Of the session that said NOTIFY. */
  readonly processId: number
}

/** A subscription to a channel. Its iterator ends when it is closed, and throws when its connection is lost. */
export interface Subscription extends AsyncIterable<Message>, AsyncDisposable {
  close(): Promise<void>
}

export interface ListenOptions {
  /** The PostgreSQL port. Default: a free one. */
  readonly port?: number
  /** The HTTP port. Default: a free one. */
  readonly consolePort?: number
}

export interface Listening {
  /** A connection string with the client's user and database. */
  readonly url: string
  readonly consoleUrl: string
}

export interface ChangeOptions {
  /** The `position` of a change, or the result of `started`. Default: the slot's position, or now. */
  readonly after?: string
  /** A replication slot that keeps unconfirmed changes. It is created if it is missing. Needs the REPLICATION attribute. */
  readonly slot?: string
  /** Ends the iteration with query_canceled. */
  readonly signal?: AbortSignal
}

export type Change<Row = AnyRow> = {
  /** The table's name, or the partition's. */
  readonly table: string
  /** Pass it as `after` to continue with the next change. */
  readonly position: string
  readonly committedAt: Date
  /** True for the last change of its commit. */
  readonly endsCommit: boolean
} & (
  | { readonly type: 'insert'; readonly new: Row; readonly old?: undefined }
  | { readonly type: 'update'; readonly new: Row; readonly old: Row }
  | { readonly type: 'delete'; readonly new?: undefined; readonly old: Row }
  | { readonly type: 'truncate'; readonly new?: undefined; readonly old?: undefined }
)

/** The iterator ends when the stream is closed, and throws when its connection is lost. Leaving the loop closes it. */
export interface ChangeStream<Row = AnyRow> extends AsyncIterable<Change<Row>>, AsyncDisposable {
  /** The position at which the stream begins. No commit that starts after this resolves is missed. */
  readonly started: Promise<string>
  /** Advances the slot past the whole commits up to a position. Default: the last change delivered. */
  confirm(position?: string): Promise<void>
  close(): Promise<void>
}

/** A SELECT of Drizzle or Kysely, or a relational query of Drizzle, on a node-postgres pool. */
export type OrmQuery = { execute(): Promise<unknown> } & ({ toSQL(): unknown } | { compile(): unknown })

type ElementOf<Result> = Result extends readonly (infer Row)[] ? Row : NonNullable<Result>
export type RowOf<Query extends OrmQuery> = ElementOf<Awaited<ReturnType<Query['execute']>>>

export interface LiveOptions {
  /**
   * The role whose privileges and policies apply, as after SET ROLE. Default: the client's.
   *
   *   db.live('select * from todo', [], { role: 'member', settings: { 'app.user_id': '7' } })
   */
  readonly role?: string
  /** Settings for this query only, on top of the client's. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Ends the iteration with query_canceled. */
  readonly signal?: AbortSignal
  /** Called with true when the last result may be out of date, as during a failover or behind a lock, and with false after. */
  readonly onStale?: (isStale: boolean) => void
}

export type LiveChange<Row = AnyRow> =
  | { readonly type: 'insert'; readonly new: Row; readonly old?: undefined }
  | { readonly type: 'update'; readonly new: Row; readonly old: Row }
  | { readonly type: 'delete'; readonly new?: undefined; readonly old: Row }

export interface LiveResult<Row = AnyRow> {
  /** The query's rows at one snapshot. An unchanged row is the same object as in the previous result: do not modify it. */
  readonly rows: Row[]
  /** The difference from the previous result of this iterator. In the first result, every row is an insert. */
  readonly changes: LiveChange<Row>[]
  /** The snapshot, as the text of a `pg_lsn`. It never decreases. */
  readonly position: string
}

/** It subscribes at the first call of `next`. Leaving the loop closes it, and closing it ends the loop. */
export interface LiveQuery<Row = AnyRow> extends AsyncIterableIterator<LiveResult<Row>>, AsyncDisposable {
  /** How the server keeps the result up to date. Undefined before the first result. */
  readonly strategy: 'incremental' | 'rerun' | undefined
  close(): Promise<void>
}

export interface NodeStatus {
  /** host:port */
  readonly address: string
  /** An open circuit breaker admits no new session, and a half-open one admits one. */
  readonly breaker: 'closed' | 'open' | 'half-open'
  /** Calls and transactions that the node has completed. */
  readonly requests: number
}

/**
 * Sequential calls behave as on one connection: BEGIN, SET and temporary tables carry over. Concurrent calls run in
 * parallel on pooled sessions with the same settings, unless a transaction block is open. See docs/reference/client.md.
 */
export interface Client extends Queryable, AsyncDisposable {
  /**
   * Runs the body in a transaction and commits. When it fails with serialization_failure or deadlock_detected, here or
   * at commit, the whole body runs again after a pause that grows and is jittered. Any other error rolls back and is
   * thrown. The body must have no effects outside the database that repeating would harm.
   */
  transaction<T>(body: (tx: Transaction) => Promise<T>, options?: RetryOptions): Promise<T>

  /** A transaction in the caller's hands. Disposing of it without commit rolls back. */
  begin(options?: TransactionOptions): Promise<Transaction>

  /** LISTENs; what comes after the promise is fulfilled is not missed. */
  listen(channel: string): Promise<Subscription>

  /**
   * Serves an embedded database to PostgreSQL tools and to the web console, on 127.0.0.1 and without passwords, until the
   * database closes. A repeated call returns the same addresses.
   *
   *   const { url, consoleUrl } = await db.listen({ port: 7432 })
   */
  listen(options?: ListenOptions): Promise<Listening>

  /**
   * Follows a table's committed changes, in commit order. `table` is written as for `bulkInsert`.
   *
   *   for await (const change of db.changes<Order>('orders', { after: saved })) console.log(change.type, change.new)
   */
  changes<Row = AnyRow>(table: string, options?: ChangeOptions): ChangeStream<Row>

  /**
   * Returns a SELECT's result now, and again after each commit that changes it. A slow consumer gets the newest result.
   * It resumes by itself after a lost connection.
   *
   *   for await (const { rows } of db.live<Todo>('select * from todo where list = $1 order by id', [7])) render(rows)
   */
  live<Row = AnyRow>(text: string, values?: readonly unknown[], options?: LiveOptions): LiveQuery<Row>

  /**
   * Follows an ORM's query. The rows are those that awaiting or executing it returns.
   *
   *   for await (const { rows } of db.live(orm.select().from(todo))) render(rows)
   */
  live<Query extends OrmQuery>(query: Query, options?: LiveOptions): LiveQuery<RowOf<Query>>

  /**
   * Backs up the whole cluster to a directory on the server or to `s3://bucket/prefix`. A repeat is incremental.
   *
   *   const { time } = await db.backup('/backups/shop', { keep: 7 })
   */
  backup(destination: string, options?: BackupOptions): Promise<BackupResult>

  /**
   * Returns an isolated copy-on-write copy of an embedded database's committed state. It lives in memory until closed.
   *
   *   await using db = await template.fork()
   */
  fork(): Promise<Client>

  /** The nodes that a client with the option `discovery` knows. Empty for other clients. */
  nodes(): NodeStatus[]

  /** Ends what runs, closes all sessions, and an embedded database with them. */
  close(): Promise<void>
}
