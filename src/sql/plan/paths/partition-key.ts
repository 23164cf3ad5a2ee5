/**
 * Expressions of partition keys, for rows that are on their way into a table: their values stand in registers apart, as
 * those of the statement's table may hold the row that was there before.
 */
import { relationEntry } from '../../bind/from.ts'
import { emptyQuery } from '../../bind/select.ts'
import { oncePerRow } from '../../execute/journal.ts'
import { type KeyCompiler, readByKey } from '../../execute/modify/partition-router.ts'
import { compile } from '../expressions/compile.ts'
import { exprText } from '../expressions/expr-text.ts'
import { type PlanBuilder, PlanScope } from '../scope.ts'

export function keyCompiler(builder: PlanBuilder): KeyCompiler {
  return (table, expr) => {
    const scope = new PlanScope(builder, { ...emptyQuery(), entries: [relationEntry(table, undefined)] }, undefined)
    const read = readByKey(table).map((column) => ({ at: column - 1, register: scope.register(0, column) }))
    const compute = oncePerRow(compile(scope, expr))
    return {
      value: (x, values) => {
        for (const { at, register } of read) x.r[register] = values[at] ?? null
        return compute(x, values)
      },
      text: () => exprText(scope, expr),
    }
  }
}
