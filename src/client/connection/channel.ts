/**
 * A channel is one database session, remote or embedded: what a transaction runs on. `SessionClient` (session-client.ts)
 * makes the whole client of a supply of them.
 *
 * One thing at a time: the caller starts nothing before the last thing ended. Errors are `DbError`s; after one the
 * channel is usable unless `broken`.
 *
 * Not here: pooling, transactions, parameter syntax.
 */
import { DbError } from '../../base/index.ts'
import type { FieldInfo, Message } from '../client.ts'

/** A finished statement. Rows are what the row maker made. */
export interface StatementResult {
  readonly rows: any[]
  readonly fields: FieldInfo[]
  /** The whole command tag. */
  readonly tag: string
  /** False for a command that has no result columns at all. */
  readonly returnsRows: boolean
}

/** A query whose rows come in batches. Unless `detached`, the channel is busy until it is closed. */
export interface ChannelCursor {
  /** True when other statements may run between batches: inside a transaction. */
  readonly detached: boolean
  /** Up to `count` rows; an empty batch means the end. */
  next(count: number): Promise<any[]>
  /** Ends the query. Must be called, also after an error. */
  close(): Promise<void>
}

export interface ChannelCopyIn {
  write(chunk: Uint8Array): Promise<void>
  /** Ends the COPY and answers its tag. */
  finish(): Promise<string>
  /** Makes the COPY fail; answers when it has. */
  abort(reason: string): Promise<void>
}

export interface Channel {
  /** 'I' idle, 'T' in a transaction, 'E' in a failed one. */
  readonly status: 'I' | 'T' | 'E'
  /** The connection is lost: to be thrown away. */
  readonly broken: boolean
  /** Set with `broken` if the server has certainly not begun the last request, and no transaction was open. */
  readonly wasRefused?: boolean
  /** Set with `broken` if the error that ended the session tells whether its last request has had an effect. */
  readonly isOutcomeKnown?: boolean
  /** Set with `broken` if the session had state that failover could not move. Its user must get this error. */
  readonly lostState?: DbError | undefined
  /** With failover: the channel of the session's current node. */
  readonly connection?: Channel
  /** As `pg_backend_pid()` returns it. */
  readonly processId: number
  /** The settings that functions have changed. Its reader clears it. */
  readonly hiddenSettings: Set<string>
  onMessage: (message: Message) => void
  /** Called once when the connection is lost, with why. */
  onBroken: (error: Error) => void

  /** @param arrays with 'text', rows are arrays of the values' text forms */
  query(text: string, values: readonly unknown[], arrays: boolean | 'text'): Promise<StatementResult>
  script(text: string): Promise<StatementResult[]>
  /** Result columns without running anything. */
  describe(text: string): Promise<FieldInfo[]>
  /** The type OIDs of a statement's parameters. */
  parameterTypes(text: string): Promise<readonly number[]>
  cursor(text: string, values: readonly unknown[], arrays: boolean): Promise<ChannelCursor>
  copyIn(text: string): Promise<ChannelCopyIn>
  /** `next` answers pieces of output; the count is ignored. */
  copyOut(text: string): Promise<ChannelCursor>
  /** Asks for the running statement to fail with query_canceled. Never throws. */
  cancel(): void
  close(): Promise<void>
}

/** Errors after which a prepared statement is made anew and tried once more. */
export function isStale(error: unknown): boolean {
  if (!(error instanceof DbError)) return false
  if (error.code === 'invalid_sql_statement_name') return true
  return error.code === 'feature_not_supported' && error.message.includes('cached plan')
}
