/**
 * An exclusion constraint as the writer of its table checks it: its operators as code, and the order of its keys.
 *
 * Not here: looking for rows in the way (execute/constraints/exclusion.ts).
 */

import { chooseOperator, withBuiltinOperators } from '../../bind/calls.ts'
import { baseType } from '../../bind/coerce.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { CompiledExclusion } from '../../execute/constraints/exclusion.ts'
import type { CompiledIndex } from '../../execute/modify/row-writer.ts'
import type { Expr } from '../../query.ts'
import { RangeType } from '../../types/container/range.ts'
import { callable, typeOf } from '../expressions/compile.ts'
import type { PlanScope } from '../scope.ts'

export function compileExclusion(scope: PlanScope, table: RelationDescriptor, index: CompiledIndex): CompiledExclusion {
  const { context } = scope.builder
  const { info, descriptor } = index.access
  const operators = info.exclusion!
  const types = info.columns.map((c) => baseType(context, c.type))
  const holds = operators.map((name, i) => {
    const { row } = chooseOperator(withBuiltinOperators(context), [name], types[i], types[i])
    const typed = { type: types[i], typmod: -1 }
    const { collation } = info.columns[i]
    const operand: Expr = { ...typed, kind: 'collate', collation, arg: { ...typed, kind: 'casevalue' } }
    const code = callable(scope, row.code, [types[i], types[i]], row.result, -1, { args: [operand, operand] })
    return (a: unknown, b: unknown) => (a === null || b === null ? a === b : code(a, b, context.types) === true)
  })
  const columns = operators.map((_, i) => i)
  const equal = columns.filter((i) => operators[i] === '=')
  const others = columns.filter((i) => operators[i] !== '=')
  const type = others.length === 1 && operators[others[0]] === '&&' ? typeOf(scope, types[others[0]]) : undefined
  const deferrable = table.constraints.find((c) => c.index === descriptor.oid)?.deferrable === true
  const mayBeNull = info.nullsNotDistinct && !table.columns[info.columns.at(-1)!.column - 1].notNull
  return {
    ...index,
    order: [...equal, ...others],
    equal: equal.length,
    holds,
    apart: type instanceof RangeType && !deferrable && !mayBeNull ? type : undefined,
    deferrable,
  }
}
