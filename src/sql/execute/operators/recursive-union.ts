/**
 * WITH RECURSIVE. If the recursive term has batches by itself, as a join has, the rounds exchange vectors. Otherwise they stay
 * rows, because such rounds often have only one.
 */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { type Batch, RenamedBatch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { firstRows, KeyTable } from '../vector/key-table.ts'
import { BatchReader } from '../vector/rows.ts'
import { type Vector, valueVector } from '../vector/vector.ts'
import { KeptReader, KeptRows, waitFor } from './row-store.ts'

/** The rows of the last round of a recursive query, as its recursive term sees them. */
export class WorkTable {
  readonly types: readonly Type[]
  rows: KeptRows
  /** Whether the rows are kept as vectors. */
  hasColumns = false
  /** Of columns whose rows can be put on disk. */
  readonly #kept: readonly (Type | undefined)[]

  constructor(types: readonly Type[]) {
    this.types = types
    this.#kept = types.map((t) => (isReadable(t) ? t : undefined))
    this.rows = this.empty()
  }

  empty(): KeptRows {
    return new KeptRows(this.#kept)
  }
}

export class WorkTableScan extends KeptReader {
  readonly table: WorkTable

  constructor(table: WorkTable, registers: readonly number[]) {
    super(registers)
    this.table = table
  }
  override get hasBatches(): boolean {
    return this.table.hasColumns
  }
  protected reach(_x: Execution, row: number): KeptRows | Step {
    return row < this.table.rows.count ? this.table.rows : END
  }
  describe(): NodeDescription {
    return { name: 'WorkTable Scan' }
  }
}

export interface Term {
  readonly operator: Operator
  readonly outputs: readonly number[]
}

/** WITH RECURSIVE: the first term, then the second one over the last round's rows until a round is empty. */
export class RecursiveUnion extends BatchOperator {
  readonly first: Term
  readonly second: Term
  readonly outputs: readonly number[]
  readonly all: boolean
  readonly table: WorkTable
  /** Of UNION without ALL: every row there was. */
  #seen: KeyTable | undefined
  #seenBytes = 0
  #fresh: KeptRows
  /** The term that is open. */
  #term: Term | undefined
  #ended = false
  readonly #isOrderVisible: () => boolean
  /** For the first term and the second. Null if the rounds stay rows, and undefined until that is known. */
  #readers: readonly [BatchReader, BatchReader] | null | undefined
  readonly #arena = new Arena()

  constructor(
    first: Term,
    second: Term,
    outputs: readonly number[],
    all: boolean,
    table: WorkTable,
    isOrderVisible: () => boolean,
  ) {
    super()
    this.#isOrderVisible = isOrderVisible
    this.first = first
    this.second = second
    this.outputs = outputs
    this.all = all
    this.table = table
    this.#fresh = table.empty()
  }
  produces(): readonly number[] {
    return this.outputs
  }
  override inputs(): readonly Operator[] {
    return [this.first.operator, this.second.operator]
  }
  require(): void {
    this.needed = new Set(this.outputs)
    this.first.operator.require(new Set(this.first.outputs))
    this.second.operator.require(new Set(this.second.outputs))
  }
  override get hasBatches(): boolean {
    if (this.needed.size === 0) return false
    if (this.#readers === undefined) {
      const readerOf = ({ operator, outputs }: Term) => new BatchReader(operator, new Set(outputs), () => false, this)
      this.table.hasColumns = !this.#isOrderVisible() && this.second.operator.hasBatches
      this.#readers = this.table.hasColumns ? [readerOf(this.first), readerOf(this.second)] : null
    }
    return this.#readers !== null
  }
  #sourceOf(term: Term): BatchReader | Operator {
    return this.hasBatches ? this.#readers![term === this.first ? 0 : 1] : term.operator
  }
  open(x: Execution): void {
    this.dropBatch()
    this.#ended = false
    this.#term = this.first
    this.#sourceOf(this.first).open(x)
  }
  /** Returns ROW once a term has a row or a batch. */
  #read(x: Execution): Step {
    for (;;) {
      if (this.#ended) return END
      if (this.#term === undefined) this.#sourceOf((this.#term = this.second)).open(x)
      if (this.#fresh.waiting) return waitFor(x, this.#fresh)
      const step = this.#readers ? this.#sourceOf(this.#term).nextBatch(x) : this.#term.operator.next(x)
      if (step !== END) return step
      this.#endRound(x)
      if (x.tick()) return YIELD
    }
  }
  nextBatch(x: Execution): Step {
    for (;;) {
      const step = this.#read(x)
      if (step !== ROW) return step
      const { outputs } = this.#term!
      let batch = this.#sourceOf(this.#term!).batch!
      if (!this.all) batch = this.#newRows(x, batch, outputs)
      if (batch.count === 0) continue
      this.#fresh.append(
        x,
        outputs.map((register) => batch.column(register)),
        batch.count,
        batch.arena,
      )
      this.#fresh.overflows(x)
      this.batch = new RenamedBatch(batch, outputs, this.outputs)
      return ROW
    }
  }
  override next(x: Execution): Step {
    if (this.#readers) return super.next(x)
    for (;;) {
      const step = this.#read(x)
      if (step !== ROW) return step
      const row = this.take(x, this.#term!.outputs)
      if (row === undefined || (!this.all && !this.#isNew(x, row))) continue
      this.#fresh.push(x, row)
      this.#fresh.overflows(x)
      for (let i = 0; i < row.length; i++) x.r[this.outputs[i]] = row[i]
      return ROW
    }
  }
  /** The row that a term has given; undefined leaves it out. */
  protected take(x: Execution, outputs: readonly number[]): Value[] | undefined {
    return outputs.map((r) => x.r[r])
  }
  #endRound(x: Execution): void {
    this.#sourceOf(this.#term!).close(x)
    this.#term = undefined
    this.table.rows.close(x)
    this.table.rows = this.#fresh
    this.#fresh = this.table.empty()
    this.#ended = this.table.rows.count === 0
  }
  /** Adds rows to `#seen`, and returns their numbers there. */
  #see(x: Execution, columns: readonly Vector[], count: number, arena: Arena): Int32Array {
    const seen = (this.#seen ??= KeyTable.take(columns.length))
    const numbers = seen.insert(columns, this.table.types, count, arena)
    const more = seen.size - this.#seenBytes
    this.#seenBytes += more
    x.grow(more)
    return numbers
  }
  #newRows(x: Execution, batch: Batch, outputs: readonly number[]): Batch {
    const { count, arena } = batch
    const known = this.#seen?.count ?? 0
    const numbers = this.#see(
      x,
      outputs.map((register) => batch.column(register)),
      count,
      arena,
    )
    return batch.select(firstRows(numbers, count, known, arena), this.#seen!.count - known)
  }
  #isNew(x: Execution, row: readonly Value[]): boolean {
    const known = this.#seen?.count ?? 0
    this.#see(
      x,
      row.map((value) => valueVector([value ?? null])),
      1,
      this.#arena,
    )
    this.#arena.release()
    return this.#seen!.count > known
  }
  close(x: Execution): void {
    this.dropBatch()
    if (this.#term !== undefined) this.#sourceOf(this.#term).close(x)
    this.#term = undefined
    this.#ended = true
    this.#fresh.close(x)
    this.#fresh = this.table.empty()
    this.table.rows.close(x)
    this.table.rows = this.table.empty()
    this.#seen?.release()
    this.#seen = undefined
    x.shrink(this.#seenBytes)
    this.#seenBytes = 0
  }
  describe(): NodeDescription {
    return { name: 'Recursive Union' }
  }
}
