/** Streams a large overlay in key order, as write sets and SSTable segments of bounded size. */
import {
  END,
  knobs,
  type MemoryAccount,
  ROW,
  type Step,
  storageIds,
  storageOfKey,
  successor,
  WAIT,
  YIELD,
} from '../../base/index.ts'
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { Io, Tasks } from '../../io/index.ts'
import { buildSegment, type Engine, type SortedWrites } from '../../storage/index.ts'
import { compareRanges } from './key-table.ts'
import { addToWriteSet, type Overlay } from './overlay.ts'
import { OwnWrites } from './own-writes.ts'
import { stagedParts } from './staged-parts.ts'

export type { SortedWrites }

/** Workers build segments while the next keys are merged. */
const maxBuilding = 4
/** Estimate: fewer versions of one storage are unlikely to fill a segment. */
const manyVersions = 1024

export interface PartStore {
  readonly io: Io
  readonly engine: Engine
  readonly largeBytes: number
  readonly memory: MemoryAccount
}

export type BoundaryAfter = (key: Uint8Array) => Uint8Array | undefined

class Pieces {
  readonly set = new WriteSetBuilder()
  readonly #targetBytes: number
  readonly #boundaryAfter: BoundaryAfter | undefined
  #low: Uint8Array | undefined
  #boundary: Uint8Array | undefined
  /** The position of the last key in `set`. */
  #lastStart = 0
  #lastEnd = 0
  #seen = 0

  constructor(targetBytes: number, boundaryAfter: BoundaryAfter | undefined) {
    this.#targetBytes = targetBytes
    this.#boundaryAfter = boundaryAfter
  }

  /** Adds writes to the set. Returns ROW when the set is complete, and END when the writes are. */
  fill(own: OwnWrites): Step {
    const { set } = this
    for (;;) {
      if (++this.#seen % knobs.sortedWritesSliceKeys === 0) return YIELD
      const step = own.current()
      if (step !== ROW) return step
      const { slab, keyStart, keyEnd, valueEnd } = own
      const boundary = this.#boundary
      if (set.count === 0) {
        this.#low = copyOf(slab.bytes, keyStart, keyEnd)
        this.#boundary = this.#boundaryAfter?.(this.#low)
      } else if (set.writer.length >= this.#targetBytes) return ROW
      else if (boundary && compareRanges(slab.bytes, keyStart, keyEnd, boundary, 0, boundary.length) >= 0) return ROW
      addToWriteSet(own, set)
      this.#lastEnd = set.writer.length - Math.max(0, valueEnd - keyEnd)
      this.#lastStart = this.#lastEnd - (keyEnd - keyStart)
      own.advance()
    }
  }

  take(): SortedWrites {
    const writes = new Uint8Array(this.set.finish(0))
    this.set.reset()
    return { low: this.#low!, high: writes.slice(this.#lastStart, this.#lastEnd), writes }
  }
}

export function pieceBytesOf({ largeBytes }: PartStore): number {
  return Math.floor((largeBytes * 3) / 4)
}

/** @param boundaryAfter returns the exclusive upper bound for a piece that starts at a key */
export async function* sortedWrites(
  overlay: Overlay,
  store: PartStore,
  boundaryAfter?: BoundaryAfter,
): AsyncGenerator<SortedWrites, void, void> {
  const targetBytes = pieceBytesOf(store)
  const storages = [...overlay.storages()].sort((a, b) => a - b)
  let from = 0
  for (const [i, storage] of storages.entries()) {
    if ((overlay.staged(storage)?.bytes ?? 0) < knobs.minWorkerMergeParts * targetBytes) continue
    yield* mergedHere(overlay, storages.slice(from, i), store, boundaryAfter)
    yield* stagedParts(overlay, storage, store, targetBytes, takesSegments(storage), boundaryAfter)
    from = i + 1
  }
  yield* mergedHere(overlay, storages.slice(from), store, boundaryAfter)
}

function takesSegments(storage: number): boolean {
  return storage >= storageIds.firstUser
}

/** For storages whose keys are mostly in the overlay, which only this thread can read. */
async function* mergedHere(
  overlay: Overlay,
  storages: readonly number[],
  store: PartStore,
  boundaryAfter: BoundaryAfter | undefined,
): AsyncGenerator<SortedWrites, void, void> {
  const { engine, io } = store
  const targetBytes = pieceBytesOf(store)
  const building: Promise<SortedWrites>[] = []
  const tasks = io.scheduler.paced('preparing a large commit')
  let loadedStorage = -1
  for await (const piece of writeSets(overlay, storages, tasks, targetBytes, boundaryAfter)) {
    const { low, high, writes } = piece
    const storage = storageOfKey(low)
    const isLarge = storage === loadedStorage || 4 * writes.length >= targetBytes
    const mayLoad = isLarge && storage === storageOfKey(high) && takesSegments(storage)
    const format = mayLoad ? await engine.segmentFormat?.({ start: low, end: successor(high) }, overlay) : undefined
    if (format !== undefined) {
      loadedStorage = storage
      const built = io.tasks.cpu(buildSegment, { writeSet: writes, format }, [writes.buffer])
      building.push(built.then((segment) => ({ low, high, writes: segment })))
      // The error is thrown when the segment's turn comes.
      building.at(-1)!.catch(() => {})
      if (building.length >= maxBuilding) yield await building.shift()!
    } else {
      for (const built of building.splice(0)) yield await built
      yield piece
    }
  }
  for (const built of building) yield await built
}

/** A storage with many writes shares no write set with its neighbours, so that all its writes can become segments. */
async function* writeSets(
  overlay: Overlay,
  storages: readonly number[],
  tasks: Pick<Tasks, 'yield'>,
  targetBytes: number,
  boundaryAfter: BoundaryAfter | undefined,
): AsyncGenerator<SortedWrites, void, void> {
  const pieces = new Pieces(targetBytes, boundaryAfter)
  let wasFull = false
  for (const storage of storages) {
    const hasMany = overlay.staged(storage) !== undefined || overlay.versionCount(storage) >= manyVersions
    if (pieces.set.count > 0 && (wasFull || hasMany)) yield pieces.take()
    wasFull = false
    const own = OwnWrites.open(overlay, storage)
    for (let step: Step; own !== undefined && (step = pieces.fill(own)) !== END;) {
      if (step !== ROW) await (step === WAIT ? own.ready() : tasks.yield())
      else {
        wasFull ||= pieces.set.writer.length >= targetBytes
        yield pieces.take()
      }
    }
  }
  if (pieces.set.count > 0) yield pieces.take()
}
