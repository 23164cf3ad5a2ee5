/** The two halves of a bulk load's SSTables, as pure jobs for workers: the writer builds segments, and each replica joins them. */
import type { Timestamp } from '../../../base/index.ts'
import { WriteSetReader } from '../../../encoding/index.ts'
import type { CpuJob, Pause } from '../../../io/index.ts'
import { deletionBit } from '../run.ts'
import { noFile, TableBuilder, type TableFormat, type TableImage } from '../sstable/table-builder.ts'
import { decodeSegment, encodeSegment } from '../sstable/table-segment.ts'

export interface SegmentInput {
  /** Ascending keys of one storage id. */
  readonly writeSet: Uint8Array
  readonly format: TableFormat
}

export function segmentJob({ writeSet, format }: SegmentInput, pause: Pause): Uint8Array {
  const builder = new TableBuilder(noFile, format)
  const view = new DataView(writeSet.buffer, writeSet.byteOffset, writeSet.length)
  for (const set = new WriteSetReader(writeSet); set.next();) {
    const info = (set.keyEnd - set.keyStart) | (set.valueStart < 0 ? deletionBit : 0)
    builder.add(writeSet, view, set.keyStart, set.at, info, 0)
    if (set.left % 1024 === 0) pause()
  }
  return encodeSegment(builder.finishSegment())
}

export interface JoinInput {
  /** Begins with the segments, in key order. */
  readonly arena: SharedArrayBuffer
  /** The offset after each segment. */
  readonly ends: readonly number[]
  /** Where the table is put together. */
  readonly room: SharedArrayBuffer
  readonly file: number
  readonly timestamp: Timestamp
}

export function joinJob({ arena, ends, room, file, timestamp }: JoinInput, pause: Pause): TableImage {
  const builder = new TableBuilder(file, { codec: 'none', blockBytes: 0 }, Buffer.from(room))
  for (const [i, end] of ends.entries()) {
    builder.addSegment(decodeSegment(new Uint8Array(arena).subarray(ends[i - 1] ?? 0, end)), timestamp)
    pause()
  }
  return builder.finish()
}

export const buildSegment: CpuJob<SegmentInput, Uint8Array> = {
  module: import.meta.url,
  name: 'segmentJob',
  run: segmentJob,
}
export const joinSegments: CpuJob<JoinInput, TableImage> = { module: import.meta.url, name: 'joinJob', run: joinJob }
