/** The planner's part of an index method: the operators that it serves, their cost, the scan and the writer. */

import { IndexMethods, type IndexTraits } from '../catalog/index-traits.ts'
import type { IndexWriter } from '../execute/modify/index-writer.ts'
import type { CompiledIndex } from '../execute/modify/row-writer.ts'
import type { IndexAccess, TableAccess } from '../execute/tables.ts'
import type { Condition, Rel } from './joins/rel.ts'
import type { Order, Path } from './paths/access-path.ts'
import type { PlanScope } from './scope.ts'

export interface IndexRequest {
  readonly rel: Rel
  readonly access: TableAccess
  /** A path must apply all of them. They imply the index's predicate. */
  readonly conditions: readonly Condition[]
  /** The estimated rows of the table. */
  readonly total: number
  /** The estimated rows that pass the conditions. */
  readonly rows: number
  readonly order?: Order | undefined
}

export interface IndexPlanner extends IndexTraits {
  /** Returns a costed path for each way in which a valid index serves the request. */
  paths(index: IndexAccess, request: IndexRequest): Path[]
  /** Required unless the method is ordered. */
  writer?(index: CompiledIndex, scope: PlanScope): IndexWriter
}

export const indexPlanners = new IndexMethods<IndexPlanner>()
