/** The values of a list or a subquery, for `IN`. */
import { batchCapacity } from '../../../transaction/index.ts'
import type { Type, Value } from '../../types/type.ts'
import { Arena } from './arena.ts'
import { KeyTable } from './key-table.ts'
import { constantVector, numberVector, type Vector, valueVector } from './vector.ts'

export class KeySet {
  readonly type: Type
  readonly #table = new KeyTable(1)
  readonly #hasNull: boolean

  constructor(values: readonly Value[], type: Type) {
    const arena = new Arena()
    for (let from = 0; from < values.length; from += batchCapacity) {
      const keys = valueVector(values.slice(from, from + batchCapacity))
      this.#table.insert([keys], [type], keys.count, arena)
      arena.release()
    }
    this.#table.seal()
    this.type = type
    this.#hasNull = values.includes(null)
  }

  /** Returns true, false or NULL for each value. */
  test(values: Vector, type: Type, arena: Arena): Vector {
    const { count } = values
    if (this.#table.count === 0) return constantVector(false, count)
    const found = this.#table.find([values], [type], count, arena)
    const out = arena.numbers()
    for (let i = 0; i < count; i++) out[i] = 1 + (found[i] >> 31)
    const isNull = values.nullFlags(arena)
    if (!this.#hasNull) return numberVector('boolean', out, isNull, count)
    const nulls = arena.flags()
    for (let i = 0; i < count; i++) nulls[i] = isNull[i] | (found[i] >>> 31)
    return numberVector('boolean', out, nulls, count)
  }

  get isEmpty(): boolean {
    return this.#table.count === 0
  }

  testOne(value: Value, type: Type): boolean | null {
    if (value === null) return this.isEmpty ? false : null
    return this.#table.findOne([value], [type]) >= 0 || (this.#hasNull ? null : false)
  }
}
