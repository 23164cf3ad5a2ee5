/** The simple operators: one row, filter, projection, limit, values, append. */

import { DbError, END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Prefetcher } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import { type Eval, type Execution, type NodeDescription, Operator, patiently } from '../execution.ts'
import { allOf } from '../journal.ts'
import { lookaheadFor } from '../lookahead.ts'
import { Concatenation } from '../prefetch.ts'
import type { Batch } from '../vector/batch.ts'
import { DeferredError } from '../vector/deferred-error.ts'
import { evaluateAll, filter, RowLoader } from '../vector/evaluate.ts'
import { RowCursor } from '../vector/rows.ts'
import type { Expression } from '../vector/term.ts'
import { OneInput } from './one-input.ts'

/** One empty row: a query without FROM. */
export class OneRow extends Operator {
  #done = false

  produces(): readonly number[] {
    return []
  }
  require(): void {}
  open(): void {
    this.#done = false
  }
  next(): Step {
    if (this.#done) return END
    this.#done = true
    return ROW
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'Result' }
  }
}

/** No rows at all: a condition that is never true. */
export class NoRows extends Operator {
  /** What it stands for, which may get more registers while the plan is made. */
  readonly #unread: Operator

  constructor(unread: Operator) {
    super()
    this.#unread = unread
  }
  produces(): readonly number[] {
    return this.#unread.produces()
  }
  require(): void {}
  open(): void {}
  next(): Step {
    return END
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'Result', details: [['One-Time Filter', 'false']] }
  }
}

export interface Condition {
  readonly eval: Eval
  readonly uses: ReadonlySet<number>
  readonly suspends: boolean
  readonly text: string
  /** Its conjuncts, if batches can test all of them. */
  readonly tests?: readonly Expression[] | undefined
}

export class Filter extends OneInput {
  readonly condition: Condition
  /** Counts the rows that batches have dropped. */
  rejected = 0
  #held = false
  #needed: ReadonlySet<number> | undefined
  #rows: RowCursor | undefined
  readonly #failure = new DeferredError()

  constructor(input: Operator, condition: Condition) {
    super(lookaheadFor(input, [condition.eval]))
    this.condition = condition
  }
  override require(needed: ReadonlySet<number>): void {
    this.#needed = union(needed, this.#needed ?? needed)
    this.input.require(union(needed, this.condition.uses))
  }
  override open(x: Execution): void {
    this.#held = false
    this.#failure.clear()
    this.#rows?.start()
    super.open(x)
  }
  override close(x: Execution): void {
    this.#rows?.start()
    this.batch = undefined
    super.close(x)
  }
  override get hasBatches(): boolean {
    return this.condition.tests !== undefined && this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    for (const { input } = this; ;) {
      this.#failure.raise()
      const step = input.nextBatch(x)
      if (step !== ROW) return step
      this.batch = filter(x, input.batch!, this.condition.tests!, this.#failure)
      this.rejected += input.batch!.count - this.batch.count
      if (this.batch.count > 0) return ROW
    }
  }
  next(x: Execution): Step {
    if (this.#rows === undefined && this.hasBatches)
      this.#rows = new RowCursor([...this.produced()].filter((register) => this.#needed?.has(register) ?? true))
    if (this.#rows !== undefined) return this.#rows.next(x, this, this.rowGoal)
    const { eval: test, suspends } = this.condition
    for (;;) {
      if (!this.#held) {
        const step = this.input.next(x)
        if (step !== ROW) return step
      }
      this.#held = suspends
      const pass = test(x)
      this.#held = false
      if (pass === true) return ROW
    }
  }
  describe(): NodeDescription {
    return { name: 'Result', details: [['Filter', this.condition.text]] }
  }
}

/** Tests a condition once, before its input is opened: one without variables. */
export class OneTimeFilter extends OneInput {
  readonly condition: Condition
  #state: 'new' | 'pass' | 'fail' = 'new'

  constructor(input: Operator, condition: Condition) {
    super(input)
    this.condition = condition
  }
  override open(): void {
    this.#state = 'new'
  }
  next(x: Execution): Step {
    if (this.#state === 'new') {
      const pass = this.condition.eval(x) === true
      this.#state = pass ? 'pass' : 'fail'
      if (pass) this.input.open(x)
    }
    return this.#state === 'pass' ? this.input.next(x) : END
  }
  override close(x: Execution): void {
    if (this.#state === 'pass') this.input.close(x)
    this.#state = 'new'
  }
  describe(): NodeDescription {
    return { name: 'Result', details: [['One-Time Filter', this.condition.text]] }
  }
}

export interface Computation extends Expression {
  readonly register: number
  readonly suspends: boolean
}

/** Computes expressions into registers. */
export class Project extends OneInput {
  readonly computations: readonly Computation[]
  /** Whether it computes batches if its input has them. */
  readonly isVectorized: boolean
  readonly #evals: readonly Eval[]
  readonly #registers: readonly number[]
  readonly #suspends: boolean
  /** The computation that suspended; those before it have been made and do not begin again: they may have had effects. */
  #at = -1
  /** The input's rows beyond the row goal, and the rows so far. */
  #rest: Batch | undefined
  #returned = 0
  #read: ReadonlySet<number> | undefined
  readonly #failure = new DeferredError()

  constructor(input: Operator, computations: readonly Computation[]) {
    super(
      lookaheadFor(
        input,
        computations.map((c) => c.eval),
      ),
    )
    this.computations = computations
    this.#evals = computations.map((c) => c.eval)
    this.#registers = computations.map((c) => c.register)
    this.#suspends = computations.some((c) => c.suspends)
    const isIndependent = (c: Computation): boolean => !this.#registers.some((register) => c.uses.has(register))
    this.isVectorized =
      computations.length <= knobs.maxVectorOperations &&
      computations.every((c) => c.term !== undefined && isIndependent(c))
  }
  override produces(): readonly number[] {
    return [...this.input.produces(), ...this.#registers]
  }
  override require(needed: ReadonlySet<number>): void {
    const all = new Set(needed)
    for (const c of this.computations) for (const u of c.uses) all.add(u)
    this.input.require((this.#read = union(all, this.#read ?? all)))
  }
  override open(x: Execution): void {
    this.#at = -1
    this.#returned = 0
    this.#rest = undefined
    this.#failure.clear()
    super.open(x)
  }
  override close(x: Execution): void {
    this.batch = this.#rest = undefined
    super.close(x)
  }
  override get hasBatches(): boolean {
    return this.isVectorized && this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    this.#failure.raise()
    const step = this.#rest === undefined ? this.input.nextBatch(x) : ROW
    if (step !== ROW) return step
    const all = this.#rest ?? this.input.batch!
    const batch = all.slice(0, Math.min(all.count, Math.max(1, this.rowGoal, this.#returned)))
    const vectors = evaluateAll(x, batch, this.computations, this.#failure)
    const count = vectors[0]?.count ?? batch.count
    this.#returned += count
    this.#rest = count === batch.count && count < all.count ? all.slice(count, all.count) : undefined
    this.batch = batch.slice(0, count).with(this.#registers, vectors)
    return ROW
  }
  next(x: Execution): Step {
    this.#failure.raise()
    const rest = this.#rest
    if (rest !== undefined) {
      const registers = [...this.input.produced()].filter((register) => this.#read!.has(register))
      new RowLoader(rest, registers).load(x, 0)
      this.#rest = rest.count === 1 ? undefined : rest.slice(1, rest.count)
    } else if (this.#at < 0) {
      const step = this.input.next(x)
      if (step !== ROW) return step
    }
    const evals = this.#evals
    const registers = this.#registers
    const r = x.r
    if (!this.#suspends) {
      for (let i = 0; i < evals.length; i++) r[registers[i]] = evals[i](x)
      return ROW
    }
    for (let i = Math.max(this.#at, 0); i < evals.length; i++) {
      this.#at = i
      r[registers[i]] = evals[i](x)
    }
    this.#at = -1
    return ROW
  }
  describe(): NodeDescription {
    return { name: 'Project' }
  }
}

export class Limit extends OneInput {
  readonly count: Eval | undefined
  readonly offset: Eval | undefined
  /** Whether it has no offset, and a count that is the same for all outer rows. */
  isFixed = false
  /** Set if the index scan below applies it to each outer row of a batch (../join/index-matcher.ts). */
  isPerLookup = false
  /** Returns how many rows are skipped, and how many given. */
  readonly #bounds: (x: Execution) => number[]
  protected remaining = 0
  #skip = 0
  #started = false

  constructor(input: Operator, count: Eval | undefined, offset: Eval | undefined) {
    super(input)
    this.count = count
    this.offset = offset
    this.#bounds = allOf([
      (x) => limitOf(offset, x, 'OFFSET') ?? 0,
      (x) => limitOf(count, x, 'LIMIT') ?? Number.POSITIVE_INFINITY,
    ])
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  override open(x: Execution): void {
    this.#started = false
    super.open(x)
  }
  override close(x: Execution): void {
    this.batch = undefined
    super.close(x)
  }
  #start(x: Execution): void {
    ;[this.#skip, this.remaining] = this.#bounds(x)
    this.input.expect(this.#skip + Math.min(this.remaining, this.rowGoal))
    this.#started = true
  }
  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    if (this.isPerLookup) this.remaining = Number.POSITIVE_INFINITY
    else if (!this.#started) this.#start(x)
    while (this.remaining > 0) {
      const step = this.input.nextBatch(x)
      if (step !== ROW) return step
      const batch = this.input.batch!
      const from = Math.min(this.#skip, batch.count)
      const count = Math.min(this.remaining, batch.count - from)
      this.#skip -= from
      this.remaining -= count
      if (this.#skip > 0) this.#skip -= this.input.skip(this.#skip)
      if (count === 0) continue
      this.batch = batch.slice(from, from + count)
      return ROW
    }
    return END
  }
  next(x: Execution): Step {
    if (!this.#started) this.#start(x)
    if (this.remaining <= 0) return END
    while (this.#skip > 0) {
      const step = this.input.next(x)
      if (step !== ROW) return step
      this.#skip--
      this.#skip -= this.input.skip(this.#skip)
    }
    const step = this.input.next(x)
    if (step === ROW) this.remaining--
    return step
  }
  describe(): NodeDescription {
    return { name: 'Limit' }
  }
}

/** The value of a LIMIT or OFFSET expression; undefined for NULL. */
export function limitOf(expr: Eval | undefined, x: Execution, what: 'LIMIT' | 'OFFSET'): number | undefined {
  const value = expr?.(x)
  if (value === undefined || value === null) return undefined
  if (value < 0) {
    throw new DbError(
      what === 'LIMIT' ? 'invalid_row_count_in_limit_clause' : 'invalid_row_count_in_result_offset_clause',
      `${what} must not be negative`,
    )
  }
  return Number(value)
}

/** LIMIT … WITH TIES: goes on while rows equal the last one in the sort order. */
export class LimitWithTies extends Limit {
  readonly keys: readonly number[]
  readonly same: (a: readonly Value[], b: readonly Value[]) => boolean
  /** The key of the last row within the limit. */
  #last: Value[] | undefined

  constructor(
    input: Operator,
    count: Eval,
    offset: Eval | undefined,
    keys: readonly number[],
    same: LimitWithTies['same'],
  ) {
    super(input, count, offset)
    this.keys = keys
    this.same = same
  }
  override require(needed: ReadonlySet<number>): void {
    this.input.require(union(needed, new Set(this.keys)))
  }
  override open(x: Execution): void {
    this.#last = undefined
    super.open(x)
  }
  override get hasBatches(): boolean {
    return false
  }
  override next(x: Execution): Step {
    const isBeyond = this.#last !== undefined
    const step = isBeyond ? this.input.next(x) : super.next(x)
    if (step !== ROW || this.remaining > 0) return step
    const key = this.keys.map((k) => x.r[k])
    return this.same(key, (this.#last ??= key)) ? ROW : END
  }
}

/** A VALUES list. */
export class ValuesScan extends Operator {
  readonly count: number
  readonly row: (i: number) => readonly Eval[]
  readonly registers: readonly number[]
  readonly uses: ReadonlySet<number>
  #at = 0
  /** Where a row goes on after one of its values was suspended. */
  #column = 0
  /** Whether some values are subqueries, whose reads are then prefetched. */
  readonly #reads: boolean
  #prefetcher: Prefetcher<Execution> | undefined
  /** The first row of the prefetcher's window, and the last row that it has released. */
  #window = -1
  #prefetched = -1

  constructor(
    count: number,
    row: (i: number) => readonly Eval[],
    registers: readonly number[],
    uses: ReadonlySet<number>,
    reads: boolean,
  ) {
    super()
    this.#reads = reads
    this.count = count
    this.row = row
    this.registers = registers
    this.uses = uses
  }
  produces(): readonly number[] {
    return this.registers.filter((r) => r >= 0)
  }
  require(): void {}
  open(): void {
    this.#at = 0
    this.#column = 0
    this.#window = this.#prefetched = -1
    this.close()
  }
  next(x: Execution): Step {
    if (this.#at >= this.count) return END
    if (x.tick()) return YIELD
    if (this.#reads && this.#prefetched < this.#at && x.tx.isRemote('read')) {
      const step = this.#prefetch(x)
      if (step !== ROW) return step
      this.#prefetched = this.#at
    }
    const row = this.row(this.#at)
    for (let i = this.#column; i < row.length; i = ++this.#column)
      if (this.registers[i] >= 0) x.r[this.registers[i]] = row[i](x)
    this.#column = 0
    this.#at++
    return ROW
  }
  #prefetch(x: Execution): Step {
    const width = this.registers.length
    this.#prefetcher ??= x.tx.prefetcher<Execution>({
      locking: false,
      dryRun: (y, cell) => patiently(y, this.row(this.#window + Math.floor(cell / width))[cell % width]),
    })!
    if (this.#window < 0 || this.#at >= this.#window + knobs.prefetchWindowRows) {
      this.#window = this.#at
      this.#prefetcher.start(width * Math.min(knobs.prefetchWindowRows, this.count - this.#at))
    }
    return this.#prefetcher.before(x, width * (this.#at - this.#window))
  }
  close(): void {
    this.#prefetcher?.finish()
    this.#prefetcher = undefined
  }
  describe(): NodeDescription {
    return { name: 'Values Scan', alias: '*VALUES*' }
  }
}

/** Several inputs one after the other, each computing the same registers. */
export class Append extends Operator {
  readonly parts: readonly Operator[]
  readonly registers: readonly number[]
  readonly #rows = new Concatenation()
  #hasBatches: boolean | undefined

  constructor(parts: readonly Operator[], registers: readonly number[]) {
    super()
    this.parts = parts
    this.registers = registers
  }
  produces(): readonly number[] {
    return this.registers
  }
  override inputs(): readonly Operator[] {
    return this.parts
  }
  require(needed: ReadonlySet<number>): void {
    for (const p of this.parts) p.require(needed)
  }
  open(x: Execution): void {
    this.#rows.start(x, this.parts)
  }
  next(x: Execution): Step {
    return this.#rows.next(x)
  }
  override get hasBatches(): boolean {
    return (this.#hasBatches ??= this.parts.every((part) => part.hasBatches))
  }
  override nextBatch(x: Execution): Step {
    return this.#rows.next(x, this)
  }
  close(x: Execution): void {
    this.batch = undefined
    this.#rows.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Append' }
  }
}

export function union(a: ReadonlySet<number>, b: ReadonlySet<number>): ReadonlySet<number> {
  let out: Set<number> | undefined
  for (const v of b) if (!a.has(v)) (out ??= new Set(a)).add(v)
  return out ?? a
}
