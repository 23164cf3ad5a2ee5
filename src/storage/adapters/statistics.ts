/** Size statistics: counts for each storage id, and a byte sample (as in FoundationDB) for parts of a storage. */
import { crc32 } from 'node:zlib'
import type { Timestamp } from '../../base/index.ts'
import type { Mutation } from './key-value-store.ts'
import { spaces } from './version-keys.ts'

export interface Counts {
  entries: number
  bytes: number
  /** Versions of the kind `counted`. */
  live: number
  /** Versions that were written since the last garbage collection, or that it had to keep. */
  unswept: number
  /** No version of the storage is newer. */
  newest: Timestamp
}

/** Counts, or changes to them, by storage id. */
export class StorageCounts extends Map<number, Counts> {
  of(storage: number): Counts {
    let counts = this.get(storage)
    if (counts === undefined) {
      counts = { entries: 0, bytes: 0, live: 0, unswept: 0, newest: 0 }
      this.set(storage, counts)
    }
    return counts
  }

  add(storage: number, change: Counts): void {
    const counts = this.of(storage)
    for (const field of ['entries', 'bytes', 'live', 'unswept'] as const) counts[field] += change[field]
    counts.newest = Math.max(counts.newest, change.newest)
  }
}

export function countsMutation(storage: number, counts: Counts): Mutation {
  const key = Buffer.alloc(5, spaces.counts)
  key.writeUInt32BE(storage, 1)
  return [key, counts.entries === 0 ? undefined : Buffer.from(JSON.stringify(counts))]
}

/** One version is sampled for so many bytes, on average. */
const sampleBytes = 64 << 10

/** Returns the key of a version's sample, or undefined if it has none. The chance grows with its size. */
export function sampleKey(stored: Uint8Array, bytes: number): Uint8Array | undefined {
  if (Math.imul(crc32(stored), 0x9e3779b1) >>> 16 >= bytes) return undefined
  const key = Uint8Array.from(stored)
  key[0] = spaces.samples
  return key
}

export function encodeSample(bytes: number): Uint8Array {
  return Buffer.from(String(bytes))
}

/** Returns the bytes and versions that a sample stands for. */
export function decodeSample(value: Uint8Array): { bytes: number; entries: number } {
  const size = Number(Buffer.from(value).toString())
  const bytes = Math.max(size, sampleBytes)
  return { bytes, entries: bytes / size }
}
