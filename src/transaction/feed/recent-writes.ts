/** A bounded buffer of the write sets that this node applied last. It fills only while subscribers read from the node. */
import { maxTimestamp, type Timestamp } from '../../base/index.ts'
import { copyOf, WriteSetReader } from '../../encoding/index.ts'
import { type Span, writeSetOf } from '../../storage/index.ts'

/** The heap size of an entry's objects, roughly. */
const overheadBytes = 160
const chunkBytes = 64 * 1024
const noBytes: Uint8Array = new Uint8Array(0)

interface Entry {
  readonly set: Uint8Array
  readonly timestamp: Timestamp
  /** The highest timestamp of this and all earlier entries. Partitions do not apply in timestamp order. */
  readonly highest: Timestamp
}

/** Half-open: (after, at]. */
export interface SpanUpTo extends Span {
  readonly at: Timestamp
}

export interface Watcher {
  readonly spans: readonly Span[]
  wake(): void
}

export class RecentWrites {
  maxBytes = 16 * 1024 * 1024
  /** The newest commit timestamp that has been applied. */
  newest: Timestamp = 0
  /** Woken by a write to their spans. */
  readonly watchers = new Set<Watcher>()
  /** Invariant: the buffer holds every applied write above this timestamp. */
  #floor: Timestamp = 0
  #entries: Entry[] | undefined
  #bytes = 0
  /** Small write sets share a chunk, because an ArrayBuffer for each is slow to allocate and to collect. */
  #chunk = noBytes
  #chunkUsed = 0

  fitInto(bytes: number): void {
    this.maxBytes = Math.min(this.maxBytes, bytes)
  }

  /** @param newest at or above every version in the engine */
  start(newest: Timestamp): void {
    if (this.#entries !== undefined) return
    this.#entries = []
    this.missed(newest)
  }

  stop(): void {
    this.missed(this.#entries?.at(-1)?.highest ?? 0)
    this.#entries = undefined
    this.#chunk = noBytes
    this.#bytes = 0
  }

  /** Versions up to the timestamp have reached the engine without being recorded. */
  missed(upTo: Timestamp): void {
    if (upTo > this.#floor) this.#floor = upTo
  }

  covers(after: Timestamp): boolean {
    return this.#entries !== undefined && after >= this.#floor
  }

  /** @param part a write set or an SSTable segment */
  record(part: Uint8Array, timestamp: Timestamp): void {
    const entries = this.#entries
    if (timestamp > this.newest) this.newest = timestamp
    if (entries === undefined) return this.missed(timestamp)
    const set = writeSetOf(part)
    const highest = Math.max(timestamp, entries.at(-1)?.highest ?? 0)
    entries.push({ set: this.#copy(set), timestamp, highest })
    this.#bytes += set.length + overheadBytes
    for (const watcher of this.watchers) if (touches(set, watcher.spans)) watcher.wake()
    if (this.#bytes <= this.maxBytes) return
    // Evicting a quarter at a time amortizes the shift.
    let count = 0
    while (this.#bytes > this.maxBytes * 0.75) this.#bytes -= entries[count++].set.length + overheadBytes
    this.missed(entries[count - 1].highest)
    entries.splice(0, count)
  }

  #copy(set: Uint8Array): Uint8Array {
    if (set.length > chunkBytes / 8) return copyOf(set, 0, set.length)
    if (this.#chunkUsed + set.length > this.#chunk.length) {
      this.#chunk = new Uint8Array(chunkBytes)
      this.#chunkUsed = 0
    }
    this.#chunk.set(set, this.#chunkUsed)
    return this.#chunk.subarray(this.#chunkUsed, (this.#chunkUsed += set.length))
  }

  /** The write sets in (after, upTo]. Requires `covers(after)`. */
  between(after: Timestamp, upTo: Timestamp = maxTimestamp): Uint8Array[] {
    const entries = this.#entries!
    const sets: Uint8Array[] = []
    for (let i = entries.length - 1; i >= 0 && entries[i].highest > after; i--) {
      const { set, timestamp } = entries[i]
      if (timestamp > after && timestamp <= upTo) sets.push(set)
    }
    return sets
  }
}

export function touches(set: Uint8Array, spans: readonly Span[]): boolean {
  for (const entry = new WriteSetReader(set); entry.next();) if (spanOf(entry, spans) !== undefined) return true
  return false
}

/** Finds the span that holds the reader's current key. The spans are disjoint and ascending. */
export function spanOf<S extends Span>(entry: WriteSetReader, spans: readonly S[]): S | undefined {
  for (let low = 0, high = spans.length; low < high;) {
    const middle = (low + high) >>> 1
    const { start, end } = spans[middle]
    if (isBelow(entry, start)) high = middle
    else if (end === undefined || isBelow(entry, end)) return spans[middle]
    else low = middle + 1
  }
  return undefined
}

function isBelow({ bytes, keyStart, keyEnd }: WriteSetReader, bound: Uint8Array): boolean {
  const length = Math.min(keyEnd - keyStart, bound.length)
  for (let i = 0; i < length; i++) if (bytes[keyStart + i] !== bound[i]) return bytes[keyStart + i] < bound[i]
  return length < bound.length
}
