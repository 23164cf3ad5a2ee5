/**
 * Consecutive blocks of an SSTable as they were read, before they are checked. It is plain data, so a worker can decode it.
 *
 *   bytes   block │ block │ … │ heap │ heap │ …
 */
import { assert } from '../../../base/index.ts'
import { type Codec, codecOfByte, type DecodedBlock, decodeSection, deferSection } from '../codec.ts'

export interface StoredBlocks {
  readonly bytes: Uint8Array
  readonly file: number
  readonly path: string
  /** The blocks' offsets in the file. */
  readonly offsets: Float64Array
  /** Those of their heaps, and then the end of the last. Undefined if the file has none. */
  readonly heapOffsets: Float64Array | undefined
  /** Where the heaps begin in `bytes`, or -1 if they were not read. */
  readonly heapsAt: number
}

function missingHeap(): never {
  assert(false, 'a scan reads only the columns that it has named')
}

function hasHeap({ heapOffsets }: StoredBlocks, i: number): boolean {
  return heapOffsets !== undefined && heapOffsets[i] < heapOffsets[i + 1]
}

/** Checks block i, with its heap if that was read. Throws data_corrupted. */
export function decodeBlock(blocks: StoredBlocks, i: number): DecodedBlock {
  const { bytes, file, path, offsets, heapOffsets, heapsAt } = blocks
  const block = decodeSection(bytes, offsets[i] - offsets[0], path, file, offsets[i])
  if (!hasHeap(blocks, i)) return block
  const offset = heapOffsets![i]
  const heap = heapsAt < 0 ? missingHeap : deferSection(bytes, heapsAt + offset - heapOffsets![0], path, file, offset)
  return { bytes: block.bytes, heap, timestamp: block.timestamp }
}

/** Returns the codec of a block that has been checked with its heap. */
export function codecOfBlock(blocks: StoredBlocks, i: number): Codec {
  const { bytes, offsets, heapOffsets, heapsAt } = blocks
  const at = hasHeap(blocks, i) ? heapsAt + heapOffsets![i] - heapOffsets![0] : offsets[i] - offsets[0]
  return codecOfByte(bytes[at + 4])
}
