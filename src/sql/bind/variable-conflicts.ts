/**
 * PL/pgSQL names that are both a column and a variable (`plpgsql.variable_conflict`).
 *
 * The default, `warn`, takes the column as earlier releases did. It raises 42702 where the statement would then compare a column
 * with itself or assign it to itself, since its author must have meant the variable.
 */
import { DbError } from '../../base/index.ts'
import type { Expr, Query, Var } from '../query.ts'
import { boolOid } from '../types/oids.ts'
import { type BindContext, errorAt } from './context.ts'
import { exprKey, forEachChild, forEachQueryExpr, forEachSubquery } from './scope.ts'

function ambiguous(context: BindContext, name: string, at: number): DbError {
  const detail = 'It could refer to either a PL/pgSQL variable or a table column.'
  return errorAt(context, at, new DbError('ambiguous_column', `column reference "${name}" is ambiguous`, { detail }))
}

/** Returns the column for an ambiguous name, or throws. */
export function ambiguousColumn(context: BindContext, column: Expr, name: string, at: number): Expr {
  if (context.parameters.conflict === 'error') throw ambiguous(context, name, at)
  // A join shares one node among all references to its column.
  const reference = { ...column }
  context.parameters.ambiguous ??= new Map()
  context.parameters.ambiguous.set(reference, { name, at })
  return reference
}

/** Throws, or warns about each ambiguous name of a bound statement. */
export function checkVariableConflicts(context: BindContext, statement: Query): void {
  const names = context.parameters.ambiguous
  if (names === undefined) return
  context.parameters.ambiguous = undefined
  const reject = (references: readonly Expr[]): void => {
    const found = references.map((e) => names.get(e)).findLast(Boolean)
    if (found !== undefined) throw ambiguous(context, found.name, found.at)
  }
  /** Returns the result of `(SELECT name)` as seen from the query around it. */
  const lifted = (e: Expr): Expr => {
    if (e.kind !== 'var' || e.up === 0) return { kind: 'param', number: 0, type: e.type, typmod: -1 }
    const outer = { ...e, up: e.up - 1 }
    if (names.has(e)) names.set(outer, names.get(e)!)
    return outer
  }
  /** Returns the references in an expression if it reads one column and nothing else. */
  const soleColumn = (expr: Expr): Expr[] => {
    const inputs: Expr[] = []
    const collect = (e: Expr): void => {
      if (e.kind === 'sublink' && e.link === 'scalar' && e.query.entries.length === 0)
        collect(lifted(e.query.targets[0].expr))
      else if (names.has(e) || e.kind === 'var' || e.kind === 'param' || e.kind === 'sublink') inputs.push(e)
      else if (e.kind === 'agg' || e.kind === 'window') inputs.push(e)
      else forEachChild(e, collect)
    }
    collect(expr)
    return inputs.every((e) => exprKey(e) === exprKey(inputs[0])) ? inputs : []
  }
  const compared = (left: Expr, right: Expr): void => {
    if (exprKey(left) === exprKey(right)) reject([left, right])
    const [a, b] = [soleColumn(left), soleColumn(right)]
    if (a.length > 0 && b.length > 0 && exprKey(a[0]) === exprKey(b[0])) reject([...a, ...b])
  }
  const assigned = (entry: number, columns: readonly number[], values: readonly Expr[]): void => {
    for (const [i, column] of columns.entries()) {
      const isTarget = (e: Expr): e is Var => e.kind === 'var' && e.up === 0 && e.entry === entry && e.column === column
      const references = soleColumn(values[i]).filter(isTarget)
      // `n = n + 1` means the column. `n = t.n + n` means two things.
      if (references.some((e) => !names.has(e))) reject(references)
      const value = withoutCasts(values[i])
      const results = value.kind === 'coalesce' ? value.args.map(withoutCasts) : [value]
      if (results.every(isTarget)) reject(results)
    }
  }
  const pending = [statement]
  const visit = (e: Expr): void => {
    for (const [left, right] of comparisons(e)) compared(left, right)
    if (e.kind === 'sublink') {
      pending.push(e.query)
      for (const [i, left] of (e.left ?? []).entries()) compared(left, lifted(e.query.targets[i].expr))
    }
    forEachChild(e, visit)
  }
  for (const query of pending) {
    forEachQueryExpr(query, visit)
    forEachSubquery(query, (inner) => pending.push(inner))
    const { modify, command, targets } = query
    if (modify === undefined) continue
    const values = targets.map(({ expr }) => expr)
    if (command === 'update') assigned(modify.target, modify.columns, values)
    for (const action of modify.merge ?? []) assigned(modify.target, action.columns, action.values)
  }
  for (const name of new Set(Array.from(names.values(), (one) => one.name)))
    context.notice(
      `"${name}" is both a column and a PL/pgSQL variable, and means the column; qualify it, or rename the variable`,
      'WARNING',
    )
}

function withoutCasts(e: Expr): Expr {
  if (e.kind === 'relabel' || e.kind === 'viatext' || e.kind === 'domain' || e.kind === 'collate')
    return withoutCasts(e.arg)
  return e.kind === 'func' && (e.form === 'cast' || e.form === 'implicit') ? withoutCasts(e.args[0]) : e
}

/** Returns the pairs of operands that a node compares. */
function comparisons(e: Expr): (readonly [Expr, Expr])[] {
  switch (e.kind) {
    case 'func':
      return e.type === boolOid && e.args.length === 2 ? [[e.args[0], e.args[1]]] : []
    case 'distinct':
    case 'nullif':
      return [[e.left, e.right]]
    case 'anyall':
      return (e.right.kind === 'array' ? e.right.items : [e.right]).map((item) => [e.left, item])
    case 'rowcompare':
      return e.left.map((left, i) => [left, e.right[i]])
    case 'case':
      return e.arg ? e.whens.map(({ when }) => [e.arg!, when]) : []
    default:
      return []
  }
}
