/** Writing to a view whose INSTEAD OF triggers do it: the rows that they are called for. */

import { DbError } from '../../../base/index.ts'
import { defaultOf } from '../../bind/modify.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Eval } from '../../execute/execution.ts'
import { InsteadOf } from '../../execute/modify/instead-of.ts'
import type { Expr, Modify } from '../../query.ts'
import { compile } from '../expressions/compile.ts'
import { Rel, setRel } from '../joins/rel.ts'
import { type Planned, planFrom } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'
import { returningOf } from './plan-modify.ts'
import { compileTriggers } from './plan-triggers.ts'

export function planInsteadOf(scope: PlanScope, modify: Modify, view: RelationDescriptor): Planned {
  const event = scope.query.command as 'insert' | 'update' | 'delete'
  if (modify.checks !== undefined)
    throw new DbError(
      'feature_not_supported',
      'WITH CHECK OPTION above a view with INSTEAD OF triggers is not supported',
    )
  const from = planFrom(scope)
  const uses = new Set<number>()
  const on = (e: Expr): Eval => {
    const c = compile(scope, e)
    for (const u of c.uses) uses.add(u)
    return c.eval
  }
  const columns = view.columns.map((c): Expr => {
    const { number: column, type, typmod } = c
    return { kind: 'var', up: 0, entry: modify.target, column, type, typmod }
  })
  const given = new Map(scope.query.targets.map((t, i) => [modify.columns[i], on(t.expr)]))
  if (event === 'insert') {
    setRel(scope, modify.target, new Rel(scope, modify.target, -1))
    for (const c of view.columns) if (!given.has(c.number)) given.set(c.number, on(defaultOf(scope.builder.context, c)))
  }
  const old = event === 'insert' ? undefined : columns.map(on)
  // What is returned is the row that the triggers have made, not the one that was found.
  const rowRegisters = columns.map((c) => {
    const register = scope.builder.allocate()
    scope.substitute(c, register)
    return register
  })
  const { computations, outputs, versions } = returningOf(
    scope,
    modify.returning,
    (column) => rowRegisters[column - 1] ?? scope.builder.allocate(),
  )
  const operator = new InsteadOf(from.operator, {
    name: view.name,
    event,
    triggers: compileTriggers(scope.builder, view),
    returning: computations,
    versions,
    rowRegisters,
    uses,
    old,
    columns: [...given.keys()],
    values: [...given.values()],
  })
  return { operator, outputs, rows: from.rows }
}
