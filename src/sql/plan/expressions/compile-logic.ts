import { knobs } from '../../../base/index.ts'
import type { Case, Expr } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { foldingOf } from './collation.ts'
import { type Build, literal, type Node } from './compile.ts'
import { isFixed, withCaseValue } from './constant-folding.ts'
import { emitBoolean } from './generate.ts'

export function buildNot(arg: Node): Node {
  const a = arg.eval
  return {
    shape: { kind: 'not', arg },
    eval: (x) => {
      const v = a(x)
      return v === null ? null : !v
    },
    emit: (out) => {
      const v = out.temporary()
      return `((${v} = ${out.of(arg)}) === null ? null : !${v})`
    },
  }
}

export function buildCoalesce(args: readonly Node[]): Node {
  const evals = args.map((arg) => arg.eval)
  return {
    shape: { kind: 'coalesce', args },
    eval: (x) => {
      for (const a of evals) {
        const v = a(x)
        if (v !== null) return v
      }
      return null
    },
    emit:
      args.length > knobs.maxGeneratedBranches
        ? undefined
        : (out) => `(${args.map((arg) => out.of(arg)).join(' ?? ')})`,
  }
}

export function buildBoolean(kind: 'and' | 'or', args: readonly Node[]): Node {
  const evals = args.map((a) => a.eval)
  const decisive = kind === 'or'
  const emit = args.length > knobs.maxGeneratedBranches ? undefined : emitBoolean(decisive, args)
  if (evals.length === 2) {
    const [a, b] = evals
    return {
      shape: { kind, args },
      emit,
      eval: (x) => {
        const l = a(x)
        if (l === decisive) return decisive
        const r = b(x)
        if (r === decisive) return decisive
        return l === null || r === null ? null : !decisive
      },
    }
  }
  return {
    shape: { kind, args },
    emit,
    eval: (x) => {
      let unknown = false
      for (let i = 0; i < evals.length; i++) {
        const v = evals[i](x)
        if (v === decisive) return decisive
        if (v === null) unknown = true
      }
      return unknown ? null : !decisive
    },
  }
}

export function buildNullTest(expr: Expr & { kind: 'isnull' }, arg: Node): Node {
  const { negated } = expr
  const a = arg.eval
  if (!expr.row)
    return {
      shape: { kind: negated ? 'not null' : 'null', arg },
      eval: (x) => (a(x) === null) !== negated,
      emit: (out) => `(${out.of(arg)} ${negated ? '!==' : '==='} null)`,
    }
  // A row is null when all its fields are, and not null when none is.
  return {
    eval: (x) => {
      const v = a(x)
      if (v === null) return !negated
      return negated ? v.values.every((f: Value) => f !== null) : v.values.every((f: Value) => f === null)
    },
  }
}

export function buildCase(scope: PlanScope, expr: Case, sub: Build): Node {
  const { arg, whens: branches } = expr
  let first: Node | undefined
  let register = -1
  // An operand that the planner knows, and the tests that are computed with it alone: what they raise is raised.
  let known = false
  let fixed: readonly boolean[] = []
  if (arg !== undefined) {
    first = sub(arg)
    known = isFixed(scope, arg)
    if (known) fixed = branches.map((w) => isFixed(scope, withCaseValue(w.when, arg)))
    register = scope.builder.allocate()
    scope.caseRegisters.push(register)
  }
  const collated = arg && collatedOperand(scope, arg)
  const tests = branches.map(({ when }) => sub(collated === undefined ? when : withCaseValue(when, collated)))
  if (arg !== undefined) scope.caseRegisters.pop()
  const live = tests.map((t) => t.constant === undefined || t.constant.value === true)
  const conditions = tests.filter((_, i) => live[i])
  const whens = conditions.map((t) => t.eval)
  const ahead = tests.filter((_, i) => live[i] && fixed[i]).map((t) => t.eval)
  // Those that are dropped raise what is wrong with their literals.
  const results = branches.map((w) => sub(w.then)).filter((_, i) => live[i])
  const thens = results.map((t) => t.eval)
  const last = expr.otherwise === undefined ? literal(null) : sub(expr.otherwise)
  if (whens.length === 0 && !known) return last
  const otherwise = last.eval
  const operand = first?.eval
  const emit: Node['emit'] = (out) => {
    const start = first === undefined ? '' : `r[${register}] = ${out.of(first)}, `
    const chosen = conditions.map((test, i) => `${out.of(test)} === true ? ${out.of(results[i])} : `)
    return `(${start}${chosen.join('')}${out.of(last)})`
  }
  return {
    shape: known
      ? undefined
      : { kind: 'case', operand: first && { term: first, register }, tests: conditions, results, otherwise: last },
    emit: known || whens.length > knobs.maxGeneratedBranches ? undefined : emit,
    eval: (x) => {
      if (operand !== undefined) x.r[register] = operand(x)
      // Nothing equals NULL: where the planner knows it, it drops the tests.
      if (known && x.r[register] === null) {
        for (let i = 0; i < ahead.length; i++) ahead[i](x)
        return otherwise(x)
      }
      for (let i = 0; i < whens.length; i++) if (whens[i](x) === true) return thens[i](x)
      return otherwise(x)
    },
  }
}

/** Returns the placeholder of a CASE operand with the operand's collation, if that is nondeterministic. */
function collatedOperand(scope: PlanScope, operand: Expr): Expr | undefined {
  const collation = foldingOf(scope, [operand])
  const { type, typmod } = operand
  return collation ? { kind: 'collate', collation, type, typmod, arg: { kind: 'casevalue', type, typmod } } : undefined
}
