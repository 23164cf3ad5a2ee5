/**
 * The spill of a hash join (Grace hash join; Kitsuregawa et al., 1983). Both sides are divided by the hashes of their keys, and
 * each pair of partitions is joined by a hash join of its own, which may divide it again. Rows stay vectors throughout.
 *
 *   right ─┬► partition 0 ─┐                    ┌─ partition 0 ◄─┬─ left
 *          ├► partition 1  ├─► one join each ◄──┤  partition 1 ◄─┤
 *          └► …            ┘                    └─ …           ◄─┘
 */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import { KeptRows, KeptScan, waitFor } from '../operators/row-store.ts'
import { Arena, noNulls } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { type RowStore, storedRange } from '../vector/column-store.ts'
import { evaluateAll } from '../vector/evaluate.ts'
import { hashKeys } from '../vector/key-table.ts'
import type { BatchReader } from '../vector/rows.ts'
import { workOf } from '../work.ts'
import type { KeyPart } from './join.ts'

/** Each level takes other bits of a key's hash. */
const levelBits = 4
const partitionCount = 1 << levelBits
const levels = 32 / levelBits

export interface JoinSide {
  readonly reader: BatchReader
  readonly keys: readonly KeyPart[]
  readonly types: readonly Type[]
  /** The columns that the join reads or returns. */
  readonly registers: readonly number[]
  /** Whether rows without a match are part of the result. */
  readonly keepsAll: boolean
}

export interface JoinPartitionsOptions {
  readonly left: JoinSide
  /** Open, and partly read. */
  readonly right: JoinSide
  /** The right rows that have been read. Their size is charged to the execution, and released here. */
  readonly first: RowStore
  /** Whether the left reader is open already, and holds its first batch. */
  readonly hasPeeked: boolean
  readonly typeOfRegister: (register: number) => Type | undefined
  readonly join: (left: Operator, right: Operator, level: number) => Operator
}

type SideName = 'left' | 'right'

export class JoinPartitions {
  readonly #options: Omit<JoinPartitionsOptions, 'first'>
  readonly #level: number
  readonly #rows: Readonly<Record<SideName, readonly KeptRows[]>>
  readonly #arena = new Arena()
  /** The side that is being divided. */
  #side: SideName | undefined = 'right'
  /** Set until all its rows are in partitions, and the next of them. */
  #first: RowStore | undefined
  #firstAt = 0
  #hasPeeked: boolean
  #partition = -1
  #join: Operator | undefined
  /** All right rows went to one partition: they have one key, and would stay together again. */
  #hasOneKey = false

  /** Returns undefined if rows cannot go to disk, or if dividing them again would not help. */
  static begin(x: Execution, level: number, options: JoinPartitionsOptions): JoinPartitions | undefined {
    const { left, right, typeOfRegister } = options
    const canSpill = x.session.spill.available && [...left.registers, ...right.registers].every(typeOfRegister)
    return level < levels && canSpill ? new JoinPartitions(level, options) : undefined
  }

  private constructor(level: number, { first, ...options }: JoinPartitionsOptions) {
    this.#level = level
    this.#options = options
    this.#first = first
    this.#hasPeeked = options.hasPeeked
    const partitionsOf = ({ registers }: JoinSide): KeptRows[] => {
      const types = registers.map(options.typeOfRegister)
      return Array.from({ length: partitionCount }, () => new KeptRows(types, 1 / (2 * partitionCount), 1))
    }
    this.#rows = { left: partitionsOf(options.left), right: partitionsOf(options.right) }
  }

  /** @param taker gets the batch */
  nextBatch(x: Execution, taker: Operator): Step {
    while (this.#side !== undefined) {
      const step = this.#divide(x, this.#side)
      if (step !== END) return step
      this.#options[this.#side].reader.close(x)
      this.#side = this.#side === 'right' ? 'left' : undefined
      if (this.#side === undefined) continue
      this.#hasOneKey = this.#rows.right.filter((rows) => rows.count > 0).length === 1
      if (!this.#hasPeeked) this.#options.left.reader.open(x)
    }
    for (;;) {
      const step = this.#join === undefined ? END : this.#join.nextBatch(x)
      taker.batch = this.#join?.batch
      if (step !== END) return step
      this.#endPartition(x)
      if (this.#partition === partitionCount - 1) return END
      const [left, right] = (['left', 'right'] as const).map(
        (side) => new KeptScan(this.#rows[side][this.#partition + 1], this.#options[side].registers),
      )
      this.#partition++
      this.#join = this.#options.join(left, right, this.#hasOneKey ? levels : this.#level + 1)
      this.#join.open(x)
    }
  }

  /** Returns END once all rows of the side are in their partitions. */
  #divide(x: Execution, side: SideName): Step {
    const { reader } = this.#options[side]
    for (;;) {
      const writing = this.#rows[side].find((rows) => rows.waiting)
      if (writing !== undefined) return waitFor(x, writing)
      this.#arena.advance()
      const first = this.#first
      if (first !== undefined) {
        if (x.spent) return YIELD
        const count = Math.min(x.pace, batchCapacity, first.count - this.#firstAt)
        this.#distribute(x, side, storedRange(first, this.#firstAt, count, this.#arena, x.r))
        if ((this.#firstAt += count) === first.count) this.#dropFirst(x)
        continue
      }
      const step = side === 'left' && this.#hasPeeked ? ROW : reader.nextBatch(x)
      if (step !== ROW) return step
      if (side === 'left') this.#hasPeeked = false
      this.#distribute(x, side, reader.batch!)
    }
  }

  #distribute(x: Execution, side: SideName, batch: Batch): void {
    const { keys, types, registers, keepsAll } = this.#options[side]
    const { arena } = batch
    const vectors = evaluateAll(x, batch, keys)
    const { count } = vectors[0]
    x.session.work += 4 * workOf.vectorRow * count
    const places = hashKeys(vectors, types, count, arena)
    const shift = this.#level * levelBits
    for (let i = 0; i < count; i++) places[i] = (places[i] >>> shift) & (partitionCount - 1)
    // A key with a NULL matches nothing, so its row may go anywhere.
    for (const nulls of vectors.map((vector) => vector.nullFlags(arena)))
      if (nulls !== noNulls)
        for (let i = 0; i < count; i++) if (nulls[i] !== 0) places[i] = keepsAll ? i % partitionCount : -1
    const columns = registers.map((register) => batch.column(register))
    const rows = arena.integers()
    const scratch = new Arena()
    for (const [partition, kept] of this.#rows[side].entries()) {
      let found = 0
      for (let i = 0; i < count; i++) {
        rows[found] = i
        found += +(places[i] === partition)
      }
      if (found === 0) continue
      const own = columns.map((column) => column.take(rows, found, scratch))
      kept.append(x, own, found, scratch)
      scratch.release()
      kept.overflows(x)
    }
  }

  #dropFirst(x: Execution): void {
    x.shrink(this.#first?.size ?? 0)
    this.#first = undefined
  }

  #endPartition(x: Execution): void {
    if (this.#join === undefined) return
    this.#join.close(x)
    this.#join = undefined
    this.#rows.left[this.#partition].close(x)
    this.#rows.right[this.#partition].close(x)
  }

  close(x: Execution): void {
    if (this.#side !== undefined) this.#options[this.#side].reader.close(x)
    if (this.#side === 'right' && this.#hasPeeked) this.#options.left.reader.close(x)
    this.#dropFirst(x)
    this.#arena.release()
    this.#endPartition(x)
    for (const rows of [...this.#rows.left, ...this.#rows.right]) rows.close(x)
  }
}
