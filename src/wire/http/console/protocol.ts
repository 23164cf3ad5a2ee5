/** The JSON messages between the web console and its node. The browser imports these types too. */

export interface Column {
  readonly name: string
  /** The OID of the column's type. */
  readonly type: number
}

/** Values in PostgreSQL's text format. */
export type TextRow = readonly (string | null)[]

export interface ResultPage {
  /** Empty for a statement that returns no rows. */
  readonly columns: readonly Column[]
  readonly rows: readonly TextRow[]
  /** The command tag. Absent while the statement has more rows. */
  readonly tag?: string
  readonly notices: readonly string[]
  readonly status: TransactionStatus
}

/** Idle, in a transaction, or in a failed one. */
export type TransactionStatus = 'I' | 'T' | 'E'

export interface Failure {
  readonly error: string
  readonly sqlstate: string
  readonly detail?: string
  readonly hint?: string
  /** The offending character of the statement, from 1. */
  readonly position?: number
  /** Absent if the connection has ended. */
  readonly status?: TransactionStatus
}

export interface Identity {
  readonly user: string
  readonly database: string
}

export interface Greeting {
  /** Absent until the browser logs in. */
  readonly identity?: Identity
  readonly needsPassword: boolean
  /** Absent on a standalone node. */
  readonly node?: number
  /** Whether the node belongs to a demo that can stop and start its nodes. */
  readonly demo: boolean
}

export const maxImportBytes = 32 * 1024 * 1024

export interface ImportReport {
  /** False for a preview. */
  readonly imported: boolean
  readonly format: string
  readonly rows: number
  /** Quoted. */
  readonly table: string
  readonly isNew: boolean
  readonly notes: readonly string[]
  readonly columns: readonly { readonly name: string; readonly type: string; readonly note?: string }[]
}

export type DemoAction = 'status' | 'kill' | 'start'

export interface DemoNodeStatus {
  readonly node: number
  readonly state: 'running' | 'paused' | 'stopped'
  readonly http: string
}

export interface EventStoreStatus {
  readonly name: string
  readonly events: number
  readonly hasSchema: boolean
  readonly views: readonly { readonly name: string; readonly state: string; readonly behind: number }[]
  readonly links: readonly { readonly peer: string; readonly state: string; readonly error?: string }[]
}
