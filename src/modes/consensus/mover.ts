/** Reads a consensus table that leaves its mode. */

import { knobs, successor } from '../../base/index.ts'
import { forEachRow } from '../../sql/ddl/index/indexes.ts'
import { rowSpan } from '../../sql/execute/tables.ts'
import type { TableMover } from '../../sql/methods/table-mover.ts'
import type { Value } from '../../sql/types/type.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'

export const consensusMover: TableMover = {
  *read(session, table, from, limit) {
    const { start, end } = rowSpan(table)
    const cursor = session.transaction().cursor({ start: from ? successor(Buffer.from(from, 'base64')) : start, end })
    const rows: Value[][] = []
    let last = start
    let bytes = 0
    const isFull = (): boolean => rows.length >= limit || bytes >= 2 * knobs.modeChangeBytes
    const add = (key: Uint8Array, values: Value[]): undefined => {
      if (isFull()) return
      rows.push(values)
      bytes += rowBytes(values)
      last = key
    }
    yield* forEachRow(session, session.tables.access(session.catalog, table), add, cursor, limit)
    return { rows, next: isFull() ? Buffer.from(last).toString('base64') : undefined }
  },
}
