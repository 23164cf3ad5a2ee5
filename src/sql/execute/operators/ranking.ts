/** A window whose functions are all row_number, rank or dense_rank. It keeps no rows: each batch passes as it arrives. */
import { ROW, type Step } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { numberVector } from '../vector/vector.ts'
import { type RunKey, SortedInput } from './sorted-input.ts'

export const rankingFunctions: readonly string[] = ['row_number', 'rank', 'dense_rank']

export interface RankingCall {
  /** The position in `rankingFunctions`. */
  readonly kind: number
  readonly output: number
}

export class Ranking extends SortedInput {
  readonly #partitionKeys: number
  readonly #calls: readonly RankingCall[]
  readonly #outputs: readonly number[]
  #rows = 0
  #rank = 0
  #groups = 0

  constructor(
    input: Operator,
    partition: readonly RunKey[],
    order: readonly RunKey[],
    calls: readonly RankingCall[],
    isOrderVisible: () => boolean,
  ) {
    super(input, calls.some(({ kind }) => kind > 0) ? [...partition, ...order] : partition, isOrderVisible)
    this.#partitionKeys = partition.length
    this.#calls = calls
    this.#outputs = calls.map(({ output }) => output)
  }
  override produces(): readonly number[] {
    return [...this.input.produces(), ...this.#outputs]
  }
  nextBatch(x: Execution): Step {
    const step = this.reader.nextBatch(x)
    if (step !== ROW) return step
    const batch = this.reader.batch!
    const { count, arena } = batch
    const equal = this.equalKeys(batch)
    const results = [arena.numbers(), arena.numbers(), arena.numbers()]
    const [rows, ranks, groups] = results
    for (let i = 0; i < count; i++) {
      if (equal[i] < this.#partitionKeys) this.#rows = this.#groups = 0
      rows[i] = ++this.#rows
      if (equal[i] < this.keys.length) {
        this.#rank = this.#rows
        this.#groups++
      }
      ranks[i] = this.#rank
      groups[i] = this.#groups
    }
    const vectors = this.#calls.map(({ kind }) => numberVector('number', results[kind], undefined, count))
    this.batch = batch.with(this.#outputs, vectors)
    return ROW
  }
  describe(): NodeDescription {
    return { name: 'WindowAgg' }
  }
}
