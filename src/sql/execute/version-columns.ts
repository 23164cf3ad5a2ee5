/** The values of `xmin` and `xmax` in registers. */
import { maxTimestamp, type Timestamp } from '../../base/index.ts'
import { layoutMask, stampOf, toXid } from '../../encoding/index.ts'
import type { Slab } from '../../storage/index.ts'
import { supports } from '../catalog/table-traits.ts'
import type { Execution } from './execution.ts'
import type { TableAccess } from './tables.ts'
import { transactionIdOf } from './transaction-id.ts'

/** Attribute numbers. */
export const xminColumn = -2
export const xmaxColumn = -4

/** The `xmin` of an uncommitted write without a stamp. An expression that reads it takes the transaction's id instead. */
export const ownVersion = 0

/** The registers of a written row, where the statement reads them. */
export interface VersionRegisters {
  readonly xmin: number | undefined
  readonly xmax: number | undefined
}

/** Returns a stored row's `xmin`: its stamp, or else its commit timestamp. */
export function xminOf(
  x: Execution,
  table: TableAccess,
  key: () => Uint8Array,
  timestamp: Timestamp,
  { bytes, view }: Slab,
  start: number,
  end: number,
): number {
  const stamp = stampOf(table.layout(view.getUint16(start) & layoutMask), bytes, start, end)
  if (stamp !== 0) return stamp
  return timestamp === maxTimestamp ? unstampedXmin(x, table, key()) : toXid(timestamp)
}

export function foundXmin(x: Execution, table: TableAccess, key: Uint8Array): number {
  const { timestamp, slab, valueStart, valueEnd } = x.tx.found
  return xminOf(x, table, () => key, timestamp, slab, valueStart, valueEnd)
}

/** Returns the stamp of the rows that the transaction now writes to a table, or 0. A stamp keeps a row out of columnar blocks. */
export function stampFor({ tx: { overlay } }: Execution, table: TableAccess): number {
  const isStamped = overlay.rowStamp !== 0 && table.tableLayout === undefined && supports(table.descriptor, 'rowStamps')
  return isStamped ? overlay.rowStamp : 0
}

/** Returns the `xmin` of a row that the statement has just written. */
export function writtenXmin(x: Execution, table: TableAccess, key: Uint8Array): number {
  return stampFor(x, table) || unstampedXmin(x, table, key)
}

function unstampedXmin(x: Execution, table: TableAccess, key: Uint8Array): number {
  if (supports(table.descriptor, 'rowStamps')) transactionIdOf(x.session).stampAtCommit(x, table, new Uint8Array(key))
  return ownVersion
}

/** Returns the `xmax` of a row that the transaction deletes or upserts. It needs no id, and fits the usual `xmax::text::int > 0`. */
export function ownXmax({ types }: Execution): number {
  return 3 + (Math.abs(types.transactionMicros) % (2 ** 31 - 3))
}
