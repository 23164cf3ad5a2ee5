/**
 * Finds the tables of a compaction's output level that need no rewrite. A flush holds a few keys of many storage ids, so its
 * range encloses whole tables in which it has no key.
 *
 *   upper    x x                      x
 *   lower   [  a  ][   b   ][   c   ][  d  ]      b and c stay where they are
 */
import { probe } from '../../../base/index.ts'
import { compareKeys } from '../../key-order.ts'
import type { LevelTable } from '../level-table.ts'
import { workBytes } from './pick.ts'
import type { Slice } from './slice.ts'

async function mayHaveKeysIn(upper: LevelTable, { meta, start, end }: LevelTable): Promise<boolean> {
  const { file } = upper
  if (!upper.overlaps(meta)) return false
  const known = file.holds(start, end)
  if (known !== undefined) return known
  const block = file.blockOf(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
  await file.load(block, 1, block)
  return file.holds(start, end) ?? true
}

/** @param minBytes smaller tables are merged with their neighbours, so that a level does not fragment */
export async function sparedTables(
  upper: readonly LevelTable[],
  lower: readonly LevelTable[],
  minBytes: number,
): Promise<LevelTable[]> {
  const spared: LevelTable[] = []
  for (const table of lower) {
    let isMerged = workBytes(table.visibleBytes, table.meta.entries) < minBytes
    for (let i = 0; i < upper.length && !isMerged; i++) isMerged = await mayHaveKeysIn(upper[i], table)
    if (!isMerged) spared.push(table)
  }
  if (spared.length > 0) probe('tablesSpared')
  return spared
}

/** Cuts the tables' ranges out of the slices, so that no output overlaps them. Both lists are in key order. */
export function* slicesAround(slices: readonly Slice[], tables: readonly LevelTable[]): Generator<Slice> {
  for (const slice of slices) {
    let { start } = slice
    for (const { meta } of tables.filter((table) => table.overlaps(slice))) {
      if (compareKeys(start, meta.start) < 0) yield { start, end: meta.start }
      start = meta.end
    }
    if (compareKeys(start, slice.end) < 0) yield { start, end: slice.end }
  }
}
