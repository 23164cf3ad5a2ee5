/** Ranges whose ends only an execution can compute, such as `at > (SELECT max(at) FROM …)` and `at < cutoff()`. */
import { exprKey } from '../../bind/scope.ts'
import type { Execution } from '../../execute/execution.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import { compile } from '../expressions/compile.ts'
import { acts } from '../expressions/volatility.ts'
import { readsAround, relsOf } from '../joins/rel.ts'
import type { PlanScope } from '../scope.ts'
import { type ColumnRef, rangeEnd } from './estimate.ts'
import { foresee } from './foreseen-values.ts'

/** A condition that depends on such ends. */
export interface LateRange {
  readonly ends: readonly LateEnd[]
  /** Returns code that estimates the fraction of rows in the ranges. It may suspend. */
  compile(): (x: Execution) => number
}

export interface LateEnd {
  readonly scope: PlanScope
  readonly subject: Expr
  readonly column: ColumnRef
  /** Identifies the end's value in `PlanBuilder.assumedRanges`. */
  readonly key: string
  readonly isUpper: boolean
}

/** Returns the inequality that a condition is, or with which a row comparison begins. */
function inequalityOf(e: Expr): { comparison: Func; less: boolean } | undefined {
  if (e.kind === 'rowcompare' && e.test !== '=' && e.test !== '<>')
    return {
      comparison: { ...e, kind: 'func', func: e.funcs[0], args: [e.left[0], e.right[0]] },
      less: e.test[0] === '<',
    }
  const name = e.kind === 'func' ? operatorByOid(e.operator ?? 0)?.name : undefined
  return e.kind === 'func' && /^[<>]=?$/.test(name ?? '') ? { comparison: e, less: name![0] === '<' } : undefined
}

/** A subquery sees its parent's value as a column. */
export function valueKey(scope: PlanScope, value: Expr): string {
  const source = value.kind === 'var' && value.column > 0 ? scope.outer(value.up).sources[value.entry] : undefined
  return source?.kind === 'inlined' && value.kind === 'var'
    ? valueKey(source.scope, source.exprs[value.column - 1])
    : exprKey(value)
}

/** Returns undefined if the condition has no such range on an indexed column. */
export function lateRange(scope: PlanScope, e: Expr): LateRange | undefined {
  if (e.kind === 'and') return allOf(e.args.flatMap((arg) => lateRange(scope, arg) ?? []))
  if (e.kind === 'or') {
    const arms = e.args.flatMap((arg) => lateRange(scope, arg) ?? [])
    return combined(arms, (fractions) => fractions.reduce((sum, fraction) => sum + fraction))
  }
  const { comparison, less } = inequalityOf(e) ?? {}
  const value = comparison?.args.find(
    (arg) => arg.kind !== 'const' && arg.kind !== 'param' && relsOf(scope, arg).size === 0,
  )
  if (value === undefined || foresee(scope, value) || readsAround(scope, value) || acts(scope, value)) return undefined
  const [end, key] = [rangeEnd(scope, comparison!, less!), valueKey(scope, value)]
  if (end?.value !== value || !isInIndex(scope, end.column) || scope.builder.assumedRanges?.has(key)) return undefined
  const subject = comparison!.args.find((arg) => arg !== value)!
  return {
    ends: [{ scope, subject, column: end.column, key, isUpper: less === (comparison!.args[0] === subject) }],
    compile: () => {
      const read = compile(scope, value, true).eval
      const fractionAt = (limit: Value): number => (limit === null ? 0 : (end.of(limit) ?? 1))
      return (x) => fractionAt(read(x))
    },
  }
}

/** The conjunction of late ranges. A lower and an upper end of one column leave the rows between them. */
export function allOf(parts: readonly LateRange[]): LateRange | undefined {
  const ends = parts.map((part) => (part.ends.length === 1 ? part.ends[0] : undefined))
  const isPair = (a: LateEnd | undefined, b: LateEnd | undefined): boolean =>
    a?.isUpper === true &&
    b?.isUpper === false &&
    a.column.relation === b.column.relation &&
    a.column.column === b.column.column
  const pairs = ends.flatMap((a, i) => ends.flatMap((b, j) => (isPair(a, b) ? [[i, j]] : [])))
  return combined(parts, (fractions) =>
    Math.min(...fractions, ...pairs.map(([i, j]) => fractions[i] + fractions[j] - 1)),
  )
}

function combined(parts: readonly LateRange[], combine: (fractions: number[]) => number): LateRange | undefined {
  if (parts.length < 2) return parts[0]
  return {
    ends: parts.flatMap(({ ends }) => ends),
    compile: () => {
      const codes = parts.map((part) => part.compile())
      return (x) => combine(codes.map((code) => code(x)))
    },
  }
}

function isInIndex({ builder }: PlanScope, { relation, column }: ColumnRef): boolean {
  const { catalog } = builder.context.names
  const hasColumn = (oid: number): boolean =>
    catalog.relationOf(oid).index!.columns.some((key) => key.column === column)
  return column < 0 || catalog.relationOf(relation).indexes.some(hasColumn)
}
