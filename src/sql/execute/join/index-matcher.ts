/**
 * The index nested loop join over batches: one scan looks up the keys of many left rows, and its matches stay vectors.
 * The scan may stop after some matches of each row: for the LIMIT of a LATERAL subquery, or after one in a semi or anti join.
 */
import { END, probe, ROW, type Step } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Execution, Operator } from '../execution.ts'
import { Filter, Limit, limitOf, Project } from '../operators/basic.ts'
import type { OneInput } from '../operators/one-input.ts'
import { Rename } from '../operators/rename.ts'
import { IndexScan } from '../scan/index-scan.ts'
import { Arena } from '../vector/arena.ts'
import { Batch, Selection } from '../vector/batch.ts'
import { entryPosition } from '../vector/stored-batch.ts'
import { type Expression, isPlain } from '../vector/term.ts'
import { constantVector, newValues, takeIntegers, type Vector, valueVector } from '../vector/vector.ts'
import type { Matcher } from './batch-loop.ts'
import type { NestedLoop } from './join.ts'

/**
 * Returns the operator below a subquery's LIMIT, and that limit. The operators above it must treat each row by itself.
 * @param mayFail whether they may raise an error
 */
function belowLimit({ right, type }: NestedLoop, mayFail: boolean): [input: Operator, limit?: Limit] {
  const isSafe = (expressions: readonly Expression[]): boolean => mayFail || expressions.every(isPlain)
  for (let at = right; ; at = (at as OneInput).input) {
    if (at instanceof Limit && at.isFixed) return [at.input, at]
    const tests = at instanceof Filter && type !== 'semi' && type !== 'anti' ? at.condition.tests : undefined
    const expressions = at instanceof Project && at.isVectorized ? at.computations : at instanceof Rename ? [] : tests
    if (expressions === undefined || !isSafe(expressions)) return [right]
  }
}

export class IndexMatcher implements Matcher {
  batch: Batch | undefined = undefined
  readonly #loop: NestedLoop
  readonly #scan: IndexScan
  readonly #limit: Limit | undefined
  readonly #uses: readonly number[]
  readonly #arena = new Arena()
  /** The slice, the rows that were taken of it, and the first of them after the last match. */
  #left: Batch | undefined = undefined
  #taken = 0
  #next = 0
  /** By row of the scan's batch: its left row. Those before `#at` have been joined. */
  #owners: Int32Array | undefined = undefined
  #at = 0
  #matches = 0
  #hasEnded = false

  /** Returns undefined unless the loop's right side is an index scan that may read all matches of many rows ahead. */
  static of(loop: NestedLoop, uses: readonly number[]): IndexMatcher | undefined {
    const { type } = loop
    // After an error, the unmatched rows before it would be unknown.
    const mayFail = type !== 'left' && type !== 'anti'
    const [scan, limit] = belowLimit(loop, mayFail)
    if (!(scan instanceof IndexScan) || !scan.takesOuterBatches) return undefined
    const { unique, batch, vectorize } = scan.options
    const filter = batch ?? vectorize?.()
    const stopsEarly = limit !== undefined || type === 'semi' || type === 'anti'
    if (!filter?.whole || (stopsEarly && !unique && scan.options.filter !== undefined)) return undefined
    if (filter.mayFail && !mayFail) return undefined
    probe('batchedLookups')
    scan.options.batch = filter
    return new IndexMatcher(loop, scan, limit, uses)
  }

  private constructor(loop: NestedLoop, scan: IndexScan, limit: Limit | undefined, uses: readonly number[]) {
    this.#loop = loop
    this.#scan = scan
    this.#limit = limit
    this.#uses = uses
    this.claim(true)
  }

  /** Tells the right side whether this matcher drives it. */
  claim(isDriven: boolean): void {
    this.#scan.isLookedUp = isDriven
    if (this.#limit !== undefined) this.#limit.isPerLookup = isDriven
  }

  get waiting(): number {
    return this.#taken - this.#next
  }

  start(x: Execution, left: Batch): number {
    const scan = this.#scan
    const { type, right, rowGoal, rows } = this.#loop
    const most = Math.min(
      limitOf(this.#limit?.count, x, 'LIMIT') ?? Infinity,
      type === 'semi' || type === 'anti' ? 1 : Infinity,
    )
    scan.expect(Math.max(rowGoal, rows))
    right.open(x)
    this.#taken = scan.lookUp(x, left, this.#uses, most)
    this.#left = left
    this.#next = this.#at = this.#matches = 0
    this.#hasEnded = false
    return this.#taken
  }

  nextBatch(x: Execution): Step {
    const { type, rightRegisters } = this.#loop
    const arena = this.#arena
    for (;;) {
      arena.advance()
      if (this.#at === this.#matches && !this.#hasEnded) {
        const step = this.#readMatches(x)
        if (step !== ROW && step !== END) return step
      }
      const keepsUnmatched = type === 'left' || type === 'anti'
      if (this.#hasEnded && (!keepsUnmatched || this.#next === this.#taken)) return END
      const matches = keepsUnmatched ? arena.integers() : undefined
      const rows = keepsUnmatched ? arena.integers() : this.#owners!
      const count = keepsUnmatched ? this.#addUnmatched(rows, matches!) : (this.#at = this.#matches)
      if (!keepsUnmatched) this.#next = rows[count - 1] + 1
      if (count === 0) continue
      const left = new Selection(this.#left!, rows, count, arena)
      const right = this.#hasEnded ? undefined : this.#loop.right.batch
      const isPadded = right === undefined || count !== this.#matches || matches?.subarray(0, count).includes(-1)
      this.batch =
        type === 'semi' || type === 'anti'
          ? left
          : new PairBatch(left, right, rightRegisters, isPadded ? matches : undefined)
      return ROW
    }
  }

  #readMatches(x: Execution): Step {
    const scan = this.#scan
    const { right } = this.#loop
    const step = right.nextBatch(x)
    this.#hasEnded = step === END
    this.#at = this.#matches = 0
    if (step !== ROW) return step
    const { count, arena } = right.batch!
    const entries = right.batch!.column(entryPosition)
    const owners = (this.#owners = arena.integers())
    for (let i = 0; i < count; i++) owners[i] = scan.outerRowOf(entries.valueAt(i))
    this.#matches = count
    return ROW
  }

  /** Writes the next left rows with their matches, or -1 for none. Returns their count. */
  #addUnmatched(rows: Int32Array, matches: Int32Array): number {
    const keepsMatches = this.#loop.type === 'left'
    let count = 0
    while (count < batchCapacity) {
      const owner = this.#at < this.#matches ? this.#owners![this.#at] : -1
      if (this.#next < (this.#hasEnded ? this.#taken : owner)) {
        rows[count] = this.#next++
        matches[count++] = -1
      } else if (owner < 0) break
      else {
        rows[count] = owner
        matches[count] = this.#at++
        if (keepsMatches) count++
        this.#next = owner + 1
      }
    }
    return count
  }

  reset(): void {
    this.#arena.release()
    this.batch = this.#left = this.#owners = undefined
  }
}

/** Left rows beside right ones. */
export class PairBatch extends Batch {
  readonly #left: Batch
  readonly #right: Batch | undefined
  readonly #registers: readonly number[]
  /** By row: a row of the right batch, or -1 for NULLs. Undefined if the rows of both sides correspond. */
  readonly #matches: Int32Array | undefined

  constructor(left: Batch, right: Batch | undefined, registers: readonly number[], matches: Int32Array | undefined) {
    super(left.count, left.arena)
    this.#left = left
    this.#right = right
    this.#registers = registers
    this.#matches = matches
  }

  protected load(register: number): Vector {
    if (!this.#registers.includes(register)) return this.#left.column(register)
    const vector = this.#right?.column(register) ?? constantVector(null, this.count)
    const matches = this.#matches
    if (this.#right === undefined || matches === undefined) return vector
    const [from, values] = [vector.boxed(), newValues(this.count)]
    for (let i = 0; i < this.count; i++) if (matches[i] >= 0) values[i] = from[matches[i]]
    return valueVector(values)
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    const matches = this.#matches && takeIntegers(this.#matches, rows, count, arena)
    const right = matches ? this.#right : new Selection(this.#right!, rows, count, arena)
    return new PairBatch(new Selection(this.#left, rows, count, arena), right, this.#registers, matches)
  }
}
