/** Calls a function for the rows of vectors. If only one argument varies, it is called once for each of its dictionary entries. */
import { isAscii } from 'node:buffer'
import { DbError, knobs } from '../../../base/index.ts'
import type { FunctionCode } from '../../functions/function.ts'
import { decodeLatin1 } from '../../types/string/code-points.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { isPlainText } from './key-codes.ts'
import { codedVector, newValues, type Vector, valueVector } from './vector.ts'

/** Makes the caller compute the batch row by row. It reaches no user. */
const tooLarge = new DbError('internal_error', 'the values of a batch are too large')

/** Takes the values of each argument, and their count. A constant has only one value. */
type Rows = (args: readonly (readonly Value[])[], count: number) => Value[]

/** @param isScalar the results are of fixed width, so they cannot keep an argument's text alive */
export function forRows(args: readonly Vector[], count: number, isScalar: boolean, compute: Rows): Vector {
  const varying = args.filter((arg) => !arg.isConstant)
  const [first = args[0]] = varying
  const isCoded = first?.entries !== undefined && varying.every((arg) => arg === first)
  const vectors = args.map((arg) => (isCoded || arg.isConstant ? arg.entries! : arg))
  const columns = vectors.map((vector) => (isScalar && slicedTexts(vector)) || vector.boxed())
  if (!isCoded) return valueVector(compute(columns, count))
  return codedVector(valueVector(compute(columns, first.entries!.count)), first.codes, count)
}

/** Decodes adjacent ASCII texts as one string and slices it, which is several times faster. Each slice keeps that string alive. */
function slicedTexts({ bytes, values, nulls, count }: Vector): Value[] | undefined {
  if (bytes === undefined || values !== undefined || !isPlainText(bytes.type)) return undefined
  const { type, slabs, starts, ends } = bytes
  const out = newValues(count)
  for (let from = 0, to = 1; from < count; from = to++) {
    const slab = slabs[from]
    while (to < count && slabs[to] === slab && starts[to] === ends[to - 1]) to++
    const [start, end] = [starts[from], ends[to - 1]]
    const isSliced = to - from > 2 && isAscii(slab.bytes.subarray(start, end))
    const text: string | undefined = isSliced ? decodeLatin1(slab.bytes, start, end) : undefined
    for (let i = from; i < to; i++)
      if (nulls === undefined || nulls[i] === 0)
        out[i] =
          text === undefined
            ? type.decode(slab.bytes, starts[i], ends[i])
            : text.slice(starts[i] - start, ends[i] - start)
  }
  return out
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
  { code, strict, isScalar }: { readonly code: FunctionCode; readonly strict: boolean; readonly isScalar: boolean },
  args: readonly Vector[],
  count: number,
  last: unknown,
): Vector {
  return forRows(args, count, isScalar, (columns, rows) => {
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
