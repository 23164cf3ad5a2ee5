/**
 * The columns of an inserted batch whose expressions are volatile or may wait, such as `nextval()` and `gen_random_uuid()`. They
 * are computed just before each row is written. So a statement that fails or waits has drawn no value for a later row.
 */
import type { Value } from '../../types/type.ts'
import { type Execution, evaluate } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import type { Expression } from '../vector/term.ts'
import { newValues, type Vector, valueVector } from '../vector/vector.ts'
import type { BatchWrite } from './batch-writer.ts'
import type { Writing } from './row-writer.ts'

export class LateColumns {
  /** One for each expression. Only the row that is being written has a value. */
  readonly vectors: readonly Vector[]
  readonly #expressions: readonly Expression[]
  readonly #input: Batch

  constructor(input: Batch, expressions: readonly Expression[]) {
    this.#input = input
    this.#expressions = expressions
    this.vectors = expressions.map(() => valueVector(newValues(input.count)))
  }

  /**
   * Returns a write that computes the columns first. It declines no row, because the values must not be computed again.
   * @param writeAlone gives a row of the vectors to the row writer
   */
  before(x: Execution, { write, needs }: BatchWrite, writeAlone: (row: number) => Writing<boolean>): BatchWrite {
    const evals = this.#expressions.map((one) => one.eval)
    const loader = new RowLoader(this.#input, new Set(this.#expressions.flatMap(({ uses }) => [...uses])))
    const columns: Value[][] = this.vectors.map((vector) => vector.boxed())
    function* computeAndWrite(row: number): Writing<boolean> {
      const values = yield* evaluate(loader.load(x, row), evals)
      for (let k = 0; k < columns.length; k++) columns[k][row] = values[k]
      // The batch has not tested these columns for NULL.
      const isWritten = yield* (values.includes(null) ? undefined : write(row)) ?? writeAlone(row)
      for (let k = 0; k < columns.length; k++) columns[k][row] = null
      return isWritten
    }
    return { write: computeAndWrite, needs }
  }
}
