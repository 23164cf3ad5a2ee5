/** Reads that copy their results, for background work that can await. */
import { ROW, type Step, type Timestamp, WAIT } from '../base/index.ts'
import { copyOf } from '../encoding/index.ts'
import type { Span } from '../storage/index.ts'
import { settle } from './transact.ts'
import type { Transaction } from './transaction.ts'

/** Returns a copy of a key's newest value. */
export async function latestValue(tx: Transaction, key: Uint8Array): Promise<Uint8Array | undefined> {
  if ((await settle(tx, () => tx.getLatest(key))) !== ROW) return undefined
  return copyOf(tx.found.slab.bytes, tx.found.valueStart, tx.found.valueEnd)
}

export interface StoredEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly timestamp: Timestamp
}

export interface EntryPage {
  readonly entries: StoredEntry[]
  /** A limit ended the page. */
  readonly more: boolean
}

/** Copies the first entries of a span at the transaction's snapshot, until one of the limits is reached. */
export async function readPage(tx: Transaction, span: Span, maxEntries: number, maxBytes: number): Promise<EntryPage> {
  const cursor = tx.cursor(span)
  const entries: StoredEntry[] = []
  let bytes = 0
  try {
    for (let limit = 4; ; limit = Math.min(1024, 4 * limit)) {
      let step: Step
      while ((step = cursor.next(limit)) === WAIT) await cursor.ready()
      if (step !== ROW) return { entries, more: false }
      const { count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = cursor.batch
      for (let i = 0; i < count; i++) {
        if (entries.length >= maxEntries || bytes >= maxBytes) return { entries, more: true }
        const source = slabs[slab[i]].bytes
        const value = copyOf(source, valueStart[i], valueEnd[i])
        entries.push({ key: copyOf(source, keyStart[i], keyEnd[i]), value, timestamp: timestamps[i] })
        bytes += value.length
      }
    }
  } finally {
    cursor.close()
  }
}
