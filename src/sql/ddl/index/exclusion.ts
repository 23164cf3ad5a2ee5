/**
 * EXCLUDE constraints: what is written becomes an index that knows its operators.
 *
 * Not here: the check of rows (execute/constraints/exclusion.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { chooseOperator } from '../../bind/calls.ts'
import { baseType } from '../../bind/coerce.ts'
import { errorAt } from '../../bind/context.ts'
import { columnsOf } from '../../bind/scope.ts'
import { formatType, nameParts } from '../../bind/type-name.ts'
import type { Constraint, IndexColumn, IndexInfo, RelationDescriptor } from '../../catalog/descriptors.ts'
import { factsOf } from '../../catalog/facts.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import { familiesOf, operatorClassByOid } from '../../functions/registry.ts'
import { bindCondition, columnNamed, contextOf, type DdlContext, requireImmutable } from '../context.ts'
import { stripped } from '../table/columns.ts'
import { type ConstraintNames, saved } from '../table/constraints.ts'
import { accessMethod } from './index-definer.ts'
import { columnNames, createIndex, writtenColumn } from './indexes.ts'

type Flags = Pick<Constraint, 'deferrable' | 'deferred'>

export function* addExclusion(
  session: DdlContext,
  relation: RelationDescriptor,
  node: any,
  names: ConstraintNames,
): Generator<Step, RelationDescriptor, void> {
  const context = contextOf(session, session.latestStatement.text)
  if (relation.partitioning !== undefined)
    throw errorAt(
      context,
      node.location,
      new DbError('feature_not_supported', 'exclusion constraints are not supported on partitioned tables'),
    )
  requireCapability(relation, 'exclusion', 'an exclusion constraint')
  const method: string = node.access_method ?? 'btree'
  if (accessMethod(session, method).exclusion === undefined)
    throw new DbError('feature_not_supported', `access method "${method}" does not support exclusion constraints`)
  const parts = (node.exclusions as any[]).map((e) => e.List.items)
  const columns = parts.map(([element]) => writtenColumn(session, relation, element.IndexElem, method))
  const exclusion = parts.map(([, operator], i) =>
    excludedBy(session, nameParts(operator.List.items), columns[i], method),
  )
  const where = node.where_clause
  const info: IndexInfo = {
    table: relation.oid,
    columns,
    include: ((node.including ?? []) as any[]).map((k) => columnNamed(relation, k.String.sval).number),
    unique: false,
    exclusion,
    nullsNotDistinct: false,
    primary: false,
    predicate: where && stripped(session, bindCondition(context, relation, where, 'index predicate', 'WHERE')),
    method,
  }
  if (info.predicate) requireImmutable(context, info.predicate, 'functions in index predicate must be marked IMMUTABLE')
  const name = names.take(node.conname, [relation.name, ...columnNames(relation, info)], 'excl', true)
  const flags = { deferrable: node.deferrable === true, deferred: node.initdeferred === true }
  return yield* createExclusion(session, relation, name, info, flags)
}

/** The constraint with its index, which is filled from the rows that are there. */
export function* createExclusion(
  session: DdlContext,
  relation: RelationDescriptor,
  name: string,
  info: IndexInfo,
  { deferrable, deferred }: Flags,
): Generator<Step, RelationDescriptor, void> {
  const oid = session.newOid()
  const { table, index } = yield* createIndex(session, relation, name, { ...info, constraint: oid })
  const columns = new Set(info.columns.flatMap((c) => (c.column > 0 ? [c.column] : columnsOf(c.expr!))))
  const constraint: Constraint = {
    oid,
    name,
    type: 'x',
    columns: [...columns],
    deferrable,
    deferred,
    validated: true,
    index,
  }
  return saved(session, { ...table, constraints: [...table.constraints, constraint] })
}

/** The operator's name, when it can be excluded by. */
function excludedBy(session: DdlContext, name: readonly string[], column: IndexColumn, method: string): string {
  const context = contextOf(session)
  const type = baseType(context, column.type)
  const { row } = chooseOperator(context, name, type, type)
  const shown = `operator ${row.name}(${formatType(context, row.left, -1)},${formatType(context, row.right, -1)})`
  const refused = (message: string, detail: string) => new DbError('wrong_object_type', message, { detail })
  if (session.catalog.operator(row.oid) !== undefined)
    throw refused(
      `${shown} is not a member of an operator family`,
      'An exclusion constraint needs a built-in operator.',
    )
  if (row.commutator !== row.oid)
    throw refused(`${shown} is not commutative`, 'Only commutative operators can be used in exclusion constraints.')
  const related =
    accessMethod(session, method).exclusion === 'overlap'
      ? row.name === '=' || row.name === '<>' || familiesOf(row.oid).some((f) => f.method === 783)
      : row.name === '='
  if (!related) {
    const { family } = operatorClassByOid(column.opclass) ?? {}
    const familyName = factsOf('pg_opfamily').find((f) => f.oid === String(family))?.opfname ?? method
    throw refused(
      `${shown} is not a member of operator family "${familyName}"`,
      'The exclusion operator must be related to the index operator class for the constraint.',
    )
  }
  return row.name
}
