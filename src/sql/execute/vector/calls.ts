/** Calls a function for the rows of vectors. If only one argument varies, it is called once for each of its dictionary entries, or of its few integers. */
import { DbError, Effort, getOrInsert, knobs } from '../../../base/index.ts'
import type { FunctionCode } from '../../functions/function.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Batch } from './batch.ts'
import { codedVector, newValues, type Vector, valueVector } from './vector.ts'

/** Makes the caller compute the batch row by row. It reaches no user. */
const tooLarge = new DbError('internal_error', 'the values of a batch are too large')

/** Takes the values of each argument, and their count. A constant has only one value. */
type Rows = (args: readonly (readonly Value[])[], count: number) => Value[]

export function forRows(args: readonly Vector[], { count, arena }: Batch, compute: Rows): Vector {
  const varying = args.filter((arg) => !arg.isConstant)
  const [first = args[0]] = varying
  const coded = first !== undefined && varying.every((arg) => arg === first) ? first.coded(arena) : undefined
  const columns = args.map((arg) => (arg.isConstant ? arg.entries! : (coded?.entries ?? arg)).boxed())
  if (coded === undefined) return valueVector(compute(columns, count))
  return codedVector(valueVector(compute(columns, coded.entries!.count)), coded.codes, count)
}

/** Returns the index mask that repeats a constant. */
export function maskOf(values: readonly Value[], count: number): number {
  return values.length < count ? 0 : -1
}

/** Adds up the size of results. */
export function withResult(bytes: number, result: Value): number {
  if (typeof result === 'number' || typeof result === 'boolean') return bytes
  const total = bytes + valueBytes(result)
  if (total > 16 * knobs.maxBatchValueBytes) throw tooLarge
  return total
}

/** Fills `out`, and returns the size of the results. */
type Loop = (
  code: FunctionCode,
  effort: Effort,
  columns: readonly (readonly Value[])[],
  last: unknown,
  out: Value[],
) => number

/** By twice the number of arguments, plus 1 if the function is strict. */
const loops = new Map<number, Loop>()

function loopOf(arity: number, strict: boolean): Loop {
  return getOrInsert(loops, 2 * arity + Number(strict), () => {
    const all = Array.from({ length: arity }, (_, k) => k)
    const source = `return function callRows(code, effort, columns, last, out) {
      const count = out.length
      ${all.map((k) => `const values${k} = columns[${k}], mask${k} = maskOf(values${k}, count)`).join('\n')}
      let bytes = 0
      for (let i = 0; i < count; i++) {
        ${all.map((k) => `const a${k} = values${k}[i & mask${k}]`).join('\n')}
        ${strict ? all.map((k) => `if (a${k} === null) continue`).join('\n') : ''}
        effort.restart()
        bytes = withResult(bytes, (out[i] = code(${all.map((k) => `a${k}, `).join('')}last)))
      }
      return bytes
    }`
    return new Function('maskOf', 'withResult', source)(maskOf, withResult) as Loop
  })
}

/** Stands in where a function has no budget of its own. It is never entered. */
const noEffort = new Effort()

/** @param last the argument after the values */
export function call(
  { code, strict }: { readonly code: FunctionCode; readonly strict: boolean },
  args: readonly Vector[],
  batch: Batch,
  last: unknown,
): Vector {
  const loop = loopOf(args.length, strict)
  const { meter } = code
  return forRows(args, batch, (columns, rows) => {
    const out = newValues(rows)
    if (!meter?.effort.enter()) loop(code, noEffort, columns, last, out)
    else
      try {
        for (let k = 0; k < args.length; k++) if (!args[k].hasNumbers) meter.admit(k, columns[k], rows)
        meter.effort.requireFit(loop(meter.code, meter.effort, columns, last, out))
      } finally {
        meter.effort.leave()
      }
    return out
  })
}
