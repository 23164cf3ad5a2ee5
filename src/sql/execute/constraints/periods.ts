/** Temporal foreign keys: the periods of the referenced rows with an equal key must together cover a row's PERIOD. */

import { ROW, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { forKeyShare } from '../../../transaction/index.ts'
import { MultirangeType, rangesIn } from '../../types/container/multirange.ts'
import type { RangeType, SqlRange } from '../../types/container/range.ts'
import type { Type, Value } from '../../types/type.ts'
import { DomainType } from '../../types/user-types.ts'
import { nextBatch } from '../awaited.ts'
import type { Execution } from '../execution.ts'
import { readFoundRow } from '../large-values.ts'
import { concurrent, latest, lock } from '../modify/row-locks.ts'
import type { Writing } from '../modify/row-writer.ts'
import { ChildScan } from '../scan/child-scan.ts'
import { requireRealRun } from '../speculation.ts'
import type { IndexAccess, TableAccess } from '../tables.ts'
import { type Excluding, guardMark, readExcluded, storedPrefixes } from './exclusion.ts'

function rangeTypeOf(type: Type): RangeType {
  if (type instanceof DomainType) return rangeTypeOf(type.baseType)
  return type instanceof MultirangeType ? type.range : (type as RangeType)
}

function overlap(type: RangeType, a: Value, b: Value): boolean {
  return rangesIn(a).some((one) => rangesIn(b).some((other) => type.overlaps(one, other)))
}

/** Returns the entries of a key WITHOUT OVERLAPS that overlap the values. */
function* overlappingEntries(
  x: Execution,
  table: TableAccess,
  index: IndexAccess,
  values: readonly Value[],
  latest: boolean | 'again',
): Writing<Excluding[]> {
  const type = rangeTypeOf(index.codec.columns.at(-1)!.type)
  const out = new ByteWriter(64)
  index.codec.start(out)
  for (let i = 0; i < values.length - 1; i++) index.codec.write(i, values[i], out)
  const found: Excluding[] = []
  for (const start of storedPrefixes(out.copy())) {
    const cursor = x.tx.cursor({ start, end: Uint8Array.of(...start, guardMark) }, { latest: latest || undefined })
    try {
      while (yield* nextBatch(x, cursor)) {
        const { count, slabs, slab, valueStart } = cursor.batch
        for (let i = 0; i < count; i++) {
          const entry = readExcluded(table, index, slabs[slab[i]].bytes, valueStart[i])
          const period = entry.values.at(-1)
          if (period !== null && overlap(type, period, values.at(-1))) found.push(entry)
        }
        if (x.spent) yield YIELD
      }
    } finally {
      cursor.close()
    }
  }
  return found
}

/** Locks the rows of the entries. Returns false if one has changed its key or is gone. */
function* lockEntries(
  x: Execution,
  table: TableAccess,
  { info }: IndexAccess,
  entries: readonly Excluding[],
): Writing<boolean> {
  for (const { key, values } of entries) {
    yield* lock(x, key, forKeyShare)
    if ((yield* latest(x, key)) !== ROW) return false
    const row = yield* readFoundRow(x.tx, x, table, key)
    const isSame = info.columns.every(
      ({ column }, i) => row[column - 1] !== null && table.types[column - 1].compare(row[column - 1], values[i]) === 0,
    )
    if (!isSame) return false
  }
  return true
}

/** @param locking locks the newest covering rows FOR KEY SHARE, and otherwise reads the snapshot */
export function* isCovered(
  x: Execution,
  table: TableAccess,
  indexOid: number,
  columns: readonly number[],
  key: readonly Value[],
  locking: boolean,
): Writing<boolean> {
  const index = table.exclusions.find(({ descriptor }) => descriptor.oid === indexOid)!
  const values = index.info.columns.map(({ column }) => key[columns.indexOf(column)])
  let entries = yield* overlappingEntries(x, table, index, values, locking)
  while (locking && !(yield* lockEntries(x, table, index, entries))) {
    requireRealRun(x)
    if (x.tx.isolation !== 'read committed') throw concurrent('update')
    entries = yield* overlappingEntries(x, table, index, values, 'again')
  }
  const type = rangeTypeOf(index.codec.columns.at(-1)!.type)
  const { ranges } = (x.types.types.type(type.multirange) as MultirangeType).make(
    entries.flatMap((entry) => rangesIn(entry.values.at(-1))),
  )
  const isInside = ({ lower, upper }: SqlRange): boolean =>
    ranges.some((range) => type.compareBounds(range.lower, lower) <= 0 && type.compareBounds(range.upper, upper) >= 0)
  return ranges.length > 0 && rangesIn(key.at(-1)).every(isInside)
}

/** Returns whether a referencing row that overlaps a removed key fails the test of its own key. */
export function* hasOrphan(
  x: Execution,
  table: TableAccess,
  columns: readonly number[],
  key: readonly Value[],
  hasParent: (key: readonly Value[]) => Writing<boolean>,
): Writing<boolean> {
  const period = columns.at(-1)! - 1
  const type = rangeTypeOf(table.types[period])
  const scan = new ChildScan(x, table, columns.slice(0, -1), key.slice(0, -1))
  try {
    for (let rows: Uint8Array[]; (rows = yield* scan.take(1)).length > 0;) {
      if (!(yield* scan.stillHas(rows[0]))) continue
      const own = (yield* readFoundRow(x.tx, x, table, rows[0]))[period]
      if (own !== null && overlap(type, own, key.at(-1)) && !(yield* hasParent(key.with(-1, own)))) return true
    }
    return false
  } finally {
    scan.close()
  }
}
