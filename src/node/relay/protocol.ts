/**
 * What a gateway and a borrowed session exchange beside the client's messages. A stream opens with a `Greeting` in JSON. Then
 * it carries the PostgreSQL protocol, with a `Report` in a ParameterStatus message before ReadyForQuery.
 */
import type { Timestamp } from '../../base/index.ts'
import type { ConnectOptions } from '../../sql/session-api.ts'

export const reportName = 'lattice.relay'

/** Signals to the borrowed session. */
export const cancelSignal = 1
export const interruptSignal = 2

export interface StatementImage {
  readonly text: string
  readonly types: readonly number[]
  readonly isQuery: boolean
  /** The result columns of a query. */
  readonly fields?: readonly (readonly [name: string, type: number, typmod: number, table: number, column: number])[]
  /** The PREPARE statement that made it. */
  readonly source?: string
  readonly micros: number
}

/** The parts of a session's state that have changed. */
export interface StateChanges {
  settings?: {
    readonly values: readonly (readonly [string, string])[]
    readonly initial: readonly (readonly [string, string])[]
  }
  /** The OIDs of session_user and current_user. The settings name the roles, which may have been renamed since. */
  roles?: readonly [number, number]
  /** Null for a statement that is gone. */
  statements?: readonly (readonly [name: string, image: StatementImage | null])[]
  unnamed?: StatementImage | null
  sequences?: { readonly values: readonly (readonly [number, string])[]; readonly last: number | undefined }
  newestSeen?: Timestamp
}

export interface Greeting extends Pick<ConnectOptions, 'user' | 'client' | 'tls'> {
  readonly processId: number
  readonly databaseOid: number
  /** The role that the gateway has authenticated. */
  readonly role: number
  readonly startedMicros: number
  readonly state: StateChanges
}

export interface Report extends StateChanges {
  /** Of the next commit. */
  token?: string
  /** The now() of the open block. */
  transactionMicros?: number
  /** The state that cannot leave the borrowed session, or null once there is none. */
  pinned?: string | null
  /** The gateway now owns this schema. */
  temporarySchema?: number
  /** The session is to return, and to listen on these channels at its gateway. */
  channels?: readonly string[]
  /** The session is to return, because its locks are contended at this node, or at none (0). */
  affinity?: number
}
