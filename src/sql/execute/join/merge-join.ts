/**
 * The merge join, for inner and left joins. Both sides come in batches, sorted by their keys with NULLs last. A joined batch holds
 * only the positions of its rows. The right rows of one key are a group, and the part of it that lies in earlier batches is kept.
 */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Condition } from '../operators/basic.ts'
import { KeptRows, waitFor } from '../operators/row-store.ts'
import { type CellOrder, cellOrder } from '../operators/sort-order.ts'
import { Arena } from '../vector/arena.ts'
import { type Batch, Selection } from '../vector/batch.ts'
import { JoinedBatch } from '../vector/column-store.ts'
import { filter, RowLoader } from '../vector/evaluate.ts'
import { BatchReader, batchRows, RowCursor } from '../vector/rows.ts'
import { workOf } from '../work.ts'
import { PairBatch } from './index-matcher.ts'
import { Join, type JoinKey, type KeyPart, typeNames } from './join.ts'

/** A sorted input, and a position in its current batch. */
class SortedSide {
  batch: Batch | undefined = undefined
  /** By key column: the batch's values. */
  keys: readonly Value[][] = []
  at = 0
  count = 0
  hasEnded = false
  readonly reader: BatchReader
  readonly #parts: readonly KeyPart[]

  constructor(input: Operator, registers: readonly number[], parts: readonly KeyPart[]) {
    this.reader = new BatchReader(input, new Set(registers), () => false)
    this.#parts = parts
  }

  reset(): void {
    this.batch = undefined
    this.keys = []
    this.at = this.count = 0
    this.hasEnded = false
  }

  read(x: Execution): Step {
    this.reset()
    const step = this.reader.nextBatch(x)
    this.hasEnded = step === END
    if (step !== ROW) return step
    const batch = (this.batch = this.reader.batch!)
    this.keys = this.#parts.map(({ register }) => batch.column(register!).boxed())
    this.count = batch.count
    x.session.work += batch.count * workOf.vectorRow
    return ROW
  }
}

export class MergeJoin extends Join {
  readonly keys: readonly JoinKey[]
  readonly condition: Condition | undefined
  readonly keyText: string
  readonly #typeOfRegister: (register: number) => Type | undefined
  readonly #orders: readonly CellOrder[]
  readonly #arena = new Arena()
  #needed: ReadonlySet<number> = new Set()
  #left!: SortedSide
  #right!: SortedSide
  #output: RowCursor | undefined = undefined
  /** The key of the group. Its rows are those of `#kept`, and then the right batch's from `#groupStart` to its position. */
  readonly #groupKey: Value[] = []
  #group: 'none' | 'open' | 'complete' = 'none'
  #kept: KeptRows | undefined = undefined
  #groupStart = 0
  /** The group's next row for the current left row, or -1 until that row has found its group. */
  #member = -1
  #hasMatched = false
  #returned = 0

  /** @param keys each in a register */
  constructor(
    type: 'inner' | 'left',
    left: Operator,
    right: Operator,
    keys: readonly JoinKey[],
    condition: Condition | undefined,
    keyText: string,
    typeOfRegister: (register: number) => Type | undefined,
  ) {
    super(type, left, right)
    this.keys = keys
    this.condition = condition
    this.keyText = keyText
    this.#typeOfRegister = typeOfRegister
    this.#orders = keys.map(({ left: { type } }) => cellOrder({ type, descending: false, nullsFirst: false }))
  }
  require(needed: ReadonlySet<number>): void {
    this.#needed = needed
    this.requireKeyed(needed, this.keys, this.condition)
    const partsOf = (side: 'left' | 'right'): KeyPart[] => this.keys.map((key) => key[side])
    this.#left = new SortedSide(this.left, this.leftKept, partsOf('left'))
    this.#right = new SortedSide(this.right, this.rightKept, partsOf('right'))
  }
  open(x: Execution): void {
    this.#reset(x)
    this.#left.reader.open(x)
    this.#right.reader.open(x)
  }
  override get hasBatches(): boolean {
    return true
  }
  next(x: Execution): Step {
    this.#output ??= new RowCursor([...this.produced()].filter((register) => this.#needed.has(register)))
    return this.#output.next(x, this, this.rowGoal)
  }
  override nextBatch(x: Execution): Step {
    for (const left = this.#left; ;) {
      this.#arena.advance()
      if (left.hasEnded) return END
      let step = left.at === left.count ? left.read(x) : x.spent ? YIELD : ROW
      if (step === ROW && this.#member < 0) step = this.#seekGroup(x)
      if (step !== ROW) return step
      step = this.#pair(x)
      if (step !== END) return step
    }
  }

  /** Compares a side's current row with the group's key. */
  #compare({ keys, at }: SortedSide): number {
    const orders = this.#orders
    for (let k = 0; k < orders.length; k++) {
      const order = orders[k](keys[k][at], this.#groupKey[k])
      if (order !== 0) return order
    }
    return 0
  }

  /** Finds the group of the current left row, as far as the right batch reaches. Returns whether it is complete. */
  #findGroup(x: Execution): boolean {
    const [left, right, key] = [this.#left, this.#right, this.#groupKey]
    if (this.#group === 'none' || (this.#group === 'complete' && this.#compare(left) !== 0)) {
      for (let k = 0; k < left.keys.length; k++) key[k] = left.keys[k][left.at]
      this.#kept?.close(x)
      this.#kept = undefined
      this.#groupStart = right.at
      this.#group = key.includes(null) ? 'complete' : 'open'
    }
    for (; this.#group === 'open'; right.at++) {
      if (right.at === right.count && !right.hasEnded) return false
      const order = right.hasEnded ? 1 : this.#compare(right)
      if (order > 0) break
      if (order < 0) this.#groupStart = right.at + 1
    }
    this.#group = 'complete'
    this.#member = 0
    this.#hasMatched = false
    return true
  }

  /** As `#findGroup`, but reads further right batches. */
  #seekGroup(x: Execution): Step {
    for (const right = this.#right; !this.#findGroup(x);) {
      if (this.#kept?.waiting) return waitFor(x, this.#kept)
      if (this.#groupStart < right.count) {
        const rest = right.batch!.slice(this.#groupStart, right.count)
        const columns = this.rightRegisters.map((register) => rest.column(register))
        this.#kept ??= new KeptRows(this.rightRegisters.map(this.#typeOfRegister))
        this.#kept.append(x, columns, rest.count, rest.arena)
        this.#kept.overflows(x)
      }
      this.#groupStart = 0
      const step = right.read(x)
      if (step !== ROW && step !== END) return step
    }
    return ROW
  }

  /** Joins left rows with kept rows of their group, or else with rows of the right batch. Returns END if no pair has passed. */
  #pair(x: Execution): Step {
    if (this.#kept?.waiting) return waitFor(x, this.#kept)
    const { condition, rightRegisters } = this
    const [left, right, arena] = [this.#left, this.#right, this.#arena]
    const tests = this.type === 'inner' ? condition?.tests : undefined
    // A condition that may suspend or has effects runs for no row ahead of the consumer.
    const most =
      condition !== undefined && condition.tests === undefined ? 1 : batchRows(x, this.rowGoal, this.#returned)
    const first = this.#member
    const isKept = first < (this.#kept?.count ?? 0)
    const source = isKept ? this.#kept!.batchAt(x, first, most, rightRegisters, arena) : right.batch
    if (isKept && source === undefined) return waitFor(x, this.#kept!)
    const passes = condition === undefined || tests !== undefined ? undefined : this.#pairTest(x, source)
    const [rows, matches] = [arena.integers(), arena.integers()]
    let count = 0
    let isPadded = false
    try {
      for (let steps = x.pace; count < most && steps > 0; steps--) {
        const kept = this.#kept?.count ?? 0
        const match = isKept ? this.#member - first : this.#groupStart + this.#member - kept
        if (isKept ? match === source!.count : this.#member < kept) break
        if (isKept || match < right.at) {
          if (passes === undefined || passes(match)) {
            rows[count] = left.at
            matches[count++] = match
            this.#hasMatched = true
          }
          this.#member++
          continue
        }
        if (!this.#hasMatched && this.type === 'left') {
          rows[count] = left.at
          matches[count++] = -1
          isPadded = true
        }
        this.#member = -1
        if (++left.at === left.count || !this.#findGroup(x)) break
      }
    } catch (error) {
      if (count === 0) throw error
      arena.defer(error)
    }
    if (count === 0) return END
    x.session.work += count * (passes === undefined ? workOf.vectorRow : workOf.row)
    const own = new Selection(left.batch!, rows, count, arena)
    const columns = isPadded ? [] : rightRegisters.map((register) => source!.column(register))
    const joined = isPadded
      ? new PairBatch(own, source, rightRegisters, matches)
      : new JoinedBatch(own, { registers: rightRegisters, columns }, matches, arena)
    this.batch = tests === undefined ? joined : filter(x, joined, tests, arena)
    this.#returned += this.batch.count
    return this.batch.count > 0 ? ROW : END
  }

  /** Returns the condition's test of the current left row with a row of `source`. */
  #pairTest(x: Execution, source: Batch | undefined): (match: number) => boolean {
    const { eval: test, uses } = this.condition!
    const loaderOf = (batch: Batch, registers: readonly number[]): RowLoader =>
      new RowLoader(
        batch,
        registers.filter((register) => uses.has(register)),
      )
    const [left, right] = [loaderOf(this.#left.batch!, this.leftKept), source && loaderOf(source, this.rightRegisters)]
    return (match) => test(right!.load(left.load(x, this.#left.at), match)) === true
  }

  close(x: Execution): void {
    this.#reset(x)
    this.#left.reader.close(x)
    this.#right.reader.close(x)
  }
  #reset(x: Execution): void {
    this.#arena.release()
    this.#output?.start()
    this.#left.reset()
    this.#right.reset()
    this.#kept?.close(x)
    this.batch = this.#kept = undefined
    this.#group = 'none'
    this.#member = -1
    this.#returned = 0
  }
  describe(): NodeDescription {
    const details: [string, string][] = [['Merge Cond', this.keyText]]
    if (this.condition !== undefined) details.push(['Join Filter', this.condition.text])
    return { name: `Merge${typeNames[this.type]} Join`, details, properties: this.jsonType('Merge Join') }
  }
}
