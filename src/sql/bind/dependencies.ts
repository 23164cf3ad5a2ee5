/** Finds the objects that a stored expression or query depends on. */

import { isQueryTree } from '../catalog/tree.ts'
import type { Expr, Func, Query, Var } from '../query.ts'
import { firstUserOid, isCoreOid, regclassOid, regconfigOid, regdictionaryOid } from '../types/oids.ts'
import { forEachUngrouped } from './grouping.ts'
import { isTargetVersion, tableOidColumn } from './scope.ts'

export interface Uses {
  /** Attribute numbers by relation. 0 is the relation as a whole. Of the system columns, only the `tableoid` of `self` is listed. */
  readonly relations: Map<number, Set<number>>
  readonly functions: Set<number>
  readonly operators: Set<number>
  readonly types: Set<number>
  /** Users' text search configurations and dictionaries. */
  readonly searchObjects: Set<number>
  readonly collations: Set<number>
  readonly schemas: Set<number>
  /** Those that ON CONFLICT names. */
  readonly constraints: Set<number>
  /** The fields of rows that are read or assigned, by their position among the live ones. */
  readonly fields: { readonly type: number; readonly field: number }[]
  /** The tables whose primary keys a query relies on: it groups by them, and reads other columns. */
  readonly groupedByKey: Set<number>
}

/** The sets that the constants of regproc, regprocedure, regoper, regoperator, regtype and so on go to, by type. */
const constantUses: Readonly<Record<number, Exclude<keyof Uses, 'relations' | 'fields'>>> = {
  24: 'functions',
  2202: 'functions',
  2203: 'operators',
  2204: 'operators',
  2206: 'types',
  4089: 'schemas',
  4191: 'collations',
  [regconfigOid]: 'searchObjects',
  [regdictionaryOid]: 'searchObjects',
}

/** The other expressions take their types from a column, a function or an operand. */
const kindsWithOwnType = new Set([
  'const',
  'param',
  'row',
  'array',
  'relabel',
  'viatext',
  'arraycoerce',
  'domain',
  'json',
])

/**
 * Returns the objects that a tree mentions.
 * @param self the table whose columns the references outside any query mean
 * @param reach 'written' omits the objects that are reached only through another, such as a column's type or an argument's default
 */
export function usesOf(tree: unknown, self: number | undefined, reach: 'all' | 'written' = 'all'): Uses {
  const uses: Uses = {
    relations: new Map(),
    functions: new Set(),
    operators: new Set(),
    types: new Set(),
    searchObjects: new Set(),
    collations: new Set(),
    schemas: new Set(),
    constraints: new Set(),
    fields: [],
    groupedByKey: new Set(),
  }
  /** @param outer the queries around the node, innermost first */
  const visit = (node: unknown, outer: readonly Query[]): void => {
    if (node === null || typeof node !== 'object') return
    const levels = isQueryTree(node) ? [node, ...outer] : outer
    if (isQueryTree(node)) addQuery(uses, node)
    const e = node as Expr
    if (e.kind === 'var') addColumn(uses, e, levels[e.up], self)
    if (e.kind === 'const' && (e.isDefault || (e.form && reach === 'written'))) return
    addObjects(uses, e)
    const isNamed = reach === 'all' || kindsWithOwnType.has(e.kind) || e.kind === undefined
    if (isNamed && typeof e.type === 'number' && !isCoreOid(e.type)) uses.types.add(e.type)
    for (const [key, part] of Object.entries(node)) {
      // Column lists also have the columns that the query does not read.
      const isList =
        key === 'vars' ||
        key === 'setOperation' ||
        (key === 'columns' && !('constraints' in node || 'defined' in node || 'include' in node))
      if (isList || key === 'rewritten') continue
      const omitted = reach === 'written' && key === 'args' ? (e as Func).omitted : undefined
      visit(omitted ? (e as Func).args.filter((_, i) => !omitted.includes(i)) : part, levels)
    }
  }
  visit(tree, [])
  return uses
}

function addRelation({ relations }: Uses, oid: number, column = 0): void {
  relations.set(oid, (relations.get(oid) ?? new Set<number>()).add(column))
}

function addQuery(uses: Uses, query: Query): void {
  const { entries, modify } = query
  for (const entry of entries) {
    if (entry.kind === 'relation') addRelation(uses, entry.relation)
    if (entry.kind === 'join' && entry.view !== undefined) addRelation(uses, entry.view.relation)
  }
  if (query.groupBy.length > 0)
    forEachUngrouped(query, (v) => uses.groupedByKey.add((entries[v.entry] as { relation: number }).relation))
  if (modify === undefined) return
  const { conflict, given = [], merge = [] } = modify
  for (const n of [...given, ...[modify, conflict, ...merge].flatMap((written) => written?.columns ?? [])])
    addRelation(uses, modify.relation, n)
  if (conflict?.constraint !== undefined) uses.constraints.add(conflict.constraint)
  else for (const index of conflict?.indexes ?? []) addRelation(uses, index)
}

function addColumn(uses: Uses, { entry: at, column }: Var, query: Query | undefined, self: number | undefined): void {
  const entry = query?.entries[isTargetVersion(query.entries[at]) ? 0 : at]
  const oid = query === undefined ? self : entry?.kind === 'relation' ? entry.relation : undefined
  if (oid !== undefined)
    addRelation(uses, oid, oid === self && column === tableOidColumn ? column : Math.max(0, column))
  let field = column - 1
  for (const { call, columns, composite } of entry?.kind === 'function' ? entry.functions : []) {
    if (composite && field >= 0 && field < columns.length) uses.fields.push({ type: call.type, field })
    field -= columns.length
  }
}

function addObjects(uses: Uses, e: Expr): void {
  if (e.kind === 'nextval') addRelation(uses, e.sequence)
  if (e.kind === 'field') uses.fields.push({ type: e.arg.type, field: e.field })
  if ('collation' in e && e.collation >= firstUserOid) uses.collations.add(e.collation)
  if (e.kind === 'const' && /^\d+$/.test(e.text ?? '')) {
    const oid = Number(e.text)
    if (e.type === regclassOid) addRelation(uses, oid)
    else if (e.type in constantUses && !isCoreOid(oid)) uses[constantUses[e.type]].add(oid)
  }
  if ('operators' in e) for (const oid of e.operators ?? []) if (!isCoreOid(oid)) uses.operators.add(oid)
  if ('operator' in e && !isCoreOid(e.operator ?? 0)) uses.operators.add(e.operator!)
  else if ('func' in e && !isCoreOid(e.func)) uses.functions.add(e.func)
}
