/** The writes in a follower's log that it has not applied. The leader may have made them visible already. */
import { knobs, type Timestamp } from '../../../base/index.ts'
import { WriteSetReader } from '../../../encoding/index.ts'
import { decodeSharedWrite, entryData, kindSharedWrite, type PartitionReplica } from '../../../replication/index.ts'
import { isPointer } from '../commit/chunks.ts'
import { decodePrepare, isPrepare, keysOf, kindPrepare, kindWrite, writeHeader } from '../entry.ts'

interface Writes {
  readonly timestamp: Timestamp
  /** Undefined for a large write. */
  readonly keys: readonly string[] | undefined
}

const noWrites: Writes = { timestamp: 0, keys: [] }
/** By payload. An entry is decoded only if a read meets it. */
const decoded = new WeakMap<Uint8Array, Writes>()

/** Whether `lastWriter` may be called, and the keys of all writes up to the timestamp are known. */
export function areWritesKnown(replica: PartitionReplica, upTo: Timestamp): boolean {
  const last = replica.window.lastIndex()
  if (last - replica.applied > knobs.unappliedEntries) return false
  for (let index = last; index > replica.applied; index--) {
    const { timestamp, keys } = writesAt(replica, index)
    if (keys === undefined && timestamp <= upTo) return false
  }
  return true
}

/** Returns the index of the last unapplied entry that writes or prepares a matching key up to the timestamp, or 0. */
export function lastWriter(replica: PartitionReplica, upTo: Timestamp, matches: (text: string) => boolean): number {
  for (let index = replica.window.lastIndex(); index > replica.applied; index--) {
    const { timestamp, keys } = writesAt(replica, index)
    if (timestamp <= upTo && keys!.some(matches)) return index
  }
  return 0
}

/** Other kinds of entries write no rows, or only rows that a prepare guards. */
function writesAt({ window }: PartitionReplica, index: number): Writes {
  const { kind, payload } = window.entry(index)!
  const isPlain = payload[0] === kindWrite
  if (kind !== entryData || !(isPlain || payload[0] === kindSharedWrite || isPrepare(payload))) return noWrites
  let writes = decoded.get(payload)
  if (writes !== undefined) return writes
  const sets =
    payload[0] === kindSharedWrite
      ? decodeSharedWrite(payload).map(({ set }) => set)
      : [isPlain ? payload.subarray(writeHeader) : decodePrepare(payload).writes]
  const { count, timestamp } = new WriteSetReader(sets[0])
  if (!isPlain && payload[0] !== kindPrepare && count === 0) return noWrites
  const isLarge = sets.some((set) => set.length > knobs.unappliedEntryBytes || isPointer(set, 0))
  writes = { timestamp, keys: isLarge ? undefined : sets.flatMap((set) => keysOf(set, 0).keys) }
  decoded.set(payload, writes)
  return writes
}
