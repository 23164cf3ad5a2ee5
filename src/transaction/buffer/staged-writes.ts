/**
 * The keys of one storage that a transaction has bulk-loaded, or the index entries that its large statements have changed.
 * They are in external sorters, so their memory does not grow with their number. Each is the transaction's first write of
 * its key. Later writes to the key go to the overlay, and hide it.
 */
import { END, ROW, type Step, successor, WAIT } from '../../base/index.ts'
import {
  compareKeys,
  deletionTag,
  type ExternalSorter,
  RunCursor,
  RunMerge,
  type SortedRun,
  type Span,
} from '../../storage/index.ts'
import { compareRanges } from './key-table.ts'

export function isDeletion(record: RunCursor): boolean {
  return record.tag === deletionTag
}

/** The keys that one statement has staged without a savepoint or a read in between. */
interface Batch {
  readonly sorter: ExternalSorter
  readonly statement: number
  /** The overlay's version that preceded it. A rollback of that version drops the batch. */
  readonly version: number
  /** Set once no key is added any more. */
  span: Span | undefined
  /** For point reads, by run. Each keeps its last block. */
  probes: RunCursor[] | undefined
}

function spanOf({ sorter, span }: Batch): Span {
  if (span !== undefined) return span
  const [start, high] = sorter.bounds()
  return { start, end: successor(high) }
}

function overlaps(a: Span, b: Span): boolean {
  return (
    (a.end === undefined || compareKeys(b.start, a.end) < 0) && (b.end === undefined || compareKeys(a.start, b.end) < 0)
  )
}

export class StagedWrites {
  /** After `find` returns ROW. */
  record: RunCursor | undefined
  statement = 0
  /** After WAIT. */
  blocker: { ready(): Promise<void> } | undefined
  /** The sorter of the last batch, while it takes keys. */
  open: ExternalSorter | undefined
  /** Set when a read ends that batch. */
  wasRead = false
  /** Set once a bulk load or an index build has staged keys. */
  hasNewKeys = false
  #batches: Batch[] = []

  /** The span of all keys, if there are any. */
  get span(): Span | undefined {
    const spans = this.#filled().map(spanOf)
    if (spans.length === 0) return undefined
    const [start] = spans.map((span) => span.start).sort(compareKeys)
    return { start, end: spans.map((span) => span.end!).sort(compareKeys)[spans.length - 1] }
  }

  get batchCount(): number {
    return this.#batches.length
  }

  get count(): number {
    return this.#batches.reduce((sum, { sorter }) => sum + sorter.count, 0)
  }

  get bytes(): number {
    return this.#batches.reduce((sum, { sorter }) => sum + sorter.bytes, 0)
  }

  /** Whether the keys have come in order, so that no two are equal. */
  get isAscending(): boolean {
    return this.#filled().every(
      (batch, i, all) =>
        batch.sorter.isAscending && (i === 0 || compareKeys(spanOf(all[i - 1]).end!, spanOf(batch).start) <= 0),
    )
  }

  /** Whether a statement has staged keys. */
  hasStatement(statement: number): boolean {
    return this.#filled().some((batch) => batch.statement === statement)
  }

  /** Returns false if the key is certainly not staged. No batch may be open. */
  mayHave(key: Uint8Array): boolean {
    return this.#batches.some(
      ({ sorter }) => sorter.pending !== undefined || sorter.runs.some((run) => run.mayHave(key)),
    )
  }

  begin(sorter: ExternalSorter, statement: number, version: number): void {
    this.open = sorter
    this.#batches.push({ sorter, statement, version, span: undefined, probes: undefined })
  }

  /** Ends the last batch. */
  seal(): void {
    if (this.open === undefined) return
    const batch = this.#batches.at(-1)!
    if (this.open.count === 0) this.#batches.pop()
    else batch.span = spanOf(batch)
    this.open.finish()
    this.open = undefined
  }

  /** Whether some key may lie in the span. */
  touches(span: Span): boolean {
    return this.#filled().some((batch) => overlaps(spanOf(batch), span))
  }

  /** Looks for a key that was staged before statement `before`. */
  find(key: Uint8Array, before: number): Step {
    const span = { start: key, end: successor(key) }
    for (const batch of this.#readable(span, before)) {
      const { pending, runs } = batch.sorter
      if (pending !== undefined) {
        this.blocker = { ready: () => pending }
        return WAIT
      }
      batch.probes ??= runs.map((run) => new RunCursor(run))
      for (const [i, probe] of batch.probes.entries()) {
        if (!runs[i].mayHave(key)) continue
        const step = probe.find(key)
        if (step === END) continue
        this.blocker = probe
        if (step === WAIT) return WAIT
        this.record = probe
        this.statement = batch.statement
        return ROW
      }
    }
    return END
  }

  /** Returns the keys that were staged before statement `before`, or undefined if none lies in the span. */
  scan(span: Span, before: number, reverse: boolean): StagedScan | undefined {
    const sorters = this.#readable(span, before).map(({ sorter }) => sorter)
    return sorters.length === 0 ? undefined : new StagedScan(sorters, span, reverse)
  }

  /** Ends the last batch, and returns the runs of all. */
  async runs(): Promise<SortedRun[]> {
    this.seal()
    for (const { sorter } of this.#batches) while (sorter.pending !== undefined) await sorter.pending
    return this.#batches.flatMap(({ sorter }) => sorter.runs)
  }

  /** Drops the batches that follow the overlay's version `mark`. */
  rollback(mark: number): void {
    while (this.#batches.length > 0 && this.#batches.at(-1)!.version >= mark) {
      this.#batches.pop()!.sorter.close()
      this.open = undefined
    }
  }

  #filled(): Batch[] {
    return this.#batches.filter(({ sorter }) => sorter.count > 0)
  }

  #readable(span: Span, before: number): Batch[] {
    const batches = this.#filled().filter((batch) => batch.statement < before && overlaps(spanOf(batch), span))
    if (batches.length > 0 && batches.at(-1)!.sorter === this.open) {
      this.seal()
      this.wasRead = true
    }
    return batches
  }
}

/** Staged keys within a span, in order. */
export class StagedScan {
  readonly #sorters: readonly ExternalSorter[]
  readonly #span: Span
  readonly #reverse: boolean
  #merge: RunMerge | undefined
  #from: Uint8Array | undefined
  /** Undefined if no key lies beyond the span in the direction of the scan. */
  readonly #limit: Uint8Array | undefined

  constructor(sorters: readonly ExternalSorter[], span: Span, reverse: boolean) {
    this.#sorters = sorters
    this.#span = span
    this.#reverse = reverse
    this.#from = reverse ? span.end : span.start
    const limit = reverse ? span.start : span.end
    const isBeyond = (key: Uint8Array): boolean => limit !== undefined && compareKeys(key, limit) < 0 === reverse
    this.#limit = sorters.some((sorter) => sorter.bounds().some(isBeyond)) ? limit : undefined
  }

  /** The current key, after ROW. */
  get record(): RunCursor {
    return this.#merge!.record
  }

  current(): Step {
    if (this.#merge === undefined) {
      if (this.#sorters.some(({ pending }) => pending !== undefined)) return WAIT
      this.#merge = new RunMerge(
        this.#sorters.flatMap(({ runs }): SortedRun[] => runs),
        this.#reverse,
      )
    }
    if (this.#from !== undefined) this.#merge.seek(this.#from)
    this.#from = undefined
    const step = this.#merge.current()
    if (step !== ROW || this.#limit === undefined) return step
    const { slab, keyStart, keyEnd } = this.#merge.record
    const order = compareRanges(slab.bytes, keyStart, keyEnd, this.#limit, 0, this.#limit.length)
    return order < 0 === this.#reverse ? END : ROW
  }

  advance(): void {
    this.#merge!.advance()
  }

  seek(key: Uint8Array): void {
    const { start, end } = this.#span
    if (this.#reverse) this.#from = end !== undefined && compareKeys(key, end) > 0 ? end : key.slice()
    else this.#from = compareKeys(key, start) < 0 ? start : key.slice()
  }

  async ready(): Promise<void> {
    await (this.#merge?.ready() ?? Promise.all(this.#sorters.map(({ pending }) => pending)))
  }
}
