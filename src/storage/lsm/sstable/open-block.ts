/** Opens a block of any format: rows, columns, or the columnar blocks of earlier releases. */
import type { DecodedBlock } from '../codec.ts'
import { isColumnBlock } from '../columnar/column-format.ts'
import { expandColumns, openColumns } from '../columnar/column-run.ts'
import { isLegacyBlock, LegacyBlock } from '../columnar/legacy-block.ts'
import type { Run } from '../run.ts'
import { blockEntries, blockForScan, openBlock } from './block.ts'

export function openDecoded(block: DecodedBlock): Run {
  return isColumnBlock(block.bytes) ? expandColumns(block, 'cache') : openBlock(rowsOf(block))
}

/** As `openDecoded`, for a block that is read once and is not cached. */
export function openForScan(block: DecodedBlock): Run {
  return isColumnBlock(block.bytes) ? expandColumns(block, 'scan') : blockForScan(rowsOf(block))
}

/** Returns the form in which threads share a block. */
export function expandBlock(block: DecodedBlock): Uint8Array {
  return isColumnBlock(block.bytes) ? expandColumns(block, 'share').columns!.expanded : rowsOf(block)
}

export function openExpanded(expanded: Uint8Array): Run {
  return isColumnBlock(expanded) ? openColumns(expanded) : openBlock(expanded)
}

function rowsOf({ bytes, timestamp }: DecodedBlock): Uint8Array {
  const rows = isLegacyBlock(bytes) ? new LegacyBlock(bytes).rows() : bytes
  if (timestamp !== undefined) blockEntries(rows).timestamp.fill(timestamp)
  return rows
}
