/**
 * Requests between coordinators and replicas. docs/formats/quorum.md lists their bodies.
 *
 *   request    u8 operation │ varint ring │ varint epoch │ varint clock │ body
 *   response   u8 status │ varint clock │ body, or the replica's ring if that is newer
 */
import { type ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { EntryBatch } from '../../storage/index.ts'
import { type Entry, rangeCount } from './keys.ts'
import { type RangeSet, selectRanges } from './ring.ts'

export const operations = {
  write: 1,
  repair: 2,
  hint: 3,
  get: 4,
  scan: 5,
  compare: 6,
  seal: 7,
  floor: 8,
  ring: 9,
  nudge: 10,
  changes: 11,
} as const

export const statusOk = 0
export const statusNewerRing = 1
export const statusOlderRing = 2

export function writeBlocks(out: ByteWriter, blocks: readonly Uint8Array[]): void {
  out.varint(blocks.length)
  for (const block of blocks) out.block(block)
}

export function readBlocks(read: ByteReader): Uint8Array[] {
  const blocks: Uint8Array[] = []
  for (let count = read.varint(); count > 0; count--) blocks.push(read.block())
  return blocks
}

/** Entries come last in a body and have no count, so that lists can be concatenated. */
export function writeEntries(out: ByteWriter, entries: readonly Entry[]): void {
  for (const { key, record } of entries) {
    out.block(key)
    out.block(record)
  }
}

/** As `writeEntries`, for one entry of a batch. */
export function writeEntryAt(out: ByteWriter, batch: EntryBatch, i: number): void {
  const slab = batch.slabs[batch.slab[i]]
  out.varint(batch.keyEnd[i] - batch.keyStart[i])
  out.words(slab, batch.keyStart[i], batch.keyEnd[i])
  out.varint(batch.valueEnd[i] - batch.valueStart[i])
  out.words(slab, batch.valueStart[i], batch.valueEnd[i])
}

export function encodeEntries(entries: readonly Entry[]): Uint8Array {
  const out = new ByteWriter()
  writeEntries(out, entries)
  return out.take()
}

export function readEntries(read: ByteReader): Entry[] {
  const entries: Entry[] = []
  while (!read.done) entries.push({ key: read.block(), record: read.block() })
  return entries
}

export function writeBits(out: ByteWriter, flags: ArrayLike<number | boolean>): void {
  for (let i = 0; i < flags.length; i += 8) {
    let byte = 0
    for (let bit = 0; bit < 8; bit++) if (flags[i + bit]) byte |= 1 << bit
    out.u8(byte)
  }
}

export function readBits(read: ByteReader, count: number): (i: number) => boolean {
  const bytes = read.raw(Math.ceil(count / 8))
  return (i) => (bytes[i >> 3] & (1 << (i & 7))) !== 0
}

export function readRanges(read: ByteReader): RangeSet {
  return selectRanges(readBits(read, rangeCount))
}

/** Splits items into lists of about `maxBytes`, and at most 1,024 items. */
export function* inBatches<T>(
  items: readonly T[],
  bytesOf: (item: T) => number,
  maxBytes = 256 * 1024,
): Generator<T[]> {
  for (let start = 0, end = 0; start < items.length; start = end) {
    for (let bytes = 0; end < items.length && end - start < 1024 && bytes < maxBytes; end++)
      bytes += bytesOf(items[end])
    yield items.slice(start, end)
  }
}
