/**
 * Grouping and aggregation right over a table's batches: the loop that reads the rows also tests them, finds their groups
 * and adds to their accumulators, without registers or an operator in between.
 *
 *   cursor ──► batch ──► loop ──────────────► groups in typed arrays ──► results
 *                          └─ a row it leaves ─► the row tier's expressions ─┘
 *
 * Above hash joins, the loop reads the joined batches (row-batch.ts) in the same way.
 *
 * When the groups fill the memory, the row tier's operator reads the remaining rows, and spills those of new groups.
 * It takes all groups over when some come gathered from other nodes.
 *
 * Not here: the loop (batch-kernel.ts), the groups (batch-groups.ts), the row tier (aggregate.ts).
 */

import { DbError, END, ROW, type Step } from '../../../base/index.ts'
import type { EntryBatch } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { Aggregation } from '../operators/aggregate.ts'
import type { BatchedScan } from '../scan/scan.ts'
import type { Form } from './batch-expression.ts'
import { layoutOf } from './batch-filter.ts'
import { BatchGroups } from './batch-groups.ts'
import { type AggregateKernel, type AggregateProgram, aggregateKernel, type Rows } from './batch-kernel.ts'
import type { RowBatch } from './row-batch.ts'

export abstract class BatchAggregation extends Operator {
  /** The same in the row tier: it has the expressions, and takes over. */
  readonly rowTier: Aggregation
  readonly program: AggregateProgram
  readonly #forms: readonly Form[]
  readonly #kernels: (AggregateKernel | undefined)[] = []
  #groups: BatchGroups | undefined
  #filled = false
  #delegated = false
  #emitted = 0
  #bytes = 0

  constructor(rowTier: Aggregation, program: AggregateProgram) {
    super()
    this.rowTier = rowTier
    this.program = program
    this.#forms = program.keys.map((key) => key.form)
  }

  /** Adds the next batch to the groups. Returns undefined if this execution has no batches. */
  protected abstract takeBatch(x: Execution, groups: BatchGroups): Step | undefined
  /** Takes a row of the batch that the loop has left. */
  protected abstract takeLeftRow(x: Execution, groups: BatchGroups, i: number): void

  produces(): readonly number[] {
    return this.rowTier.produces()
  }

  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  require(): void {
    this.rowTier.require()
  }

  open(x: Execution): void {
    this.rowTier.open(x)
    this.#delegated = !this.program.inputs.open(x)
    this.#filled = false
    this.#emitted = 0
    this.#release(x)
    if (this.#delegated) return
    const { calls } = this.rowTier.options
    const own = this.program.calls
    this.#groups = new BatchGroups(
      this.#forms,
      own.flatMap((c) => c.accumulator?.initial ?? []),
      own.map((c) => c.accumulator === undefined),
      (i) => calls[i].code.init(calls[i].site, x.types),
    )
    if (this.#forms.length === 0) this.#groups.find()
  }

  next(x: Execution): Step {
    if (!this.#filled && !this.#delegated) {
      const step = this.#fill(x)
      if (step !== END) return step
    }
    if (this.#delegated) {
      const step = this.rowTier.next(x)
      if (step !== END) return step
    }
    if (this.#groups === undefined || this.#emitted === this.#groups.count) return END
    this.#emit(x, this.#emitted++)
    return ROW
  }

  close(x: Execution): void {
    this.rowTier.close(x)
    this.#release(x)
  }

  /** END when all rows are in the groups, or when the row tier goes on. */
  #fill(x: Execution): Step {
    const groups = this.#groups!
    // What has no room is sorted on disk by the row tier; groups that come gathered stay in memory.
    let spills = this.#forms.length > 0 && this.rowTier.options.gathering === undefined
    for (;;) {
      const step = this.takeBatch(x, groups)
      if (step === END) break
      if (step === undefined) {
        this.#delegated = true
        this.#release(x)
        return END
      }
      if (step !== ROW) return step
      const { bytes } = groups
      x.grow(bytes - this.#bytes)
      this.#bytes = bytes
      if (!spills || bytes <= x.session.cachedSettings.workMemory) continue
      spills = this.rowTier.spillRest(x, (y) => this.takeRow(y, groups))
      if (!spills) continue
      groups.markFull()
      this.#delegated = true
      return END
    }
    if (this.rowTier.hasGroups) this.#handOver(x)
    else {
      this.#filled = true
      this.rowTier.input.close(x)
    }
    return END
  }

  /** Runs the loop for each stretch of rows with one layout. */
  protected takeRows(x: Execution, groups: BatchGroups, batch: EntryBatch | RowBatch): void {
    for (let at = 0; at < batch.count; ) {
      const layout = layoutOf(batch, at)
      const kernel = this.#kernel(layout)
      if (kernel !== undefined) {
        at = this.run(kernel, batch, at, batch.count, x, groups)
        if (at === batch.count || layoutOf(batch, at) !== layout) continue
      }
      this.takeLeftRow(x, groups, at++)
    }
  }

  /** A row that a function raises an error for is left to the row tier, which raises what comes first. */
  protected run(
    kernel: AggregateKernel,
    rows: Rows,
    from: number,
    to: number,
    x: Execution,
    groups: BatchGroups,
  ): number {
    groups.at = -1
    try {
      return kernel(rows, from, to, groups, x.types)
    } catch (error) {
      if (!(error instanceof DbError) || groups.at < 0) throw error
      return groups.at
    }
  }

  #kernel(layout: number): AggregateKernel | undefined {
    const { program } = this
    if (layout >= program.access.layouts.length) return undefined
    this.#kernels[layout] ??= aggregateKernel(program, layout, false).run
    return this.#kernels[layout]
  }

  /** The row in the registers, as the row tier does it. Returns false if the table is full and lacks its group. */
  protected takeRow(x: Execution, groups: BatchGroups): boolean {
    const { program } = this
    const { keys, calls } = this.rowTier.options
    for (let k = 0; k < keys.length; k++) groups.key[k] = groups.codeOf(k, keys[k].input(x))
    const group = groups.find()
    if (group < 0) return false
    let at = group * groups.stride
    for (let c = 0; c < calls.length; c++) {
      const call = calls[c]
      const { accumulator } = program.calls[c]
      const start = at
      at += accumulator?.initial.length ?? 0
      if (call.filter !== undefined && call.filter(x) !== true) continue
      const args: Value[] = call.args.map((a) => a(x))
      if (call.strict && args.includes(null)) continue
      if (accumulator !== undefined) accumulator.take(groups.acc, start, groups.wide, args[0])
      else {
        const objects = groups.objects[c]!
        objects[group] = call.code.step(objects[group], ...args)
      }
    }
    return true
  }

  /** The states of a group as the row tier keeps them. */
  #states(x: Execution, group: number): any[] {
    const groups = this.#groups!
    let at = group * groups.stride
    return this.rowTier.options.calls.map(({ code, site }, c) => {
      const { accumulator } = this.program.calls[c]
      if (accumulator === undefined) return groups.objects[c]![group]
      const state = code.init(site, x.types)
      accumulator.save(groups.acc, at, groups.wide, state)
      at += accumulator.initial.length
      return state
    })
  }

  #emit(x: Execution, group: number): void {
    const { keys, calls } = this.rowTier.options
    for (let k = 0; k < keys.length; k++) x.r[keys[k].output] = this.#groups!.valueOf(k, group)
    const states = this.#states(x, group)
    for (let c = 0; c < calls.length; c++) x.r[calls[c].output] = calls[c].code.finish(states[c], x.types)
  }

  #handOver(x: Execution): void {
    const groups = this.#groups!
    for (let group = 0; group < groups.count; group++) {
      const keys = this.#forms.map((_, k) => groups.valueOf(k, group))
      this.rowTier.adopt(x, keys, this.#states(x, group))
    }
    this.#delegated = true
    this.#release(x)
  }

  #release(x: Execution): void {
    x.shrink(this.#bytes)
    this.#bytes = 0
    this.#groups = undefined
  }
}

export class ScanAggregation extends BatchAggregation {
  readonly scan = this.rowTier.input as BatchedScan

  protected takeBatch(x: Execution, groups: BatchGroups): Step {
    const step = this.scan.fill(x)
    if (step !== ROW) return step
    const { batch } = this.scan
    this.takeRows(x, groups, batch)
    this.scan.resume(batch.count)
    return ROW
  }

  protected takeLeftRow(x: Execution, groups: BatchGroups, i: number): void {
    this.scan.load(x, i)
    if (this.scan.gathered === undefined) this.#takeFiltered(x, groups)
    else this.rowTier.takeGathered(x, this.scan.gathered)
  }

  #takeFiltered(x: Execution, groups: BatchGroups): void {
    const { filter } = this.scan.options
    if (filter === undefined || filter(x) === true) this.takeRow(x, groups)
  }

  describe(): NodeDescription {
    const groups = this.rowTier.describe().details ?? []
    const rows = this.scan.describe()
    return { ...rows, name: 'Batch Aggregate', details: [...groups, ...(rows.details ?? [])], properties: {} }
  }
}

export class JoinAggregation extends BatchAggregation {
  readonly #source = this.rowTier.input.batches!

  override inputs(): readonly Operator[] {
    return [this.rowTier.input]
  }

  protected takeBatch(x: Execution, groups: BatchGroups): Step | undefined {
    const started = this.#source.start(x)
    if (started !== ROW) return started === END ? undefined : started
    const step = this.#source.next(x)
    if (step === ROW) this.takeRows(x, groups, this.#source.batch)
    return step
  }

  protected takeLeftRow(x: Execution, groups: BatchGroups, i: number): void {
    this.#source.batch.load(x, i)
    this.takeRow(x, groups)
  }

  describe(): NodeDescription {
    return { ...this.rowTier.describe(), name: 'Batch Aggregate' }
  }
}
