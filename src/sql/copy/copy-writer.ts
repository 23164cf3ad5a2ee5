/**
 * Writes the rows of COPY FROM (copy-in.ts). They are queued, and go to the batch writer together. The row writer gets those that it
 * declines, and those of BEFORE triggers.
 */
import { DbError, knobs, ROW, type Step, thread, WAIT, YIELD } from '../../base/index.ts'
import { ValueSlice } from '../../encoding/index.ts'
import { batchCapacity } from '../../transaction/index.ts'
import { checkParentsLater, referencingColumns } from '../execute/constraints/foreign-keys.ts'
import type { TableTriggers } from '../execute/constraints/triggers.ts'
import { Account, type Execution } from '../execute/execution.ts'
import { needsOf } from '../execute/modify/batch-input.ts'
import { BatchLocks, takesBatches } from '../execute/modify/batch-locks.ts'
import { unlessFailing } from '../execute/modify/batch-rows.ts'
import { type BatchWrite, batchInsertion } from '../execute/modify/batch-writer.ts'
import { isBacklogged } from '../execute/modify/row-locks.ts'
import type { RowWriter, Writing } from '../execute/modify/row-writer.ts'
import { forEachPrefetched } from '../execute/prefetch.ts'
import type { Progress } from '../execute/progress.ts'
import { isDry, type SequenceValue } from '../execute/speculation.ts'
import { Arena } from '../execute/vector/arena.ts'
import { BareBatch, type Batch } from '../execute/vector/batch.ts'
import { newValues, valueVector } from '../execute/vector/vector.ts'
import { decodeUtf8 } from '../types/string/code-points.ts'
import type { Value } from '../types/type.ts'
import { valueBytes } from '../types/value-bytes.ts'

/** A converted row. It is complete (`RowWriter.complete`), unless its table has a BEFORE trigger. */
export interface CopiedRow {
  readonly values: Value[]
  readonly writer: RowWriter
  readonly line: number
  /** For BEFORE triggers: the record's text for errors, and what currval() shows to them. */
  readonly record: string
  readonly sequences: readonly SequenceValue[] | undefined
}

/** Sets the context of a record's error. */
export type Locate = (error: DbError, place: string, line: number) => DbError

/** Makes strings of a row's slices, and returns whether it had any. */
export function decodeSlices(values: Value[]): boolean {
  let found = false
  for (const [i, value] of values.entries()) {
    if (!(value instanceof ValueSlice)) continue
    values[i] = decodeUtf8(value.bytes, value.start, value.end)
    found = true
  }
  return found
}

export function hasBeforeTriggers({ options }: RowWriter): boolean {
  return options.triggers?.has('before', 'insert') === true
}

export class CopyWriter {
  /** Rows above the table's committed ones need neither locks nor lookups. */
  readonly appends: boolean
  readonly #x: Execution
  /** Of the table that was named. */
  readonly #writer: RowWriter
  readonly #triggers: TableTriggers | undefined
  readonly #progress: Progress
  readonly #locate: Locate
  readonly #prepare: ((rows: Batch) => BatchWrite) | undefined
  readonly #arena = new Arena()
  /** One record may exceed the statement's limit. */
  readonly #memory: Account
  #queue: CopiedRow[] = []
  #queuedBytes = 0
  #chargedBytes = 0

  /** @param callsRoutines a default or a constraint calls a volatile function, which may read the rows before its own */
  constructor(x: Execution, writer: RowWriter, progress: Progress, locate: Locate, callsRoutines: boolean) {
    const { access, triggers } = writer.options
    const isPartitioned = access.descriptor.partitioning !== undefined
    this.#x = x
    this.#writer = writer
    this.#triggers = triggers
    this.#progress = progress
    this.#locate = locate
    this.#memory = Account.unlimited(x.session)
    this.appends = writer.appendable && triggers === undefined && !isPartitioned
    if (!isPartitioned && !callsRoutines && !hasBeforeTriggers(writer) && takesBatches(x, writer) && !thread.isWorker)
      this.#prepare = batchInsertion(x, writer, { mayAppend: this.appends, isComplete: true })
    writer.onRepeatedRow = (y, { values, line }) => locate(writer.duplicate(y, values, access.primary), '', line)
  }

  /**
   * Whether rows wait for more rows, even when the client's input is used up. A writer without locks gets no dry runs, because
   * its writes lie outside the transaction's store and would not be undone.
   */
  get fillsWindows(): boolean {
    return this.#writer.locks && this.#x.tx.isRemote('lock')
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0
  }

  *begin(): Writing {
    if (this.#triggers !== undefined) yield* this.#triggers.begin(this.#x, 'insert')
    yield* this.catchUp()
  }

  /** Claims the table's tail, and waits for the sorters of staged rows. */
  *catchUp(): Writing {
    while (this.appends && this.#writer.claimTail(this.#x) === WAIT) yield WAIT
    while (isBacklogged(this.#x)) yield WAIT
  }

  /** Returns steps that must run before the next row is converted. */
  add(row: CopiedRow): Writing | undefined {
    const x = this.#x
    const { values } = row
    const isBatched = this.#prepare !== undefined
    if (!hasBeforeTriggers(row.writer)) this.#progress.done++
    if (!isBatched && this.#append(row)) return x.tx.overlay.backlog && this.catchUp()
    // A default that reads tables must see the rows before its own.
    const mayWait = isBatched || (this.fillsWindows && x.tableCalls === 0)
    if (!mayWait && this.isEmpty) return this.#write(row)
    for (let i = 0; i < values.length; i++) this.#queuedBytes += bytesOf(values[i])
    const isFull = this.#queue.push(row) >= Math.min(batchCapacity, knobs.prefetchWindowRows)
    return isFull || this.#queuedBytes > knobs.prefetchWindowBytes || !mayWait ? this.flush() : undefined
  }

  /** Call when no further row can be added for now. */
  charge(): void {
    this.#memory.grow(this.#queuedBytes - this.#chargedBytes)
    this.#chargedBytes = this.#queuedBytes
  }

  *flush(): Writing {
    const rows = this.#queue
    this.charge()
    this.#queue = []
    if (this.#prepare === undefined) yield* forEachPrefetched(this.#x, rows, (row) => this.#write(row))
    else yield* this.#writeBatch(rows)
    this.close()
  }

  close(): void {
    this.#memory.shrink(this.#chargedBytes)
    this.#queuedBytes = this.#chargedBytes = 0
    this.#arena.release()
  }

  *#writeBatch(rows: readonly CopiedRow[]): Writing {
    const x = this.#x
    const batch =
      rows.length < knobs.minCopyBatchRows ? undefined : unlessFailing(() => this.#prepare!(this.#columnsOf(rows)))
    const { access } = this.#writer.options
    const locks = x.tx.isRemote() ? new BatchLocks(x, (_, i) => this.#write(rows[i])) : undefined
    locks?.start(rows.length, batch && (() => needsOf(batch, rows.length)))
    try {
      for (let i = 0; i < rows.length; i++) {
        const row = rows[i]
        for (let step: Step; locks !== undefined && (step = locks.before(x, i)) !== ROW;) yield step
        if (x.tick()) yield YIELD
        const { blocker } = x.tx
        if (batch?.write(i, row.line) !== undefined) {
          if (this.#triggers !== undefined) yield* this.#written(row.writer, row.values)
          else checkParentsLater(x, access, row.values, undefined)
        } else if (!this.#append(row)) {
          if (locks !== undefined && x.tx.blocker === blocker) yield* locks.beforeDeclined(x, i)
          yield* this.#write(row)
        }
      }
    } finally {
      locks?.finish()
    }
    yield* this.catchUp()
  }

  #columnsOf(rows: readonly CopiedRow[]): Batch {
    const { registers } = this.#writer.options
    const vectors = registers.map((_, column) => {
      const values = newValues(rows.length)
      for (let i = 0; i < rows.length; i++) values[i] = rows[i].values[column]
      const vector = valueVector(values)
      vector.unbox(this.#arena)
      return vector
    })
    return new BareBatch(rows.length, this.#arena, this.#x.r, registers, vectors)
  }

  #append({ writer, values, line }: CopiedRow): boolean {
    const isAppended = this.appends && writer.append(this.#x, values, writer.keyView(this.#x, values), line)
    if (isAppended) checkParentsLater(this.#x, writer.options.access, values, undefined)
    return isAppended
  }

  *#write({ writer, line, record, sequences, values: given }: CopiedRow): Writing {
    const x = this.#x
    let values: Value[] | undefined = given
    decodeSlices(values)
    for (const [sequence, value] of sequences ?? []) x.session.currvals.note(sequence, value)
    if (hasBeforeTriggers(writer)) {
      values = yield* writer.options.triggers!.row(x, 'before', 'insert', undefined, values)
      if (values === undefined) return
      if (!isDry(x)) this.#progress.done++
      try {
        yield* writer.completing(x, values)
      } catch (error) {
        throw error instanceof DbError ? this.#locate(error, record, line) : error
      }
    }
    const key = writer.keyOf(x, values)
    try {
      yield* writer.insert(x, values, key)
    } catch (error) {
      throw error instanceof DbError ? this.#locate(error, '', line) : error
    }
    yield* this.#written(writer, values)
  }

  *#written(writer: RowWriter, values: readonly Value[]): Writing {
    const x = this.#x
    checkParentsLater(x, writer.options.access, values, undefined)
    if (this.#triggers?.keeps) yield* this.#triggers.keep(x, 'insert', undefined, values)
    if (writer.options.triggers !== undefined) yield* writer.options.triggers.after(x, 'insert', undefined, values)
  }
}

function bytesOf(value: Value): number {
  return typeof value === 'number' ? 8 : value instanceof ValueSlice ? value.end - value.start : valueBytes(value)
}

/** The attribute numbers whose values something reads between a record and its tuple. Undefined if that may be any. */
export function readColumns({ options }: RowWriter): Set<number> | undefined {
  const { access, registers, generated, checks, indexes, unordered, exclusions, belongs, triggers } = options
  const indexed = [...indexes, ...unordered.map(({ index }) => index), ...exclusions].flatMap(({ inputs }) => inputs)
  const computed = [...generated, ...checks].flatMap(({ expression }) => [...expression.uses])
  const read = [...access.keyColumns, ...indexed, ...referencingColumns(access.descriptor)]
  const all = [...read, ...computed.map((register) => registers.indexOf(register) + 1)]
  return (belongs ?? triggers ?? access.descriptor.partitioning) !== undefined || all.some((n) => n <= 0)
    ? undefined
    : new Set(all)
}
