/**
 * Common tables that are computed once and shared by their readers, and recursion. Rows are kept as far as readers need
 * them, and forgotten when the query that names the tables ends or begins anew.
 *
 * Not here: common tables that are planned where they are used (plan/clauses/with-plan.ts).
 */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { isDry, requireRealRun } from '../speculation.ts'
import { Arena } from '../vector/arena.ts'
import { batchRows } from '../vector/rows.ts'
import { keyPart } from './distinct.ts'
import { OneInput } from './one-input.ts'
import { KeptRows } from './row-store.ts'

interface SharedState {
  readonly rows: KeptRows
  complete: boolean
}

export class SharedRows {
  readonly plan: Operator
  readonly outputs: readonly number[]
  readonly types: readonly (Type | undefined)[]
  /** A dry run may compute only the rows of a WITH that it has opened itself. */
  #resetInDryRun = false

  constructor(plan: Operator, outputs: readonly number[], types: readonly (Type | undefined)[]) {
    this.plan = plan
    this.outputs = outputs
    this.types = types
  }
  state(x: Execution): SharedState {
    let state: SharedState | undefined = x.shared.get(this)
    if (state === undefined) {
      state = { rows: new KeptRows(this.types), complete: false }
      x.shared.set(this, state)
      this.plan.open(x)
    }
    return state
  }
  /** Computes as far as row `at`: ROW, END when there is none, or the WAIT or YIELD on the way. */
  produce(x: Execution, at: number): Step {
    const state = this.state(x)
    const { rows } = state
    while (rows.count <= at) {
      if (state.complete) return END
      if (!this.#resetInDryRun) requireRealRun(x)
      if (rows.waiting) return waitFor(x, rows)
      // Only the main statement's rows count in its tag.
      const { affected } = x
      let step: Step
      try {
        step = this.plan.hasBatches ? this.plan.nextBatch(x) : this.plan.next(x)
      } finally {
        x.affected = affected
      }
      if (step === END) {
        state.complete = true
        this.plan.close(x)
        return END
      }
      if (step !== ROW) return step
      this.#keep(x, rows)
      rows.overflows(x)
    }
    return ROW
  }
  /** A plan without batches is not read ahead, because a recursion may never end. */
  #keep(x: Execution, rows: KeptRows): void {
    const batch = this.plan.hasBatches ? this.plan.batch! : undefined
    const cells = this.outputs.map((o) => (batch === undefined ? x.r[o] : batch.column(o)))
    if (batch === undefined) rows.push(x, cells)
    else rows.append(x, cells, batch.count, batch.arena)
  }
  /** Forgets the rows: the next reader computes them anew. */
  reset(x: Execution): void {
    this.#resetInDryRun = isDry(x)
    const state: SharedState | undefined = x.shared.get(this)
    if (state === undefined) return
    x.shared.delete(this)
    state.rows.close(x)
    if (!state.complete) this.plan.close(x)
  }
}

function waitFor(x: Execution, rows: KeptRows): Step {
  x.blocker = rows
  return WAIT
}

/** Row `at` of kept rows into those registers that are not -1. */
function load(x: Execution, rows: KeptRows, at: number, registers: readonly number[]): Step {
  return rows.load(x, at, registers) ? ROW : waitFor(x, rows)
}

export class CteScan extends Operator {
  readonly rowsOf: SharedRows
  readonly registers: readonly number[]
  readonly name: string
  readonly alias: string
  readonly #arena = new Arena()
  #at = 0

  constructor(rows: SharedRows, registers: readonly number[], name: string, alias: string) {
    super()
    this.rowsOf = rows
    this.registers = registers
    this.name = name
    this.alias = alias
  }
  produces(): readonly number[] {
    return this.registers.filter((r) => r >= 0)
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.rowsOf.plan]
  }
  require(): void {}
  open(): void {
    this.#at = 0
  }
  next(x: Execution): Step {
    if (x.tick()) return YIELD
    let step = this.rowsOf.produce(x, this.#at)
    if (step === ROW) step = load(x, this.rowsOf.state(x).rows, this.#at, this.registers)
    if (step === ROW) this.#at++
    return step
  }
  override get hasBatches(): boolean {
    return this.rowsOf.plan.hasBatches
  }
  override nextBatch(x: Execution): Step {
    const hasReturned = this.batch !== undefined
    this.close()
    if (hasReturned && x.spent) return YIELD
    const step = this.rowsOf.produce(x, this.#at)
    if (step !== ROW) return step
    const { rows } = this.rowsOf.state(x)
    this.batch = rows.batchAt(x, this.#at, batchRows(x, this.rowGoal, this.#at), this.registers, this.#arena)
    if (this.batch === undefined) return waitFor(x, rows)
    this.#at += this.batch.count
    return ROW
  }
  close(): void {
    this.#arena.release()
    this.batch = undefined
  }
  describe(): NodeDescription {
    return { name: 'CTE Scan', on: { kind: 'CTE', name: this.name }, alias: this.alias }
  }
}

/**
 * A query with common tables that are shared. Those that change data run to their end, whether or not the query reads all
 * of their rows: before it, so that a client has its rows when all is written; after it when it has none.
 */
export class WithTables extends OneInput {
  readonly tables: readonly SharedRows[]
  readonly writing: readonly SharedRows[]
  readonly writesLast: boolean
  /** The register by which subqueries tell that their cached results are of an earlier run. */
  readonly #runCounter: number | undefined
  #runs = 0
  #at = 0
  #opened = false
  /** The query is through, and what writes last is under way. */
  #ended = false

  constructor(
    input: Operator,
    tables: readonly SharedRows[],
    writing: readonly SharedRows[],
    writesLast: boolean,
    runCounter: number | undefined,
  ) {
    super(input)
    this.#runCounter = runCounter
    this.tables = tables
    this.writing = writing
    this.writesLast = writesLast
  }
  override open(x: Execution): void {
    for (const table of this.tables) table.reset(x)
    if (this.#runCounter !== undefined) x.r[this.#runCounter] = ++this.#runs
    this.#at = 0
    this.#opened = false
    this.#ended = false
  }
  next(x: Execution): Step {
    return this.#step(x, false)
  }
  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    const step = this.#step(x, true)
    this.batch = this.input.batch
    return step
  }
  #step(x: Execution, inBatches: boolean): Step {
    if (!this.writesLast) {
      const step = this.#write(x)
      if (step !== END) return step
    }
    if (!this.#opened) {
      this.#opened = true
      this.input.open(x)
    }
    if (!this.#ended) {
      const step = inBatches ? this.input.nextBatch(x) : this.input.next(x)
      if (step !== END || !this.writesLast) return step
      this.#ended = true
    }
    return this.#write(x)
  }
  #write(x: Execution): Step {
    for (; this.#at < this.writing.length; this.#at++) {
      const step = this.writing[this.#at].produce(x, Number.MAX_SAFE_INTEGER)
      if (step !== END) return step
    }
    return END
  }
  override close(x: Execution): void {
    if (this.#opened) this.input.close(x)
    this.#opened = false
    this.batch = undefined
    for (const table of this.tables) table.reset(x)
  }
  describe(): NodeDescription {
    return { name: 'With' }
  }
}

/** The rows of the last round of a recursive query, as its recursive term sees them. */
export class WorkTable {
  readonly types: readonly Type[]
  rows: KeptRows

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

export class WorkTableScan extends Operator {
  readonly table: WorkTable
  readonly registers: readonly number[]
  #at = 0

  constructor(table: WorkTable, registers: readonly number[]) {
    super()
    this.table = table
    this.registers = registers
  }
  produces(): readonly number[] {
    return this.registers.filter((r) => r >= 0)
  }
  require(): void {}
  open(): void {
    this.#at = 0
  }
  next(x: Execution): Step {
    const { rows } = this.table
    if (this.#at >= rows.count) return END
    if (x.tick()) return YIELD
    const step = load(x, rows, this.#at, this.registers)
    if (step === ROW) this.#at++
    return step
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'WorkTable Scan' }
  }
}

export interface Term {
  readonly operator: Operator
  readonly outputs: readonly number[]
}

/** WITH RECURSIVE: the first term, then the second one over the last round's rows until a round is empty. */
export class RecursiveUnion extends Operator {
  readonly first: Term
  readonly second: Term
  readonly outputs: readonly number[]
  readonly all: boolean
  readonly table: WorkTable
  /** Of UNION without ALL: every row there was. */
  #seen = new Set<string>()
  #seenBytes = 0
  #fresh: KeptRows
  /** The term that is open. */
  #term: Term | undefined
  #ended = false

  constructor(first: Term, second: Term, outputs: readonly number[], all: boolean, table: WorkTable) {
    super()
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
    this.first.operator.require(new Set(this.first.outputs))
    this.second.operator.require(new Set(this.second.outputs))
  }
  open(x: Execution): void {
    this.#ended = false
    this.#term = this.first
    this.first.operator.open(x)
  }
  next(x: Execution): Step {
    for (;;) {
      if (this.#ended) return END
      if (this.#term === undefined) {
        this.#term = this.second
        this.second.operator.open(x)
      }
      if (this.#fresh.waiting) return waitFor(x, this.#fresh)
      const { operator, outputs } = this.#term
      const step = operator.next(x)
      if (step === END) {
        this.#endRound(x)
        if (x.spent) return YIELD
        continue
      }
      if (step !== ROW) return step
      const row = this.take(x, outputs)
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
    this.#term!.operator.close(x)
    this.#term = undefined
    this.table.rows.close(x)
    this.table.rows = this.#fresh
    this.#fresh = this.table.empty()
    this.#ended = this.table.rows.count === 0
  }
  #isNew(x: Execution, row: readonly Value[]): boolean {
    const key = row.map((v, i) => keyPart(v, this.table.types[i])).join('')
    if (this.#seen.has(key)) return false
    this.#seen.add(key)
    const bytes = 64 + key.length
    this.#seenBytes += bytes
    x.grow(bytes)
    return true
  }
  close(x: Execution): void {
    this.#term?.operator.close(x)
    this.#term = undefined
    this.#ended = true
    this.#fresh.close(x)
    this.#fresh = this.table.empty()
    this.table.rows.close(x)
    this.table.rows = this.table.empty()
    this.#seen = new Set()
    x.shrink(this.#seenBytes)
    this.#seenBytes = 0
  }
  describe(): NodeDescription {
    return { name: 'Recursive Union' }
  }
}
