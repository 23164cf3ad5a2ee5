/** Aggregates that can take a row back: count, sum and avg of exact numbers, and min and max up to their extreme. */
import { functionRow } from '../../sql/bind/calls.ts'
import { minMaxType } from '../../sql/plan/expressions/collation.ts'
import type { PlanScope } from '../../sql/plan/scope.ts'
import type { Aggregate, Expr } from '../../sql/query.ts'
import {
  add,
  divide,
  fromInteger,
  isFiniteNumeric,
  Numeric,
  numericZero,
  subtract,
  toInteger,
} from '../../sql/types/number/numeric.ts'
import { firstUserOid, int2Oid, int4Oid, int8Oid, numericOid } from '../../sql/types/oids.ts'
import type { Type, Value } from '../../sql/types/type.ts'

export const countRows = 2803
const countValues = 2147
const numericScale = 3281
/** The sum function and its result type, by argument type. */
const sums: Readonly<Record<number, { readonly func: number; readonly type: number }>> = {
  [int2Oid]: { func: 2109, type: int8Oid },
  [int4Oid]: { func: 2108, type: int8Oid },
  [int8Oid]: { func: 2107, type: numericOid },
  [numericOid]: { func: 2114, type: numericOid },
}

/** Values are never NULL. */
export interface Accumulator {
  /** Adds the values of `AccumulatorKind.partials` over some rows. */
  merge(partials: readonly Value[]): void
  add(value: Value): void
  /** Returns false if the result is unknown afterwards. */
  remove(value: Value): boolean
  readonly result: Value
}

export interface AccumulatorKind {
  /** The aggregates that load the state. */
  readonly partials: readonly Aggregate[]
  /** The partials must be computed separately for each value of this expression. */
  readonly splitBy?: Expr
  create(): Accumulator
}

/** Returns undefined for an aggregate that cannot take rows back exactly, such as a sum of floats. */
export function accumulatorKind(scope: PlanScope, call: Aggregate): AccumulatorKind | undefined {
  if (call.func >= firstUserOid || call.distinct || call.orderBy.length > 0) return undefined
  const { name, args } = functionRow(scope.builder.context, call.func)!
  if (name === 'count') return { partials: [call], create: () => new Count() }
  const ordered = minMaxType(scope, call)
  if (ordered !== undefined) return { partials: [call], create: () => new Extreme(ordered, name === 'max' ? 1 : -1) }
  const sum = name === 'sum' || name === 'avg' ? sums[args[0]] : undefined
  if (sum === undefined) return undefined
  const hasAnyScale = args[0] === numericOid && call.args[0].typmod < 0
  return {
    partials: [
      { ...call, ...sum },
      { ...call, func: countValues, type: int8Oid },
    ],
    splitBy: hasAnyScale ? { kind: 'func', func: numericScale, args: call.args, type: int4Oid, typmod: -1 } : undefined,
    create: () => new Sum(name === 'avg', call.type),
  }
}

class Count implements Accumulator {
  result = 0

  merge([count]: readonly Value[]): void {
    this.result += count
  }

  add(): void {
    this.result++
  }

  remove(): boolean {
    this.result--
    return true
  }
}

class Extreme implements Accumulator {
  result: Value = null
  readonly #type: Type
  readonly #sign: number

  constructor(type: Type, sign: number) {
    this.#type = type
    this.#sign = sign
  }

  merge([value]: readonly Value[]): void {
    if (value !== null) this.add(value)
  }

  add(value: Value): void {
    if (this.result === null || this.#sign * this.#type.compare(value, this.result) > 0) this.result = value
  }

  remove(value: Value): boolean {
    return this.#type.compare(value, this.result) !== 0
  }
}

/** A sum has the largest scale of its values, so each scale is summed apart. */
class Sum implements Accumulator {
  readonly #byScale = new Map<number, { readonly sum: Numeric; readonly count: number }>()
  readonly #isAverage: boolean
  readonly #type: number

  constructor(isAverage: boolean, type: number) {
    this.#isAverage = isAverage
    this.#type = type
  }

  merge([value, count]: readonly Value[]): void {
    if (value !== null) this.#change(numericOf(value), count)
  }

  add(value: Value): void {
    this.#change(numericOf(value), 1)
  }

  remove(value: Value): boolean {
    const number = numericOf(value)
    this.#change(number, -1)
    return isFiniteNumeric(number)
  }

  get result(): Value {
    if (this.#byScale.size === 0) return null
    let [sum, count] = [numericZero, 0]
    for (const part of this.#byScale.values()) [sum, count] = [add(sum, part.sum), count + part.count]
    if (this.#isAverage) return isFiniteNumeric(sum) ? divide(sum, fromInteger(count)) : sum
    return this.#type === numericOid ? sum : toInteger(sum)
  }

  #change(value: Numeric, rows: number): void {
    // NaN and the infinities hide the other values until one of them is removed, which reloads the view.
    const scale = isFiniteNumeric(value) ? value.scale : -1
    const { sum, count } = this.#byScale.get(scale) ?? { sum: numericZero, count: 0 }
    if (count + rows === 0) this.#byScale.delete(scale)
    else this.#byScale.set(scale, { sum: (rows > 0 ? add : subtract)(sum, value), count: count + rows })
  }
}

const numericOf = (value: Value): Numeric => (value instanceof Numeric ? value : fromInteger(value))
