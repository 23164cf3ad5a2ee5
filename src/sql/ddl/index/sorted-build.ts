/** Fills a new index from an external sort of its entries, which also finds the duplicates of a unique one. */

import { END, knobs, type MemoryAccount, probe, ROW, type Steps, sameBytes, WAIT, YIELD } from '../../../base/index.ts'
import { type ByteWriter, copyOf } from '../../../encoding/index.ts'
import {
  type EntryBatch,
  ExternalSorter,
  findRepeats,
  jobBytes,
  maxKeyBytes,
  type RangeRepeats,
  type RunCursor,
  RunMerge,
  RunRanges,
  repeatsJob,
  type Slab,
} from '../../../storage/index.ts'
import { requireKeyLength } from '../../../transaction/index.ts'
import { awaited } from '../../execute/awaited.ts'
import type { Execution } from '../../execute/execution.ts'
import { BatchEntries, boxing } from '../../execute/modify/batch-entries.ts'
import { unlessFailing } from '../../execute/modify/batch-rows.ts'
import type { EntrySink, TermSink, TermWriter } from '../../execute/modify/index-writer.ts'
import type { CompiledIndex, RowWriter } from '../../execute/modify/row-writer.ts'
import type { Progress } from '../../execute/progress.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Batch } from '../../execute/vector/batch.ts'
import type { DdlContext } from '../../session/contexts.ts'
import type { Value } from '../../types/type.ts'
import { looseEntries, PostingLists } from './posting-lists.ts'

/** An index, and the table that it is built from. */
interface Source {
  readonly x: Execution
  readonly access: TableAccess
  readonly writer: RowWriter
  readonly index: CompiledIndex
}

export class SortedBuild implements EntrySink {
  /** Whether the entries are posting lists. Final after `write`. */
  hasLists = false
  readonly #session: DdlContext
  readonly #sorter: ExternalSorter
  readonly #postings = new PostingLists()
  readonly #postingMemory: MemoryAccount
  readonly #terms: TermWriter | undefined
  readonly #mayList: boolean
  #sink: TermSink | undefined
  #decoder: RowDecoder | undefined
  #hasUniqueKeys = false
  #isAdopted = false

  /** @param mayList every reader of the table knows posting lists */
  constructor(session: DdlContext, terms: TermWriter | undefined, mayList: boolean) {
    const { store } = session.transaction()
    this.#session = session
    this.#terms = terms
    this.#mayList = mayList && knobs.postingLists && terms?.listWriter !== undefined
    this.#sorter = new ExternalSorter(store)
    this.#postingMemory = store.memory.child(store.memory.limit / 8)
    // A command that is cancelled while it waits is not resumed.
    session.block.open().onEnd(() => this.close())
  }

  /** @param unique the length of the key's prefix that no other entry may have, or 0 */
  add(key: ByteWriter, value: Slab, valueStart: number, valueEnd: number, unique = 0): void {
    requireKeyLength(key.length)
    if (unique > 0) this.#hasUniqueKeys = true
    this.#sorter.addWords(key.slab, key.length, value, valueStart, valueEnd, unique)
  }

  /** Adds the terms of a batch of rows to an index on plain columns, without copying the rows' keys. */
  *addTermBatch(batch: EntryBatch, source: Source, progress: Progress): Steps<boolean> {
    for (let from = 0; from < batch.count;) {
      // A row may have thousands of terms.
      const to = Math.min(batch.count, from + 64)
      this.#addTermsOf(batch, from, to, source)
      progress.done += to - from
      from = to
      const waiting = this.catchUp()
      if (waiting !== undefined) yield* waiting
      if (this.#session.sliceSpent) yield YIELD
    }
    return true
  }

  *#drain(isLast: boolean): Steps {
    const terms = this.#terms
    if (terms === undefined) return
    if (this.#sink === undefined) {
      this.hasLists = this.#mayList && (!isLast || this.#postings.rowCount >= knobs.minListedRows)
      if (this.hasLists) probe('postingLists')
      this.#sink = this.hasLists ? terms.listWriter!(this) : looseEntries(this)
    }
    for (const _ of this.#postings.drain(terms, this.#sink)) {
      const { backlog } = this.#sorter
      if (backlog !== undefined) yield* awaited(this.#session, backlog)
      if (this.#session.sliceSpent) yield YIELD
    }
    this.#postingMemory.resize(0)
  }

  #addTermsOf(batch: EntryBatch, from: number, to: number, { x, access, index }: Source): void {
    const { slabs, keyStart, keyEnd, valueStart } = batch
    const decoder = (this.#decoder ??= RowDecoder.byPosition(access, index.inputs))
    const values: Value[] = new Array(access.types.length).fill(null)
    for (let i = from; i < to; i++) {
      const slab = slabs[batch.slab[i]]
      decoder.read(values, slab, valueStart[i])
      this.addTerms(x, values, slab, keyStart[i] + 4, keyEnd[i])
    }
  }

  /** Adds a row that satisfies the predicate. If an expression is suspended, it has added nothing. */
  addTerms(x: Execution, values: readonly Value[], slab: Slab, suffixStart: number, suffixEnd: number): void {
    const terms = this.#terms!
    const all = terms.termsOf(x, values)
    this.#postings.beginRow(slab, suffixStart, suffixEnd)
    for (let i = 0; i < all.length; i++) {
      const term = all[i]
      if (typeof term === 'string') this.#postings.add(term)
      else {
        const key = terms.prefixOf(term)
        key.words(slab, suffixStart, suffixEnd)
        this.add(key, slab, suffixStart, suffixEnd)
      }
    }
  }

  /** Adds the entries of a batch to an ordered index. Row i is stored entry `first` + i. Returns as `catchUp` does. */
  addVectors(rows: Batch, stored: EntryBatch, first: number, { x, writer, index }: Source): Steps | undefined {
    const { slabs, keyStart, keyEnd } = stored
    const entries = unlessFailing(() => new BatchEntries(x, writer, index, rows))
    const hasIncluded = index.access.info.include.length > 0
    const key = writer.entryKey
    for (let row = 0, i = first; row < rows.count; row++, i++) {
      const slab = slabs[stored.slab[i]]
      let unique = entries?.write(row, slab.bytes, keyStart[i], keyEnd[i], key)
      let values: Value[] | undefined
      // The row writer raises the row's error.
      if (unique === undefined || (unique >= 0 && key.length > maxKeyBytes)) {
        values = boxing(writer, rows, index.inputs)(row)
        unique = writer.writeEntryKey(x, index, values, slab.bytes, keyStart[i], keyEnd[i])
      }
      if (unique < 0) continue
      if (hasIncluded) {
        const value = writer.entryValue(index, values ?? entries!.included(row), slab.bytes, keyStart[i], keyEnd[i])
        this.add(key, value.slab, 0, value.length, unique)
      } else this.add(key, slab, keyStart[i] + 4, keyEnd[i], unique)
    }
    return this.catchUp()
  }

  /** Returns the steps to take before more entries are added, if there are any. */
  catchUp(): Steps | undefined {
    if (this.#terms !== undefined) {
      this.#postingMemory.resize(this.#postings.bytes)
      if (!this.#postings.hasFewTerms || this.#postingMemory.isExhausted) return this.#drain(false)
    }
    const { backlog } = this.#sorter
    return backlog && awaited(this.#session, backlog)
  }

  /** Gives the entries to the transaction. If there is a duplicate, it returns its value instead. */
  *write(progress: Progress): Steps<Uint8Array | undefined> {
    const sorter = this.#sorter
    const tx = this.#session.transaction()
    yield* this.#drain(true)
    progress.enter('building index: sorting live tuples', sorter.count)
    sorter.finish()
    while (sorter.pending !== undefined) yield* awaited(this.#session, sorter.pending)
    progress.enter('building index: loading tuples in tree', sorter.count)
    const duplicate = this.#hasUniqueKeys ? yield* this.#findDuplicate(progress) : undefined
    if (duplicate !== undefined) return duplicate
    const isLarge = sorter.bytes > tx.store.largeBytes
    const first = yield* this.#merge(progress, ({ slab, keyStart, keyEnd, valueEnd }) => {
      tx.put(copyOf(slab.bytes, keyStart, keyEnd), slab.bytes, keyEnd, valueEnd)
      return !isLarge
    })
    if (first !== undefined) tx.overlay.adopt(sorter, tx.statement)
    this.#isAdopted = first !== undefined
    return undefined
  }

  /** Workers merge the runs range by range. Returns the value of the first entry that repeats a unique prefix. */
  *#findDuplicate(progress: Progress): Steps<Uint8Array | undefined> {
    const session = this.#session
    const { io, largeBytes, memory } = session.transaction().store
    const ranges = new RunRanges(this.#sorter.runs, () => io.scheduler.pace('checking a unique index'))
    const searches: Promise<RangeRepeats>[] = []
    let previous: Uint8Array = new Uint8Array(0)
    for (;;) {
      const start = yield* awaited(session, ranges.firstKey())
      if (start !== undefined) {
        const range = yield* awaited(session, ranges.take(ranges.endAfter(start, 4 * largeBytes)))
        const isSmall = range.records.length < knobs.minWorkerSortBytes
        const bytes = jobBytes(range)
        const search = isSmall
          ? Promise.resolve(repeatsJob(range, () => {}))
          : io.tasks.cpu(findRepeats, range, [range.records.buffer])
        memory.charge(bytes)
        // The error is thrown when the range's turn comes.
        void search.catch(() => {}).then(() => memory.release(bytes))
        if (searches.push(search) < knobs.maxMergingRanges) continue
      }
      if (searches.length === 0) return undefined
      const { first, last, isRepeated, count, records } = yield* awaited(session, searches.shift()!)
      ranges.recycle(records)
      if (previous.length > 0 && sameBytes(previous, first.prefix)) return first.value
      if (isRepeated) return last.value
      previous = last.prefix
      progress.done += count
    }
  }

  /** Visits the entries in order. Returns the one for which `visit` returned false. */
  *#merge(progress: Progress, visit: (record: RunCursor) => boolean): Steps<RunCursor | undefined> {
    const merge = new RunMerge(this.#sorter.runs)
    progress.done = 0
    for (let step = merge.current(); step !== END; step = merge.current()) {
      if (step === WAIT) yield* awaited(this.#session, merge.ready())
      else if (!visit(merge.record)) return merge.record
      else merge.advance()
      if (step === ROW && ++progress.done % 1024 === 0 && this.#session.sliceSpent) yield YIELD
    }
    return undefined
  }

  close(): void {
    this.#postingMemory.close()
    if (!this.#isAdopted) this.#sorter.close()
  }
}
