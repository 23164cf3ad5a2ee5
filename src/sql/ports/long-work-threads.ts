/** A server's worker threads that serve no short statements (docs/decisions/threads.md). */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import type { Query } from '../query.ts'
import type { TypeContext } from '../types/type.ts'
import type { FragmentWorkers } from './cluster.ts'

/** A read-only query, with everything of its session that it may read. The session keeps its locks and its snapshot. */
export interface QueryImage {
  /** Equal for the executions of one bound statement. */
  readonly statement: number
  readonly text: string
  readonly query: Query
  readonly parameterTypes: readonly number[]
  /** One serialized row. */
  readonly values: Uint8Array
  readonly at: Timestamp
  readonly micros: readonly [transaction: number, statement: number]
  readonly databaseOid: number
  readonly processId: number
  readonly user: string
  readonly roles: readonly [authenticated: number, session: number, current: number]
  readonly settings: Readonly<Record<'values' | 'initial', ReadonlyMap<string, string>>>
}

export interface MovedRows {
  readonly rows: Uint8Array
  readonly notices: readonly Parameters<NonNullable<TypeContext['notice']>>[]
  /** Set in the last batch: the query's running time. */
  readonly usedMicros: number | undefined
}

export interface RemoteQuery {
  /** One call at a time. Rejects with feature_not_supported if no worker can run the query. */
  pull(): Promise<MovedRows>
  close(): void
}

export interface LongWorkers extends FragmentWorkers {
  /** @param spans in a cluster: those that this node's replicas can serve now */
  run(image: QueryImage, spans: readonly Span[] | undefined): RemoteQuery
}

export interface LongWorkThreads {
  /**
   * Returns undefined until a thread is running. Starts one if all are busy and there is enough demand.
   * @param micros the running time that this call stands for
   */
  request(micros: number): LongWorkers | undefined
}
