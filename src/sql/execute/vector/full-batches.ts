/** Joins short batches into full ones, for a consumer that pays a round trip for each batch. */
import { END, knobs, ROW, type Step } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { Arena } from './arena.ts'
import { BareBatch, type Batch } from './batch.ts'
import { RowStore, storedRange } from './column-store.ts'
import type { BatchSource } from './rows.ts'

export class FullBatches implements BatchSource {
  batch: Batch | undefined = undefined
  readonly #input: BatchSource
  readonly #registers: readonly number[]
  readonly #arena = new Arena()
  /** Limit: one batch, of about `prefetchWindowBytes`. */
  #kept: RowStore | undefined
  /** The rows of the input's last batch that did not fit. */
  #rest: Batch | undefined
  /** The execution's counters when the first kept row was requested. */
  #before: { readonly tableCalls: number; readonly epoch: number } | undefined
  #ended = false

  constructor(input: BatchSource, registers: readonly number[]) {
    this.#input = input
    this.#registers = registers
  }

  nextBatch(x: Execution): Step {
    if (this.batch !== undefined) this.#arena.advance()
    this.batch = undefined
    try {
      const step = this.#fill(x)
      if (step !== ROW) return step
    } catch (error) {
      if (this.#kept === undefined) throw error
      this.#arena.defer(error)
    }
    const kept = this.#kept
    this.#kept = this.#before = undefined
    if (kept === undefined) return this.batch === undefined ? END : ROW
    const rows = storedRange(kept, 0, kept.count, this.#arena, x.r)
    const vectors = this.#registers.map((register) => rows.column(register))
    this.batch = new BareBatch(kept.count, this.#arena, x.r, this.#registers, vectors)
    return ROW
  }

  /** Returns ROW when enough rows are kept, a batch passes through, or the input has ended. */
  #fill(x: Execution): Step {
    const { tableCalls, epoch } = (this.#before ??= { tableCalls: x.tableCalls, epoch: x.session.epoch.value })
    const full = Math.min(knobs.prefetchWindowRows, batchCapacity)
    while (!this.#ended) {
      const step = this.#rest === undefined ? this.#input.nextBatch(x) : ROW
      this.#ended = step === END
      if (step !== ROW) return this.#ended ? ROW : step
      const batch = this.#rest ?? this.#input.batch!
      this.#rest = undefined
      // The input's side effects must not come before the writes that they could see.
      const isOrdered = x.tableCalls !== tableCalls || !x.readsAhead || x.session.epoch.value !== epoch
      if (this.#kept === undefined && (isOrdered || batch.count >= full || !x.tx.isRemote('lock'))) {
        this.batch = batch
        break
      }
      const kept = (this.#kept ??= new RowStore(this.#registers))
      const count = Math.min(batch.count, full - kept.count)
      kept.append(batch.slice(0, count))
      if (count < batch.count) this.#rest = batch.slice(count, batch.count)
      if (isOrdered || kept.count === full || kept.size >= knobs.prefetchWindowBytes) break
    }
    return ROW
  }
}
