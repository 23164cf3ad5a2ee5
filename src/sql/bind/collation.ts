/**
 * Collation derivation, by the SQL standard's rules: an explicit COLLATE overrides the implicit collation of a column,
 * which overrides the default. Two different implicit collations are an error only where an order is needed,
 * or if one is nondeterministic.
 */
import { DbError } from '../../base/index.ts'
import {
  collationName,
  collationNamed,
  defaultCollation,
  isNondeterministic,
  sameOrder,
} from '../catalog/collations.ts'
import type { Entry, Expr, Query, Var } from '../query.ts'
import type { BindContext } from './context.ts'
import { forEachChild } from './scope.ts'
import { formatType, nameParts } from './type-name.ts'

/** A query and the queries around it, for resolving column references. */
export interface QueryLevel {
  readonly query: Pick<Query, 'entries' | 'ctes'>
  readonly parent: QueryLevel | undefined
}

export interface Derivation {
  readonly collation: number
  readonly strength: 'default' | 'implicit' | 'conflict' | 'explicit'
}

const ranks = { default: 0, implicit: 1, conflict: 2, explicit: 3 }
const byDefault: Derivation = { collation: defaultCollation, strength: 'default' }

/** Returns the collation of a type's values, or 0 if the type is not collatable. */
export function typeCollation(context: BindContext, oid: number): number {
  const { kind, category, element } = context.types.types.type(oid)
  const domain = kind === 'd' ? context.names.catalog.type(oid) : undefined
  if (domain !== undefined) return domain.collation ?? typeCollation(context, domain.base!)
  if (category === 'A' && element !== 0) return typeCollation(context, element)
  return category === 'S' ? defaultCollation : 0
}

/** Returns the collation that a COLLATE clause names, or the type's own if there is no clause. */
export function declaredCollation(context: BindContext, type: number, name: Parameters<typeof nameParts>[0]): number {
  const own = typeCollation(context, type)
  if (name === undefined) return own
  const collation = collationNamed(context.names.catalog, nameParts(name).at(-1)!)
  if (own === 0)
    throw new DbError('datatype_mismatch', `collations are not supported by type ${formatType(context, type, -1)}`)
  return collation
}

/** Returns the collation for comparing the expressions. Throws collation_mismatch or indeterminate_collation. */
export function commonCollation(context: BindContext, level: QueryLevel, exprs: readonly Expr[]): number {
  const { collation, strength } = deriveAll(context, level, exprs)
  if (strength !== 'conflict') return collation
  throw new DbError('indeterminate_collation', 'could not determine which collation to use for string comparison', {
    hint: 'Use the COLLATE clause to set the collation explicitly.',
  })
}

/** Returns the collation for comparing the expressions if it is nondeterministic. */
export function foldingCollation(context: BindContext, level: QueryLevel, exprs: readonly Expr[]): number | undefined {
  const { catalog } = context.names
  if (!catalog.hasNondeterministicCollation) return undefined
  const isFolding = isNondeterministic(catalog, deriveAll(context, level, exprs).collation)
  return isFolding ? commonCollation(context, level, exprs) : undefined
}

export function deriveAll(context: BindContext, level: QueryLevel, exprs: readonly Expr[]): Derivation {
  return exprs.reduce((found, expr) => merge(context, found, derive(context, level, expr)), byDefault)
}

function implicit(collation: number | undefined): Derivation {
  return !collation || collation === defaultCollation ? byDefault : { collation, strength: 'implicit' }
}

function merge(context: BindContext, a: Derivation, b: Derivation): Derivation {
  if (a.strength !== b.strength) return ranks[a.strength] > ranks[b.strength] ? a : b
  if (sameOrder(a.collation, b.collation)) return a
  if (a.strength !== 'explicit')
    return { ...(isNondeterministic(context.names.catalog, b.collation) ? b : a), strength: 'conflict' }
  const both = `"${collationName(context.names.catalog, a.collation)}" and "${collationName(context.names.catalog, b.collation)}"`
  throw new DbError('collation_mismatch', `collation mismatch between explicit collations ${both}`)
}

function derive(context: BindContext, level: QueryLevel, expr: Expr): Derivation {
  const own = typeCollation(context, expr.type)
  if (own === 0) return byDefault
  if (expr.kind === 'relabel' && expr.virtualColumn !== undefined) return asColumn(derive(context, level, expr.arg))
  switch (expr.kind) {
    case 'collate':
      return { collation: expr.collation, strength: 'explicit' }
    case 'var':
      return ofColumn(context, level, expr)
    case 'param':
      return implicit(context.parameters.collationOf?.(expr.number) ?? own)
    case 'sublink':
      return asColumn(ofOutput(context, level, expr.query, 0))
    case 'field':
      if (expr.arg.kind === 'row') return asColumn(derive(context, level, expr.arg.items[expr.field]))
      return implicit(fieldCollation(context, expr.arg.type, expr.name) ?? own)
    case 'domain':
      return own === defaultCollation ? derive(context, level, expr.arg) : implicit(own)
    default: {
      const found = deriveAll(context, level, operandsOf(expr))
      return found === byDefault ? implicit(own) : found
    }
  }
}

/** The parts of an expression that pass their collation on to its result. */
function operandsOf(expr: Expr): readonly Expr[] {
  if (expr.kind === 'agg') return expr.direct === undefined ? expr.args : expr.orderBy.map((item) => item.expr)
  if (expr.kind === 'case') return [...expr.whens.map(({ then }) => then), ...(expr.otherwise ? [expr.otherwise] : [])]
  const operands: Expr[] = []
  forEachChild(expr, (child) => operands.push(child))
  return operands
}

function fieldCollation(context: BindContext, type: number, name: string): number | undefined {
  const relation = context.names.catalog.relation(context.types.types.type(type).relation)
  return relation?.columns.find((column) => !column.dropped && column.name === name)?.collation
}

/** An explicit collation becomes implicit when it leaves its query. */
function asColumn(derivation: Derivation): Derivation {
  return derivation.strength === 'explicit' ? implicit(derivation.collation) : derivation
}

function outer(level: QueryLevel | undefined, up: number): QueryLevel | undefined {
  return up === 0 ? level : outer(level?.parent, up - 1)
}

/** Keeps derivation linear in nested subqueries, and ends it in recursive CTEs. */
const derivedColumns = new WeakMap<Entry, Derivation[]>()

function ofColumn(context: BindContext, level: QueryLevel, { up, entry: index, column, type }: Var): Derivation {
  const owner = outer(level, up)
  const entry = owner?.query.entries[index]
  if (owner === undefined || entry === undefined || column <= 0) return byDefault
  const declared = entry.columns[column - 1]?.collation
  if (declared !== undefined || entry.kind === 'relation') return implicit(declared)
  const known = derivedColumns.get(entry) ?? []
  derivedColumns.set(entry, known)
  if (known[column] === undefined) {
    known[column] = implicit(typeCollation(context, type))
    known[column] = asColumn(ofEntry(context, owner, entry, column - 1) ?? known[column])
  }
  return known[column]
}

function ofEntry(context: BindContext, level: QueryLevel, entry: Entry, at: number): Derivation | undefined {
  switch (entry.kind) {
    case 'subquery':
      return ofOutput(context, level, entry.query, at)
    case 'values':
      return deriveAll(
        context,
        level,
        entry.rows.map((row) => row[at]),
      )
    case 'join':
      return derive(context, level, entry.vars[at])
    case 'result':
      // A set operation: its branches are the other entries.
      return level.query.entries
        .map((branch) => (branch.kind === 'subquery' ? ofOutput(context, level, branch.query, at) : byDefault))
        .reduce((a, b) => merge(context, a, b))
    case 'cte': {
      const owner = outer(level, entry.up)
      const query = owner?.query.ctes.find(({ name }) => name === entry.name)?.query
      if (query === undefined) return undefined
      // A recursive reference has the collation of the non-recursive term.
      return entry.self
        ? ofEntry(context, { query, parent: owner }, query.entries[0], at)
        : ofOutput(context, owner, query, at)
    }
    case 'function': {
      const output = entry.functions.flatMap((from) => from.columns.map(({ name }) => ({ ...from, name })))[at]
      if (output === undefined) return undefined
      return output.composite
        ? implicit(fieldCollation(context, output.call.type, output.name))
        : derive(context, level, output.call)
    }
    default:
      return undefined
  }
}

function ofOutput(context: BindContext, parent: QueryLevel | undefined, query: Query, at: number): Derivation {
  const target = (query.modify?.returning ?? query.targets.filter(({ junk }) => !junk))[at]
  return target === undefined ? byDefault : derive(context, { query, parent }, target.expr)
}
