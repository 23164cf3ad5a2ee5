/**
 * The query by which DDL reads a table in any mode. It is planned like a user's, so it scans only its columns, filters vectors,
 * and runs where the rows are. It sees every commit so far, whatever the isolation level, and all rows, whatever the role's
 * privileges and policies. Its functions have that role's privileges.
 */
import { END, ROW, type Steps } from '../../../base/index.ts'
import { relationEntry } from '../../bind/from.ts'
import { rowKey } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import { rowSpan } from '../../execute/tables.ts'
import { makePlan } from '../../plan/plan.ts'
import type { Expr, Query, Var } from '../../query.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { PlanRun } from '../../session/portals/run-plan.ts'
import { boolOid, byteaOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { contextOf, type DdlContext } from '../context.ts'

export interface Validation {
  /** The only columns that are read. The others are NULL. */
  readonly columns?: readonly Column[]
  /** A condition on entry 0, which is the table without its heirs. */
  readonly where?: Expr | undefined
  /** Whether the visitor needs the row's key. */
  readonly readsKey?: boolean
  /** The tables whose writers are locked out. Commit fails if a node that missed a lock changes one. The default is the table. */
  readonly locked?: readonly RelationDescriptor[]
}

export type RowVisitor = (values: Value[], key: Uint8Array) => Steps | undefined

export function columnVar({ number, type, typmod }: Column, up = 0): Var {
  return { kind: 'var', up, entry: 0, column: number, type, typmod }
}

/** Returns the condition under which a row violates a check. */
export function isFalse(check: Expr): Expr {
  return { kind: 'booltest', arg: check, test: 'false', negated: false, type: boolOid, typmod: -1 }
}

export function selectFrom(table: RelationDescriptor, where: Expr | undefined): Query {
  const entry = relationEntry(table, undefined, [], table.partitioning === undefined)
  return { ...emptyQuery(), entries: [entry], from: [{ kind: 'entry', entry: 0 }], where }
}

/**
 * Visits the rows that satisfy the condition. The caller has locked every table that the query reads.
 * @param finish runs after the last row, at the same snapshot
 */
export function* forEachFound(
  session: DdlContext,
  table: RelationDescriptor,
  { columns = [], where, readsKey = false, locked = [table] }: Validation,
  visit: RowVisitor,
  finish?: () => Steps,
): Steps {
  // Callers visit table partitions by themselves.
  if (table.unpopulated || (table.partitioning !== undefined && supports(table, 'rewrite'))) return
  const exprs: Expr[] = columns.map((column) => columnVar(column))
  if (readsKey) exprs.push({ kind: 'var', up: 0, entry: 0, column: rowKey, type: byteaOid, typmod: -1 })
  const query = { ...selectFrom(table, where), targets: exprs.map((expr) => ({ expr, name: '', junk: false })) }
  const context = contextOf(session)
  // Other nodes and threads know only the committed catalog.
  const planning = context.planning && { ...context.planning, distribution: 'off' as const, parallel: false }
  const plan = makePlan({ ...context, planning, validates: true }, query, session.tables, session.tableRows)
  const resume = session.block.open().readLatest(locked.filter((one) => supports(one, 'rewrite')).map(rowSpan))
  let run: PlanRun | undefined
  try {
    run = new PlanRun(session as WorkerContext, plan, [], Number.POSITIVE_INFINITY)
    run.x.readsAllRows = true
    for (let step = run.next(false); step !== END; step = run.next(false)) {
      if (step !== ROW) {
        yield step
        continue
      }
      const { r } = run.x
      const values: Value[] = table.columns.map(() => null)
      for (let i = 0; i < columns.length; i++) values[columns[i].number - 1] = r[plan.outputs[i]]
      const wait = visit(values, r[plan.outputs[columns.length]])
      if (wait !== undefined) yield* wait
    }
    if (finish !== undefined) yield* finish()
  } finally {
    run?.close()
    resume()
  }
}
