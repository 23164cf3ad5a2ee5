/** Reads the input of a writing statement in batches, and gives the batch writer (batch-writer.ts) one row after the other. */
import { ROW, type Step } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import type { Execution, Operator } from '../execution.ts'
import { BatchedScan } from '../scan/batched-scan.ts'
import type { Batch } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import { BatchReader, type BatchSource } from '../vector/rows.ts'
import { entryPosition } from '../vector/stored-batch.ts'
import { type KeyNeed, prepareBatch } from './batch-locks.ts'
import { unlessFailing } from './batch-rows.ts'
import type { BatchWrite, RowKeys } from './batch-writer.ts'
import type { Writing } from './row-writer.ts'

/** Prepares the writing of one of the input's batches. It has no effects, and throws the error of any row. */
export type BatchPlan = (batch: Batch) => BatchWrite

/** Returns a write that first puts some columns of its input row into their registers. */
export function loading(
  x: Execution,
  batch: Batch,
  registers: readonly number[],
  { write, needs }: BatchWrite,
): BatchWrite {
  const loader = new RowLoader(batch, registers)
  const loadAndWrite: BatchWrite['write'] = (row) => {
    loader.load(x, row)
    return write(row)
  }
  return { write: loadAndWrite, needs }
}

/** Returns the keys of a batch's rows. A scan's are copied from its entries, one at a time. */
export function rowKeys(input: Operator, batch: Batch, register: number): RowKeys {
  if (!(input instanceof BatchedScan) || input.keyRegister() !== register) {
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
  readonly #input: BatchReader
  readonly #registers: readonly number[]
  readonly #plan: BatchPlan
  readonly #batchRows: number
  #batch: Batch | undefined
  #write: BatchWrite | undefined
  #loader: RowLoader | undefined
  /** Set while `prepareBatch` waits. */
  #preparing: Writing | undefined
  #row = 0

  /**
   * @param input is open. If it has no batches, its rows are collected
   * @param uses the registers that the writers read
   */
  constructor(input: Operator, uses: ReadonlySet<number>, plan: BatchPlan, batchRows: number) {
    this.#input = new BatchReader(input, uses, () => false)
    this.#registers = [...uses.intersection(input.produced())]
    this.#plan = plan
    this.#batchRows = batchRows
  }

  /** Moves to the next row. */
  next(x: Execution): Step {
    if (this.#preparing !== undefined) return this.#prepare()
    if (this.#batch !== undefined && ++this.#row < this.#batch.count) return ROW
    this.#batch = this.#write = this.#loader = undefined
    const step = nextWriteBatch(x, this.#input, this.#batchRows)
    if (step !== ROW) return step
    this.#batch = this.#input.batch
    this.#row = 0
    this.#write = unlessFailing(() => this.#plan(this.#batch!))
    if (this.#write === undefined) return ROW
    this.#preparing = prepareBatch(x, () => needsOf(this.#write!, this.#batch!.count))
    return this.#prepare()
  }

  #prepare(): Step {
    const result = this.#preparing!.next()
    if (!result.done) return result.value
    this.#preparing = undefined
    return ROW
  }

  /** Writes the row, or else puts it into the registers and returns undefined. */
  write(x: Execution): Writing<boolean> | undefined {
    const writing = this.#write?.write(this.#row)
    if (writing === undefined) (this.#loader ??= new RowLoader(this.#batch!, this.#registers)).load(x, this.#row)
    return writing
  }
}
