/**
 * What a running statement is: a register file that every operator reads and writes, parameters, and its transaction.
 *
 *   scan writes r[3], r[4]  →  filter reads r[3]  →  project writes r[9]  →  the sink reads r[9]
 *
 * Each column of each plan node has its register. Operators exchange one row in the registers, or a batch with a vector
 * for each register (vector/batch.ts). Those that keep rows save only the registers that are needed above them.
 *
 * Not here: planning, the client's row format.
 */

import { DbError, knobs, type Step, WAIT } from '../../base/index.ts'
import type { Transaction } from '../../transaction/index.ts'
import type { Query } from '../query.ts'
import type { TypeContext, Value } from '../types/type.ts'
import type { Check } from './constraints/checks.ts'
import type { NamedTransition } from './constraints/transition-tables.ts'
import type { ExecutionSession } from './session.ts'
import type { Draws } from './speculation.ts'
import type { Batch } from './vector/batch.ts'

export type Eval = (x: Execution) => Value

/** Estimate: a batch of ordinary rows then takes a fraction of work_mem. */
const workMemoryPerBatchRow = 1024

/** Thrown by expressions whose sub-plan must wait; the driver catches it and calls the plan again. */
export const suspended = Symbol('suspended')

/** The leaf of the memory accounts: the rows that a statement or a cursor keeps. */
export class Account {
  readonly session: ExecutionSession
  #used = 0
  /** The bytes that the session's account has granted. */
  #reserved = 0

  constructor(session: ExecutionSession) {
    this.session = session
  }

  /** Throws out_of_memory above the limit of the statement, its role or the node. */
  grow(bytes: number): void {
    this.#used += bytes
    if (this.#used > this.#reserved + knobs.memoryQuantumBytes) this.#reserve()
  }

  #reserve(): void {
    const { cachedSettings, memory } = this.session
    if (this.isLimited && this.#used > cachedSettings.statementMemory) {
      throw new DbError('out_of_memory', 'statement exceeds its memory limit', {
        detail: `Limit: ${cachedSettings.statementMemory} bytes (lattice.statement_memory).`,
        hint: 'Add a condition or an index, or raise lattice.statement_memory.',
      })
    }
    memory.reserve(this.#used - this.#reserved)
    this.#reserved = this.#used
    if (!this.outlivesTransaction) memory.statements.add(this)
  }

  /** Otherwise the transaction's end releases it, if its owner has not. */
  outlivesTransaction = false
  protected isLimited = true

  /** Returns an account that counts for the role and the node, but not against lattice.statement_memory. */
  static unlimited(session: Account['session']): Account {
    const account = new Account(session)
    account.isLimited = false
    return account
  }

  shrink(bytes: number): void {
    this.#used -= bytes
    if (this.#used <= 0) this.release()
    else if (this.#used < this.#reserved - knobs.memoryQuantumBytes) {
      this.session.memory.release(this.#reserved - this.#used)
      this.#reserved = this.#used
    }
  }

  release(): void {
    if (this.#reserved === 0) return
    this.session.memory.release(this.#reserved)
    this.session.memory.statements.delete(this)
    this.#reserved = 0
  }
}

export class Execution extends Account {
  readonly r: Value[]
  p: readonly Value[]
  readonly tx: Transaction
  readonly types: TypeContext
  /** What the last WAIT waits for. */
  blocker: { ready(): Promise<void> } | undefined
  /** The step behind a `suspended`. */
  suspendedStep: Step = WAIT
  /** Rows that a data-modifying statement changed, for its command tag. */
  affected = 0
  deadline = 0
  /** Rows between two looks at the clock: a power of two, fewer where each row takes long. */
  pace = knobs.firstRowsPerClockCheck
  /** What the pace grows to. */
  #fullPace = knobs.rowsPerClockCheck
  #rows = 0
  #shared: Map<object, any> | undefined
  /** What the trigger that runs the statement has under the names of REFERENCING. */
  transitions: readonly NamedTransition[] | undefined = undefined
  /** Functions of SQL and other nested executions. */
  readonly depth: number
  /** It is a client's statement, and no part of another. */
  isStatement = false
  plan: RunningPlan | undefined = undefined
  /** Checks to run when the statement ends; undefined once they have begun. */
  readonly afterStatement: (Check | undefined)[] = []
  queuedChecks = 0
  /** Spares nextval() a lock request for each row. */
  lockedSequences: readonly number[] | undefined = undefined
  /** The values generated ahead for the current row, and whether more may be added (speculation.ts). */
  draws: Draws | undefined = undefined
  recordsDraws = false
  /** In a cluster: volatile calls and explicit row locks so far, and the calls among them that touched tables. */
  volatileCalls = 0
  tableCalls = 0
  /** False if producing a row may change a setting that the work on earlier rows reads. */
  readsAhead = true
  /** The consumer takes every row, and has no use for the first ones early. */
  readsAllRows = false
  /** Calls of routines that stand still until their expression is evaluated again (user-calls.ts). */
  suspendedCalls = 0
  /** Subqueries that have begun, and are not on the call stack. */
  suspendedSubplans: Set<{ reset(x: Execution): void }> | undefined = undefined
  /** Operators yield while the session's counted work is above it (operators/replanning.ts). */
  workLimit = Number.POSITIVE_INFINITY

  constructor(registers: number, parameters: readonly Value[], tx: Transaction, session: ExecutionSession, depth = 0) {
    super(session)
    const r = new Array<Value>(registers)
    for (let i = 0; i < registers; i++) r[i] = undefined as unknown as Value
    this.r = r
    this.p = parameters
    this.tx = tx
    this.types = session.types
    this.depth = depth
  }

  /** Lengthens the register file. A new register is undefined, which tells a subquery that it has not run. */
  addRegisters(count: number): void {
    while (this.r.length < count) this.r.push(undefined as unknown as Value)
  }

  /** Common tables' rows and the like, made at most once per execution; keyed by plan objects. */
  get shared(): Map<object, any> {
    this.#shared ??= new Map()
    return this.#shared
  }

  /** Each row may take long: the clock is looked at after so many at most, a power of two. */
  slowDown(rows: number): void {
    this.#fullPace = rows
    this.pace = Math.min(this.pace, rows)
  }

  /** When the slice began, on the monotonic clock. */
  sliceStarted = 0
  #checkedMicros = 0

  startSlice(): void {
    const now = (this.#checkedMicros = this.sliceStarted = this.session.clock.monotonicMicros())
    this.deadline = this.session.task.sliceEnd(now)
  }

  /** For a part of an expression that goes on where it was: computing again what is before it may have used up the slice. */
  resumeSlice(): void {
    const now = this.session.clock.monotonicMicros()
    this.deadline = Math.max(this.deadline, 2 * now - this.sliceStarted)
  }

  /** Operators check their memory after each batch, so a small work_mem gets short batches. */
  get #hasMemoryToGrow(): boolean {
    return 2 * this.pace * workMemoryPerBatchRow <= this.session.cachedSettings.workMemory
  }

  /** Whether the slice is over. Throws query_canceled. Adjusts `pace` so that the shortest slice has several checks. */
  get spent(): boolean {
    if (this.session.cancelled !== undefined) throw this.session.cancelled
    const now = this.session.clock.monotonicMicros()
    const interval = now - this.#checkedMicros
    this.#checkedMicros = now
    if (interval > knobs.contendedSliceMicros)
      this.pace = Math.max(1, this.pace >> (interval > knobs.idleSliceMicros ? 2 : 1))
    else if (4 * interval < knobs.contendedSliceMicros && this.pace < this.#fullPace && this.#hasMemoryToGrow)
      this.pace *= 2
    return now > this.deadline || this.session.work > this.workLimit
  }

  /**
   * Counts a row that comes from memory, and is `spent` at the pace. One count for all operators: those of sub-queries within
   * each other may have few rows each time, and never end.
   */
  tick(): boolean {
    if (++this.#rows < this.pace) return false
    this.#rows = 0
    return this.spent
  }

  /** Closes the subqueries that stand still within an expression. They start afresh if it is evaluated again. */
  abandonSubplans(): void {
    for (const plan of this.suspendedSubplans ?? []) plan.reset(this)
    this.suspendedSubplans = undefined
  }

  /** Out of an expression, back to the driver. */
  suspend(step: Step): never {
    this.suspendedStep = step
    throw suspended
  }
}

/** What may be suspended as a step of a generator, which would be over if the suspension passed through it. */
export function* patiently<T>(x: Execution, compute: (x: Execution) => T): Generator<Step, T, void> {
  const { session } = x
  for (;;) {
    const { running } = session
    session.running = x
    try {
      return compute(x)
    } catch (error) {
      if (error !== suspended) throw error
    } finally {
      session.running = running
    }
    session.blocker = x.blocker
    yield x.suspendedStep
  }
}

/** Values of expressions, each computed once: where one must wait, the caller waits with it. */
export function* evaluate(x: Execution, evals: readonly (Eval | undefined)[]): Generator<Step, Value[], void> {
  const out: Value[] = new Array(evals.length)
  for (let i = 0; i < evals.length;) {
    try {
      for (; i < evals.length; i++) out[i] = evals[i]?.(x) ?? null
    } catch (error) {
      if (error !== suspended) throw error
      yield x.suspendedStep
    }
  }
  return out
}

/** What is expected of a node. Costs are in PostgreSQL's units: to read a page in order costs 1. */
export interface Estimate {
  readonly rows: number
  /** Up to the first row. */
  readonly startup: number
  readonly cost: number
}

/** What follows from the inputs' estimates: asked for by EXPLAIN alone. */
export type Estimator = (...inputs: readonly Estimate[]) => Estimate

/** A node of an executable plan. One tree serves one execution at a time; `open` starts it afresh. */
export abstract class Operator {
  #produced: ReadonlySet<number> | undefined
  /** Registers this node and its inputs set. More may be added as long as the plan is being made. */
  abstract produces(): readonly number[]
  /** The same once the plan is made: for `require`, and kept. */
  produced(): ReadonlySet<number> {
    this.#produced ??= this.allProduced()
    return this.#produced
  }
  protected allProduced(): ReadonlySet<number> {
    return new Set(this.produces())
  }
  /** Tells which registers are read above; called once, from the root down, before the first `open`. */
  abstract require(needed: ReadonlySet<number>): void
  abstract open(x: Execution): void
  abstract next(x: Execution): Step
  abstract close(x: Execution): void
  /** Drops up to this many of the next rows, as far as that is cheaper than returning them. Returns their count. */
  skip(_rows: number): number {
    return 0
  }
  /** Whether `nextBatch` works. A consumer may go on with `next` after a batch, but not the other way round. */
  get hasBatches(): boolean {
    return false
  }
  /** After ROW, `batch` has at least one row, and is valid until the next call. */
  nextBatch(_x: Execution): Step {
    throw new DbError('internal_error', 'the operator has no batches')
  }
  batch: Batch | undefined = undefined
  /** The filter of a table method's scan. EXPLAIN ANALYZE counts the rows that it removes. */
  get rowFilter(): { readonly eval: Eval } | undefined {
    return undefined
  }
  /** Inputs, outermost first, for EXPLAIN. */
  inputs(): readonly Operator[] {
    return []
  }
  /** `inputs`, and those that only a run may add to them. */
  possibleInputs(): readonly Operator[] {
    return this.inputs()
  }
  /** The rows after which the consumer may stop. It bounds how far the operator reads and locks ahead. */
  rowGoal = Number.POSITIVE_INFINITY
  expect(rows: number): void {
    if (rows === this.rowGoal) return
    this.rowGoal = rows
    for (const input of this.pipelinedInputs()) input.expect(rows)
  }
  /** The inputs that are read only as far as this operator is. */
  protected pipelinedInputs(): readonly Operator[] {
    return this.inputs()
  }
  /**
   * Undefined where the kind of node says it all (plan/cost/plan-estimates.ts). An object of its own: numbers that are whole at
   * first and not later would give the operator another hidden class.
   */
  estimate: Estimate | Estimator | undefined = undefined
  /** The node's line and detail lines in EXPLAIN. */
  abstract describe(): NodeDescription
}

/** A node as EXPLAIN shows it, in PostgreSQL's words where it has some. */
export interface NodeDescription {
  /** "Hash Left Join". */
  readonly name: string
  readonly index?: string
  /** What is read or written, and the oid of a relation's schema. */
  readonly on?: { readonly kind: 'Relation' | 'CTE' | 'Function'; readonly name: string; readonly schema?: number }
  readonly alias?: string
  readonly details?: readonly (readonly [label: string, text: string | readonly string[]])[]
  /** It reads a table in batches. */
  readonly isVectorized?: boolean
  /** What FORMAT JSON says in other words than `name`, or besides: "Node Type", "Join Type". */
  readonly properties?: Readonly<Record<string, string>>
}

/** The part of a plan that tells which tables its execution uses. */
export interface RunningPlan {
  readonly query: Query
  readonly locks: readonly { readonly key: string; readonly mode: number }[]
  readonly writes: boolean
}
