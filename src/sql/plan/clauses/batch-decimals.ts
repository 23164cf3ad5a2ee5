/**
 * Numeric expressions whose scale is known while planning. A batch computes their coefficients as integers, and leaves a
 * row to the row tier if one exceeds 2^53.
 */
import { functionRow } from '../../bind/calls.ts'
import type { BatchExpr, BatchInputs } from '../../execute/batch/batch-expression.ts'
import type { Expr } from '../../query.ts'
import { Numeric } from '../../types/number/numeric.ts'
import { numericTypmod } from '../../types/number/numeric-type.ts'
import { firstUserOid, numericOid } from '../../types/oids.ts'
import type { PlanScope } from '../scope.ts'

export interface Decimal {
  readonly coefficient: BatchExpr
  readonly scale: number
}

/** Beyond these, so many rows would be left to the row tier that a batch would be slower. */
const maxScale = 6
const maxPrecision = 20

export class Decimals {
  readonly #inputs: BatchInputs
  readonly #scope: PlanScope
  readonly #understand: (expr: Expr) => BatchExpr | undefined
  readonly #constantOf: (expr: Expr) => Numeric | null | undefined

  constructor(
    inputs: BatchInputs,
    scope: PlanScope,
    understand: (expr: Expr) => BatchExpr | undefined,
    constantOf: (expr: Expr) => Numeric | null | undefined,
  ) {
    this.#inputs = inputs
    this.#scope = scope
    this.#understand = understand
    this.#constantOf = constantOf
  }

  of(expr: Expr): Decimal | undefined {
    const found = expr.type === numericOid ? this.#find(expr) : undefined
    return found !== undefined && found.scale >= 0 && found.scale <= maxScale ? found : undefined
  }

  /** Returns a comparison of decimals, or the numeric that arithmetic on them gives. */
  call(source: string, expr: Expr & { kind: 'func' }): BatchExpr | undefined {
    const comparison = /^numeric_(eq|ne|lt|le|gt|ge)$/.exec(source)?.[1]
    if (comparison !== undefined) {
      const args = this.#aligned(expr.args)?.coefficients
      return args && { kind: 'inline', form: 'boolean', name: `int8${comparison}`, args }
    }
    const decimal = /^numeric_(add|sub|mul)$/.test(source) ? this.of(expr) : undefined
    if (decimal === undefined) return undefined
    const call = this.#inputs.calls.push((coefficient: number) => new Numeric(coefficient, decimal.scale)) - 1
    return { kind: 'call', form: 'value', call, args: [decimal.coefficient] }
  }

  #find(expr: Expr): Decimal | undefined {
    const known = this.#constantOf(expr)
    if (known && Number.isSafeInteger(known.coefficient))
      return { coefficient: this.#integer(Number(known.coefficient)), scale: known.scale }
    if (expr.kind === 'var') return this.#column(expr)
    if (expr.kind !== 'func' || expr.func >= firstUserOid) return undefined
    const { source } = functionRow(this.#scope.builder.context, expr.func)!
    if (/^int[248]_numeric$/.test(source)) {
      const coefficient = this.#understand(expr.args[0])
      return coefficient && { coefficient, scale: 0 }
    }
    if (source === 'numeric_mul') {
      const [a, b] = expr.args.map((arg) => this.of(arg))
      return a && b && { coefficient: inline('int8mul', [a.coefficient, b.coefficient]), scale: a.scale + b.scale }
    }
    if (!Object.hasOwn(additions, source)) return undefined
    const args = this.#aligned(expr.args)
    return args && { coefficient: inline(additions[source], args.coefficients), scale: args.scale }
  }

  #column(expr: Expr): Decimal | undefined {
    if (expr.typmod < 4) return undefined
    const { precision, scale } = numericTypmod(expr.typmod)
    const value = precision > maxPrecision ? undefined : this.#understand(expr)
    if (value?.kind !== 'column') return undefined
    return { coefficient: { kind: 'coefficient', form: 'number', column: value.column }, scale }
  }

  /** Brings the operands to the largest of their scales. */
  #aligned(operands: readonly Expr[]): { coefficients: BatchExpr[]; scale: number } | undefined {
    const decimals = operands.flatMap((operand) => this.of(operand) ?? [])
    if (decimals.length < operands.length) return undefined
    const scale = Math.max(...decimals.map((decimal) => decimal.scale))
    const coefficients = decimals.map(({ coefficient, scale: own }) =>
      own === scale ? coefficient : inline('int8mul', [coefficient, this.#integer(10 ** (scale - own))]),
    )
    return { coefficients, scale }
  }

  #integer(value: number): BatchExpr {
    const input = this.#inputs.inputs.push({ value: () => value, form: 'number', present: true }) - 1
    return { kind: 'input', form: 'number', input }
  }
}

const additions: Readonly<Record<string, string>> = {
  numeric_add: 'int8pl',
  numeric_sub: 'int8mi',
  numeric_uminus: 'int8um',
}

function inline(name: string, args: readonly BatchExpr[]): BatchExpr {
  return { kind: 'inline', form: 'number', name, args }
}
