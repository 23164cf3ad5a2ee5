/**
 * Calls of functions as closures: one shape for each number of arguments, with registers and constants read without a call.
 *
 * Not here: which code it is that is called (compile.ts).
 */

import type { BindContext } from '../../bind/context.ts'
import { inputSuspends } from '../../bind/domain-calls.ts'
import { caughtInput, checkedInput } from '../../execute/user-calls.ts'
import type { Shape } from '../../execute/vector/term.ts'
import type { FunctionCode, FunctionRow } from '../../functions/function.ts'
import type { Chain } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { type Build, literal, type Node } from './compile.ts'
import { emitCall } from './generate.ts'

/**
 * A call of a system's function. A strict one with NULL is NULL, and then PostgreSQL has computed those arguments that its
 * planner computes, and no others: `a/0 + NULL` is NULL, `1/0 + NULL` is an error. So those come first.
 *
 * @param fixed which arguments have one value for a whole execution (constant-folding.ts)
 */
export function callNode(row: FunctionRow, code: FunctionCode, args: readonly Node[], fixed: readonly boolean[]): Node {
  if (!row.strict) return { eval: anyCall(code, args).eval, emit: emitCall(row.oid, code, args) }
  const ahead = args.filter((n, i) => n.constant === undefined && (fixed[i] || n.missing))
  if (args.some((n) => n.missing || n.constant?.value === null)) return nullCall(ahead)
  const late = args.some((n, i) => !fixed[i] && n.register === undefined && n.constant === undefined)
  const all = [...args.keys()]
  const rounds = ahead.length > 0 && late ? [true, false].map((now) => all.filter((i) => fixed[i] === now)) : [all]
  const node = rounds.length > 1 ? orderedCall(code, args, rounds) : strictCall(code, args)
  return { eval: node.eval, emit: emitCall(row.oid, code, args, rounds) }
}

function nullCall(ahead: readonly Node[]): Node {
  const evals = ahead.filter((n) => !n.parameter).map((n) => n.eval)
  if (evals.length === 0) return literal(null)
  return {
    missing: true,
    eval: (x) => {
      for (const e of evals) e(x)
      return null
    },
  }
}

/** What is fixed first; the others only when none of that is NULL. */
function orderedCall(code: FunctionCode, args: readonly Node[], rounds: readonly (readonly number[])[]): Node {
  const evals = args.map((n) => n.eval)
  return {
    eval: (x) => {
      const values = new Array<Value>(evals.length + 1)
      for (const round of rounds) {
        let missing = false
        for (const i of round) {
          values[i] = evals[i](x)
          if (values[i] === null) missing = true
        }
        if (missing) return null
      }
      values[evals.length] = x.types
      return code.apply(undefined, values)
    },
  }
}

function strictCall(code: FunctionCode, args: readonly Node[]): Node {
  const [a, b, d] = args.map((n) => n.eval)
  switch (args.length) {
    case 0:
      return { eval: (x) => code(x.types) }
    case 1: {
      const r = args[0].register
      if (r !== undefined)
        return {
          eval: (x) => {
            const v = x.r[r]
            return v === null ? null : code(v, x.types)
          },
        }
      return {
        eval: (x) => {
          const v = a(x)
          return v === null ? null : code(v, x.types)
        },
      }
    }
    case 2:
      return binaryCall(code, args[0], args[1])
    case 3:
      return {
        eval: (x) => {
          const u = a(x)
          const v = b(x)
          const w = d(x)
          return u === null || v === null || w === null ? null : code(u, v, w, x.types)
        },
      }
    default:
      return listCall(code, args, true)
  }
}

/** A user's function also gets the execution, to run its body in. */
export function routineCall(row: FunctionRow, code: FunctionCode, args: readonly Node[]): Node {
  const evals = args.map((n) => n.eval)
  const { strict } = row
  return {
    eval: (x) => {
      const count = evals.length
      const a = count > 0 ? evals[0](x) : undefined
      const b = count > 1 ? evals[1](x) : undefined
      if (count === 1) return strict && a === null ? null : code(a, x.types, x)
      if (count === 2) return strict && (a === null || b === null) ? null : code(a, b, x.types, x)
      const values = evals.map((e, i) => (i === 0 ? a : i === 1 ? b : e(x)))
      return strict && values.includes(null) ? null : code(...values, x.types, x)
    },
  }
}

/** json_populate_record and its like as code for `routineCall`; undefined where they have no users' functions to wait for. */
export function checkingDomains(
  context: BindContext,
  row: FunctionRow,
  type: number,
  columns: readonly { readonly type: number }[] | undefined,
  code: FunctionCode,
): FunctionCode | undefined {
  // These take their type at run time.
  if (row.name.startsWith('pg_input_')) return (...args: Value[]) => caughtInput(args.pop(), code, () => code(...args))
  if (!/(populate|to)_record/.test(row.name)) return undefined
  if (!(columns ?? [{ type }]).some((c) => inputSuspends(context, c.type))) return undefined
  const read = (args: Value[]) => (row.returnsSet ? [...code(...args)] : code(...args))
  return (...args: Value[]) => checkedInput(args.pop(), read, () => read(args))
}

/** Two arguments, with registers and constants read without a call. */
function binaryCall(code: FunctionCode, left: Node, right: Node): Node {
  const l = left.register
  const r = right.register
  if (right.constant !== undefined) {
    const v = right.constant.value
    if (l !== undefined)
      return {
        eval: (x) => {
          const u = x.r[l]
          return u === null ? null : code(u, v, x.types)
        },
      }
    const a = left.eval
    return {
      eval: (x) => {
        const u = a(x)
        return u === null ? null : code(u, v, x.types)
      },
    }
  }
  if (l !== undefined && r !== undefined) {
    return {
      eval: (x) => {
        const u = x.r[l]
        const v = x.r[r]
        return u === null || v === null ? null : code(u, v, x.types)
      },
    }
  }
  const a = left.eval
  const b = right.eval
  return {
    eval: (x) => {
      // Both are computed before either is tested, as PostgreSQL: the second may raise.
      const u = a(x)
      const v = b(x)
      return u === null || v === null ? null : code(u, v, x.types)
    },
  }
}

/** A call that also takes NULLs. */
export function anyCall(code: FunctionCode, args: readonly Node[]): Node {
  const [a, b] = args.map((n) => n.eval)
  const shape: Shape = { kind: 'call', name: undefined, code, args, strict: false }
  if (args.length === 1) return { eval: (x) => code(a(x), x.types), shape }
  if (args.length === 2) return { eval: (x) => code(a(x), b(x), x.types), shape }
  return { ...listCall(code, args, false), shape }
}

function listCall(code: FunctionCode, args: readonly Node[], strict: boolean): Node {
  const evals = args.map((n) => n.eval)
  const blank: Value[] = [...evals.map(() => null), null]
  return {
    eval: (x) => {
      const values = blank.slice()
      let hasNull = false
      for (let i = 0; i < evals.length; i++) if ((values[i] = evals[i](x)) === null) hasNull = true
      values[evals.length] = x.types
      return strict && hasNull ? null : code.apply(undefined, values)
    },
  }
}

/** Each step reads what the one before it gave from a register. */
export function compileChain(scope: PlanScope, expr: Chain, sub: Build): Node {
  const first = sub(expr.first).eval
  const register = scope.builder.allocate()
  scope.caseRegisters.push(register)
  const steps = expr.steps.map((step) => sub(step).eval)
  scope.caseRegisters.pop()
  return {
    eval: (x) => {
      let value = first(x)
      for (const step of steps) {
        x.r[register] = value
        value = step(x)
      }
      return value
    },
  }
}
