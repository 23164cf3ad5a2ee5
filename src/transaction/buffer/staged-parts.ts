/**
 * Turns a storage with many staged keys into the parts of a large commit. Workers merge the sorted runs range by range, and
 * encode each entry once, into its SSTable block. This thread only copies the runs' blocks and the few keys of the overlay.
 */
import { END, knobs, probe, WAIT } from '../../base/index.ts'
import { ByteWriter, copyOf } from '../../encoding/index.ts'
import {
  buildParts,
  compareKeys,
  deletionTag,
  jobBytes,
  prefixEnd,
  RunRanges,
  type SortedWrites,
} from '../../storage/index.ts'
import { compareRanges } from './key-table.ts'
import type { Overlay } from './overlay.ts'
import { OwnWrites } from './own-writes.ts'
import type { BoundaryAfter, PartStore } from './sorted-writes.ts'

/** A range has this many parts. */
const partsPerRange = 4

function lower(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  return a === undefined || (b !== undefined && compareKeys(b, a) < 0) ? b : a
}

/** Returns the current key, or undefined at the end. */
async function keyOf(own: OwnWrites | undefined): Promise<Uint8Array | undefined> {
  if (own === undefined) return undefined
  while (own.current() === WAIT) await own.ready()
  return own.current() === END ? undefined : copyOf(own.slab.bytes, own.keyStart, own.keyEnd)
}

/** Returns the overlay's writes below `end` as the records of a sorted run, or as many as fill `bytes`. */
async function takeRecords(
  own: OwnWrites,
  end: Uint8Array | undefined,
  bytes: number,
  pause: () => Promise<unknown>,
): Promise<Uint8Array> {
  const out = new ByteWriter(4096)
  for (let step = own.current(), seen = 0; step !== END && out.length < bytes; step = own.current()) {
    if (step === WAIT) {
      await own.ready()
      continue
    }
    const { slab, keyStart, keyEnd, valueEnd } = own
    if (end !== undefined && compareRanges(slab.bytes, keyStart, keyEnd, end, 0, end.length) >= 0) break
    out.u16(keyEnd - keyStart)
    out.u32(Math.max(0, valueEnd - keyEnd))
    out.u32(valueEnd < 0 ? deletionTag : 0)
    out.words(slab, keyStart, Math.max(keyEnd, valueEnd))
    own.advance()
    if (++seen % knobs.sortedWritesSliceKeys === 0) await pause()
  }
  return out.bytes
}

/** @param makesSegments every replica can read them */
export async function* stagedParts(
  overlay: Overlay,
  storage: number,
  { engine, io, memory }: PartStore,
  partBytes: number,
  makesSegments: boolean,
  boundaryAfter: BoundaryAfter | undefined,
): AsyncGenerator<SortedWrites, void, void> {
  probe('workerMerges')
  const pause = (): Promise<unknown> => io.scheduler.pace('preparing a large commit')
  const ranges = new RunRanges(await overlay.staged(storage)!.runs(), pause)
  const own = OwnWrites.unstaged(overlay, storage)
  const rangeBytes = partsPerRange * partBytes
  const account = memory.child()
  const building: Promise<SortedWrites[]>[] = []
  try {
    for (let start: Uint8Array | undefined; (start = lower(await ranges.firstKey(), await keyOf(own)));) {
      let end = lower(ranges.endAfter(start, rangeBytes), boundaryAfter?.(start))
      const first = own && (await takeRecords(own, end, rangeBytes, pause))
      if (first !== undefined && first.length >= rangeBytes) end = lower(end, await keyOf(own))
      const range = await ranges.take(end, first)
      const span = { start, end: lower(end, prefixEnd(start.subarray(0, 4))) }
      const format = makesSegments ? await engine.segmentFormat?.(span, overlay) : undefined
      const bytes = jobBytes(range, partBytes)
      account.charge(bytes)
      const built = io.tasks
        .cpu(buildParts, { ...range, partBytes, format }, [range.records.buffer])
        .then(({ parts, records }) => {
          ranges.recycle(records)
          return parts
        })
        .finally(() => account.release(bytes))
      // The error is thrown when the range's turn comes.
      built.catch(() => {})
      if (building.push(built) >= knobs.maxMergingRanges) yield* await building.shift()!
      await pause()
    }
    for (const built of building) yield* await built
  } finally {
    account.close()
  }
}
