/**
 * The keys of the rows that have at least some number of a set of tokens, those with the most first (ScanCount: Li, Lu and Lu, 2008).
 * It ignores the marks that void postings, so a count is an upper bound, and rows are rechecked.
 */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { EntryBatch, Slab, Span } from '../../../storage/index.ts'
import type { Execution, NodeDescription } from '../../execute/execution.ts'
import { KeyScan, keyScanDescription, RowKeys } from '../../execute/scan/key-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { StringTable } from '../../execute/vector/string-table.ts'
import type { Steps } from '../distance-scan.ts'
import { ChunkReader, tokenSpan } from './list-format.ts'

export interface Overlap {
  /** The rarest first. */
  readonly tokens: readonly string[]
  /** At least 1. */
  readonly least: number
}

/** Estimate: the memory of a counted row. */
const rowBytes = 80

export class OverlapCounts {
  readonly keys = new RowKeys()
  /** By count: the rows, as positions in `keys`. Counts below the least have none. */
  readonly rows: (number[] | undefined)[] = []
  readonly #numbers = new StringTable()
  readonly #counts: number[] = []
  readonly #chunk = new ChunkReader()
  #memory = 0;

  *count(x: Execution, index: IndexAccess, { tokens, least }: Overlap): Steps {
    const kinds = index.info.postingLists ? [false, true] : [false]
    const lists = tokens.flatMap((token, i) =>
      kinds.map((inLists) => ({
        span: tokenSpan(index, token, inLists),
        limit: inLists ? knobs.maxChunkBatch : knobs.maxPostingBatch,
        inLists,
        // A row that is in none of the lists before cannot reach the least count.
        adds: i <= tokens.length - least,
      })),
    )
    for (const { span, limit } of lists) x.tx.want({ span, limit })
    for (const { span, limit, inLists, adds } of lists) yield* this.#read(x, span, limit, inLists, adds)
    const counts = this.#counts
    for (let row = 0; row < counts.length; row++)
      if (counts[row] >= least) (this.rows[Math.min(counts[row], tokens.length)] ??= []).push(row)
  }

  *#read(x: Execution, span: Span, limit: number, inLists: boolean, adds: boolean): Steps {
    const cursor = x.tx.cursor(span)
    try {
      for (let step = cursor.next(limit); step !== END; step = cursor.next(limit)) {
        if (step === ROW) this.#addBatch(x, cursor.batch, inLists, adds)
        else x.blocker = cursor
        if (step === WAIT) yield WAIT
        else if (x.spent) yield YIELD
      }
    } finally {
      cursor.close()
    }
  }

  #addBatch(
    x: Execution,
    { slabs, slab, valueStart, valueEnd, count }: EntryBatch,
    inLists: boolean,
    adds: boolean,
  ): void {
    const chunk = this.#chunk
    for (let i = 0; i < count; i++) {
      if (!inLists) this.#add(slabs[slab[i]], valueStart[i], valueEnd[i], adds)
      else
        for (chunk.open(slabs[slab[i]].bytes, valueStart[i], valueEnd[i]); chunk.next();)
          this.#add(chunk.slab, 0, chunk.end, adds)
    }
    const added = this.keys.count * rowBytes - this.#memory
    this.#memory += added
    x.grow(added)
  }

  #add(slab: Slab, start: number, end: number, adds: boolean): void {
    const row = this.#numbers.numberOf(slab, start, end, adds)
    if (row === this.#counts.length) {
      this.#counts.push(1)
      this.keys.add(slab.bytes, start, end)
    } else if (row >= 0) this.#counts[row]++
  }

  release(x: Execution): void {
    x.shrink(this.#memory)
  }
}

export class OverlapScan extends KeyScan {
  readonly #index: IndexAccess
  readonly #overlap: (x: Execution) => Overlap
  readonly #text: string
  #steps: Steps | undefined

  constructor(index: IndexAccess, overlap: (x: Execution) => Overlap, text: string) {
    super()
    this.#index = index
    this.#overlap = overlap
    this.#text = text
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#index.descriptor)
    this.close()
  }

  next(x: Execution): Step {
    return (this.#steps ??= this.#keys(x, this.#overlap(x))).next().value ?? END
  }

  *#keys(x: Execution, overlap: Overlap): Steps {
    const counts = new OverlapCounts()
    try {
      yield* counts.count(x, this.#index, overlap)
      for (const rows of counts.rows.toReversed()) for (const row of rows ?? []) yield this.select(counts.keys, row)
    } finally {
      counts.release(x)
    }
  }

  close(): void {
    this.#steps?.return()
    this.#steps = undefined
  }

  describe(): NodeDescription {
    return keyScanDescription(this.#index.descriptor.name, this.#text)
  }
}
