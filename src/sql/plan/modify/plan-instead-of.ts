/** Writing to a view whose INSTEAD OF triggers do it: the rows that they are called for. */

import { DbError } from '../../../base/index.ts'
import { defaultOf } from '../../bind/modify.ts'
import { isPresent } from '../../bind/scope.ts'
import { substitute, type ViewEvent } from '../../bind/view-target.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Eval } from '../../execute/execution.ts'
import { InsteadOf } from '../../execute/modify/instead-of.ts'
import { ViewMerge } from '../../execute/modify/merge.ts'
import type { Expr, Modify } from '../../query.ts'
import { type Compiled, compile } from '../expressions/compile.ts'
import { Rel, setRel } from '../joins/rel.ts'
import { type Planned, planFrom } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'
import { actionRegister, conditionOf } from './plan-merge.ts'
import { returningOf } from './plan-modify.ts'
import { compileTriggers } from './plan-triggers.ts'

export function planInsteadOf(scope: PlanScope, modify: Modify, view: RelationDescriptor): Planned {
  if (modify.checks !== undefined)
    throw new DbError(
      'feature_not_supported',
      'WITH CHECK OPTION above a view with INSTEAD OF triggers is not supported',
    )
  const from = planFrom(scope)
  const uses = new Set<number>()
  const used = (e: Expr): Compiled => {
    const c = compile(scope, e)
    for (const u of c.uses) uses.add(u)
    return c
  }
  const on = (e: Expr): Eval => used(e).eval
  const columns = view.columns.map((c): Expr => {
    const { number: column, type, typmod } = c
    return { kind: 'var', up: 0, entry: modify.target, column, type, typmod }
  })
  const changeOf = (event: ViewEvent, numbers: readonly number[], exprs: readonly Expr[]) => {
    const given = new Map(exprs.map((e, i) => [numbers[i], on(e)]))
    for (const c of event === 'insert' ? view.columns : [])
      if (!given.has(c.number)) given.set(c.number, on(defaultOf(scope.builder.context, c)))
    const old = event === 'insert' ? undefined : columns.map(on)
    return { event, old, columns: [...given.keys()], values: [...given.values()] }
  }
  const { command, targets } = scope.query
  const assigned = targets.map((t) => t.expr)
  const change = command === 'merge' ? undefined : changeOf(command as ViewEvent, modify.columns, assigned)
  if (command === 'insert') setRel(scope, modify.target, new Rel(scope, modify.target, -1))
  // The join null-extends the view only for a NOT MATCHED clause.
  const isMatched: Eval = modify.merge?.some((c) => !c.matched) ? on(isPresent(modify.target)) : () => true
  const clauses = (modify.merge ?? []).map((clause) => {
    const condition = conditionOf(scope.query, clause)
    return {
      matched: clause.matched,
      condition: condition && used(condition),
      columns: clause.columns,
      own: clause.command === 'nothing' ? undefined : changeOf(clause.command, clause.columns, clause.values),
    }
  })
  // What is returned is the row that the triggers have made, not the one that was found.
  const rowRegisters = columns.map((c) => {
    const register = scope.builder.allocate()
    scope.substitute(c, register)
    return register
  })
  const { computations, outputs, versions } = returningOf(
    scope,
    // A reference to the whole row must read those registers too.
    substitute(modify.returning, modify.target, columns, view),
    (column) => rowRegisters[column - 1] ?? scope.builder.allocate(),
  )
  // RETURNING may read other tables of the statement.
  for (const register of [...outputs, ...(computations ?? []).flatMap((c) => [...c.uses])]) uses.add(register)
  const common = {
    name: view.name,
    triggers: compileTriggers(scope.builder, view),
    returning: computations,
    versions,
    rowRegisters,
    uses,
  }
  const insteadOf = (own: NonNullable<typeof change>) => new InsteadOf(from.operator, { ...common, ...own })
  if (change !== undefined) return { operator: insteadOf(change), outputs, rows: from.rows }
  const actions = clauses.map(({ own, ...clause }) => ({ ...clause, event: own?.event, writer: own && insteadOf(own) }))
  const operator = new ViewMerge(from.operator, {
    ...common,
    isMatched,
    actions,
    action: actionRegister(scope),
  })
  return { operator, outputs, rows: from.rows }
}
