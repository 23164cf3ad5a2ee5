/** The results of set-returning calls, side by side. The shorter ones are padded with NULL. */
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { allOf } from '../journal.ts'

type Call = (x: Execution) => Iterable<Value>

export class SetCursor {
  /** The current row, with a value for each call. */
  readonly values: Value[]
  /** The number of rows so far, or -1 before `start`. */
  position = -1
  readonly #calls: readonly Call[]
  readonly #all: (x: Execution) => Iterable<Value>[]
  /** Arrays are read by position. Undefined for a set that has ended. */
  readonly #sets: (readonly Value[] | Iterator<Value> | undefined)[]

  constructor(calls: readonly Call[]) {
    this.#calls = calls
    this.#all = allOf(calls)
    this.values = calls.map(() => null)
    this.#sets = calls.map(() => undefined)
  }

  /** Makes the calls. May be suspended. */
  start(x: Execution): void {
    const results = this.#calls.length === 1 ? undefined : this.#all(x)
    for (let i = 0; i < this.#calls.length; i++) {
      const set = results === undefined ? this.#calls[0](x) : results[i]
      this.#sets[i] = Array.isArray(set) ? set : set[Symbol.iterator]()
    }
    this.position = 0
  }

  /** The rows of the only call, if it has returned an array. Those from `position` on are still to come. */
  get array(): readonly Value[] | undefined {
    const set = this.#sets[0]
    return this.#sets.length === 1 && Array.isArray(set) ? set : undefined
  }

  /** Returns false once all sets have ended. */
  next(): boolean {
    const { values, position } = this
    const sets = this.#sets
    let hasRow = false
    for (let i = 0; i < sets.length; i++) {
      const set = sets[i]
      values[i] = null
      if (Array.isArray(set)) {
        if (position < set.length) values[i] = set[position]
        else sets[i] = undefined
      } else if (set !== undefined) {
        const result = (set as Iterator<Value>).next()
        if (result.done) sets[i] = undefined
        else values[i] = result.value
      }
      hasRow ||= sets[i] !== undefined
    }
    if (hasRow) this.position++
    return hasRow
  }

  close(): void {
    const sets = this.#sets
    for (let i = 0; i < sets.length; i++) {
      const set = sets[i]
      sets[i] = undefined
      this.values[i] = null
      if (set !== undefined && !Array.isArray(set)) (set as Iterator<Value>).return?.()
    }
    this.position = -1
  }
}
