/** Reads the input of a writing statement in batches, and gives the batch writer (batch-writer.ts) one row after the other. */
import { knobs, ROW, type Step } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import type { Execution, Operator } from '../execution.ts'
import { BatchedScan } from '../scan/batched-scan.ts'
import type { Batch } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { FullBatches } from '../vector/full-batches.ts'
import { BatchReader, type BatchSource } from '../vector/rows.ts'
import { entryPosition } from '../vector/stored-batch.ts'
import { BatchLocks, type KeyNeed } from './batch-locks.ts'
import { unlessFailing } from './batch-rows.ts'
import type { BatchWrite, RowKeys } from './batch-writer.ts'
import type { Modify, ModifyOptions } from './modify.ts'
import type { RowWriter, Writing } from './row-writer.ts'

/** Prepares the writing of one of the input's batches. It has no effects, and throws the error of any row. */
export type BatchPlan = (batch: Batch) => BatchWrite

/** Returns a write that first puts some columns of its input row into their registers. */
export function loading(
  x: Execution,
  batch: Batch,
  registers: readonly number[],
  { write, needs, read }: BatchWrite,
): BatchWrite {
  const loader = new RowLoader(batch, registers)
  const loadAndWrite: BatchWrite['write'] = (row) => {
    loader.load(x, row)
    return write(row)
  }
  return { write: loadAndWrite, needs, read }
}

/** Returns the keys of a batch's rows. A scan's are copied from its entries, one at a time. */
export function rowKeys(input: Operator, batch: Batch, register: number): RowKeys {
  if (!(input instanceof BatchedScan) || input.keyRegister() !== register || batch.cached(register) !== undefined) {
    const keys = batch.column(register)
    return (row) => keys.valueAt(row)
  }
  const positions = batch.column(entryPosition)
  const { slabs, slab, keyStart, keyEnd } = input.entries
  return (row) => {
    const i: number = positions.valueAt(row)
    return copyOf(slabs[slab[i]].bytes, keyStart[i], keyEnd[i])
  }
}

/**
 * Reads a batch for a writer. The execution's pace follows the cost of writing a row, and would leave batches too short to repay
 * their preparation. @param rows see `WriterOptions.batchRows`
 */
export function nextWriteBatch(x: Execution, source: BatchSource, rows: number): Step {
  const { pace } = x
  if (pace >= rows) return source.nextBatch(x)
  x.pace = rows
  try {
    return source.nextBatch(x)
  } finally {
    x.pace = pace
  }
}

/** Lists the keys of a batch's first `count` rows. */
export function* needsOf({ needs }: BatchWrite, count: number): Iterable<KeyNeed> {
  for (let row = 0; row < count; row++) yield* needs(row)
}

export class BatchInput {
  readonly #input: BatchSource
  readonly #registers: readonly number[]
  readonly #plan: BatchPlan
  readonly #batchRows: number
  #batch: Batch | undefined
  #write: BatchWrite | undefined
  #loader: RowLoader | undefined
  readonly #modify: Modify<ModifyOptions>
  /** Undefined on a standalone node. */
  readonly #locks: BatchLocks | undefined
  #row = 0
  #isPrefetching = false

  /** @param modify its input is open. If that has no batches, its rows are collected */
  constructor(x: Execution, modify: Modify<ModifyOptions>, writer: RowWriter, plan: BatchPlan) {
    const { input, options } = modify
    const { batchRows, unordered } = writer.options
    const reader = new BatchReader(input, options.uses, () => false)
    const readsTables = options.returning?.some(({ suspends }) => suspends) === true
    const expectsMore = (): boolean => readsTables || (unordered.length > 0 && x.tx.isRemote('read'))
    this.#registers = [...options.uses.intersection(input.produced())]
    this.#input = x.tx.isRemote() ? new FullBatches(reader, this.#registers) : reader
    this.#plan = plan
    this.#batchRows = batchRows
    this.#modify = modify
    if (x.tx.isRemote()) this.#locks = new BatchLocks(x, (y, row) => modify.dryRun(this.#load(y, row)), expectsMore)
  }

  /** Moves to the next row. */
  next(x: Execution): Step {
    if (!this.#isPrefetching && (this.#batch === undefined || ++this.#row === this.#batch.count)) {
      const step = this.#nextBatch(x)
      if (step !== ROW) return step
    }
    let step = this.#write?.read?.() ?? ROW
    if (step === ROW) step = this.#locks?.before(x, this.#row) ?? ROW
    this.#isPrefetching = step !== ROW
    return step
  }

  #nextBatch(x: Execution): Step {
    this.close()
    const isDivided = this.#modify.options.writer === undefined
    const isWhole = this.#batchRows >= knobs.minWriteBatchRows && (isDivided || x.tx.isRemote('lock'))
    const step = nextWriteBatch(x, this.#input, isWhole ? knobs.prefetchWindowRows : this.#batchRows)
    if (step !== ROW) return step
    const batch = (this.#batch = this.#input.batch!)
    const write = (this.#write = unlessFailing(() => this.#plan(batch)))
    this.#row = 0
    this.#locks?.start(batch.count, write && (() => needsOf(write, batch.count)))
    return ROW
  }

  /** Writes the row, or else gives it to the row writer. */
  write(x: Execution): Writing<boolean> {
    const { blocker } = x.tx
    const writing = this.#write?.write(this.#row)
    if (writing !== undefined) return writing
    const awaitsRequest = x.tx.blocker !== blocker
    return awaitsRequest || !x.tx.isRemote('lock') ? this.#modify.write(this.#load(x, this.#row)) : this.#writeRemote(x)
  }

  *#writeRemote(x: Execution): Writing<boolean> {
    yield* this.#locks!.beforeDeclined(x, this.#row)
    return yield* this.#modify.write(this.#load(x, this.#row))
  }

  #load(x: Execution, row: number): Execution {
    return (this.#loader ??= new RowLoader(this.#batch!, this.#registers)).load(x, row)
  }

  /** Ends the current batch. */
  close(): void {
    this.#locks?.finish()
    this.#batch = this.#write = this.#loader = undefined
  }
}
