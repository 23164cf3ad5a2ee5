/** Calls a function for the rows of vectors. If only one argument varies, it is called once for each of its dictionary entries, or of its few integers. */
import { DbError, knobs } from '../../../base/index.ts'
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
  const total = typeof result === 'number' ? bytes : bytes + valueBytes(result)
  if (total > 16 * knobs.maxBatchValueBytes) throw tooLarge
  return total
}

/** @param last the argument after the values */
export function call(
  { code, strict }: { readonly code: FunctionCode; readonly strict: boolean },
  args: readonly Vector[],
  batch: Batch,
  last: unknown,
): Vector {
  return forRows(args, batch, (columns, rows) => {
    const out = newValues(rows)
    const [a, b = a, c = a] = columns
    const masks = columns.map((values) => maskOf(values, rows))
    const [maskA, maskB = maskA, maskC = maskA] = masks
    const arity = columns.length
    const values = [...masks, last]
    let bytes = 0
    for (let i = 0; i < rows; i++) {
      let result: Value
      if (arity >= 1 && arity <= 3) {
        const u = a[i & maskA]
        const v = b[i & maskB]
        const w = c[i & maskC]
        if (strict && (u === null || v === null || w === null)) continue
        result = arity === 1 ? code(u, last) : arity === 2 ? code(u, v, last) : code(u, v, w, last)
      } else {
        for (let k = 0; k < arity; k++) values[k] = columns[k][i & masks[k]]
        if (strict && values.includes(null)) continue
        result = code(...values)
      }
      out[i] = result
      bytes = withResult(bytes, result)
    }
    return out
  })
}
