/** Finds the places where the keys of sorted rows change, across batches. */
import { sortFormOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Arena } from './arena.ts'
import { sameBytes } from './string-table.ts'
import type { StoredBytes, Vector } from './vector.ts'

export class KeyRuns {
  readonly #types: readonly Type[]
  /** The keys of the previous batch's last row. */
  #last: Value[] | undefined = undefined

  constructor(types: readonly Type[]) {
    this.#types = types
  }

  reset(): void {
    this.#last = undefined
  }

  /** Returns for each row the number of leading keys in which it equals the row before, and -1 for the first of all. */
  equalKeys(keys: readonly Vector[], count: number, arena: Arena): Int32Array {
    const equal = arena.integers().fill(0, 0, count)
    if (this.#last === undefined) equal[0] = -1
    const last = (this.#last ??= keys.map(() => null))
    for (let k = 0; k < keys.length; k++) {
      const [vector, type] = [keys[k], this.#types[k]]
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

function repeatsBytes({ slabs, starts, ends }: StoredBytes, row: number): boolean {
  if (ends[row] - starts[row] !== ends[row - 1] - starts[row - 1]) return false
  return sameBytes(slabs[row].view, starts[row], ends[row], slabs[row - 1].view, starts[row - 1])
}
