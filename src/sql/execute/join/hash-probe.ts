/** Probes a hash join's table with batches of left rows. Only their keys are decoded. */

import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import type { BatchFilter } from '../batch/batch-filter.ts'
import { type BatchSource, type BuildSide, RowBatch } from '../batch/row-batch.ts'
import type { Execution } from '../execution.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import type { BatchedScan } from '../scan/scan.ts'
import type { HashJoin } from './hash-join.ts'
import { type KeyPart, keyValue } from './join.ts'

/** The join is inner, left, semi or anti, and its left keys are columns. Only an inner join may have a condition. */
export class HashProbe implements BatchSource {
  readonly scan: BatchedScan
  readonly joins: readonly BuildSide[]
  /** The join's condition. */
  filter: BatchFilter | undefined
  readonly #join: HashJoin
  readonly #input: BatchSource
  readonly #parts: readonly KeyPart[]
  readonly #keys: readonly Value[][]
  #batch: RowBatch | undefined
  #started: Step | undefined
  /** For each left row: its next match, or -1. */
  #heads = new Int32Array(0)
  /** The next left row, and how many there are. */
  #left = 0
  #leftCount = 0
  /** The next row of the batch for `nextRow`. */
  #returned = 0
  /** Of the scan's columns that are read above the join. */
  #decoder: RowDecoder | undefined

  constructor(join: HashJoin, input: BatchSource) {
    this.scan = input.scan
    this.joins = join.type === 'inner' || join.type === 'left' ? [...input.joins, join] : input.joins
    this.#join = join
    this.#input = input
    this.#parts = join.keys.map((key) => key.left)
    this.#keys = join.keys.map(() => [])
  }

  get batch(): RowBatch {
    return (this.#batch ??= new RowBatch(this))
  }

  /** Call when the join opens or closes. */
  reset(): void {
    this.#started = undefined
    this.#left = this.#leftCount = this.#returned = 0
    this.#batch?.reset()
    for (const keys of this.#keys) keys.length = 0
  }

  start(x: Execution): Step {
    if (this.#started !== undefined) return this.#started
    const built = this.#join.build(x)
    if (built !== END) return built
    const usable = this.#join.table !== undefined && this.filter?.open(x) !== false
    const step = usable ? this.#input.start(x) : END
    if (step === ROW || step === END) this.#started = step
    return step
  }

  next(x: Execution): Step {
    const step = this.#advance(x)
    this.#returned = this.batch.count
    return step
  }

  /** Puts the next row into the registers. */
  nextRow(x: Execution): Step {
    const { batch } = this
    if (this.#returned === batch.count) {
      this.#returned = 0
      const step = this.#advance(x)
      if (step !== ROW) return step
    }
    if (x.tick()) return YIELD
    this.#decoder ??= this.scan.decoderOf(this.#join.needed)
    batch.load(x, this.#returned++, this.#decoder)
    return ROW
  }

  #advance(x: Execution): Step {
    const { batch, filter } = this
    const join = this.#join
    do {
      batch.clear()
      if (this.#left === this.#leftCount) {
        const step = this.#input.next(x)
        if (step === END) join.observeLeft?.(x, join.left, join.leftRows)
        if (step !== ROW) return step
        this.#lookUp(x, this.#input.batch)
      } else if (x.spent) return YIELD
      this.#expand(this.#input.batch, batch)
      if (filter !== undefined) batch.keep(x, filter.rows, filter.select(batch, x.types), join.condition!.eval)
    } while (batch.count === 0)
    return ROW
  }

  #lookUp(x: Execution, left: RowBatch): void {
    const table = this.#join.table!
    const parts = this.#parts
    const keys = this.#keys
    if (this.#heads.length === 0) this.#heads = new Int32Array(batchCapacity)
    const heads = this.#heads
    this.#left = 0
    this.#leftCount = left.count
    this.#join.leftRows += left.count
    if (table.uuids !== undefined && left.joined(parts[0].register!) === undefined)
      return left.findUuids(parts[0].register!, table.uuids, heads)
    for (let k = 0; k < parts.length; k++) left.gather(parts[k].register!, keys[k])
    const [first] = keys
    for (let i = 0; i < left.count; i++) {
      const key = first[i]
      if (parts.length === 1 && typeof key === 'number' && (key | 0) === key) continue
      for (let k = 0; k < parts.length; k++) x.r[parts[k].register!] = keys[k][i]
      first[i] = keyValue(x, parts)
    }
    table.findAll(first, left.count, heads)
  }

  /** Fills the batch with the matches of the next left rows. */
  #expand(left: RowBatch, out: RowBatch): void {
    const { type, table } = this.#join
    const heads = this.#heads
    const own = out.matches.length > left.matches.length ? out.matches[left.matches.length] : undefined
    const keepsUnmatched = type === 'left' || type === 'anti'
    const keepsMatched = type !== 'anti'
    // `rows` first holds positions in the left batch.
    const { rows } = out
    const end = this.#leftCount
    let count = 0
    let i = this.#left
    while (i < end && count < batchCapacity) {
      const match = heads[i]
      if (match < 0 ? keepsUnmatched : keepsMatched) {
        if (own !== undefined) own[count] = match
        rows[count++] = i
      }
      if (own === undefined || match < 0 || (heads[i] = table!.after(match)) < 0) i++
    }
    this.#left = i
    out.count = count
    for (let level = 0; level < left.matches.length; level++) {
      const from = left.matches[level]
      const to = out.matches[level]
      for (let k = 0; k < count; k++) to[k] = from[rows[k]]
    }
    for (let k = 0; k < count; k++) rows[k] = left.rows[rows[k]]
  }
}
