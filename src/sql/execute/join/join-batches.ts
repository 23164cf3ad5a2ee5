/**
 * A hash join whose table has no room: both sides are divided by their keys into batches on disk, which are joined one
 * after the other (Grace hash join; Kitsuregawa et al., 1983). A batch that is still too large is divided again.
 *
 *   right ─┬► batch 0 ─┐              left ─┬► batch 0 ─┐
 *          ├► batch 1  ├─► a hash join each ◄├► batch 1  │
 *          └► …        ┘                     └► …        ┘
 *
 * Not here: what the join does with its rows (join.ts).
 */
import { END, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import { KeptRows, KeptScan } from '../operators/row-store.ts'
import { workOf } from '../work.ts'

/** Each level takes other bits of a key's hash. */
const levelBits = 4
const batchCount = 1 << levelBits
const levels = 32 / levelBits

export interface JoinSide {
  readonly input: Pick<Operator, 'open' | 'next' | 'close'>
  /** What is kept of a row: all that the join reads and hands on. */
  readonly registers: readonly number[]
  /** Rows without a key, which match nothing, are part of the result. */
  readonly keepAll: boolean
}

export interface JoinBatchesOptions {
  /** Not open yet. */
  readonly left: JoinSide
  /** Open, and some of it read. */
  readonly right: JoinSide
  readonly typeOfRegister: (register: number) => Type | undefined
  /** The key of the row in the registers; undefined: it has none. */
  readonly keyOf: (side: 'left' | 'right') => unknown
  readonly join: (left: Operator, right: Operator, level: number) => Operator
}

export class JoinBatches {
  readonly #options: JoinBatchesOptions
  readonly #level: number
  readonly #rows: Readonly<Record<'left' | 'right', readonly KeptRows[]>>
  /** The side that is being divided. */
  #side: 'right' | 'left' | undefined = 'right'
  #full: KeptRows | undefined
  #batch = -1
  #join: Operator | undefined
  /** All rows went to one batch: they have one key and would stay together again. */
  #alone = false

  /** @returns undefined where rows cannot go to disk, or where dividing them again would not help. */
  static begin(x: Execution, level: number, options: JoinBatchesOptions): JoinBatches | undefined {
    if (level >= levels || !x.session.spill.available) return undefined
    const types = (side: JoinSide) => side.registers.map((r) => options.typeOfRegister(r))
    const left = types(options.left)
    const right = types(options.right)
    return left.includes(undefined) || right.includes(undefined)
      ? undefined
      : new JoinBatches(level, options, left, right)
  }

  private constructor(
    level: number,
    options: JoinBatchesOptions,
    left: readonly (Type | undefined)[],
    right: readonly (Type | undefined)[],
  ) {
    this.#level = level
    this.#options = options
    const batches = (types: readonly (Type | undefined)[]) =>
      Array.from({ length: batchCount }, () => new KeptRows(types, 1 / (2 * batchCount)))
    this.#rows = { left: batches(left), right: batches(right) }
  }

  /** Takes a row of the right side that was read before. */
  take(x: Execution, key: unknown, row: Value[]): void {
    this.#rows.right[this.#batchOf(key)].push(x, row)
  }

  /** @param taker gets the batch */
  nextBatch(x: Execution, taker: Operator): Step {
    while (this.#side !== undefined) {
      const step = this.#divide(x, this.#side)
      if (step !== END) return step
      this.#options[this.#side].input.close(x)
      this.#side = this.#side === 'right' ? 'left' : undefined
      if (this.#side === undefined) continue
      this.#alone = this.#rows.right.filter((rows) => rows.count > 0).length === 1
      this.#options.left.input.open(x)
    }
    for (;;) {
      const step = this.#join === undefined ? END : this.#join.nextBatch(x)
      taker.batch = this.#join?.batch
      if (step !== END) return step
      this.#endBatch(x)
      if (++this.#batch >= batchCount) return END
      this.#join = this.#begin()
      this.#join.open(x)
    }
  }

  /** Puts a side's rows into their batches. */
  #divide(x: Execution, side: 'left' | 'right'): Step {
    const { input, registers, keepAll } = this.#options[side]
    for (;;) {
      if (this.#full?.waiting) {
        x.blocker = this.#full
        return WAIT
      }
      const step = input.next(x)
      if (step !== ROW) return step
      x.session.work += workOf.lookup
      const key = this.#options.keyOf(side)
      if (key === undefined && !keepAll) continue
      const rows = this.#rows[side][this.#batchOf(key)]
      const row = new Array(registers.length)
      for (let i = 0; i < row.length; i++) row[i] = x.r[registers[i]]
      rows.push(x, row)
      if (rows.overflows(x)) this.#full = rows
    }
  }

  #batchOf(key: unknown): number {
    if (key === undefined) return 0
    const text = typeof key === 'string' ? key : String(key)
    let hash = 0x811c9dc5
    for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    return ((hash ^ (hash >>> 16)) >>> (this.#level * levelBits)) & (batchCount - 1)
  }

  #begin(): Operator {
    const { left, right, join } = this.#options
    const { left: l, right: r } = this.#rows
    return join(
      new KeptScan(l[this.#batch], left.registers),
      new KeptScan(r[this.#batch], right.registers),
      this.#alone ? levels : this.#level + 1,
    )
  }

  #endBatch(x: Execution): void {
    this.#join?.close(x)
    this.#join = undefined
    if (this.#batch < 0) return
    this.#rows.left[this.#batch].close(x)
    this.#rows.right[this.#batch].close(x)
  }

  close(x: Execution): void {
    if (this.#side !== undefined) this.#options[this.#side].input.close(x)
    this.#join?.close(x)
    this.#join = undefined
    for (const rows of [...this.#rows.left, ...this.#rows.right]) rows.close(x)
  }
}
