/**
 * A memtable that another thread inserts into. Each search is optimistic, and repeats if the tree changed meanwhile
 * (memtable-head.ts). A torn search may follow a wrong offset and throw. Keys, values and version headers never move, so they
 * need no such check.
 */
import { END, type Step, type Timestamp } from '../../../base/index.ts'
import type { BoundView, SearchKey } from '../order.ts'
import { MemtableFeed } from './memtable-feed.ts'
import { MemtableHead } from './memtable-head.ts'
import { MemtableTree } from './memtable-tree.ts'

export class SharedMemtable extends MemtableTree {
  readonly #head: MemtableHead

  constructor(arena: SharedArrayBuffer, head: SharedArrayBuffer) {
    super(arena)
    this.#head = new MemtableHead(head)
    this.storages = this.#head.storages
    this.oldest = 0
    this.beginRead()
  }

  beginRead(): void {
    const head = this.#head
    this.changes = head.beginRead()
    this.root = head.root
    this.depth = head.depth
    this.used = head.used
    this.entries = head.entries
  }

  /** Whether the reads since `beginRead` are to be repeated. */
  get isTorn(): boolean {
    return !this.#head.isUnchanged(this.changes)
  }

  liveKeys(storage: number): number | undefined {
    return this.#head.liveKeys(storage)
  }

  override mayHold(storage: number): boolean {
    return storage < 0 || super.mayHold(storage)
  }

  override find(key: SearchKey, at: Timestamp): number {
    for (;;) {
      this.beginRead()
      try {
        const header = super.find(key, at)
        if (!this.isTorn) return header
      } catch (error) {
        if (!this.isTorn) throw error
      }
    }
  }

  override overlaps(start: BoundView, end: BoundView | undefined): boolean {
    this.beginRead()
    try {
      return super.overlaps(start, end) || this.isTorn
    } catch (error) {
      if (!this.isTorn) throw error
      return true
    }
  }

  /** Counts leaf by leaf, because a walk of the whole span would rarely go undisturbed. */
  override measure(start: SearchKey, end: BoundView | undefined): { entries: number; bytes: number } {
    let entries = 0
    if (end === undefined) entries = this.#head.entries
    else this.sample(start, end, (_keyStart, _keyLength, count) => (entries += count))
    return { entries, bytes: entries && Math.round((entries * this.used) / this.entries) }
  }

  protected override consistently<T>(read: () => T): T {
    for (;;) {
      this.beginRead()
      try {
        const result = read()
        if (!this.isTorn) return result
      } catch (error) {
        if (!this.isTorn) throw error
      }
    }
  }
}

const seek = 0
const seekBefore = 1
const next = 2
const previous = 3
const previousVersion = 4

export class SharedMemtableFeed extends MemtableFeed {
  override seek(key: DataView, keyStart: number, keyLength: number, at: number): Step {
    return this.#move(seek, key, keyStart, keyLength, at)
  }

  override seekBefore(key: DataView | undefined, keyStart: number, keyLength: number): Step {
    return this.#move(seekBefore, key, keyStart, keyLength, 0)
  }

  override next(): Step {
    return this.#moveFrom(next, this.run.count - 1, 0)
  }

  override previous(): Step {
    return this.#moveFrom(previous, 0, 0)
  }

  override previousVersion(at: number): Step {
    return this.#moveFrom(previousVersion, 0, at)
  }

  /** A torn attempt overwrites the run, so the entry that the move starts from is passed along. */
  #moveFrom(move: number, entry: number, at: number): Step {
    const { run } = this
    return this.#move(move, undefined, run.start[entry], run.keyLength(entry), at, run.timestamp[entry])
  }

  #move(move: number, key: DataView | undefined, keyStart: number, keyLength: number, at: number, from = 0): Step {
    const memtable = this.memtable as SharedMemtable
    for (let step: Step = END; ; this.returnTo(keyStart, keyLength, from)) {
      memtable.beginRead()
      try {
        if (move === seek) step = super.seek(key!, keyStart, keyLength, at)
        else if (move === next) step = super.next()
        else if (move === seekBefore) step = super.seekBefore(key, keyStart, keyLength)
        else step = move === previous ? super.previous() : super.previousVersion(at)
        if (!memtable.isTorn) return step
      } catch (error) {
        if (!memtable.isTorn) throw error
      }
    }
  }
}
