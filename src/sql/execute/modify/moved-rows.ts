/**
 * Lets a writer that waited for a row tell a deleted row from one that has moved to another key or table partition.
 *
 * The mover writes a tombstone at the old key followed by one more byte. No row has such a key, scans skip tombstones,
 * and compaction drops it once no snapshot is old enough to need it.
 */
import type { Timestamp } from '../../../base/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'
import { newest } from './row-locks.ts'
import type { Writing } from './row-writer.ts'

export type Move = 'key' | 'partition'

export function markerOf(key: Uint8Array, move: Move): Uint8Array {
  // A key of the maximum length is marked by its prefix, which is no row's key either.
  if (key.length === maxKeyBytes) return key.slice(0, move === 'key' ? -1 : -2)
  const marker = new Uint8Array(key.length + 1)
  marker.set(key)
  marker[key.length] = move === 'key' ? 0xfe : 0xff
  return marker
}

export function markMoved(x: Execution, key: Uint8Array, move: Move): void {
  x.tx.delete(markerOf(key, move))
}

/** Returns when a row last moved away from a locked key, or 0. */
export function* movedAt(x: Execution, key: Uint8Array, move: Move): Writing<Timestamp> {
  return yield* newest(x, markerOf(key, move), yield* newest(x, key))
}
