/** Opens a block of any format: rows, columns, or the columnar blocks of earlier releases. */
import { isColumnBlock } from '../columnar/column-format.ts'
import { expandColumns, openColumns, stampColumns } from '../columnar/column-run.ts'
import { isLegacyBlock, LegacyBlock } from '../columnar/legacy-block.ts'
import type { Run } from '../run.ts'
import { blockEntries, openBlock } from './block.ts'

/** Returns the form in which the cache holds a decoded block. For a row block, that is `raw` itself. */
export function expandBlock(raw: Uint8Array): Uint8Array {
  if (isColumnBlock(raw)) return expandColumns(raw)
  return isLegacyBlock(raw) ? new LegacyBlock(raw).rows() : raw
}

export function openExpanded(expanded: Uint8Array, openRows: (raw: Uint8Array) => Run = openBlock): Run {
  return isColumnBlock(expanded) ? openColumns(expanded) : openRows(expanded)
}

export function openDecoded(raw: Uint8Array, openRows?: (raw: Uint8Array) => Run): Run {
  return openExpanded(expandBlock(raw), openRows)
}

/** Sets all timestamps of a decoded block that was built with timestamp 0. */
export function stampBlock(raw: Uint8Array, timestamp: number): void {
  if (isColumnBlock(raw)) stampColumns(raw, timestamp)
  else if (isLegacyBlock(raw)) new LegacyBlock(raw).stamp(timestamp)
  else blockEntries(raw).timestamp.fill(timestamp)
}
