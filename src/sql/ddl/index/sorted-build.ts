/** Fills a new index from an external sort of its entries, which also finds the duplicates of a unique one. */

import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { type ByteWriter, copyOf } from '../../../encoding/index.ts'
import {
  compareAt,
  type EntryBatch,
  ExternalSorter,
  type RunCursor,
  RunMerge,
  type Slab,
} from '../../../storage/index.ts'
import { requireKeyLength } from '../../../transaction/index.ts'
import { awaited } from '../../execute/awaited.ts'
import type { Execution } from '../../execute/execution.ts'
import type { TermWriter } from '../../execute/modify/index-writer.ts'
import type { CompiledIndex, RowWriter } from '../../execute/modify/row-writer.ts'
import type { Progress } from '../../execute/progress.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { DdlContext } from '../../session/contexts.ts'
import { UuidType } from '../../types/string/bytea.ts'
import { TextType } from '../../types/string/text.ts'
import type { Type, Value } from '../../types/type.ts'
import { ValueSlice } from '../../types/value-slice.ts'
import { PostingLists } from './posting-lists.ts'

type Steps<T = void> = Generator<Step, T, void>

/** An index without expressions or a predicate, and the table that it is built from. */
interface PlainSource {
  readonly x: Execution
  readonly access: TableAccess
  readonly writer: RowWriter
  readonly index: CompiledIndex
  /** Undefined for a B-tree. */
  readonly terms: TermWriter | undefined
}

export class SortedBuild {
  readonly #session: DdlContext
  readonly #sorter: ExternalSorter
  readonly #postings = new PostingLists()
  #terms: TermWriter | undefined
  #hasUniqueKeys = false
  #isAdopted = false

  constructor(session: DdlContext) {
    this.#session = session
    this.#sorter = new ExternalSorter(session.transaction().store)
    // A command that is cancelled while it waits is not resumed.
    session.block.open().onEnd(() => this.close())
  }

  /** @param unique the length of the key's prefix that no other entry may have, or 0 */
  add(key: ByteWriter, value: Slab, valueStart: number, valueEnd: number, unique = 0): void {
    requireKeyLength(key.length)
    if (unique > 0) this.#hasUniqueKeys = true
    this.#sorter.addWords(key.slab, key.length, value, valueStart, valueEnd, unique)
  }

  /** Adds the entries of a batch of rows to an index on plain columns, without copying the rows' keys. */
  *addBatch(batch: EntryBatch, source: PlainSource, progress: Progress): Steps<boolean> {
    for (let from = 0; from < batch.count; ) {
      // A row may have thousands of terms.
      const to = source.terms === undefined ? batch.count : Math.min(batch.count, from + 64)
      if (source.terms === undefined) this.#addEntries(batch, source)
      else this.#addTerms(batch, from, to, source, source.terms)
      progress.done += to - from
      from = to
      const postings = this.#postings
      this.#terms = source.terms
      if (!postings.hasFewTerms || postings.bytes > this.#session.transaction().store.memory.limit / 8)
        yield* this.#drain()
      const waiting = this.catchUp()
      if (waiting !== undefined) yield* waiting
      if (this.#session.sliceSpent) yield YIELD
    }
    return true
  }

  *#drain(): Steps {
    let key: ByteWriter
    let prefixLength = 0
    const beginTerm = (term: string): void => {
      key = this.#terms!.prefixOf(term)
      prefixLength = key.length
    }
    const add = (slab: Slab, start: number, end: number): void => {
      key.length = prefixLength
      key.words(slab, start, end)
      this.add(key, slab, start, end)
    }
    for (const _ of this.#postings.drain(beginTerm, add)) {
      const waiting = this.catchUp()
      if (waiting !== undefined) yield* waiting
      if (this.#session.sliceSpent) yield YIELD
    }
  }

  #addTerms(batch: EntryBatch, from: number, to: number, { x, access, index }: PlainSource, terms: TermWriter): void {
    const { slabs, keyStart, keyEnd, valueStart } = batch
    const { columns } = index.access.info
    const values: Value[] = new Array(access.types.length).fill(null)
    let i = from
    let slab = slabs[0]
    const addTerm = (term: Value): void => {
      if (typeof term === 'string') return this.#postings.add(term)
      const key = terms.prefixOf(term)
      key.words(slab, keyStart[i] + 4, keyEnd[i])
      this.add(key, slab, keyStart[i] + 4, keyEnd[i])
    }
    for (; i < to; i++) {
      slab = slabs[batch.slab[i]]
      for (const { column } of columns) values[column - 1] = access.read(column, slab.bytes, slab.view, valueStart[i])
      this.#postings.beginRow(slab, keyStart[i] + 4, keyEnd[i])
      terms.forEachTerm(x, values, addTerm)
    }
  }

  #addEntries(batch: EntryBatch, { x, access, writer, index }: PlainSource): void {
    const { slabs, keyStart, keyEnd, valueStart } = batch
    const { info, codec } = index.access
    const { current, positions } = access
    const columns = [...info.columns.map(({ column }) => column), ...info.include]
    const isPassedOn = (column: number): boolean =>
      takesSlices(access.types[column - 1]) &&
      info.columns.every((one, at) => one.column !== column || takesSlices(codec.columns[at].type))
    const slices = columns.map((column) => (isPassedOn(column) ? new ValueSlice() : undefined))
    const values: Value[] = new Array(access.types.length).fill(null)
    for (let i = 0; i < batch.count; i++) {
      const slab = slabs[batch.slab[i]]
      const { bytes, view } = slab
      const start = valueStart[i]
      for (let at = 0; at < columns.length; at++) {
        const column = columns[at]
        const slice = slices[at]
        if (slice === undefined || view.getUint16(start) !== current.id)
          values[column - 1] = access.read(column, bytes, view, start)
        else {
          slice.bytes = bytes
          values[column - 1] = current.locate(positions[column - 1], view, start, slice) ? slice : null
        }
      }
      const unique = writer.writeEntryKey(x, index, values, bytes, keyStart[i], keyEnd[i])
      if (info.include.length === 0) this.add(writer.entryKey, slab, keyStart[i] + 4, keyEnd[i], unique)
      else {
        const value = writer.entryValue(x, index, values, bytes, keyStart[i], keyEnd[i])
        this.add(writer.entryKey, value.slab, 0, value.length, unique)
      }
    }
  }

  /** Returns the steps to take before more entries are added, if there are any. */
  catchUp(): Steps | undefined {
    const { backlog } = this.#sorter
    return backlog && awaited(this.#session, backlog)
  }

  /** Gives the entries to the transaction. If there is a duplicate, it returns its value instead. */
  *write(progress: Progress): Steps<Uint8Array | undefined> {
    const sorter = this.#sorter
    const tx = this.#session.transaction()
    yield* this.#drain()
    progress.enter('building index: sorting live tuples', sorter.count)
    sorter.finish()
    while (sorter.pending !== undefined) yield* awaited(this.#session, sorter.pending)
    progress.enter('building index: loading tuples in tree', sorter.count)
    const duplicate = this.#hasUniqueKeys ? yield* this.#merge(progress, differsFromLast()) : undefined
    if (duplicate !== undefined) return copyOf(duplicate.slab.bytes, duplicate.keyEnd, duplicate.valueEnd)
    const isLarge = sorter.bytes > tx.store.largeBytes
    const first = yield* this.#merge(progress, ({ slab, keyStart, keyEnd, valueEnd }) => {
      tx.put(copyOf(slab.bytes, keyStart, keyEnd), slab.bytes, keyEnd, valueEnd)
      return !isLarge
    })
    if (first !== undefined) tx.overlay.adopt(sorter, tx.statement)
    this.#isAdopted = first !== undefined
    return undefined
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
    if (!this.#isAdopted) this.#sorter.close()
  }
}

/** Whether a `ValueSlice` of a stored value can stand for it. A collation or a subtype has keys of its own. */
function takesSlices({ encode, encodeKey }: Type): boolean {
  return [TextType.prototype, UuidType.prototype].some((type) => encode === type.encode && encodeKey === type.encodeKey)
}

/** Returns a test of whether an entry's unique prefix differs from that of the entry before it. */
function differsFromLast(): (record: RunCursor) => boolean {
  let last: Slab | undefined
  let lastStart = 0
  let lastTag = 0
  return ({ slab, keyStart, tag }) => {
    const differs =
      tag === 0 || tag !== lastTag || compareAt(slab.view, keyStart, tag, last!.view, lastStart, tag) !== 0
    last = slab
    lastStart = keyStart
    lastTag = tag
    return differs
  }
}
