/**
 * How many bytes the rows of a plan's nodes have on average, for EXPLAIN: of each node what is read above it, by the
 * columns' statistics or their types.
 */
import type { Operator } from '../../execute/execution.ts'
import type { Type } from '../../types/type.ts'

/** PostgreSQL's guess for types of variable length. */
const unknownWidth = 32

export class RowWidths {
  readonly #asked = new Map<Operator, ReadonlySet<number>>()
  readonly #known = new Map<number, number>()

  /** The width of a value of the type, without statistics. */
  static guess(type: Type | undefined): number {
    return type !== undefined && type.length > 0 ? type.length : unknownWidth
  }

  /** Says how wide the values in a register are. */
  set(register: number, width: number): void {
    this.#known.set(register, width)
  }

  /** Notes what `require` asks of each node. To be called before that. */
  watch(operator: Operator): void {
    const require = operator.require.bind(operator)
    operator.require = (needed) => {
      this.#asked.set(operator, needed)
      require(needed)
    }
    operator.possibleInputs().forEach((input) => {
      this.watch(input)
    })
  }

  of(operator: Operator, typeOf: (register: number) => Type | undefined): number {
    const produced = operator.produced()
    let width = 0
    for (const register of this.#asked.get(operator) ?? []) {
      if (!produced.has(register)) continue
      width += this.#known.get(register) ?? RowWidths.guess(typeOf(register))
    }
    return width
  }
}
