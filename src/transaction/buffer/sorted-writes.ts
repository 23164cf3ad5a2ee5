/** Streams a large overlay as write sets of bounded size, in key order. */
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { KeyTable } from './key-table.ts'
import { addToWriteSet, type Overlay } from './overlay.ts'

export interface SortedWrites {
  /** The first and the last key. */
  readonly low: Uint8Array
  readonly high: Uint8Array
  /** A write set without a timestamp. */
  readonly writes: Uint8Array
}

/** Keys handled in one turn of the event loop. */
const sliceKeys = 8192

/** @param boundaryAfter returns the exclusive upper bound for a write set that starts at a key */
export async function* sortedWrites(
  overlay: Overlay,
  tasks: Tasks,
  targetBytes: number,
  boundaryAfter?: (key: Uint8Array) => Uint8Array | undefined,
): AsyncGenerator<SortedWrites, void, void> {
  const set = new WriteSetBuilder()
  const keyOf = (keys: KeyTable, id: number): Uint8Array => copyOf(keys.bytes, keys.start(id), keys.end(id))
  let low: Uint8Array
  let boundary: Uint8Array | undefined
  let lastKeys: KeyTable
  let lastId = 0
  let seen = 0
  const finish = (): SortedWrites => {
    const writes = new Uint8Array(set.finish(0))
    set.reset()
    return { low, high: keyOf(lastKeys, lastId), writes }
  }
  for (const storage of [...overlay.storages()].sort((a, b) => a - b)) {
    for (const walk = overlay.walk(storage); walk !== undefined && walk.id >= 0; walk.advance()) {
      if (++seen % sliceKeys === 0) await tasks.yield()
      const { keys, id } = walk
      const version = overlay.versionOf(storage, id)
      if (version < 0) continue
      const crosses = boundary !== undefined && keys.compare(id, boundary, 0, boundary.length) >= 0
      if (set.count > 0 && (crosses || set.writer.length >= targetBytes)) yield finish()
      if (set.count === 0) {
        low = keyOf(keys, id)
        boundary = boundaryAfter?.(low)
      }
      let entry = overlay.read(version)
      for (; entry === undefined; entry = overlay.read(version)) await overlay.ready()
      addToWriteSet(entry, set)
      lastKeys = keys
      lastId = id
    }
  }
  if (set.count > 0) yield finish()
}
