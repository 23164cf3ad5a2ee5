/**
 * Validation of a table's rows against a constraint: a check is a scan, and a foreign key an anti-join.
 *
 * VALIDATE CONSTRAINT runs beside writers. They already enforce a NOT VALID constraint, so one MVCC snapshot without a
 * violation proves it. No validation locks rows, or adds to the read set.
 */

import { DbError, knobs, ROW, type Steps } from '../../../base/index.ts'
import { accessShare, shareRowExclusive } from '../../../transaction/index.ts'
import { operatorCall, withBuiltinOperators } from '../../bind/calls.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { isNotNull } from '../../catalog/not-null.ts'
import { withParts } from '../../catalog/partitions.ts'
import { relay } from '../../execute/awaited.ts'
import { parentViolation } from '../../execute/constraints/foreign-keys.ts'
import { Execution } from '../../execute/execution.ts'
import { readFoundRow } from '../../execute/large-values.ts'
import { latest } from '../../execute/modify/row-locks.ts'
import { forEachPrefetched } from '../../execute/prefetch.ts'
import { isDry } from '../../execute/speculation.ts'
import type { Expr } from '../../query.ts'
import { asOwner } from '../../session/restricted.ts'
import { boolOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { contextOf, type DdlContext, lockRelation, tableFields } from '../context.ts'
import { containsNull } from '../index/indexes.ts'
import { columnVar, forEachFound, isFalse, selectFrom } from './validation-query.ts'

interface FoundRow {
  readonly key: Uint8Array
  readonly values: Value[]
}

const truth = { type: boolOid, typmod: -1 }

/** Every row must satisfy a new check or foreign key. The caller has locked out the table's writers. */
export function* checkRows(session: DdlContext, table: RelationDescriptor, c: Constraint): Steps {
  if (c.type !== 'c' && c.type !== 'f') return
  const parents = yield* lockParents(session, c, shareRowExclusive)
  yield* findViolations(session, table, c, [table, ...parents], (_x, _row, error) => {
    throw error
  })
}

/** The same beside writers. If all violating rows have since changed or gone, one may only have moved, so the query is repeated. */
export function* validateRows(session: DdlContext, table: RelationDescriptor, c: Constraint): Steps {
  yield* lockParents(session, c, accessShare)
  const access = session.tables.access(session.catalog, table)
  let isClean = false
  function* recheck(x: Execution, { key, values }: FoundRow, error: DbError): Steps {
    const { tx } = x
    isClean = false
    if ((yield* latest(x, key)) !== ROW) return
    const isUnchanged = tx.found.timestamp <= tx.snapshot
    const now = yield* readFoundRow(tx, x, access, key)
    const same = (i: number): boolean =>
      now[i] === null || values[i] === null
        ? now[i] === values[i]
        : access.types[i].key(now[i]) === access.types[i].key(values[i])
    if (isUnchanged || c.columns.every((n) => n < 1 || table.columns[n - 1].virtual || same(n - 1))) throw error
  }
  while (!isClean) {
    isClean = true
    yield* findViolations(session, table, c, [], recheck)
  }
}

function* lockParents(session: DdlContext, { foreign }: Constraint, mode: number): Steps<RelationDescriptor[]> {
  if (foreign === undefined) return []
  for (const { oid } of withParts(session.catalog, foreign.table)) yield* lockRelation(session, oid, mode)
  return withParts(session.catalog, foreign.table)
}

/** @param locked see `Validation.locked`. If there are none, the rows have their keys. */
function findViolations(
  session: DdlContext,
  table: RelationDescriptor,
  c: Constraint,
  locked: readonly RelationDescriptor[],
  report: (x: Execution, row: FoundRow, error: DbError) => Steps,
): Steps {
  const x = new Execution(0, [], session.transaction(), session)
  x.deadline = Number.POSITIVE_INFINITY
  function* check(row: FoundRow): Steps {
    const error = c.check ? checkViolated(session.catalog, table, c) : yield* parentViolation(x, table, c, row.values)
    if (error !== undefined && !isDry(x)) yield* report(x, row, error)
  }
  const rows: FoundRow[] = []
  const flush = (): Steps => relay(session, x, forEachPrefetched(x, rows.splice(0), check))
  const validation = {
    columns: c.columns.flatMap((n) => table.columns[n - 1] ?? []),
    where: c.check ? isFalse(c.check) : mayLackParent(session, table, c),
    readsKey: locked.length === 0,
    locked,
  }
  // Every row of a temporal foreign key is looked up.
  const window = c.period ? knobs.prefetchWindowRows : 1
  const visit = (values: Value[], key: Uint8Array): Steps | undefined =>
    rows.push({ key, values }) < window ? undefined : flush()
  return asOwner(session, table.owner, () => forEachFound(session, table, validation, visit, flush))
}

/** Returns a condition that every row without a parent satisfies. A period may be covered by several parents, which no join shows. */
function mayLackParent(session: DdlContext, table: RelationDescriptor, c: Constraint): Expr {
  const { foreign } = c
  const own = c.columns.map((n) => table.columns[n - 1])
  const hasKey: Expr = { kind: foreign!.match === 'f' ? 'or' : 'and', args: own.map(isNotNull), ...truth }
  if (c.period) return hasKey
  const parent = session.catalog.relationOf(foreign!.table)
  const context = withBuiltinOperators(contextOf(session))
  const equalities = own.map((column, i) => {
    const key = parent.columns[foreign!.columns[i] - 1]
    const arg = columnVar(column, 1)
    const isCollated = column.collation !== key.collation && column.collation * key.collation !== 0
    const value: Expr = isCollated
      ? { kind: 'collate', arg, collation: key.collation, type: arg.type, typmod: -1 }
      : arg
    return operatorCall(context, ['='], columnVar(key), value)
  })
  const query = selectFrom(parent, { kind: 'and', args: equalities, ...truth })
  const exists: Expr = { kind: 'sublink', link: 'exists', query, ...truth }
  return { kind: 'and', args: [hasKey, { kind: 'not', arg: exists, ...truth }], ...truth }
}

function checkViolated(catalog: Catalog, table: RelationDescriptor, c: Constraint): DbError {
  const column = table.columns.find(({ notNullConstraint }) => notNullConstraint?.oid === c.oid)
  if (column !== undefined) return containsNull(catalog, table, column.name)
  return new DbError(
    'check_violation',
    `check constraint "${c.name}" of relation "${table.name}" is violated by some row`,
    { ...tableFields(catalog, table), constraint: c.name },
  )
}
