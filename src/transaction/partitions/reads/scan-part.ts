/**
 * One partition's part of a scan, as leaseholders and followers answer it.
 *
 *   span       ├────────── part ──────────┤ rest …
 *   answer     rows up to a limit, and where to go on
 *
 * Not here: who may answer (leased-reads.ts, follower-reads.ts), going on (cluster-cursor.ts).
 */

import { END, knobs, type Timestamp, WAIT } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import type { Router } from '../../../replication/index.ts'
import type { EngineCursor, Span } from '../../../storage/index.ts'
import { compareKeys } from '../../../storage/index.ts'
import { gathered, type RowProgram, type ScanAnswer, type ScanRequest } from '../requests.ts'

/** Reads a part of a request's span until an answer is full. The cursor stays the caller's to close. */
export async function collect(
  cursor: EngineCursor,
  request: ScanRequest,
  part: Span,
  at: Timestamp,
  program: RowProgram | undefined,
): Promise<ScanAnswer> {
  const out = new ByteWriter(128)
  const maxBytes = Math.min(knobs.scanResponseBytes, request.maxBytes)
  const gatherer = program?.gatherer?.()
  const limit = gatherer === undefined ? request.limit : Math.max(1, request.limit - knobs.scanGroups)
  let count = 0
  let examined = 0
  let seen = 0
  let last: Uint8Array | undefined
  let more = false
  while (!more) {
    const step = program === undefined ? cursor.next(Math.min(1024, limit - count)) : cursor.next(1024, true)
    if (step === WAIT) {
      await cursor.ready()
      continue
    }
    if (step === END) break
    const b = cursor.batch
    if (program === undefined) out.reserve(Math.min(maxBytes, b.count * (b.valueEnd[0] - b.keyStart[0] + 16)))
    let i = 0
    for (; i < b.count && count < limit && out.length < maxBytes; i++) {
      const slab = b.slabs[b.slab[i]]
      // The rows of a column block are short, so the limit on rows bounds them.
      if (slab.columns === undefined) seen += b.valueEnd[i] - b.keyStart[i]
      if (program !== undefined && !program.test(slab, b.valueStart[i])) continue
      if (gatherer?.add() === true) {
        if (gatherer.size < knobs.scanGroups) continue
        i++
        break
      }
      const rebuilt = slab.columns?.tuple(b.valueStart[i])
      const start = rebuilt?.start ?? b.valueStart[i]
      const end = rebuilt?.end ?? b.valueEnd[i]
      out.i64(b.timestamps[i])
      out.varint(b.keyEnd[i] - b.keyStart[i])
      out.varint(end - start)
      out.range(slab.bytes, b.keyStart[i], b.keyEnd[i])
      out.range((rebuilt?.slab ?? slab).bytes, start, end)
      count++
    }
    examined += i
    last = copyOf(b.slabs[b.slab[i - 1]].bytes, b.keyStart[i - 1], b.keyEnd[i - 1])
    const full = count >= limit || (gatherer !== undefined && gatherer.size >= knobs.scanGroups)
    more = full || out.length >= maxBytes || examined >= knobs.scanExaminedRows || seen >= knobs.scanExaminedBytes
  }
  for (const value of gatherer?.finish() ?? []) {
    out.i64(gathered)
    out.varint(last!.length)
    out.varint(value.length)
    out.raw(last!)
    out.raw(value)
  }
  return {
    at,
    uncertain: 0,
    entries: out.bytes,
    resume: rest(request.span, request.reverse, part, more ? last : undefined),
  }
}

/** The key by which a scan finds the partition that it begins in. Undefined if that partition's route is unknown. */
export function scanEdge(router: Router, span: Span, reverse: boolean): Uint8Array | undefined {
  if (!reverse) return span.start
  const partition = router.before(span.end)?.partition
  return partition !== undefined && reaches(partition, span.end) ? higher(partition.start, span.start) : undefined
}

/** Like `scanEdge`, but the key stays in the right partition if the route is stale or unknown. */
export function firstScannedKey(router: Router, span: Span, reverse: boolean): Uint8Array {
  if (!reverse) return span.start
  const partition = router.before(span.end)?.partition
  const known = partition && (reaches(partition, span.end) ? partition.start : partition.end)
  return higher(higher(span.start, justBelow(span.end)), known ?? span.start)
}

function reaches(partition: Span, end: Uint8Array | undefined): boolean {
  return partition.end === undefined || (end !== undefined && compareKeys(partition.end, end) >= 0)
}

function higher(a: Uint8Array, b: Uint8Array): Uint8Array {
  return compareKeys(a, b) > 0 ? a : b
}

const highBytes = new Uint8Array(16).fill(0xff)

function justBelow(end: Uint8Array | undefined): Uint8Array {
  if (end === undefined) return highBytes
  const last = end[end.length - 1]
  return last === 0 ? end.subarray(0, -1) : Buffer.concat([end.subarray(0, -1), Uint8Array.of(last - 1), highBytes])
}

/** The part of a span that lies in a partition. */
export function intersect(span: Span, within: { start: Uint8Array; end: Uint8Array | undefined }): Span {
  const start = compareKeys(span.start, within.start) < 0 ? within.start : span.start
  const { end } = span
  const bounded = within.end !== undefined && (end === undefined || compareKeys(end, within.end) > 0)
  return { start, end: bounded ? within.end : end }
}

/** What of a request is left after `part` was read up to `last` (undefined: all of it). */
export function rest(span: Span, reverse: boolean, part: Span, last: Uint8Array | undefined): Span | undefined {
  if (reverse) {
    if (last !== undefined) return { start: span.start, end: last }
    return compareKeys(part.start, span.start) > 0 ? { start: span.start, end: part.start } : undefined
  }
  if (last !== undefined) {
    const start = new Uint8Array(last.length + 1)
    start.set(last)
    return { start, end: span.end }
  }
  const ends = part.end === undefined || (span.end !== undefined && compareKeys(part.end, span.end) >= 0)
  return ends ? undefined : { start: part.end!, end: span.end }
}
