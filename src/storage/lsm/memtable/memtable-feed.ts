/**
 * Reads a memtable in order. Entries of one leaf at a time are copied into a run, which later inserts do not change.
 * A seek copies only a few, because most scans are short and each entry costs a cache miss.
 *
 * Not here: point reads (memtable-tree.ts).
 */
import { assert, END, knobs, ROW, type Step, type Timestamp } from '../../../base/index.ts'
import type { Feed } from '../feed.ts'
import { smallArray } from '../order.ts'
import { deletionBit, noRun, Run, sameKeyBit } from '../run.ts'
import { fanout, lengthMask, type MemtableTree, slotsAt, wordsAt } from './memtable-tree.ts'

/** Limit: the walk does not know the end of the caller's span. */
const maxSkippedLeaves = 256

const resolved = Promise.resolve()

export class MemtableFeed implements Feed {
  readonly run: Run
  low = 0
  high = 0
  readonly inside = false
  #attached: MemtableTree | undefined
  #leaf = 0
  /** The slots of the leaf that the run has. */
  #first = 0
  #end = 0
  #changes = -1
  #firstTimestamp = 0
  #lastTimestamp = 0
  readonly #limit: number
  readonly #after: Timestamp

  /**
   * @param limit versions that were inserted when so many bytes of the arena were in use, or later, are dated to infinity
   * @param after `next` may omit versions at or below it
   */
  constructor(memtable: MemtableTree, limit: number = Number.POSITIVE_INFINITY, after: Timestamp = -1) {
    this.#attached = memtable
    this.#after = after
    this.#limit = limit
    this.run = new Run(
      memtable.bytes,
      memtable.view,
      0,
      smallArray(Int32Array, fanout),
      smallArray(Int32Array, fanout),
      smallArray(Uint16Array, fanout),
      smallArray(Float64Array, fanout),
    )
    this.run.words = smallArray(Uint32Array, fanout)
  }

  protected get memtable(): MemtableTree {
    return this.#attached!
  }

  /** Makes a recycled feed like a new one. */
  attach(memtable: MemtableTree): void {
    this.#attached = memtable
    this.run.bytes = memtable.bytes
    this.run.view = memtable.view
  }

  detach(): void {
    this.#attached = undefined
    this.run.bytes = noRun.bytes
    this.run.view = noRun.view
  }

  seek(key: DataView, keyStart: number, keyLength: number, at: number): Step {
    const { memtable } = this
    const leaf = memtable.seek(key, keyStart, keyLength, at)
    return this.#from(leaf, memtable.slot, knobs.firstMemtableEntries)
  }

  seekBefore(key: DataView | undefined, keyStart: number, keyLength: number): Step {
    const { memtable } = this
    if (key === undefined) {
      const leaf = memtable.lastLeaf()
      return this.#before(leaf, memtable.words[leaf])
    }
    const leaf = memtable.seek(key, keyStart, keyLength, Number.MAX_SAFE_INTEGER)
    return this.#before(leaf, memtable.slot, knobs.firstMemtableEntries)
  }

  /** Makes the next move start from a version, after a read that a writer on another thread has torn. */
  protected returnTo(keyStart: number, keyLength: number, timestamp: number): void {
    const { run } = this
    run.count = 1
    run.start[0] = keyStart
    run.info[0] = keyLength
    this.#firstTimestamp = this.#lastTimestamp = timestamp
    this.#changes = -1
  }

  next(): Step {
    const { memtable } = this
    if (memtable.changes === this.#changes) return this.#from(this.#leaf, this.#end)
    // The tree has changed: find the last entry that was handed out, and go on behind it.
    const { run } = this
    const last = run.count - 1
    const leaf = memtable.seek(memtable.view, run.start[last], run.keyLength(last), this.#lastTimestamp)
    return this.#from(leaf, memtable.slot + 1)
  }

  nextKey(): Step {
    const { run } = this
    const last = run.count - 1
    return this.seek(this.memtable.view, run.start[last], run.keyLength(last), -1)
  }

  previous(): Step {
    const { memtable } = this
    if (memtable.changes === this.#changes) return this.#before(this.#leaf, this.#first)
    const { run } = this
    const leaf = memtable.seek(memtable.view, run.start[0], run.keyLength(0), this.#firstTimestamp)
    return this.#before(leaf, memtable.slot)
  }

  previousVersion(at: number): Step {
    const { memtable } = this
    const { words } = memtable
    const { run } = this
    const leaf = memtable.seek(memtable.view, run.start[0], run.keyLength(0), at)
    if (memtable.slot === words[leaf]) return this.#before(words[leaf + 2], 1)
    return this.#before(leaf, memtable.slot + 1, knobs.firstMemtableEntries)
  }

  again(): Step {
    assert(false, 'a memtable never waits')
  }

  ready(): Promise<void> {
    return resolved
  }

  /** Takes the leaf from a slot on; at its end the leaf behind it. */
  #from(leaf: number, slot: number, most = fanout): Step {
    const { words } = this.memtable
    if (leaf !== 0 && slot >= words[leaf]) {
      leaf = this.#after < 0 ? words[leaf + 2] : this.#skipOld(words[leaf + 2])
      slot = 0
    }
    if (leaf === 0 || words[leaf] === 0) return END
    this.#copy(leaf, slot, Math.min(words[leaf], slot + most))
    return ROW
  }

  /** Skips leaves without a recent version, up to one that begins with a key's newest. */
  #skipOld(first: number): number {
    const { words, doubles } = this.memtable
    let result = first
    for (
      let leaf = first, left = maxSkippedLeaves;
      leaf !== 0 && left > 0 && doubles[(leaf + 4) >>> 1] <= this.#after;
      left--
    ) {
      leaf = words[leaf + 2]
      if (leaf === 0 || words[(words[leaf + slotsAt] >>> 2) + 3] <= lengthMask) result = leaf
    }
    return result
  }

  /** Takes the leaf up to a slot; at its beginning the leaf before it. */
  #before(leaf: number, slot: number, most = fanout): Step {
    const { words } = this.memtable
    if (slot === 0) {
      leaf = words[leaf + 3]
      if (leaf === 0) return END
      slot = words[leaf]
    }
    this.#copy(leaf, Math.max(0, slot - most), slot)
    return ROW
  }

  #copy(leaf: number, first: number, end: number): void {
    const { words, doubles, changes } = this.memtable
    const { run } = this
    const count = end - first
    for (let i = 0; i < count; i++) {
      const header = words[leaf + slotsAt + first + i]
      const at32 = header >>> 2
      const key = words[at32 + 3]
      const keyStart = words[at32 + 2]
      const keyLength = key & lengthMask
      const value = words[at32 + 4]
      run.timestamp[i] = doubles[header >>> 3]
      run.start[i] = keyStart
      run.valueEnd[i] = value === 0 ? keyStart + keyLength : keyStart + keyLength + value - 1
      run.info[i] = keyLength | (key !== keyLength ? sameKeyBit : 0) | (value === 0 ? deletionBit : 0)
      run.words![i] = words[leaf + wordsAt + first + i]
    }
    run.count = count
    run.prefix = words[leaf + 1]
    this.low = 0
    this.high = count
    this.#leaf = leaf
    this.#first = first
    this.#end = end
    this.#changes = changes
    this.#firstTimestamp = run.timestamp[0]
    this.#lastTimestamp = run.timestamp[count - 1]
    if (this.#limit === Number.POSITIVE_INFINITY) return
    for (let i = 0; i < count; i++) {
      if (words[leaf + slotsAt + first + i] >= this.#limit) run.timestamp[i] = Number.POSITIVE_INFINITY
    }
  }
}
