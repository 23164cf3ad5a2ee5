/**
 * Reads a cursor to its end: for what is read whole and seldom, where an allocation per entry costs nothing.
 *
 * Not here: scans of statements, which stay in the cursor's batches.
 */
import { END, ROW, type Step, type Timestamp, WAIT } from '../base/index.ts'
import type { ColumnsRead } from './column-block.ts'
import type { EngineCursor, EntryBatch } from './engine.ts'

/**
 * Yields the cursor's batches, of at most `limit` entries, and closes it. A batch is valid until the next one is requested.
 * @param columns see `EngineCursor.next`
 */
export async function* batchesOf(
  cursor: EngineCursor,
  limit?: number,
  columns?: ColumnsRead,
): AsyncGenerator<EntryBatch, void, void> {
  try {
    for (let step: Step; (step = cursor.next(limit, columns !== undefined, columns)) !== END;) {
      if (step === WAIT) await cursor.ready()
      else yield cursor.batch
    }
  } finally {
    cursor.close()
  }
}

/** Visits every entry, then closes the cursor. Keys and values are copies. */
export async function visitAll(
  cursor: EngineCursor,
  visit: (key: Uint8Array, value: Uint8Array, timestamp: Timestamp) => void,
): Promise<void> {
  for (;;) {
    const step = cursor.next()
    if (step === WAIT) {
      await cursor.ready()
      continue
    }
    if (step !== ROW) break
    const b = cursor.batch
    for (let i = 0; i < b.count; i++) {
      const { bytes } = b.slabs[b.slab[i]]
      visit(bytes.slice(b.keyStart[i], b.keyEnd[i]), bytes.slice(b.valueStart[i], b.valueEnd[i]), b.timestamps[i])
    }
  }
  cursor.close()
}
