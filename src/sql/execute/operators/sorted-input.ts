/** The base of operators that read batches of sorted rows, and look for the places where keys change. */
import { sortFormOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { BatchReader } from '../vector/rows.ts'
import type { Vector } from '../vector/vector.ts'

export interface RunKey {
  readonly register: number
  readonly type: Type
}

export abstract class SortedInput extends BatchOperator {
  readonly input: Operator
  readonly keys: readonly RunKey[]
  /** Whether a user could tell that the operator runs ahead of its consumer. */
  protected readonly isOrderVisible: () => boolean
  protected reader!: BatchReader
  /** The keys of the previous batch's last row. */
  #last: Value[] | undefined = undefined

  constructor(input: Operator, keys: readonly RunKey[], isOrderVisible: () => boolean) {
    super()
    this.input = input
    this.keys = keys
    this.isOrderVisible = isOrderVisible
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  /** @param uses further registers that the operator reads */
  require(needed: ReadonlySet<number>, uses: Iterable<number> = []): void {
    this.needed = new Set([...this.needed, ...needed])
    const all = new Set([...this.needed, ...uses, ...this.keys.map(({ register }) => register)])
    this.input.require(all)
    this.reader = new BatchReader(this.input, all, this.isOrderVisible)
  }
  open(x: Execution): void {
    this.#last = undefined
    this.dropBatch()
    this.reader.open(x)
  }
  close(x: Execution): void {
    this.#last = undefined
    this.dropBatch()
    this.reader.close(x)
  }

  /** Returns for each row the number of leading keys in which it equals the row before, and -1 for the first of all. */
  protected equalKeys(batch: Batch): Int32Array {
    const { keys } = this
    const { count } = batch
    const equal = batch.arena.integers().fill(0, 0, count)
    if (this.#last === undefined) equal[0] = -1
    const last = (this.#last ??= keys.map(() => null))
    for (let k = 0; k < keys.length; k++) {
      const { register, type } = keys[k]
      const vector = batch.column(register)
      if (equal[0] === k && areEqual(vector.valueAt(0), last[k], type)) equal[0]++
      if (count > 1) countEqual(vector, type, k, equal)
      last[k] = vector.valueAt(count - 1)
    }
    return equal
  }
}

function areEqual(a: Value, b: Value, type: Type): boolean {
  return a === b || (a !== null && b !== null && type.compare(a, b) === 0)
}

/** Increments `equal` for the rows that agree with the one before in this key, and in the `k` earlier ones. */
function countEqual(vector: Vector, type: Type, k: number, equal: Int32Array): void {
  const { count, numbers, nulls, bytes } = vector
  const form = sortFormOf(type)
  const hasNumbers = form === 'number' && vector.hasNumbers
  const hasBytes = form === 'text' && bytes !== undefined && sortFormOf(bytes.type) === form
  const values = hasNumbers || hasBytes ? undefined : vector.boxed()
  for (let i = 1; i < count; i++) {
    if (equal[i] !== k) continue
    let isEqual: boolean
    if (values !== undefined) isEqual = areEqual(values[i], values[i - 1], type)
    else if (nulls !== undefined && (nulls[i] | nulls[i - 1]) !== 0) isEqual = nulls[i] === nulls[i - 1]
    else isEqual = hasNumbers ? numbers[i] === numbers[i - 1] : repeatsBytes(bytes!, i)
    if (isEqual) equal[i]++
  }
}

function repeatsBytes({ slabs, starts, ends }: NonNullable<Vector['bytes']>, row: number): boolean {
  const length = ends[row] - starts[row]
  if (length !== ends[row - 1] - starts[row - 1]) return false
  const own = slabs[row].bytes
  const before = slabs[row - 1].bytes
  for (let i = 0; i < length; i++) if (own[starts[row] + i] !== before[starts[row - 1] + i]) return false
  return true
}
