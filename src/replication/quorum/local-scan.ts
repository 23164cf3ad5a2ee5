/** Reads of this node's own keys, in slices that leave the event loop free. */
import { maxTimestamp, ROW, WAIT } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { Engine, EntryBatch, Span } from '../../storage/index.ts'
import { type Entry, firstToken, rangeOf, replicasOf, tableOf, tokenKey } from './keys.ts'
import type { RangeSet } from './ring.ts'

export interface ScanOptions {
  readonly reverse?: boolean
  /** Skips rows outside these ranges. The span must lie within one table. */
  readonly ranges?: RangeSet
  /** The size of the first batch. */
  readonly expected?: number
  /** The version to read at; by default the newest. */
  readonly at?: number
}

export interface LocalStore {
  readonly engine: Engine
  readonly tasks: Pick<Tasks, 'yield'>
}

/** Calls `visit` for each entry until it returns false. Resolves to whether the scan reached the span's end. */
export async function scanLocal(
  { engine, tasks }: LocalStore,
  span: Span,
  { reverse = false, ranges, expected = 1024, at = maxTimestamp }: ScanOptions,
  visit: (batch: EntryBatch, i: number) => boolean,
): Promise<boolean> {
  const cursor = engine.cursor(span, at, { reverse })
  try {
    for (let limit = Math.min(1024, expected), read = 0; ;) {
      const step = cursor.next(limit)
      if (step === WAIT) {
        await cursor.ready()
        continue
      }
      if (step !== ROW) return true
      const { batch } = cursor
      let range = 0
      for (let i = 0; i < batch.count; i++) {
        range = rangeOf(batch.slabs[batch.slab[i]].bytes, batch.keyStart[i])
        if ((ranges === undefined || ranges[range]) && !visit(batch, i)) return false
      }
      read += batch.count
      limit = Math.min(1024, limit * 2)
      if (ranges !== undefined && !ranges[range] && !reverse) {
        const next = ranges.indexOf(1, range)
        if (next < 0) return true
        cursor.seek(tokenKey(replicasOf(span.start), tableOf(span.start), firstToken(next)))
        limit = 64
      }
      if (read < 4096) continue
      read = 0
      await tasks.yield()
    }
  } finally {
    cursor.close()
  }
}

/** The view is valid only during the visit. */
export function keyView({ slabs, slab, keyStart, keyEnd }: EntryBatch, i: number): Uint8Array {
  return slabs[slab[i]].bytes.subarray(keyStart[i], keyEnd[i])
}

export function recordView({ slabs, slab, valueStart, valueEnd }: EntryBatch, i: number): Uint8Array {
  return slabs[slab[i]].bytes.subarray(valueStart[i], valueEnd[i])
}

export function entryAt({ slabs, slab, keyStart, keyEnd, valueStart, valueEnd }: EntryBatch, i: number): Entry {
  const { bytes } = slabs[slab[i]]
  return { key: copyOf(bytes, keyStart[i], keyEnd[i]), record: copyOf(bytes, valueStart[i], valueEnd[i]) }
}

/** Returns the first entries of a span, up to a count and about 1 MiB. */
export async function firstEntries(store: LocalStore, span: Span, limit: number, ranges?: RangeSet): Promise<Entry[]> {
  const entries: Entry[] = []
  let bytes = 0
  await scanLocal(store, span, { ranges, expected: limit }, (batch, i) => {
    bytes += batch.valueEnd[i] - batch.valueStart[i]
    return entries.push(entryAt(batch, i)) < limit && bytes < 1 << 20
  })
  return entries
}
