/** Batches of vectors for index builds, table rewrites and CREATE TABLE AS, which have no plan that reads or writes them. */
import { knobs, ROW, type Step, type Steps, YIELD } from '../../base/index.ts'
import type { ColumnsRead, EngineCursor, EntryBatch } from '../../storage/index.ts'
import { batchCapacity } from '../../transaction/index.ts'
import { awaited, nextBatch } from '../execute/awaited.ts'
import type { Execution, NodeDescription, Operator } from '../execute/execution.ts'
import type { LargeValueReader } from '../execute/large-values.ts'
import { boxing } from '../execute/modify/batch-entries.ts'
import { nextWriteBatch } from '../execute/modify/batch-input.ts'
import { unlessFailing } from '../execute/modify/batch-rows.ts'
import { batchInsertion } from '../execute/modify/batch-writer.ts'
import type { RowWriter } from '../execute/modify/row-writer.ts'
import { OneInput } from '../execute/operators/one-input.ts'
import { AssemblingCursor, anyOutOfLine } from '../execute/scan/assembling-cursor.ts'
import type { TableAccess } from '../execute/tables.ts'
import { Arena, ascending } from '../execute/vector/arena.ts'
import type { Batch } from '../execute/vector/batch.ts'
import { StoredBatch } from '../execute/vector/stored-batch.ts'
import type { DdlContext } from './context.ts'
import type { RowSink } from './view-difference.ts'

/** A scan of a table's stored rows. */
export interface StoredScan {
  readonly access: TableAccess
  readonly cursor: EngineCursor
  /** Must read as the cursor does. */
  readonly largeValues: LargeValueReader
  /** The attribute numbers that are read, if not all. */
  readonly only?: readonly number[] | undefined
}

/** Visits a cursor's batches, with their large values inside, until `visit` returns false. Closes the cursor. */
export function* forEachBatch(
  session: DdlContext,
  { access, cursor, largeValues, only }: StoredScan,
  visit: (batch: EntryBatch) => Steps<boolean>,
): Steps {
  const columns: ColumnsRead | undefined =
    only && access.positionsOf.map((positions) => only.map((n) => positions[n - 1]).filter((at) => at >= 0))
  try {
    while (yield* nextBatch(session, cursor, batchCapacity, true, columns)) {
      if (!(cursor instanceof AssemblingCursor) && anyOutOfLine(cursor.batch))
        cursor = new AssemblingCursor(cursor, largeValues, session)
      else if (!(yield* visit(cursor.batch))) return
    }
  } finally {
    cursor.close()
  }
}

/** As `forEachBatch`, with the columns in a writer's registers. Row i of `rows` is entry `first` + i. */
export function* forEachVectors(
  session: DdlContext,
  x: Execution,
  { options: { registers, batchRows } }: RowWriter,
  scan: StoredScan,
  visit: (rows: Batch, entries: EntryBatch, first: number) => Steps | undefined,
): Steps {
  const { access } = scan
  const arena = new Arena()
  const columns = new Map(access.descriptor.columns.map(({ number }) => [registers[number - 1], number]))
  const table = {
    access,
    isInKeyOrder: true,
    outer: x.r,
    columnOf: (register: number) => columns.get(register),
    pseudoValue: () => null,
  }
  yield* forEachBatch(session, scan, function* (entries) {
    const source = { ...table, entries }
    for (let first = 0; first < entries.count;) {
      const count = Math.min(Math.max(x.pace, batchRows), entries.count - first)
      const steps = visit(new StoredBatch(source, ascending.subarray(first), count, arena, true), entries, first)
      if (steps !== undefined) yield* steps
      arena.release()
      first += count
      if (x.spent || session.sliceSpent) yield YIELD
    }
    return true
  })
}

/**
 * Returns a function that inserts batches into a storage that the transaction has made, or undefined if the writer takes none.
 * @param sink inserts the rows that the batch writer declines
 */
export function batchSink(
  session: DdlContext,
  x: Execution,
  writer: RowWriter,
  sink: RowSink,
): ((rows: Batch) => Steps) | undefined {
  const prepare = batchInsertion(x, writer, { mayAppend: true })
  const columns = writer.options.access.descriptor.columns.flatMap((c) => (c.dropped ? [] : c.number))
  if (prepare === undefined) return undefined
  // A row may have thousands of entries in an unordered index.
  const stride = writer.options.unordered.length > 0 ? 1 : 32
  return function* (rows) {
    const write = unlessFailing(() => prepare(rows))
    for (let row = 0; row < rows.count; row++) {
      if (row % stride === stride - 1 && session.sliceSpent) yield YIELD
      if (write?.write(row) !== undefined) continue
      const steps = sink(boxing(writer, rows, columns)(row))
      if (steps !== undefined) yield* steps
    }
    const { backlog } = x.tx.overlay
    if (backlog !== undefined) yield* awaited(session, backlog)
  }
}

/** Steps a query by batches where its driver calls `next`. If the query moves to a worker thread, `batch` stays undefined. */
export class BatchSteps extends OneInput {
  readonly #rows: number

  /** @param pace of the query's plan */
  constructor(query: Operator, pace: number) {
    super(query)
    this.#rows = Math.min(knobs.minWriteBatchRows, pace)
  }
  next(x: Execution): Step {
    const step = nextWriteBatch(x, this.input, this.#rows)
    this.batch = step === ROW ? this.input.batch : undefined
    return step
  }
  describe(): NodeDescription {
    return this.input.describe()
  }
}
