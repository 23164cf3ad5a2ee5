/** The scan of a whole table. */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { EngineCursor, Span } from '../../../storage/index.ts'
import { batchCapacity, gathered } from '../../../transaction/index.ts'
import { SliceCursor } from '../distributed/slice-cursor.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { rowSpan } from '../tables.ts'
import { AssemblingCursor, anyOutOfLine } from './assembling-cursor.ts'
import { BatchedScan } from './batched-scan.ts'

/** A group that another node has aggregated: the texts of its keys, and its saved states. */
export type GatheredRow = readonly [keys: readonly (string | null)[], states: readonly unknown[]]

export class SeqScan extends BatchedScan {
  /** Takes the groups that come among the rows. Set by the aggregation that has asked for them. */
  onGathered: ((x: Execution, group: GatheredRow) => void) | undefined
  protected override readonly isInKeyOrder = true
  #cursor: EngineCursor | undefined
  #ended = false
  #isFirst = true

  open(x: Execution): void {
    this.prepare()
    const { access, remote } = this.options
    if (!this.options.mayBeUnfilled) x.session.requireFilled(access.descriptor)
    const program = remote === undefined || remote.empty ? undefined : () => remote.program(x)
    const table = rowSpan(access.descriptor)
    const open = (span: Span): EngineCursor => x.tx.cursor(span, { program })
    this.#cursor = this.options.slices === undefined ? open(table) : new SliceCursor(table, this.options.slices, open)
    this.#isFirst = true
    this.#ended = false
    this.startBatches(x)
  }

  next(x: Execution): Step {
    if (this.selects) return this.nextSelected(x)
    const filter = this.options.filter
    const suspends = this.options.filterSuspends
    for (;;) {
      if (!this.held) {
        if (this.at >= this.count) {
          const step = this.refill(x)
          if (step !== ROW) return step
          if (this.selects) return this.nextSelected(x)
        }
        this.loadToTest(x, this.at++)
      }
      if (filter === undefined) return ROW
      this.held = suspends
      const pass = filter(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  fill(x: Execution): Step {
    for (;;) {
      if (this.#ended) return END
      if (x.spent) return YIELD
      const cursor = this.#cursor!
      const step = cursor.next(this.#isFirst ? this.firstBatch : batchCapacity, true, this.columnsRead)
      if (step === WAIT) {
        x.blocker = cursor
        return WAIT
      }
      if (step === ROW && this.onGathered !== undefined && !this.#takeGathered(x, cursor)) continue
      if (
        step === ROW &&
        this.needsLargeValues &&
        !(cursor instanceof AssemblingCursor) &&
        anyOutOfLine(cursor.batch)
      ) {
        this.#cursor = this.assembling(x, cursor)
        continue
      }
      this.#isFirst = false
      this.entries = cursor.batch
      this.at = 0
      this.count = step === ROW ? this.entries.count : 0
      this.#ended = step === END
      return step
    }
  }

  /** Removes the groups from the cursor's batch, and returns whether rows are left. */
  #takeGathered(x: Execution, { batch }: EngineCursor): boolean {
    const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps, count } = batch
    if (!timestamps.subarray(0, count).includes(gathered)) return true
    this.#isFirst = false
    batch.count = 0
    for (let i = 0; i < count; i++) {
      if (timestamps[i] === gathered)
        this.onGathered!(
          x,
          JSON.parse(Buffer.from(slabs[slab[i]].bytes.subarray(valueStart[i], valueEnd[i])).toString()),
        )
      else {
        for (const array of [slab, keyStart, keyEnd, valueStart, valueEnd, timestamps]) array[batch.count] = array[i]
        batch.count++
      }
    }
    return batch.count > 0
  }

  close(): void {
    this.endBatches()
    this.#cursor?.close()
    this.#cursor = undefined
  }

  describe(): NodeDescription {
    return { name: 'Seq Scan', ...this.label, details: this.details() }
  }
}
