/**
 * Posting lists and their combinations. Under one token, entries are in the order of their rows' keys, so lists are
 * intersected by seeking (Veldhuizen's leapfrog join): the work follows the rarest token, whichever that is.
 *
 *   rare     4              208
 *   common   1 2 3 4 5 … ─► 208 209 …
 */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { EngineCursor, Span } from '../../../storage/index.ts'
import { keyText } from '../../../transaction/index.ts'
import type { Execution } from '../../execute/execution.ts'
import type { ChunkReader } from './list-format.ts'

/** The suffix of a row's key. */
export interface Suffix {
  bytes: Uint8Array
  start: number
  end: number
}

export function compare(target: KeptSuffix, bytes: Uint8Array, start: number, end: number): number {
  return compareRanges(target.bytes, 0, target.end, bytes, start, end)
}

function compareRanges(a: Uint8Array, from: number, to: number, b: Uint8Array, start: number, end: number): number {
  const length = Math.min(to - from, end - start)
  for (let i = 0; i < length; i++) {
    const difference = a[from + i] - b[start + i]
    if (difference !== 0) return difference
  }
  return to - from - (end - start)
}

/** A list's first batch has been requested from another node already. */
export function maySeek(x: Execution, reads: number, target: KeptSuffix): boolean {
  return target.end > target.start && (reads > 0 || !x.tx.isRemote('read'))
}

export function keyOf(prefix: Uint8Array, { bytes, start, end }: Suffix): Uint8Array {
  const key = new Uint8Array(prefix.length + end - start)
  key.set(prefix)
  for (let i = start; i < end; i++) key[prefix.length + i - start] = bytes[i]
  return key
}

function order(a: Suffix, b: Suffix): number {
  return compareRanges(a.bytes, a.start, a.end, b.bytes, b.start, b.end)
}

/** A suffix with its own bytes, which outlives the batch that it came from. */
export class KeptSuffix implements Suffix {
  bytes: Uint8Array = new Uint8Array(32)
  readonly start = 0
  end = 0

  set({ bytes, start, end }: Suffix): void {
    if (end - start >= this.bytes.length) this.bytes = new Uint8Array(2 * (end - start))
    const own = this.bytes
    for (let i = start; i < end; i++) own[i - start] = bytes[i]
    this.end = end - start
  }

  /** Becomes the least suffix after the other. */
  setAfter(other: Suffix): void {
    this.set(other)
    this.bytes[this.end++] = 0
  }
}

/** Row keys in ascending order. As a `Suffix` it is the current one. */
export abstract class Postings implements Suffix {
  bytes: Uint8Array = new Uint8Array(0)
  start = 0
  end = 0
  /** Batches read from the store. */
  abstract readonly reads: number

  /** Moves to the first key at or after the target. Targets never decrease. After WAIT or YIELD, call it again with the same. */
  abstract advance(x: Execution, target: KeptSuffix): Step
  abstract close(x: Execution): void

  protected select({ bytes, start, end }: Suffix): Step {
    this.bytes = bytes
    this.start = start
    this.end = end
    return ROW
  }
}

/** Entries in a batch. A list that is read densely, or from another node, gets longer batches. */
const minBatch = 2

export class TokenPostings extends Postings {
  reads = 0
  readonly #span: Span
  #cursor: EngineCursor | undefined
  #at = 0
  #count = 0
  /** Targets that the batch has served. */
  #hits = 0
  #limit: number
  #isReading = false
  #ended = false

  /** @param span of the token's entries, whose keys are its start and a suffix */
  constructor(span: Span, firstBatch: number) {
    super()
    this.#span = span
    this.#limit = firstBatch
  }

  advance(x: Execution, target: KeptSuffix): Step {
    for (; !this.#ended; this.#at++) {
      if (this.#at >= this.#count) {
        const step = this.#read(x, target)
        if (step !== ROW) return step
      }
      const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = this.#cursor!.batch
      const at = this.#at
      const { bytes } = slabs[slab[at]]
      // Otherwise it is the entry of a longer token, with a zero byte in it.
      const isOwn = keyEnd[at] - keyStart[at] - this.#span.start.length === valueEnd[at] - valueStart[at]
      if (!isOwn || compare(target, bytes, valueStart[at], valueEnd[at]) > 0) continue
      this.#hits++
      this.bytes = bytes
      this.start = valueStart[at]
      this.end = valueEnd[at]
      return ROW
    }
    return END
  }

  #read(x: Execution, target: KeptSuffix): Step {
    if (!this.#isReading) {
      if (x.tick()) return YIELD
      this.#cursor ??= x.tx.cursor(this.#span)
      const isDense = 8 * this.#hits > this.#count && this.#hits > 1
      if (this.reads > 0)
        this.#limit =
          isDense || x.tx.isRemote('read')
            ? Math.min(knobs.maxPostingBatch, 4 * this.#limit)
            : Math.max(minBatch, this.#limit >> 2)
      if (maySeek(x, this.reads, target) && !this.#endsJustBefore(target))
        this.#cursor.seek(keyOf(this.#span.start, target))
      this.#isReading = true
    }
    const step = this.#cursor!.next(this.#limit)
    if (step === WAIT) {
      x.blocker = this.#cursor
      return WAIT
    }
    this.reads++
    this.#isReading = false
    this.#at = this.#hits = 0
    this.#count = step === ROW ? this.#cursor!.batch.count : 0
    this.#ended = step === END
    return step
  }

  /** Whether reading on is as good as seeking: the batch was used up to its end, or none of it was the token's own. */
  #endsJustBefore(target: KeptSuffix): boolean {
    if (this.#count === 0) return false
    const { slabs, slab, keyStart, keyEnd } = this.#cursor!.batch
    const last = this.#count - 1
    const { bytes } = slabs[slab[last]]
    return (
      this.#hits >= this.#count || compare(target, bytes, keyStart[last] + this.#span.start.length, keyEnd[last]) <= 0
    )
  }

  close(): void {
    this.#cursor?.close()
  }
}

/** The postings of a prefix that are read before any row, and then for each row, which costs about as much as they do. */
const firstPrefixPostings = 64
const prefixPostingsPerRow = 8

/** The rows of all tokens with one prefix. They are in the order of their tokens, so all are read and sorted first. */
export class PrefixPostings extends Postings {
  reads = 0
  /** The postings read. */
  loaded = 0
  readonly #span: Span
  #cursor: EngineCursor | undefined
  readonly #found = new Set<string>()
  #sorted: string[] | undefined
  #at = 0
  #memory = 0
  readonly #chunk: ChunkReader | undefined

  /** @param chunk set if the span holds posting lists */
  constructor(span: Span, chunk?: ChunkReader) {
    super()
    this.#chunk = chunk
    this.#span = span
  }

  get isLoaded(): boolean {
    return this.#sorted !== undefined
  }

  /** The entries of the next batch, which about doubles the postings read. */
  get limit(): number {
    const postings = Math.max(firstPrefixPostings, this.loaded)
    return this.#chunk ? Math.min(knobs.maxChunkBatch, 2 + (postings >> 6)) : Math.min(knobs.maxPostingBatch, postings)
  }

  /** Reads one batch: ROW, WAIT or YIELD. */
  load(x: Execution): Step {
    if (x.spent) return YIELD
    this.#cursor ??= x.tx.cursor(this.#span)
    const step = this.#cursor.next(this.limit)
    x.blocker = this.#cursor
    if (step === WAIT) return WAIT
    if (step === END) this.#sorted = [...this.#found].sort()
    else this.#collect(x, this.#cursor)
    return ROW
  }

  advance(x: Execution, target: KeptSuffix): Step {
    while (this.#sorted === undefined) {
      const step = this.load(x)
      if (step !== ROW) return step
    }
    const least = keyText(target.bytes, target.start, target.end)
    while (this.#at < this.#sorted.length && this.#sorted[this.#at] < least) this.#at++
    if (this.#at === this.#sorted.length) return END
    const bytes = Buffer.from(this.#sorted[this.#at], 'latin1')
    return this.select({ bytes, start: 0, end: bytes.length })
  }

  #collect(x: Execution, { batch }: EngineCursor): void {
    this.reads++
    const chunk = this.#chunk
    let bytes = 0
    const add = (from: Uint8Array, start: number, end: number): void => {
      const { size } = this.#found
      this.loaded++
      if (this.#found.add(keyText(from, start, end)).size > size) bytes += 64 + end - start
    }
    for (let i = 0; i < batch.count; i++) {
      const slab = batch.slabs[batch.slab[i]]
      if (chunk === undefined) add(slab.bytes, batch.valueStart[i], batch.valueEnd[i])
      else
        for (chunk.open(slab.bytes, batch.valueStart[i], batch.valueEnd[i]); chunk.next();)
          add(chunk.bytes, 0, chunk.end)
    }
    this.#memory += bytes
    x.grow(bytes)
  }

  close(x: Execution): void {
    this.#cursor?.close()
    x.shrink(this.#memory)
    this.#memory = 0
  }
}

abstract class Combination extends Postings {
  protected readonly lists: Postings[]

  constructor(lists: Postings[]) {
    super()
    this.lists = lists
  }

  get reads(): number {
    return this.lists.reduce((sum, list) => sum + list.reads, 0)
  }

  close(x: Execution): void {
    for (const list of this.lists) list.close(x)
  }
}

export class Union extends Combination {
  /** The lists after these have ended. */
  #open = this.lists.length

  advance(x: Execution, target: KeptSuffix): Step {
    const { lists } = this
    let least: Postings | undefined
    for (let i = 0; i < this.#open; i++) {
      const list = lists[i]
      const step = list.advance(x, target)
      if (step === END) {
        lists[i--] = lists[--this.#open]
        lists[this.#open] = list
      } else if (step !== ROW) return step
      else if (least === undefined || order(list, least) < 0) least = list
    }
    return least === undefined ? END : this.select(least)
  }
}

/** Requests to other nodes that a list may take beyond twice those of the shortest. Fetching the rows is then cheaper. */
const spareRequests = 4

export class Intersection extends Combination {
  /** Those that have not ended. */
  #excluded: readonly Postings[]
  readonly #onDrop: (() => void) | undefined
  readonly #candidate = new KeptSuffix()
  /** In a search that is rechecked anyway: the candidates that each list has rejected, until the lists are judged. */
  #rejections: number[] | undefined
  #rounds = 0

  /**
   * @param excluded their rows are left out
   * @param onDrop called when a list is given up, so that the result has too many rows; undefined forbids that
   */
  constructor(lists: Postings[], excluded: readonly Postings[], onDrop: (() => void) | undefined, isLossy: boolean) {
    super(lists)
    this.#rejections = isLossy ? lists.map(() => 0) : undefined
    this.#excluded = excluded
    this.#onDrop = onDrop
  }

  advance(x: Execution, target: KeptSuffix): Step {
    const { lists } = this
    if (lists.length === 1 && this.#excluded.length === 0) {
      const step = lists[0].advance(x, target)
      return step === ROW ? this.select(lists[0]) : step
    }
    const candidate = this.#candidate
    if (compare(target, candidate.bytes, 0, candidate.end) > 0) candidate.set(target)
    search: for (;;) {
      if (this.#onDrop !== undefined && x.tx.isRemote('read')) this.#dropLongest(x)
      else if (this.#rejections !== undefined && ++this.#rounds > knobs.postingTrialRounds)
        this.#dropUnselective(x, this.#rejections)
      for (let i = 0; i < lists.length; i++) {
        const list = lists[i]
        const step = list.advance(x, candidate)
        if (step !== ROW) return step
        if (compare(candidate, list.bytes, list.start, list.end) === 0) continue
        candidate.set(list)
        if (this.#rejections !== undefined) this.#rejections[i]++
        if (i > 0) continue search
      }
      for (const list of this.#excluded) {
        const step = list.advance(x, candidate)
        if (step === WAIT || step === YIELD) return step
        if (step === END) {
          list.close(x)
          this.#excluded = this.#excluded.filter((other) => other !== list)
        }
        if (step === END || order(list, candidate) > 0) continue
        candidate.setAfter(list)
        continue search
      }
      return this.select(candidate)
    }
  }

  /** A seek costs about as much as fetching a row, so a list that mostly agrees costs more than it spares. */
  #dropUnselective(x: Execution, rejections: readonly number[]): void {
    this.#rejections = undefined
    const best = Math.max(...rejections)
    for (let i = this.lists.length - 1; i >= 0; i--)
      if (this.lists.length > 1 && 2 * rejections[i] < best) this.lists.splice(i, 1)[0].close(x)
  }

  #dropLongest(x: Execution): void {
    const { lists } = this
    let [least, most] = [0, 0]
    for (let i = 1; i < lists.length; i++) {
      if (lists[i].reads < lists[least].reads) least = i
      if (lists[i].reads > lists[most].reads) most = i
    }
    if (lists[most].reads <= 2 * lists[least].reads + spareRequests) return
    lists.splice(most, 1)[0].close(x)
    this.#rejections = undefined
    this.#onDrop!()
  }

  override close(x: Execution): void {
    super.close(x)
    for (const list of this.#excluded) list.close(x)
  }
}

/**
 * A lossy intersection with prefixes. A prefix cannot be sought, and may have any number of postings, so it is read in step with
 * the rows that the other lists return, and narrows them once it is complete. Without other lists, the shortest prefix comes first.
 */
export class PrefixIntersection extends Combination {
  #known: Postings | undefined
  #pending: PrefixPostings[]
  #returned = 0

  constructor(known: Postings | undefined, prefixes: PrefixPostings[]) {
    super(known === undefined ? prefixes : [known, ...prefixes])
    this.#known = known
    this.#pending = prefixes
  }

  advance(x: Execution, target: KeptSuffix): Step {
    while (this.#pending.length > 0) {
      const next = this.#pending.reduce((a, b) => (b.loaded < a.loaded ? b : a))
      const known = this.#known
      if (known !== undefined && next.loaded >= firstPrefixPostings + prefixPostingsPerRow * this.#returned) break
      const step = next.load(x)
      if (step !== ROW) return step
      if (!next.isLoaded) continue
      this.#pending = this.#pending.filter((other) => other !== next)
      this.#known = known === undefined ? next : new Intersection([next, known], [], undefined, false)
    }
    const step = this.#known!.advance(x, target)
    if (step !== ROW) return step
    this.#returned++
    return this.select(this.#known!)
  }
}
