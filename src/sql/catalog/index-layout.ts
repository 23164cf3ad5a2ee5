/**
 * Entry layouts that single index columns select: ranges by length class (indexes/range), ltree paths by their labels
 * (indexes/inverted), and texts in ICU order (collation-keys.ts). Indexes that earlier releases built have none, and keep their entries in key order.
 */

import { operatorClassNamed } from '../functions/registry.ts'
import { textOid, varcharOid } from '../types/oids.ts'
import type { Catalog } from './catalog.ts'
import { pivotsFor } from './collation/collation-keys.ts'
import { effectiveCollation, isIcu, isNondeterministic, localeOf } from './collations.ts'
import type { IndexColumn, IndexInfo } from './descriptors.ts'
import { extensionOf } from './extensions.ts'

const btreeOid = 403
/** int4range, numrange, tsrange, tstzrange, daterange and int8range. */
const builtinRanges = new Set([3904, 3906, 3908, 3910, 3912, 3926])

/** Returns the position of the column that is filed by length class, or -1. */
export function rangeColumnOf({ columns }: Pick<IndexInfo, 'columns'>): number {
  return columns.findIndex(({ byLength, type }) => byLength && builtinRanges.has(type))
}

function isIcuText({ type, collation }: IndexColumn): boolean {
  return (type === textOid || type === varcharOid) && isIcu(collation)
}

function isPatternClass(opclass: number): boolean {
  return ['text_pattern_ops', 'varchar_pattern_ops'].some((name) => operatorClassNamed(btreeOid, name)?.oid === opclass)
}

/** Whether the column's keys begin with a collation key. */
export function isCollated(column: IndexColumn): boolean {
  return column.pivots !== undefined && isIcuText(column)
}

/**
 * Returns the columns of a new index with the layouts that suit them.
 * @param isAvailable false for tables whose method keeps its own indexes
 * @param mayUseLabels false during a rolling upgrade
 */
export function withLayouts(
  catalog: Catalog,
  info: IndexInfo,
  isAvailable: boolean,
  mayUseLabels: boolean,
): IndexColumn[] {
  const { method, unique, primary, deferrable, exclusion } = info
  const columns = info.columns.map(
    ({ byLength: _, byLabels: __, pivots: ___, locale: ____, ...column }): IndexColumn => column,
  )
  if (!isAvailable || primary || deferrable || exclusion !== undefined) return columns
  const isAlone = columns.length === 1 && info.include.length === 0
  if (mayUseLabels && method === 'gist' && isAlone && extensionOf(columns[0].type) === 'ltree')
    return [{ ...columns[0], byLabels: true }]
  const range = method === 'gist' || method === 'spgist' ? columns.findIndex(({ type }) => builtinRanges.has(type)) : -1
  return columns.map((column, i) => {
    if (i === range) return { ...column, byLength: true }
    const isAscending = columns.slice(0, i + 1).every(({ descending }) => !descending)
    // A change of ICU suspends writes to a unique index until it is rebuilt, so only an explicit collation orders one.
    const collation = unique ? column.collation : effectiveCollation(catalog, column.collation)
    const isOrdered =
      method === 'btree' && isAscending && !isPatternClass(column.opclass) && !isNondeterministic(catalog, collation)
    const locale = isOrdered && isIcuText({ ...column, collation }) ? localeOf(catalog, collation) : undefined
    if (locale === undefined) return column
    return { ...column, collation, pivots: pivotsFor(locale), locale: catalog.collation(collation) && locale }
  })
}
