/**
 * Virtual generated columns. Rows store NULL for them, and the planner replaces each reference by the column's expression.
 * It does so after the privilege check, and never in a stored query, which thus follows ALTER COLUMN … SET EXPRESSION.
 */

import { spend } from '../bind/effort.ts'
import { columnsOf, ifPresent, isTargetVersion, mapVars, sameExpr } from '../bind/scope.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import type { Expr, Query, Var } from '../query.ts'
import { hasOuterJoin } from './normalize/outer-joins.ts'

type Level = Pick<Query, 'entries' | 'from' | 'modify' | 'groupBy' | 'groupingSets'>

export function hasVirtualColumns({ columns }: RelationDescriptor): boolean {
  return columns.some(({ virtual }) => virtual)
}

/** Returns the expression for a reference to an entry of `level`, or undefined if the column is not virtual. */
export function virtualValue(catalog: Catalog, level: Level, { up, entry, column }: Var): Expr | undefined {
  const source = level.entries[entry]

  const table =
    source?.kind === 'relation' ? source.relation : isTargetVersion(source) ? level.modify?.relation : undefined
  const found = table === undefined ? undefined : catalog.relation(table)?.columns[column - 1]
  if (!found?.virtual) return undefined
  const { type, typmod, collation } = found
  // EXCLUDED has no system columns. It belongs to the table of the row that it conflicts with.
  const withOid = source.kind === 'excluded' ? level.modify!.target : entry
  const arg = mapVars(found.generated!, (input) => ({ ...input, up, entry: input.column > 0 ? entry : withOid }))
  const isCollated =
    collation !== 0 &&
    [column, ...columnsOf(found.generated!)].some((n) => source.columns[n - 1]?.collation !== undefined)
  let value: Expr = isCollated ? { kind: 'collate', arg, collation, type, typmod } : arg
  // A column's collation is implicit, and grouping sets must tell the column from an equal expression.
  if (isCollated || level.groupingSets !== undefined)
    value = { kind: 'relabel', arg: value, form: 'implicit', type, typmod, virtualColumn: [entry, column] }
  return source.kind === 'returned' || level.from.some(hasOuterJoin) ? ifPresent(value, entry, up) : value
}

/**
 * Expands the virtual columns in a query or expression. Unchanged parts keep their identity.
 * @param around the query whose entries an expression reads
 */
export function withVirtualValues<T extends Query | Expr>(catalog: Catalog, tree: T, around?: Level): T {
  if (catalog.relationsWhere(hasVirtualColumns).length === 0) return tree
  const visit = (node: unknown, outer: readonly Level[]): unknown => {
    if (typeof node !== 'object' || node === null) return node
    spend(2)
    const e = node as Expr
    if (e.kind === 'var') {
      const level = outer[e.up]
      // A subquery finds an outer query's grouping key only by its column. The compiler expands it.
      const isGrouped = e.up > 0 && level?.groupBy.some((key) => sameExpr(key, { ...e, up: 0 }))
      return (level && !isGrouped && virtualValue(catalog, level, e)) || e
    }
    const levels = 'command' in node && 'entries' in node ? [node as Query, ...outer] : outer
    let copy: object | undefined
    for (const [key, part] of Object.entries(node)) {
      // A set operation has no expressions, and may be too deep for recursion.
      const expanded = key === 'setOperation' ? part : visit(part, levels)
      if (expanded !== part)
        copy = Object.assign(copy ?? (Array.isArray(node) ? [...node] : { ...node }), { [key]: expanded })
    }
    return copy ?? node
  }
  return visit(tree, around === undefined ? [] : [around]) as T
}
