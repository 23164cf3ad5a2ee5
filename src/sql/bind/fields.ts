/** Fields of composite values. Those of a record are found where it is made, through any sub-queries and common tables. */

import { DbError } from '../../base/index.ts'
import { liveColumns } from '../catalog/column-order.ts'
import type { Expr, Query, Var } from '../query.ts'
import * as oid from '../types/oids.ts'
import { baseType } from './coerce.ts'
import { errorAt, placeOf, typeOf } from './context.ts'
import { functionColumns, polymorphicColumn, systemRowColumns } from './from.ts'
import { QueryScope } from './scope.ts'
import { formatType } from './type-name.ts'

export function selectField(scope: QueryScope, arg: Expr, name: string): Expr {
  const c = scope.context
  // A field of a table's whole row is the table's column.
  if (arg.kind === 'var' && arg.column === 0) {
    const entry = scope.outer(arg.up).entries[arg.entry]
    const column = entry.kind === 'relation' ? entry.columns.findIndex((x) => !x.dropped && x.name === name) : -1
    if (column >= 0)
      return { ...arg, column: column + 1, type: entry.columns[column].type, typmod: entry.columns[column].typmod }
  }
  const composite = compositeColumns(scope, arg)
  const at = composite?.findIndex((f) => f.name === name) ?? -1
  if (composite === undefined || at < 0) {
    if (composite !== undefined && arg.type === oid.recordOid)
      throw errorAt(
        c,
        placeOf(arg),
        new DbError('undefined_column', `could not identify column "${name}" in record data type`),
      )
    throw errorAt(
      c,
      placeOf(arg),
      composite === undefined
        ? new DbError(
            'wrong_object_type',
            `column notation .${name} applied to type ${formatType(c, arg.type, -1)}, which is not a composite type`,
          )
        : new DbError(
            'undefined_column',
            arg.kind === 'var' && arg.column === 0
              ? `column ${scope.outer(arg.up).entries[arg.entry].alias}.${name} does not exist`
              : `column "${name}" not found in data type ${formatType(c, arg.type, -1)}`,
          ),
    )
  }
  return { kind: 'field', arg, field: at, name, type: composite[at].type, typmod: composite[at].typmod }
}

export interface FieldType {
  readonly name: string
  readonly type: number
  readonly typmod: number
}

/** The columns of a composite value, undefined when it is none or they are not known. */
export function compositeColumns(scope: QueryScope, arg: Expr): readonly FieldType[] | undefined {
  const c = scope.context
  if (arg.kind === 'var' && arg.column === 0) {
    const entry = scope.outer(arg.up).entries[arg.entry]
    return liveColumns(entry.columns)
  }
  if (arg.kind === 'var' && arg.type === oid.recordOid) return columnsAtSource(scope.outer(arg.up), arg)
  if (arg.kind === 'param' && arg.type === oid.recordOid) return c.parameters.fields?.(arg.number)
  if (arg.kind === 'row')
    return arg.items.map((e, i) => ({ name: arg.names?.[i] ?? `f${i + 1}`, type: e.type, typmod: e.typmod }))
  if ((arg.kind === 'func' || arg.kind === 'srf') && arg.type === oid.recordOid) {
    const columns = functionColumns(scope, arg.func)
    if (columns !== undefined) return columns.map((x) => polymorphicColumn(scope, x, arg))
  }
  const t = typeOf(c, baseType(c, arg.type))
  return t.kind === 'c' ? rowTypeColumns(scope, t.relation) : undefined
}

/** The columns of a relation's row type. The statement is bound anew when they change, though it does not name the relation. */
export function rowTypeColumns({ context }: QueryScope, of: number): readonly FieldType[] | undefined {
  const { catalog } = context.names
  const relation = catalog.relation(of)
  if (relation === undefined) return systemRowColumns(of)
  // Without its schema, which the user need not have a right to: what is not found counts as changed.
  context.dependencies.push({ schema: undefined, name: relation.name, oid: of })
  return liveColumns(relation.columns)
}

/** A record out of a sub-query has the columns of the expression that makes it there. */
function columnsAtSource(scope: QueryScope, { entry: at, column }: Var): readonly FieldType[] | undefined {
  const entry = scope.entries[at]
  if (entry.kind === 'subquery') return columnsOfOutput(scope, entry.query, column)
  if (entry.kind !== 'cte') return undefined
  const owner = scope.outer(entry.up)
  const table = owner.ctes.find((c) => c.name === entry.name)
  return table && columnsOfOutput(owner, table.query, column)
}

function columnsOfOutput(outer: QueryScope, query: Query, column: number): readonly FieldType[] | undefined {
  const scope = new QueryScope(outer.context, outer)
  for (const entry of query.entries) scope.addEntry(entry)
  scope.ctes.push(...query.ctes)
  const made = (query.modify?.returning ?? query.targets).filter((t) => !t.junk)[column - 1]
  return made && compositeColumns(scope, made.expr)
}
