/** Decides when a row block that may become a column block is full, from the sizes that its table's rows have had by column. */
import { knobs } from '../../../base/index.ts'
import type { TableShape } from '../../engine.ts'
import { type BlockBuilder, blockEntries } from '../sstable/block.ts'
import { encodeColumns } from './column-encoder.ts'
import { descriptorBytes, descriptors, maxBlockRows } from './column-format.ts'

/** Estimate: a column block has this many times the bytes of a row block. A point read that misses the cache loads them all. */
const columnBlockFactor = 2
/** Estimate: rows that take more by column are mostly strings, which such a read also decompresses. They get no larger blocks. */
const maxNarrowBytes = 160
/** Limit: the size of a column block's rows, in row blocks. */
const maxRowBlocks = 16
/** Estimate: time series get this many times the rows, over which headers and dictionaries spread. Point reads of them are rare. */
const timeSeriesFactor = 4
/** Estimate: a compression ratio holds for rows whose mean size is within this share of those that it was measured on. */
const sizeTolerance = 0.25

export class BlockSizer {
  readonly shape: TableShape
  readonly #blockBytes: number
  readonly #maxRows: number
  /** The size at which the open block is full. It is 0 until the block has the size of a row block. */
  #limit = 0
  /** Of the last encoded block: the mean size of its entries, and their size as rows per byte by column. */
  #entryBytes = 0
  #ratio = 0

  constructor(shape: TableShape, blockBytes: number) {
    this.shape = shape
    this.#blockBytes = blockBytes
    this.#maxRows = Math.min(maxBlockRows, knobs.columnBlockRows * (shape.isTimeSeries ? timeSeriesFactor : 1))
  }

  isFull(block: BlockBuilder): boolean {
    if (block.count >= this.#maxRows) return true
    if (this.#limit > 0) return block.size >= this.#limit
    if (block.size < this.#blockBytes) return false
    if (!this.#suitsColumns(block)) return true
    this.#limit = maxRowBlocks * this.#blockBytes * (this.shape.isTimeSeries ? timeSeriesFactor / 2 : 1)
    if (this.shape.isTimeSeries) return false
    if (Math.abs(block.size / block.count - this.#entryBytes) > sizeTolerance * this.#entryBytes) this.#encode(block)
    this.#limit = Math.min(
      this.#limit,
      (this.#entryBytes > maxNarrowBytes * this.#ratio ? 1 : columnBlockFactor) * this.#ratio * this.#blockBytes,
    )
    return false
  }

  /** Returns the column block, as `encodeColumns` does, or undefined if the entries stay a row block. */
  finish(block: BlockBuilder): Uint8Array | undefined {
    const isColumnar = this.#limit > 0 || this.#suitsColumns(block)
    this.#limit = 0
    return isColumnar ? this.#encode(block) : undefined
  }

  /** Whether a column block is too small to pass through a compaction, which could merge it with its neighbours. */
  isSmall(count: number, bytes: number): boolean {
    return 4 * count < this.#maxRows && bytes < this.#blockBytes
  }

  #suitsColumns({ size, count }: BlockBuilder): boolean {
    if (count < Math.min(knobs.minColumnarEntries, this.#maxRows)) return false
    return size <= count * knobs.maxColumnarRowBytes || this.shape.isTimeSeries
  }

  #encode(block: BlockBuilder): Uint8Array {
    const encoded = encodeColumns(blockEntries(block.finish()), this.shape)
    const overhead = descriptors.columns + descriptorBytes * this.shape.layouts.at(-1)!.length
    this.#entryBytes = block.size / block.count
    this.#ratio = block.size / Math.max(1, encoded.length - overhead)
    return encoded
  }
}
