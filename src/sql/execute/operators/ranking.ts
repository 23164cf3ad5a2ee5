/** A window whose functions are all row_number, rank or dense_rank. It keeps no rows: each passes as it arrives. */
import { ROW, type Step } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { union } from './basic.ts'
import { OneInput } from './one-input.ts'

export const rankingFunctions: readonly string[] = ['row_number', 'rank', 'dense_rank']

interface Key {
  readonly register: number
  readonly type: Type
}

export interface RankingCall {
  /** The position in `rankingFunctions`. */
  readonly kind: number
  readonly output: number
}

export class Ranking extends OneInput {
  /** The partition keys, then the order keys if a call needs peers. The input is sorted by them. */
  readonly #keys: readonly Key[]
  readonly #partitionKeys: number
  readonly #calls: readonly RankingCall[]
  readonly #last: Value[]
  #rows = 0
  #rank = 0
  #groups = 0

  constructor(input: Operator, partition: readonly Key[], order: readonly Key[], calls: readonly RankingCall[]) {
    super(input)
    this.#keys = calls.some(({ kind }) => kind > 0) ? [...partition, ...order] : partition
    this.#partitionKeys = partition.length
    this.#calls = calls
    this.#last = this.#keys.map(() => null)
  }
  override produces(): readonly number[] {
    return [...this.input.produces(), ...this.#calls.map(({ output }) => output)]
  }
  override require(needed: ReadonlySet<number>): void {
    this.input.require(union(needed, new Set(this.#keys.map(({ register }) => register))))
  }
  override open(x: Execution): void {
    this.#rows = 0
    this.input.open(x)
  }
  next(x: Execution): Step {
    const step = this.input.next(x)
    if (step !== ROW) return step
    const { r } = x
    const keys = this.#keys
    const same = this.#rows === 0 ? -1 : this.#equalKeys(r)
    if (same < this.#partitionKeys) this.#rows = this.#groups = 0
    this.#rows++
    if (same < keys.length) {
      this.#rank = this.#rows
      this.#groups++
      for (let k = 0; k < keys.length; k++) this.#last[k] = r[keys[k].register]
    }
    for (let i = 0; i < this.#calls.length; i++) {
      const { kind, output } = this.#calls[i]
      r[output] = kind === 0 ? this.#rows : kind === 1 ? this.#rank : this.#groups
    }
    return ROW
  }
  /** The number of leading keys in which the row equals the one before. */
  #equalKeys(r: readonly Value[]): number {
    const keys = this.#keys
    for (let k = 0; k < keys.length; k++) {
      const now = r[keys[k].register]
      const last = this.#last[k]
      if (now !== last && (now === null || last === null || keys[k].type.compare(now, last) !== 0)) return k
    }
    return keys.length
  }
  override close(x: Execution): void {
    this.#last.fill(null)
    this.input.close(x)
  }
  describe(): NodeDescription {
    return { name: 'WindowAgg' }
  }
}
