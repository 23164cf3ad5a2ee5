/** The part of a sort that exceeds its memory: runs of serialized rows, merged while they are read. */
import { knobs, MemoryAccount, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { ExternalSorter, RunMerge } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { RowSerializer } from '../spill.ts'
import type { RowStore } from '../vector/column-store.ts'
import type { RowOrder } from './sort-order.ts'

export class SortRuns extends Operator {
  readonly #registers: readonly number[]
  readonly #sorter: ExternalSorter
  readonly #serializer: RowSerializer
  readonly #order: RowOrder
  readonly #out = new ByteWriter()
  /** The rows of the current run that are written. */
  #written = 0
  #merge: RunMerge | undefined
  /** The current row of each run. */
  readonly #heads: Value[][] = []

  constructor(
    { tx: { store }, session }: Execution,
    registers: readonly number[],
    serializer: RowSerializer,
    order: RowOrder,
  ) {
    super()
    this.#registers = registers
    // The rows have exceeded work_mem, so none stays in memory.
    const memory = new MemoryAccount(0)
    this.#sorter = new ExternalSorter({ io: store.io, spill: session.spill, memory }, knobs.spilledSortBufferBytes)
    this.#serializer = serializer
    this.#order = order
  }

  get bytes(): number {
    return this.#sorter.bytes
  }

  /** Writes sorted rows as a run. Returns ROW when it is done; after WAIT or YIELD, call it again. */
  write(x: Execution, rows: RowStore, order: ArrayLike<number>): Step {
    const row: Value[] = []
    for (const out = this.#out; this.#written < rows.count; this.#written++) {
      const { backlog } = this.#sorter
      if (backlog !== undefined) return wait(x, backlog)
      if (x.tick()) return YIELD
      for (let k = 0; k < rows.columns.length; k++) row[k] = rows.columns[k].valueAt(order[this.#written])
      out.reset()
      this.#serializer.write(row, out)
      this.#sorter.append(out.buffer, out.length)
    }
    this.#written = 0
    this.#sorter.endRun()
    return ROW
  }

  produces(): readonly number[] {
    return this.#registers
  }
  require(): void {}
  open(): void {}

  /** Puts the next row of the merged runs into the registers. */
  next(x: Execution): Step {
    if (x.tick()) return YIELD
    const registers = this.#registers
    const { pending, runs } = this.#sorter
    if (pending !== undefined) return wait(x, pending)
    const heads = this.#heads
    const merge = (this.#merge ??= new RunMerge(runs, false, {
      prepare: ({ slab, keyEnd, rank }) => {
        heads[rank] = this.#serializer.read(slab.bytes, slab.view, keyEnd)
      },
      compare: (a, b) => this.#order(heads[a.rank], heads[b.rank]),
    }))
    const step = merge.current()
    if (step === WAIT) x.blocker = merge
    if (step !== ROW) return step
    const row = heads[merge.record.rank]
    for (let i = 0; i < registers.length; i++) x.r[registers[i]] = row[i]
    merge.advance()
    return ROW
  }

  close(): void {
    this.#sorter.close()
  }
  describe(): NodeDescription {
    return { name: 'Sorted Runs' }
  }
}

function wait(x: Execution, work: Promise<void>): Step {
  x.blocker = { ready: () => work }
  return WAIT
}
