/**
 * Reads a range of a stream's entries, in large pieces of the segments they lie in, or out of groups still in memory.
 *
 * Not here: which entries are live (stream-state.ts).
 */

import { DbError, knobs, partitionPoint } from '../../base/index.ts'
import { getSafe } from '../../encoding/index.ts'
import type { LogRecord } from './commit-log.ts'
import type { Group } from './group.ts'
import { alignRecord, entryHeaderBytes, entryKind, recordIsSound, viewOf, wordsOf } from './layout.ts'
import { corruptLog } from './recovery.ts'
import type { Segment, Segments } from './segments.ts'
import type { StreamState } from './stream-state.ts'

export async function readEntries(
  segments: Segments,
  unwritten: (segment: number, offset: number) => Group | undefined,
  state: StreamState,
  stream: number,
  from: number,
  to: number,
  visit: (record: LogRecord) => void,
  enoughBytes = Number.POSITIVE_INFINITY,
): Promise<void> {
  let chunk: Buffer | undefined
  let view: DataView | undefined
  let words: Uint32Array | undefined
  let chunkSegment = 0
  let chunkStart = 0
  let chunkEnd = 0
  for (let index = from, bytes = 0; index <= to && bytes < enoughBytes; index++) {
    if (index < state.first || index > state.last) {
      throw new DbError(
        'object_not_in_prerequisite_state',
        `entry ${index} of stream ${stream} was truncated during the read`,
      )
    }
    const number = state.segmentOf(index)
    const offset = state.offsetOf(index)
    const group = unwritten(number, offset)
    if (group !== undefined) {
      visitRecord(
        group.bytes,
        group.view,
        group.words,
        offset - group.offset,
        group.length,
        stream,
        index,
        visit,
        () => 'memory',
      )
      continue
    }
    const segment = segments.at(number)
    let available = number === chunkSegment && offset >= chunkStart ? chunkEnd - offset : 0
    const whole = available >= 8 ? alignRecord(view!.getUint32(offset - chunkStart + 4, true)) : entryHeaderBytes
    if (available < whole && segment.cipher !== undefined) {
      const last = to <= state.last && state.segmentOf(to) === number ? state.offsetOf(to) : segment.written
      ;[chunk, chunkStart] = await readSealed(segment, offset, Math.min(last, offset + knobs.logReadBytes))
      view = viewOf(chunk)
      words = wordsOf(chunk)
      chunkSegment = number
      chunkEnd = chunkStart + chunk.length
    } else if (available < whole) {
      // The length in the record is not trusted before its checksum is: what is written bounds it.
      const want = Math.min(Math.max(knobs.logReadBytes, available >= 8 ? whole : 0), segment.written - offset)
      if (chunk === undefined || chunk.length < want) {
        chunk = Buffer.allocUnsafeSlow(Math.max(knobs.logReadBytes, want))
        view = viewOf(chunk)
        words = wordsOf(chunk)
      }
      const count = await readAt(segment, chunk, want, offset)
      chunkSegment = number
      chunkStart = offset
      chunkEnd = offset + count
      available = count
      if (available >= 8 && alignRecord(view!.getUint32(4, true)) > available && available < segment.written - offset) {
        index-- // a record larger than a chunk: now its length is known
        continue
      }
    }
    visitRecord(
      chunk!,
      view!,
      words!,
      offset - chunkStart,
      chunkEnd - chunkStart,
      stream,
      index,
      visit,
      () => segment.path,
    )
    bytes += view!.getUint32(offset - chunkStart + 4, true)
  }
}

/** Reads and decrypts the whole groups that hold the offsets `first` to `last`. Returns them and their offset. */
async function readSealed(segment: Segment, first: number, last: number): Promise<[Buffer, number]> {
  const { sealed } = segment
  const low = partitionPoint(1, sealed.length, (i) => sealed[i] <= first) - 1
  let end = low + 1
  while (end < sealed.length && sealed[end] <= last) end++
  const start = sealed[low]
  // A group that has extended the file ends before its alignment.
  const bytes = Buffer.allocUnsafeSlow((sealed[end] ?? Math.min(segment.written, segment.bytes)) - start)
  const count = await readAt(segment, bytes, bytes.length, start)
  if (count < bytes.length) throw corruptLog(segment.path, start + count, 'the file is truncated')
  for (let i = low; i < end; i++) segment.cipher!.open(bytes, sealed[i] - start, sealed[i])
  return [bytes, start]
}

async function readAt(segment: Segment, into: Buffer, length: number, position: number): Promise<number> {
  segment.readers++
  try {
    return await segment.file.read(into, 0, length, position)
  } finally {
    segment.readers--
  }
}

function visitRecord(
  bytes: Buffer,
  view: DataView,
  words: Uint32Array,
  at: number,
  end: number,
  stream: number,
  index: number,
  visit: (record: LogRecord) => void,
  path: () => string,
): void {
  const sound = recordIsSound(view, words, at, end - at)
  const ours =
    sound &&
    view.getUint8(at + 8) === entryKind &&
    view.getUint32(at + 12, true) === stream &&
    getSafe(view, at + 16) === index
  if (!ours) throw corruptLog(path(), at, `entry ${index} of stream ${stream} cannot be read back`)
  visit({
    stream,
    index,
    term: getSafe(view, at + 24),
    transactionId: getSafe(view, at + 32),
    payload: bytes.subarray(at + entryHeaderBytes, at + view.getUint32(at + 4, true)),
  })
}
