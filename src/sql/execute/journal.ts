/**
 * An expression that was suspended is evaluated again from its start. Its journal has the values of the parts that were
 * through by then, so that they do not take effect twice, nor lead it another way:
 *
 *   nextval('s') + slow()      first: 7, suspended      again: 7 from the journal, and slow() goes on
 *
 * Not here: how the part that was suspended goes on (plan/expressions/sublink.ts, plan/expressions/routine.ts).
 */
import type { Value } from '../types/type.ts'
import { type Eval, type Execution, suspended } from './execution.ts'

export class Journal {
  /** How many parts there are. With one, nothing can be through when it is suspended. */
  #size = 0
  #kept = false
  readonly #parts: Eval[] = []
  readonly #values: Value[] = []
  #count = 0
  #at = 0
  #suspendedIn: Execution | undefined

  /** A part that is computed once for each evaluation of the whole. It may have others within it. */
  part(compute: Eval): Eval {
    this.#size++
    return (x) => {
      if (!this.#kept) return compute(x)
      const at = this.#at
      if (at >= this.#count || this.#parts[at] !== compute) {
        const value = compute(x)
        this.#values[at] = value
        this.#parts[at] = compute
        this.#count = at + 1
      }
      this.#at = at + 1
      return this.#values[at]
    }
  }

  /** A part is computed for each item of an array: it may be through for some. */
  repeats(): void {
    this.#size++
  }

  /** What evaluates the parts, once all of them are known. */
  whole(compute: Eval): Eval {
    if (this.#size < 2) return compute
    this.#kept = true
    return (x) => {
      if (this.#suspendedIn !== x) this.#count = 0
      this.#suspendedIn = undefined
      this.#at = 0
      try {
        return compute(x)
      } catch (error) {
        if (error === suspended) this.#suspendedIn = x
        throw error
      }
    }
  }
}

/** The values of several expressions, each computed once. */
export function allOf(evals: readonly Eval[]): (x: Execution) => Value[] {
  const journal = new Journal()
  const parts = evals.map((e) => journal.part(e))
  return journal.whole((x) => parts.map((e) => e(x)))
}

/** An expression over a row that is on its way into a table, or out of it. It reads registers; `row` tells which one they hold. */
export type RowEval = (x: Execution, row: readonly Value[]) => Value

/** Once it has given a row's value, it gives that again at once: so it can be asked where nothing may be suspended. */
export function oncePerRow(compiled: { readonly eval: Eval; readonly suspends: boolean }): RowEval {
  if (!compiled.suspends) return compiled.eval
  const known = new WeakMap<readonly Value[], Value>()
  return (x, row) => {
    if (!known.has(row)) known.set(row, compiled.eval(x))
    return known.get(row)
  }
}
