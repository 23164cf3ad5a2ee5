/** A session's state as JSON data. Worker threads and clients with failover keep their copies of a session in this form. */
import type { Timestamp } from '../../base/index.ts'

export interface SessionIdentity {
  readonly processId: number
  readonly databaseOid: number
  /** The role that logged in, and the name that it used. */
  readonly role: number
  readonly user: string
}

export interface StatementImage {
  readonly text: string
  /** The parameter types. Without `columns`, those that the client declared. */
  readonly types: readonly number[]
  /** The PREPARE command, if there is one. */
  readonly source?: string | undefined
  /** Identifies the result columns that the client has been told. */
  readonly columns?: string | undefined
  readonly micros?: number | undefined
}

export type SettingPairs = readonly (readonly [name: string, value: string])[]

/** An absent field is unchanged since the previous image of the session. */
export interface SessionImage {
  /** All that differ from `defaults`. */
  settings?: SettingPairs | undefined
  /** Those of the login, which RESET restores. */
  defaults?: SettingPairs | undefined
  /** session_user and current_user. The settings name these roles, which may have been renamed since. */
  roles?: readonly [session: number, current: number] | undefined
  /** Only the changed ones, with null for a statement that is gone. */
  statements?: readonly (readonly [name: string, statement: StatementImage | null])[] | undefined
  /** All that the session listens on. */
  channels?: readonly string[] | undefined
  /** The results of currval() by sequence. That of lastval() comes last. */
  sequences?: readonly (readonly [sequence: number, value: number | string])[] | undefined
  newestSeen?: Timestamp | undefined
  /** A client gets `sequences` and `newestSeen` only in this encrypted form, so that it cannot choose them. */
  sealed?: string | undefined
  /** Names the state that cannot leave the node, or is null once there is none. */
  pinned?: string | null | undefined
}
