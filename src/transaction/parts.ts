/**
 * Writes that are too many for one entry of the log: before their transaction commits they go there in parts, a little at
 * a time, among what others commit.
 *
 * Not here: the entry that stands for them (store.ts), clusters (partitions/chunks.ts).
 */
import { WriteSetBuilder } from '../encoding/index.ts'
import type { Overlay } from './overlay.ts'
import type { TransactionStore } from './store.ts'

/** Parts lie together in few pieces of memory: each new one makes the garbage collector do some of its work at once. */
const slabBytes = 16 * 1024 * 1024
/** How many may be on their way to the disk. */
const partsAhead = 16

/** The parts, once the log has taken them all; fewer when the transaction has ended meanwhile. Raises disk_full. */
export async function addParts(
  store: TransactionStore,
  overlay: Overlay,
  transaction: { readonly id: number; readonly ended: boolean },
): Promise<readonly Uint8Array[]> {
  const parts: Uint8Array[] = []
  const underWay: Promise<void>[] = []
  const set = new WriteSetBuilder()
  const partBytes = store.largeBytes / 4
  let slab = new Uint8Array(0)
  let used = 0
  const cut = async () => {
    const writes = set.finish(0)
    if (used + writes.length > slab.length) {
      slab = new Uint8Array(Math.max(writes.length, Math.min(slabBytes, overlay.bytes)))
      used = 0
    }
    const part = slab.subarray(used, (used += writes.length))
    part.set(writes)
    set.reset()
    parts.push(part)
    for (let room = store.makeRoom(part.length); room; room = store.makeRoom(part.length)) await room
    if (transaction.ended) return
    underWay.push(store.addPart(part, transaction.id))
    await (underWay.length > partsAhead ? underWay.shift() : store.io.tasks.yield())
  }
  for (const { bytes, keyStart, keyEnd, valueStart, valueEnd } of overlay.newest()) {
    if (valueStart < 0) set.deleteRange(bytes, keyStart, keyEnd)
    else set.putRange(bytes, keyStart, keyEnd, valueStart, valueEnd)
    if (set.writer.length < partBytes) continue
    await cut()
    if (transaction.ended) return parts
  }
  if (set.count > 0) await cut()
  return parts
}
