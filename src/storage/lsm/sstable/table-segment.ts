/**
 * A segment of an SSTable: finished blocks of a bulk load, which the log carries instead of a write set. Replicas copy
 * the blocks into their files. docs/formats/sstable.md, "Segment", has the layout.
 */
import { getU32 } from '../../../base/index.ts'
import { block, decode, type Codec as Layout, listOf, struct, u8, varint } from '../../../encoding/codec.ts'
import { ByteWriter, WriteSetBuilder, WriteSetReader, writeSetHeader } from '../../../encoding/index.ts'
import { decodeStored, type Section } from '../codec.ts'
import { deletionBit, type Run } from '../run.ts'
import { openDecoded } from './open-block.ts'

/** Format: one of these stands where a write set has its number of entries. */
const marks = { rows: 0xffff_ffff, columns: 0xffff_fffe } as const

/** Its timestamps are 0. */
export interface SegmentBlock extends Section {
  readonly firstKey: Uint8Array
  readonly entries: number
}

/** One version each of ascending keys of one storage id. */
export interface TableSegment {
  readonly lastKey: Uint8Array
  readonly deletions: number
  /** See `KeyCounts`. */
  readonly liveKeys: number
  /** The size of the keys and values. */
  readonly rawBytes: number
  /** The keys' hashes for the file's Bloom filter, as u32. */
  readonly hashes: Uint8Array
  readonly blocks: readonly SegmentBlock[]
  /** Whether some are column blocks, which takes format 2. */
  readonly hasColumns: boolean
}

const layout: Layout<Omit<TableSegment, 'hasColumns'>> = struct({
  lastKey: block,
  deletions: varint,
  liveKeys: varint,
  rawBytes: varint,
  hashes: block,
  blocks: listOf(
    struct<SegmentBlock>({ firstKey: block, entries: varint, codec: u8, rawBytes: varint, stored: block }),
  ),
})

/** Whether a part of a large commit is a segment. Otherwise it is a write set. */
export function isSegment(part: Uint8Array): boolean {
  return getU32(part, 8) >= marks.columns
}

export function encodeSegment(segment: TableSegment): Uint8Array {
  const blockBytes = segment.blocks.reduce((sum, { firstKey, stored }) => sum + firstKey.length + stored.length + 20, 0)
  const out = new ByteWriter(64 + segment.lastKey.length + segment.hashes.length + blockBytes)
  out.i64(0)
  out.u32(segment.hasColumns ? marks.columns : marks.rows)
  layout.write(out, segment)
  return out.bytes
}

/** The result refers to `part`. */
export function decodeSegment(part: Uint8Array): TableSegment {
  return { ...decode(layout, part, writeSetHeader), hasColumns: getU32(part, 8) === marks.columns }
}

/** Returns a part of a large commit as a write set, with the part's timestamp. */
export function writeSetOf(part: Uint8Array): Uint8Array {
  if (!isSegment(part)) return part
  const { blocks, rawBytes, hashes } = decodeSegment(part)
  const set = new WriteSetBuilder()
  set.reserve(rawBytes, hashes.length / 4)
  for (const one of blocks) {
    const block = decodeStored(one.stored, one.codec, one.rawBytes)
    // A block's directory must be aligned.
    addEntries(openDecoded(block.bytes === one.stored ? { bytes: new Uint8Array(one.stored) } : block), set)
  }
  return set.finish(new WriteSetReader(part).timestamp)
}

export function addEntries(run: Run, set: WriteSetBuilder): void {
  for (let i = 0; i < run.count; i++) {
    const keyEnd = run.start[i] + run.keyLength(i)
    if (run.info[i] & deletionBit) set.deleteRange(run.bytes, run.start[i], keyEnd)
    else if (run.columns === undefined) set.putEntry(run, run.start[i], keyEnd, run.valueEnd[i])
    else {
      const { slab, start, end } = run.columns.entry(i)
      set.putEntry(slab, start, start + run.keyLength(i), end)
    }
  }
}
