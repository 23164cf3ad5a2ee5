/**
 * What a full disk refuses: rows, and much of anything. Deletions and definitions pass, in the room that is kept back:
 * DROP, TRUNCATE and DELETE are how room is made from within.
 *
 * Not here: whether the disk is full (storage/ballast.ts).
 */
import { WriteSetReader } from '../encoding/index.ts'
import { isSegment } from '../storage/index.ts'

/** Keys begin with a storage id; below this one are catalog, sequences and the cluster's own. */
const firstTable = 16_384
const storageBytes = 4
/** A larger deletion is to be divided. */
const maxBytes = 256 * 1024

/** Whether a write set has to wait for room. */
export function needsRoom(set: Uint8Array): boolean {
  if (set.length > maxBytes || isSegment(set)) return true
  const view = new DataView(set.buffer, set.byteOffset, set.length)
  const read = new WriteSetReader(set)
  while (read.next()) {
    // A key of a storage id alone is its fence.
    const row = read.keyEnd - read.keyStart > storageBytes && view.getUint32(read.keyStart) >= firstTable
    if (row && read.valueStart >= 0) return true
  }
  return false
}
