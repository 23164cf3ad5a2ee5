/** The planner's part of a table method: estimates, access paths and the writer. */

import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { requireCapability, TableMethods, type TableTraits } from '../catalog/table-traits.ts'
import type { RowWriter, WriterOptions } from '../execute/modify/row-writer.ts'
import type { ExecutionSession } from '../execute/session.ts'
import type { Expr, Query } from '../query.ts'
import type { Condition, Rel } from './joins/rel.ts'
import type { Order, Path } from './paths/access-path.ts'
import type { PlanBuilder } from './scope.ts'

export interface ScanRequest {
  readonly rel: Rel
  readonly table: RelationDescriptor
  /** A path must apply each condition that reads only `rel` and the `available` relations. */
  readonly conditions: readonly Condition[]
  readonly available: ReadonlySet<Rel>
  readonly order: Order | undefined
}

export interface EstimateContext extends Pick<ExecutionSession, 'catalog' | 'participants'> {
  /** Estimates the rows that a relation has in the transactional store. */
  storedRows(relation: RelationDescriptor): number | undefined
}

export interface TablePlanner extends TableTraits {
  /** A materialized view that keeps reading its sources, so its owner must keep the privileges on them. */
  readonly readsSources?: boolean
  estimateRows(context: EstimateContext, table: RelationDescriptor): number | undefined
  /** Estimates one copy of a table or its index, if they lie outside the transactional store. */
  estimateBytes?(
    context: Omit<EstimateContext, 'storedRows'>,
    table: RelationDescriptor,
    index?: RelationDescriptor,
  ): Promise<number>
  paths(request: ScanRequest): Path[]
  /** Returns a condition that hides stored rows from every statement. `entry` is the table's place in the query. */
  visibleRows?(table: RelationDescriptor, entry: number, builder: PlanBuilder): Expr | undefined
  /** Set if writes of one key merge without locks, so that an INSERT may overwrite a row, and only its key is certain. */
  mergesByKey?(table: RelationDescriptor): boolean
  /** A plain INSERT replaces the row with its key. The writer must be a `SeedingWriter`. */
  readonly insertReplaces?: boolean
  /** Rows can expire without a column that says when. Scans supply `rowExpiry`, and the writer takes it after a row's last value. */
  readonly hidesExpiry?: boolean
  /** Rejects writes that the capabilities allow but this table does not. */
  checkModify?(table: RelationDescriptor, query: Query): void
  /** @param query the statement that writes, if there is one */
  writer(options: WriterOptions, catalog: Catalog, query?: Query): RowWriter
}

export const tablePlanners = new TableMethods<TablePlanner>()

/** Throws feature_not_supported unless the table's method supports the statement. */
export function requireModifiable(table: RelationDescriptor, query: Query): void {
  const { command, modify } = query
  tablePlanners.of(table).checkModify?.(table, query)
  if (command !== 'select') requireCapability(table, command, command.toUpperCase())
  if (modify!.conflict?.action === 'update') requireCapability(table, 'upsert', 'ON CONFLICT DO UPDATE')
}
