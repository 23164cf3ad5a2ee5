/**
 * What drives SQL: the PostgreSQL wire, HTTP and the embedded client all speak to a `Session` through these interfaces.
 *
 * Everything is synchronous until it must wait: `run` answers a step, and on WAIT the driver awaits `ready()` and calls
 * `run` again; on YIELD it awaits `task.yield()` (or the socket's drain) and calls again. Errors are thrown as `DbError`.
 *
 *   both             while (session.parse(text) !== END) await session.ready()      few texts wait
 *   simple query     script = session.script(text); while ((portal = script.next())) run it to END
 *   extended query   prepared = session.prepare(text, types); portal = session.bind(prepared, values); run; session.sync()
 *   an error         session.repeat(error) ? take the answer back, await session.ready(), the same again : session.fail()
 */

import { DbError, type Reservations, type Step } from '../base/index.ts'
import type { Task } from '../io/index.ts'
import type { TlsParameters } from '../io/ports.ts'
import type { Type, TypeContext, Value } from './types/type.ts'

/** Texts of up to so many characters never wait for a worker: they cannot nest deeper than the loop's stack allows. */
export const shortText = 10_000

/** The SQL side of a node: what a connection is opened on. */
export interface SqlDatabase {
  /** Whether the node found no majority at start, and used its copy of the catalog. */
  readonly startedFromCopy?: boolean
  /** Limit on client sessions, shown as max_connections. */
  maxConnections: number
  /** Raises invalid_catalog_name, invalid_authorization_specification, too_many_connections. */
  connect(options: ConnectOptions): SqlSession
  /** Returns a promise if other nodes must be asked whether a new session may stay. It rejects with too_many_connections. */
  admit?(session: SqlSession): Promise<void> | undefined
  /** The stored SCRAM verifier of a role ("SCRAM-SHA-256$…" as in pg_authid.rolpassword), undefined without password or role. */
  verifier(user: string): string | undefined
  /** Whether the role or any superuser has a password, even an expired one. */
  requiresPassword(user?: string): boolean
  /** Identifies a role that may log in. A new role of the same name has another. */
  loginOid(user: string): number | undefined
  /** Cancels what the session with this process id is running, on any node, if the secret key matches. Never rejects. */
  cancel(processId: number, secretKey: number): Promise<void> | undefined
  type(oid: number): Type
}

export interface ConnectOptions {
  readonly user: string
  readonly database: string
  /** Other startup parameters: application_name, client_encoding, options' -c settings, … */
  readonly parameters: ReadonlyMap<string, string>
  /** Peer address for pg_stat_activity, empty when embedded. */
  readonly client: string
  /** The address that the client has connected to by TCP, as host:port. */
  readonly server?: string | undefined
  /** Set on a TLS connection. */
  readonly tls?: TlsParameters | undefined
  /** The session also accepts logical replication commands. */
  readonly replication?: boolean
  /** A worker thread's copy of a session, which gets its settings from the original. */
  readonly isCopy?: boolean
  /** The copy runs one query that has moved to a worker thread. */
  readonly isMoved?: boolean
  /** The copy runs the original's live queries, on the same thread. Its plans record their reads. */
  readonly recordsReads?: boolean
}

export interface Notice {
  /** 'NOTICE' | 'WARNING' | 'INFO' | 'LOG' | 'DEBUG' with the fields of an error. */
  readonly severity: string
  readonly error: DbError
}

/** So much may wait for a client that does not read its notifications, or leaves a transaction open. Characters. */
export const mostUnread = 64 * 1024 * 1024

/** Why the session of one who leaves more unread ends. */
export function tooManyUnread(): DbError {
  return new DbError('program_limit_exceeded', 'terminating connection due to too many unread notifications', {
    hint: 'Read notifications promptly, and do not listen inside long transactions.',
  })
}

/** The names of the ParameterStatus messages for failover. docs/reference/failover.md specifies them. */
export const tokenReport = 'lattice.commit_token'
export const stateReport = 'lattice.session_state'
/** Names a setting that has changed beyond its transaction, when the statement's text does not show that. */
export const settingReport = 'lattice.changed_setting'
export const drainReport = 'lattice.draining'
export const affinityReport = 'lattice.preferred_node'

export interface SessionEvents {
  notice(notice: Notice): void
  /** A reported setting changed (ParameterStatus). */
  parameter(name: string, value: string): void
  /** A LISTENed channel got a message. Called between statements only. */
  notification(processId: number, channel: string, payload: string): void
  /** The session ended itself (pg_terminate_backend, a timeout while idle): the client is told, the connection closed. */
  terminate(error: DbError): void
}

export interface SqlSession {
  /** Both are signed 32-bit integers, as the protocol's messages carry them. */
  readonly processId: number
  readonly secretKey: number
  readonly startupWarnings?: readonly DbError[]
  /** Settings to report at start, in order (server_version, client_encoding, DateStyle, TimeZone, …). */
  reported(): Iterable<readonly [name: string, value: string]>
  /** Lists the settings without a statement, which one of them might prevent. */
  listSettings?(): SettingState[]
  /** Reports the commit token and the session's state, if they have changed. Call before each ReadyForQuery. */
  reportChanges?(report: (name: string, value: string) => void): void
  /** Set if the client can move the session to another node. 'listening': it needs this one until it has the next. */
  readonly mobility?: 'movable' | 'listening' | undefined
  readonly types: TypeContext
  events: SessionEvents
  /** 'I' idle, 'T' in a transaction, 'E' in a failed one. */
  readonly status: 'I' | 'T' | 'E'

  /** The driver resumes it around its calls, yields through it after YIELD, and finishes it with each request. */
  readonly task: Task
  /** For the driver's large buffers. */
  readonly memory: Reservations
  /** Call it before a request. After WAIT, await `ready()` and go on without another call. */
  admit(): Step
  /** Serves a `ResumeRequest`, and yields WAIT for `ready()`. Undefined unless the client has asked for failover. */
  resume?(request: string): Generator<Step, string, void> | undefined

  /**
   * Called before `script` or `prepare` with their text. END: go on. WAIT: a worker parses it, or DDL holds one of its
   * tables; await `ready()` and call again. Raises what parsing and waits for locks raise.
   */
  parse(text: string): Step
  /** A query string of any number of statements. Raises syntax_error; later statements are analysed when reached. */
  script(text: string): Script
  /** Exactly one statement (or none). `parameterTypes[i]` 0 or absent = to be inferred. An `unnamed` one may be shared. */
  prepare(text: string, parameterTypes: readonly number[], unnamed?: boolean): Prepared
  /** Values are decoded with `types` of the prepared parameters; null is NULL. */
  bind(prepared: Prepared, values: readonly Value[]): Portal
  /** The Sync message: ends the implicit transaction (commit, or rollback after `fail`). END or WAIT. */
  sync(): Step
  /** Awaits what `sync` waits for. */
  ready(): Promise<void>
  /**
   * Asked before `fail`, of an error in the only statement since `sync`, which began with status 'I', when the driver can
   * take back all that it has said of it. True: await `ready()`, then bind the statement and run it again.
   */
  repeat(error: unknown): boolean
  /** Set by a driver that will call `sync` right after the portal that it is about to run. `sync` clears it. */
  syncFollows: boolean
  /** An error reached the driver: aborts the implicit transaction, or marks the explicit one failed. */
  fail(): void

  /** Named prepared statements and portals, shared by PREPARE/EXECUTE, cursors and the extended protocol ('' = unnamed). */
  readonly statements: Map<string, Prepared>
  readonly portals: Portals

  /** Makes the running or next statement fail, by default with query_canceled. */
  cancel(error?: DbError): void
  /** Rolls back, drops temporary tables, releases locks. */
  close(): void
}

export interface Portals extends Iterable<[string, Portal]> {
  get(name: string): Portal | undefined
  has(name: string): boolean
  set(name: string, portal: Portal): void
  delete(name: string): void
}

export interface Field {
  readonly name: string
  /** Where a row's registers hold the value. */
  readonly slot: number
  readonly type: Type
  readonly typmod: number
  readonly tableOid: number
  readonly columnNumber: number
}

export interface Prepared {
  readonly text: string
  /** One type per parameter, all resolved. */
  readonly parameterTypes: readonly Type[]
  /** Result columns, undefined for a statement without result rows. May change when replanned: portals carry their own. */
  readonly fields: readonly Field[] | undefined
}

export interface RowSink {
  /** Set if `row` takes a `ValueSlice` for a value of text, varchar, char(n) or json. */
  readonly takesSlices?: boolean
  /** Takes one row out of the registers. False: full, `run` answers YIELD after this row. */
  row(registers: readonly Value[]): boolean
  /** COPY … TO STDOUT: one or more whole lines or records. False as for `row`. The bytes are copied at once. */
  copyOut(bytes: Uint8Array): boolean
}

export interface CopyStreamSink {
  /** Queues one CopyData message. The bytes are copied at once. */
  send(bytes: Uint8Array): void
  /** Sends the queue, and resolves when the client has room for more. */
  flush(): Promise<void>
}

/** Both directions of a COPY BOTH. */
export interface CopyStream {
  /** Sends until its portal is closed. */
  run(sink: CopyStreamSink): Promise<void>
  receive(message: Uint8Array): void
}

export interface Portal {
  /** START_REPLICATION sets it by the time `run` returns END. The stream then takes over until the portal is closed. */
  readonly stream?: CopyStream | undefined
  readonly fields: readonly Field[] | undefined
  /** COPY … FROM STDIN / TO STDOUT. */
  readonly copy: { readonly direction: 'in' | 'out'; readonly binary: boolean; readonly columns: number } | undefined
  /** END: complete, `tag` is set. ROW: `maxRows` (0 = no limit) delivered, more may follow. WAIT, YIELD: call again. */
  run(sink: RowSink, maxRows: number): Step
  ready(): Promise<void>
  /** The command tag after END ("SELECT 3"); '' for an empty query. */
  readonly tag: string
  /** COPY FROM STDIN: feeds data; WAIT or YIELD: call `run`-like again with an empty chunk after waiting; END: give more. */
  copyIn(chunk: Uint8Array): Step
  /** CopyDone; then `run` to END gives the tag. */
  copyDone(): Step
  /** CopyFail: raises query_canceled with the client's message. */
  copyFail(message: string): void
  close(): void
}

export interface Script {
  /** The next statement, bound and ready to run; undefined after the last. The last one's run commits an implicit transaction. */
  next(): Portal | undefined
}

/** A setting of one session. Values are as SHOW prints them. */
export interface SettingState {
  readonly name: string
  readonly description: string
  readonly value: string
  /** Present if ALTER SYSTEM has set it. */
  readonly systemValue?: string
  /** Whether the role, the database or the client gave `value`. */
  readonly isOverridden: boolean
  /** Whether this session may set it with ALTER SYSTEM. */
  readonly isSettable: boolean
}
