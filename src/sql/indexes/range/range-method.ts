/**
 * The range index method: GiST and SP-GiST over the built-in range types, alone or with scalar columns. Ranges are filed by
 * length class and lower bound. In each class, those that reach a window begin at most the class's length before it.
 *
 *   storage id │ the other columns │ u8 class │ bound as a float8 key │ row key suffix  →  row key suffix
 */
import { ByteWriter } from '../../../encoding/index.ts'
import { prefixEnd } from '../../../storage/index.ts'
import { rangeColumnOf } from '../../catalog/index-layout.ts'
import type { Execution } from '../../execute/execution.ts'
import { EntryWriter } from '../../execute/modify/index-writer.ts'
import { keyScanDescription } from '../../execute/scan/key-scan.ts'
import { type KeyRange, keyPrefix, type Skipping, SkipScan, skipColumns } from '../../execute/scan/skip-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import type { IndexMethod } from '../../methods/index-method.ts'
import { conjunctionText, exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Path } from '../../plan/paths/access-path.ts'
import { compileBound } from '../../plan/paths/key-bounds.ts'
import { distinctKeys, keyedPath } from '../../plan/paths/keyed-path.ts'
import { itemCount } from '../../plan/paths/operands.ts'
import {
  keysInWindows,
  leadingEqualities,
  type RangeWindow,
  wholeWindow,
  windowOperand,
} from '../../plan/paths/range-window.ts'
import type { SqlRange } from '../../types/container/range.ts'
import { Numeric, toFloat } from '../../types/number/numeric.ts'
import { builtinType } from '../../types/registry.ts'
import type { Value } from '../../types/type.ts'

/** Classes. A range without a lower bound is filed by its upper one. From `shortest` on, lengths grow fourfold. */
const [isNull, isEmpty, noLower, noUpper, shortest, longest] = [0, 1, 2, 3, 4, 200]
const float8Oid = 701
/** The classes that an index is expected to have. */
const usualClasses = 4

const lengthOf = (lengthClass: number): number => 4 ** (lengthClass - shortest - 8)

/** A bound as a double, which keeps its order but not its precision. NaN is the greatest numeric. */
function position(value: Value, unbounded: number): number {
  const number = value === null ? unbounded : value instanceof Numeric ? toFloat(value) : Number(value)
  return Number.isNaN(number) ? Number.POSITIVE_INFINITY : number
}

function filed(range: SqlRange | null): [lengthClass: number, bound: number] {
  if (range === null || range.empty) return [range === null ? isNull : isEmpty, 0]
  const low = position(range.lower.value, Number.NEGATIVE_INFINITY)
  const high = position(range.upper.value, Number.POSITIVE_INFINITY)
  if (low === Number.NEGATIVE_INFINITY) return [noLower, high]
  for (let lengthClass = shortest; lengthClass <= longest; lengthClass++)
    if (high - low <= lengthOf(lengthClass)) return [lengthClass, low]
  return [noUpper, low]
}

function scalarColumns({ info }: IndexAccess): number[] {
  return [...info.columns.keys()].filter((i) => i !== rangeColumnOf(info))
}

class RangeWriter extends EntryWriter {
  readonly #scalars = scalarColumns(this.index.access)
  readonly #range = rangeColumnOf(this.index.access.info)
  readonly #key = new ByteWriter(64)

  protected entriesOf(x: Execution, row: readonly Value[], key: Uint8Array): Uint8Array[] {
    const { codec } = this.index.access
    const out = this.#key
    codec.start(out)
    for (const i of this.#scalars) codec.write(i, this.columnValue(x, row, i), out)
    const [lengthClass, bound] = filed(this.columnValue(x, row, this.#range))
    out.u8(lengthClass)
    builtinType(float8Oid).encodeKey(bound, out)
    out.range(key, 4, key.length)
    return [out.copy()]
  }
}

/** @param leading ends with the class */
function rangeUnder(leading: Uint8Array, window: RangeWindow): KeyRange | undefined {
  const lengthClass = leading[leading.length - 1]
  const { reach, wantsEmpty } = window
  if (lengthClass <= isEmpty)
    return (lengthClass === isEmpty ? wantsEmpty : window === wholeWindow)
      ? { start: leading, end: prefixEnd(leading)! }
      : undefined
  if (reach === undefined) return undefined
  const low = position(reach.low, Number.NEGATIVE_INFINITY)
  const high = position(reach.high, Number.POSITIVE_INFINITY)
  const key = (bound: number): Uint8Array => {
    const out = new ByteWriter(leading.length + 8)
    out.raw(leading)
    builtinType(float8Oid).encodeKey(bound, out)
    return out.copy()
  }
  if (lengthClass === noLower) return { start: key(low), end: prefixEnd(leading)! }
  // A little more than the class's length, which was computed with rounding.
  return {
    start: lengthClass === noUpper ? leading : key(low - 1.001 * lengthOf(lengthClass)),
    end: prefixEnd(key(high))!,
  }
}

function rangePaths(index: IndexAccess, request: IndexRequest): Path[] {
  const { rel, conditions } = request
  const { columns } = index.info
  const scalars = scalarColumns(index)
  const fixed = leadingEqualities(
    rel,
    conditions,
    scalars.map((i) => columns[i]),
  )
  const window = windowOperand(rel, conditions, columns[rangeColumnOf(index.info)])
  const served = [...fixed, ...(window === undefined ? [] : [window])].map(({ condition }) => condition)
  if (served.length === 0) return []
  const skipped = scalars.slice(fixed.length)
  const seeks =
    window === undefined
      ? 1
      : itemCount(window) *
        usualClasses *
        distinctKeys(
          request,
          skipped.map((i) => columns[i]),
        )
  return [
    keyedPath(request, served, seeks, () =>
      keysInWindows(window, (windowOf) => {
        const values = fixed.map((bound) => compileBound(bound).eval)
        const bind = (x: Execution): Skipping | undefined => {
          const prefix = keyPrefix(
            index.codec,
            values.map((value) => value(x)),
            scalars,
          )
          const wanted = windowOf?.(x) ?? wholeWindow
          return (
            prefix && {
              prefix,
              leadingEnd: (bytes, at) => skipColumns(index.codec, skipped, bytes, at) + 1,
              rangeUnder: (leading) => rangeUnder(leading, wanted),
            }
          )
        }
        const text = conjunctionText(served.map(({ scope, expr }) => exprText(scope, expr)))
        return new SkipScan(index, false, bind, keyScanDescription(index.descriptor.name, text))
      }),
    ),
  ]
}

export const rangeMethod: IndexMethod = {
  name: 'range',
  owns: (index) => rangeColumnOf(index) >= 0,
  paths: rangePaths,
  writer: (index) => new RangeWriter(index),
}
