/**
 * CTEs that are computed once and shared by their readers. Rows are kept as far as readers need them, and dropped when the
 * query that names the CTEs ends or restarts.
 *
 * Not here: recursion (recursive-union.ts), CTEs that are planned where they are used (plan/clauses/with-plan.ts).
 */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { isDry, requireRealRun } from '../speculation.ts'
import { OneInput } from './one-input.ts'
import { KeptReader, KeptRows, waitFor } from './row-store.ts'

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

export class CteScan extends KeptReader {
  readonly rowsOf: SharedRows
  readonly name: string
  readonly alias: string

  constructor(rows: SharedRows, registers: readonly number[], name: string, alias: string) {
    super(registers)
    this.rowsOf = rows
    this.name = name
    this.alias = alias
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.rowsOf.plan]
  }
  override get hasBatches(): boolean {
    return this.rowsOf.plan.hasBatches
  }
  protected reach(x: Execution, row: number): KeptRows | Step {
    const step = this.rowsOf.produce(x, row)
    return step === ROW ? this.rowsOf.state(x).rows : step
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
