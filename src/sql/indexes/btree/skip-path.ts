/** Skip scans of a B-tree: conditions bound a later column, and the columns before it have few values. */
import { knobs, probe } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { prefixEnd } from '../../../storage/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { keyScanDescription } from '../../execute/scan/key-scan.ts'
import { keyPrefix, type Skipping, SkipScan, skipColumns } from '../../execute/scan/skip-scan.ts'
import { type IndexAccess, present } from '../../execute/tables.ts'
import { conjunctionText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Path } from '../../plan/paths/access-path.ts'
import { type Bound, boundsOf, boundText, compileBound, equal } from '../../plan/paths/key-bounds.ts'
import { distinctKeys, keyedPath } from '../../plan/paths/keyed-path.ts'
import { leadingEqualities } from '../../plan/paths/range-window.ts'

export function skipPath(index: IndexAccess, request: IndexRequest): Path | undefined {
  if (!knobs.skipScan) return undefined
  const { rel, access, conditions, total } = request
  const { columns } = index.info
  if (
    columns.length < 2 ||
    total < 2 * knobs.minSkipScanRowsPerValue ||
    (access.tableLayout !== undefined && index.codec === access.key)
  )
    return undefined
  const fixed = leadingEqualities(rel, conditions, columns)
  const boundsAt = (i: number): Bound[] =>
    conditions.flatMap((c) => boundsOf(rel, c, columns[i])).filter((b) => !b.list)
  const column = columns.findIndex((_, i) => i > fixed.length && boundsAt(i).length > 0)
  const skipped = [...columns.keys()].slice(fixed.length, Math.max(0, column))
  if (column < 0 || skipped.some((i) => columns[i].descending)) return undefined
  const values = distinctKeys(
    request,
    skipped.map((i) => columns[i]),
  )
  if (values * knobs.minSkipScanRowsPerValue > total) return undefined
  const bounds = boundsAt(column)
  const exact = bounds.find((b) => b.strategy === equal)
  const ends = [exact ?? bounds.find((b) => b.strategy > equal), exact ?? bounds.find((b) => b.strategy < equal)]
  if (columns[column].descending) ends.reverse()
  const used = [...new Set([...fixed, ...ends])].filter((bound) => bound !== undefined)
  probe('skipScan')
  return keyedPath(request, [...new Set(used.map(({ condition }) => condition))], 2 * values, () => {
    const leadingValues = fixed.map((bound) => compileBound(bound).eval)
    const endValues = ends.map((bound) => bound && compileBound(bound).eval)
    const bind = (x: Execution): Skipping | undefined => {
      const prefix = keyPrefix(
        index.codec,
        leadingValues.map((value) => value(x)),
      )
      const limits = endValues.map((value) => value?.(x))
      if (prefix === undefined || limits.includes(null)) return undefined
      // Both ends are included: rows are rechecked.
      const [first, last] = limits.map((limit) => {
        const key = new ByteWriter(32)
        if (limit === undefined) key.u8(present)
        else index.codec.write(column, limit, key)
        return key.copy()
      })
      return {
        prefix,
        leadingEnd: (bytes, at) => skipColumns(index.codec, skipped, bytes, at),
        rangeUnder: (leading) => ({
          start: Buffer.concat([leading, first]),
          end: prefixEnd(Buffer.concat([leading, last]))!,
        }),
      }
    }
    const { details, ...node } = keyScanDescription(index.descriptor.name, conjunctionText(used.map(boundText)))
    const names = skipped.map(
      (i) => (access.descriptor.columns[index.info.columns[i].column - 1] ?? index.descriptor.columns[i]).name,
    )
    return new SkipScan(index, index.codec === access.key, bind, {
      ...node,
      details: [...details!, ['Skipped Columns', names]],
    })
  })
}
