/** Reads the stored posting list of one token (list-format.ts). A chunk's key ends with its last row, so a seek finds any row's chunk. */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { EngineCursor, Span } from '../../../storage/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { ChunkReader } from './list-format.ts'
import { compare, type KeptSuffix, keyOf, maySeek, Postings } from './postings.ts'

export class ListPostings extends Postings {
  reads = 0
  readonly #span: Span
  readonly #chunk = new ChunkReader()
  #cursor: EngineCursor | undefined
  /** The position of the current chunk in the cursor's batch. */
  #at = 0
  #count = 0
  #isOpen = false
  /** The chunks of the batch that were decoded. */
  #opened = 0
  #limit: number
  #isReading = false
  #ended = false

  /** @param firstBatch in chunks */
  constructor(span: Span, firstBatch: number) {
    super()
    this.#span = span
    this.#limit = firstBatch
  }

  advance(x: Execution, target: KeptSuffix): Step {
    const chunk = this.#chunk
    for (; !this.#ended; this.#at++, this.#isOpen = false) {
      if (this.#at >= this.#count) {
        const step = this.#read(x, target)
        if (step !== ROW) return step
      }
      if (!this.#isOpen && !this.#open(target)) continue
      if (chunk.seek(target.bytes, target.end)) return this.select(chunk)
    }
    return END
  }

  /** Returns false if the chunk ends before the target, or belongs to a longer token with a zero byte in it. */
  #open(target: KeptSuffix): boolean {
    const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = this.#cursor!.batch
    const at = this.#at
    const { bytes } = slabs[slab[at]]
    const last = keyStart[at] + this.#span.start.length
    if (keyEnd[at] - last !== ChunkReader.keySuffixLength(bytes, valueStart[at])) return false
    if (compare(target, bytes, last, keyEnd[at]) > 0) return false
    this.#chunk.open(bytes, valueStart[at], valueEnd[at])
    this.#opened++
    return (this.#isOpen = this.#chunk.next())
  }

  #read(x: Execution, target: KeptSuffix): Step {
    if (!this.#isReading) {
      if (x.tick() || (this.#count > 1 && x.spent)) return YIELD
      this.#cursor ??= x.tx.cursor(this.#span)
      const isDense = 2 * this.#opened > this.#count || x.tx.isRemote('read')
      if (this.reads > 0)
        this.#limit = isDense ? Math.min(knobs.maxChunkBatch, 4 * this.#limit) : Math.max(1, this.#limit >> 2)
      if (maySeek(x, this.reads, target) && this.#endsBefore(target)) this.#cursor.seek(keyOf(this.#span.start, target))
      this.#isReading = true
    }
    const step = this.#cursor!.next(this.#limit)
    if (step === WAIT) {
      x.blocker = this.#cursor
      return WAIT
    }
    this.reads++
    this.#isReading = false
    this.#at = this.#opened = 0
    this.#count = step === ROW ? this.#cursor!.batch.count : 0
    this.#ended = step === END
    return step
  }

  #endsBefore(target: KeptSuffix): boolean {
    if (this.#count === 0) return true
    const { slabs, slab, keyStart, keyEnd } = this.#cursor!.batch
    const last = this.#count - 1
    return compare(target, slabs[slab[last]].bytes, keyStart[last] + this.#span.start.length, keyEnd[last]) > 0
  }

  close(): void {
    this.#cursor?.close()
  }
}
