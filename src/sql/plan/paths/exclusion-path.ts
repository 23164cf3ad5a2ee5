/** Searches in the index of an exclusion constraint: by the columns that it compares by =, and by the range after them. */
import { ByteWriter } from '../../../encoding/index.ts'
import { storedPrefixes } from '../../execute/constraints/exclusion.ts'
import type { Execution } from '../../execute/execution.ts'
import { type ExclusionRange, ExclusionScan } from '../../execute/scan/exclusion-scan.ts'
import { keyScanDescription } from '../../execute/scan/key-scan.ts'
import { keyPrefix } from '../../execute/scan/skip-scan.ts'
import { type IndexAccess, present } from '../../execute/tables.ts'
import { RangeType } from '../../types/container/range.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import type { IndexRequest } from '../index-planner.ts'
import type { Path } from './access-path.ts'
import { compileBound } from './key-bounds.ts'
import { keyedPath } from './keyed-path.ts'
import { itemCount } from './operands.ts'
import { keysInWindows, leadingEqualities, type RangeWindow, windowOperand } from './range-window.ts'

export function exclusionPaths(index: IndexAccess, request: IndexRequest): Path[] {
  const { rel, access, conditions } = request
  const { columns, exclusion } = index.info
  const equal = [...columns.keys()].filter((i) => exclusion![i] === '=')
  const others = [...columns.keys()].filter((i) => exclusion![i] !== '=')
  const fixed = leadingEqualities(
    rel,
    conditions,
    equal.map((i) => columns[i]),
  )
  const [next] = others
  const type = index.codec.columns[next]?.type
  const window = type instanceof RangeType ? windowOperand(rel, conditions, columns[next]) : undefined
  const served = [...fixed, ...(window === undefined ? [] : [window])].map(({ condition }) => condition)
  // A row with a NULL in any column has no entry.
  const isPresent = (i: number): boolean =>
    (i === next && window !== undefined) || access.descriptor.columns[columns[i].column - 1]?.notNull
  if (fixed.length < equal.length || served.length === 0 || !others.every(isPresent)) return []
  const isDeferrable = access.descriptor.constraints.some((c) => c.index === index.descriptor.oid && c.deferrable)
  const isApart = others.length === 1 && exclusion![next] === '&&' && !isDeferrable
  return [
    keyedPath(request, served, window ? itemCount(window) : 1, () =>
      keysInWindows(window, (windowOf) => {
        const values = fixed.map((bound) => compileBound(bound).eval)
        const bind = (x: Execution): ExclusionRange[] => {
          const prefix = keyPrefix(
            index.codec,
            values.map((value) => value(x)),
            equal,
          )
          if (prefix === undefined) return []
          // The guard's key is the prefix and 0xff.
          if (windowOf === undefined)
            return storedPrefixes(prefix).map((start) => ({ start, end: Uint8Array.of(...start, 0xff) }))
          const wanted = windowOf(x)
          return storedPrefixes(prefix).flatMap((stored) => rangesOf(stored, type as RangeType, wanted, isApart))
        }
        const text = conjunctionText(served.map(({ scope, expr }) => exprText(scope, expr)))
        return new ExclusionScan(index, next ?? 0, bind, keyScanDescription(index.descriptor.name, text))
      }),
    ),
  ]
}

function rangesOf(
  prefix: Uint8Array,
  type: RangeType,
  { reach, wantsEmpty }: RangeWindow,
  isApart: boolean,
): ExclusionRange[] {
  // A range's key begins with 0 if it is empty, and otherwise with 1.
  const key = (first: number): Uint8Array => Uint8Array.of(...prefix, present, first)
  const ranges: ExclusionRange[] = wantsEmpty ? [{ start: key(0), end: key(1) }] : []
  if (reach === undefined) return ranges
  const end = new ByteWriter(32)
  end.raw(prefix)
  end.u8(present)
  if (reach.high === null) end.u8(2)
  else type.encodeAfterStart(reach.high, end)
  const isTooEarly = (bytes: Uint8Array, from: number, to: number): boolean => {
    const { value } = type.decode(bytes, from, to).upper
    return value !== null && type.subtype.compare(value, reach.low) < 0
  }
  return [
    ...ranges,
    { start: key(1), end: end.copy(), isTooEarly: isApart && reach.low !== null ? isTooEarly : undefined },
  ]
}
