/** The volatile half of the MVCC layer: memtables with the log entries that the store lacks, and their log positions. */
import { assert, END, knobs, ROW, type Step, type Timestamp } from '../../base/index.ts'
import { WriteSetReader } from '../../encoding/index.ts'
import { type ApplyTask, type Found, maxAtomicEntries, type Span } from '../engine.ts'
import type { Arenas } from '../lsm/memtable/arenas.ts'
import { Memtable } from '../lsm/memtable/memtable.ts'
import { lengthMask } from '../lsm/memtable/memtable-tree.ts'
import { boundView, SearchKey } from '../lsm/order.ts'

export class WriteBuffer {
  /** The active memtable, then the frozen ones, newest first. */
  readonly memtables: Memtable[]
  readonly applied: Map<number, number>
  readonly #memtableBytes: number
  readonly #forgotten: Set<number>
  readonly #frozen: () => void
  readonly #unfinished = new Map<number, ApplyTask>()
  readonly #key = new SearchKey()
  readonly #arenas: Arenas

  constructor(
    memtableBytes: number,
    arenas: Arenas,
    applied: Map<number, number>,
    forgotten: Set<number>,
    frozen: () => void,
  ) {
    this.#memtableBytes = memtableBytes
    this.#arenas = arenas
    this.applied = applied
    this.#forgotten = forgotten
    this.#frozen = frozen
    this.memtables = [new Memtable(arenas.take(0))]
  }

  checkNext(stream: number, index: number): void {
    assert(!this.#forgotten.has(stream), 'a forgotten stream is not written to')
    assert(index > (this.applied.get(stream) ?? 0), 'an entry is applied once, in order')
    assert(!this.#unfinished.has(stream), 'an entry that was begun is applied to its end first')
  }

  apply(writeSet: Uint8Array, stream: number, index: number): void {
    this.checkNext(stream, index)
    const reader = new WriteSetReader(writeSet)
    this.#insert(reader, reader.count, true)
    this.#advance(stream, index)
  }

  beginApply(writeSets: readonly Uint8Array[], stream: number, index: number): ApplyTask {
    this.checkNext(stream, index)
    const readers = writeSets.map((writeSet) => new WriteSetReader(writeSet))
    const task: ApplyTask = {
      add: (writeSet) => void readers.push(new WriteSetReader(writeSet)),
      step: (maxEntries) => {
        assert(this.#unfinished.get(stream) === task, 'a task that is done or void takes no step')
        this.#insert(readers[0], Math.min(maxEntries, readers[0].left), readers.length === 1)
        if (readers[0].left === 0) readers.shift()
        if (readers.length > 0) return false
        this.#unfinished.delete(stream)
        this.#advance(stream, index)
        return true
      },
    }
    this.#unfinished.set(stream, task)
    return task
  }

  forget(stream: number): void {
    this.#forgotten.add(stream)
    this.#unfinished.delete(stream)
    this.applied.delete(stream)
  }

  /** Returns undefined if no memtable has a version of the key at or below `at`. */
  get(key: Uint8Array, at: Timestamp, found: Found): Step | undefined {
    this.#key.set(key)
    for (const memtable of this.memtables) {
      const header = memtable.entries === 0 || memtable.oldest > at ? 0 : memtable.find(this.#key, at)
      if (header === 0) continue
      const { words, doubles } = memtable
      const word = header >>> 2
      found.timestamp = doubles[header >>> 3]
      if (words[word + 4] === 0) return END
      found.slab = memtable
      found.valueStart = words[word + 2] + (words[word + 3] & lengthMask)
      found.valueEnd = found.valueStart + words[word + 4] - 1
      return ROW
    }
    return undefined
  }

  /** Returns the timestamp of a version in (after, upTo], or 0. */
  changed(span: Span, after: Timestamp, upTo: Timestamp): Timestamp {
    for (const memtable of this.memtables) {
      if (memtable.newest <= after || memtable.oldest > upTo) continue
      this.#key.set(span.start)
      const timestamp = memtable.changedWithin(this.#key, span.end && boundView(span.end), after, upTo)
      if (timestamp > 0) return timestamp
    }
    return 0
  }

  measure(memtable: Memtable, span: Span): { bytes: number; entries: number } {
    this.#key.set(span.start)
    return memtable.measure(this.#key, span.end && boundView(span.end))
  }

  /** Starts a new active memtable with at least `need` free bytes. */
  freeze(need = 0): void {
    if (!this.memtables[0].written) this.memtables.shift()
    this.memtables.unshift(new Memtable(this.#arenas.take(Memtable.arenaBytes(need))))
    this.#frozen()
  }

  /** Drops the oldest memtable, which the store now holds. */
  retire(): void {
    this.memtables.pop()?.retire((arena) => this.#arenas.giveBack(arena))
  }

  #insert(reader: WriteSetReader, count: number, isLast: boolean): void {
    const isAtomic = isLast && count === reader.count && count <= maxAtomicEntries
    const mostBytes = isAtomic ? Number.POSITIVE_INFINITY : this.#memtableBytes / 4
    const ahead = reader.copy()
    for (const end = reader.left - count; reader.left > end;) {
      const least = isAtomic ? end : Math.max(end, reader.left - knobs.adapterSliceEntries)
      while (ahead.left > least && ahead.at - reader.at < mostBytes) ahead.next()
      const entries = reader.left - ahead.left
      const bytes = ahead.at - reader.at
      if (!this.memtables[0].fits(bytes, entries)) this.freeze(Memtable.need(bytes, entries))
      this.memtables[0].apply(reader, ahead.at, entries)
    }
  }

  #advance(stream: number, index: number): void {
    this.memtables[0].applied.set(stream, index)
    this.applied.set(stream, index)
  }
}
