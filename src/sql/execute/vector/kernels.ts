/**
 * Arithmetic and comparisons over vectors of doubles. Each formula has one loop, which all queries share, so it is compiled once.
 * A loop gives up at a result that may be inexact or an error, and the function's own code computes that batch.
 */
import { fixedWidth } from '../../functions/datetime/time-bucket.ts'
import { type Formula, formulas } from '../../functions/number/formulas.ts'
import { dayMicros } from '../../types/datetime/calendar.ts'
import { type Arena, fractions, noNulls } from './arena.ts'
import { storedKernels } from './stored-kernels.ts'
import { storedLike } from './stored-like.ts'
import { constantVector, numberVector, type Vector } from './vector.ts'

type Loop = (count: number, a: Float64Array, b: Float64Array, nulls: Uint8Array, out: Float64Array) => boolean
/** Returns undefined if the arguments or the results are not all doubles. */
export type Kernel = (a: Vector, b: Vector, arena: Arena) => Vector | undefined

const loops = new WeakMap<Formula, Loop>()

function loopOf(formula: Formula): Loop {
  let loop = loops.get(formula)
  if (loop === undefined) {
    const { code, unusable, form } = formula
    const check = unusable ? `if (${unusable('t', 'a', 'b')}) { if (nulls[i] === 0) return false; t = 0 }` : ''
    const source = `for (let i = 0; i < count; i++) {
      const a = left[i], b = right[i]
      let t = ${code('a', 'b')}
      ${check}
      out[i] = ${form === 'boolean' ? '+t' : 't'}
    }
    return true`
    loop = new Function('count', 'left', 'right', 'nulls', 'out', source) as Loop
    loop(fractions.length, fractions, fractions, new Uint8Array(fractions.length).fill(1), fractions.slice())
    loops.set(formula, loop)
  }
  return loop
}

function eitherNull({ nulls: a, count }: Vector, { nulls: b }: Vector, arena: Arena): Uint8Array {
  if (a === undefined || b === undefined || a === b) return a ?? b ?? noNulls
  const out = arena.flags()
  for (let i = 0; i < count; i++) out[i] = a[i] | b[i]
  return out
}

function compute(name: string, a: Vector, b: Vector, arena: Arena): Vector | undefined {
  if (!a.unbox(arena) || !b.unbox(arena)) return undefined
  const formula = formulas.get(name)!
  const [out, nulls] = [arena.numbers(), eitherNull(a, b, arena)]
  const isExact = loopOf(formula)(a.count, a.numbers, b.numbers, nulls, out)
  return isExact ? numberVector(formula.form, out, nulls, a.count) : undefined
}

function asDecimal(vector: Vector | undefined, scale: number): Vector | undefined {
  return vector && numberVector('decimal', vector.numbers, vector.nulls, vector.count, scale)
}

/** Limit: the results of larger scales would rarely be exact doubles. */
const maxScale = 15

function atScale(vector: Vector, scale: number, arena: Arena): Vector | undefined {
  if (vector.scale === scale) return vector
  const factor = 10 ** (scale - vector.scale)
  if (!vector.isConstant || vector.nulls !== undefined)
    return compute('int8mul', vector, constantVector(factor, vector.count), arena)
  const product = vector.numbers[0] * factor
  return Number.isSafeInteger(product) ? constantVector(product, vector.count) : undefined
}

/** Applies a formula of int8 to the coefficients, at the larger scale. */
function aligned(name: string): Kernel {
  return (a, b, arena) => {
    if (!a.unbox(arena) || !b.unbox(arena) || a.scale > maxScale || b.scale > maxScale) return undefined
    const scale = Math.max(a.scale, b.scale)
    const [left, right] = [atScale(a, scale, arena), atScale(b, scale, arena)]
    const result = left && right && compute(name, left, right, arena)
    return result?.kind === 'number' ? asDecimal(result, scale) : result
  }
}

const fromInteger: Kernel = (a, _, arena) => (a.unbox(arena) ? asDecimal(a, 0) : undefined)

function atMidnight(date: Vector, arena: Arena): Vector | undefined {
  return compute('int8mul', date, constantVector(dayMicros, date.count), arena)
}

const kernels = new Map<string, Kernel | undefined>([
  ['numeric_add', aligned('int8pl')],
  ['numeric_sub', aligned('int8mi')],
  ['numeric_uminus', aligned('int8um')],
  ['numeric_abs', aligned('int8abs')],
  [
    'numeric_mul',
    (a, b, arena) => {
      const product = compute('int8mul', a, b, arena)
      return a.scale + b.scale > maxScale ? undefined : asDecimal(product, a.scale + b.scale)
    },
  ],
  ['int2_numeric', fromInteger],
  ['int4_numeric', fromInteger],
  ['int8_numeric', fromInteger],
  ...storedKernels,
  ['textlike', (a, b, arena) => storedLike(a, b, 1, arena)],
  ['textnlike', (a, b, arena) => storedLike(a, b, 0, arena)],
  [
    'time_bucket',
    (width, time, arena) => {
      const interval = width.isConstant ? width.valueAt(0) : null
      const micros = interval === null ? Number.NaN : fixedWidth(interval)
      return Number.isNaN(micros) ? undefined : compute('time_bucket', constantVector(micros, time.count), time, arena)
    },
  ],
])
for (const test of ['eq', 'ne', 'lt', 'le', 'gt', 'ge']) {
  const compare = (a: Vector | undefined, b: Vector | undefined, arena: Arena): Vector | undefined =>
    a && b && compute(`int8${test}`, a, b, arena)
  kernels.set(`numeric_${test}`, aligned(`int8${test}`))
  kernels.set(`date_${test}_timestamp`, (a, b, arena) => compare(atMidnight(a, arena), b, arena))
  kernels.set(`timestamp_${test}_date`, (a, b, arena) => compare(a, atMidnight(b, arena), arena))
}

/** Returns the kernel of a strict function of one or two arguments. The first of one stands for both. */
export function kernelOf(name: string): Kernel | undefined {
  if (!kernels.has(name) && formulas.has(name)) kernels.set(name, (a, b, arena) => compute(name, a, b, arena))
  return kernels.get(name)
}
