/**
 * The columns of an inserted batch whose expressions are volatile or may wait, such as `nextval()` and `gen_random_uuid()`. They
 * are computed just before each row is written. So a statement that fails or waits has drawn no value for a later row.
 */
import type { Value } from '../../types/type.ts'
import { type Eval, type Execution, evaluate } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { RowLoader } from '../vector/evaluate.ts'
import type { Expression } from '../vector/term.ts'
import { newValues, type Vector, valueVector } from '../vector/vector.ts'
import type { BatchWrite } from './batch-writer.ts'
import type { Writing } from './row-writer.ts'

export class LateColumns {
  /** One for each expression. Only the row that is being written has a value. */
  readonly vectors: readonly Vector[]
  readonly #columns: readonly Value[][]
  readonly #evals: readonly Eval[]
  readonly #loader: RowLoader

  constructor(input: Batch, expressions: readonly Expression[]) {
    this.#columns = expressions.map(() => newValues(input.count))
    this.#evals = expressions.map((one) => one.eval)
    this.#loader = new RowLoader(input, new Set(expressions.flatMap(({ uses }) => [...uses])))
    this.vectors = this.#columns.map((values) => valueVector(values))
  }

  /**
   * Returns a write that computes the columns first. It declines no row, because the values must not be computed again.
   * @param writeAlone gives a row of the vectors to the row writer
   */
  before(x: Execution, { write, needs, read }: BatchWrite, writeAlone: (row: number) => Writing<boolean>): BatchWrite {
    return { write: (row) => this.#computeAndWrite(x, row, write, writeAlone), needs, read }
  }

  *#computeAndWrite(
    x: Execution,
    row: number,
    write: BatchWrite['write'],
    writeAlone: (row: number) => Writing<boolean>,
  ): Writing<boolean> {
    const columns = this.#columns
    const values = yield* evaluate(this.#loader.load(x, row), this.#evals)
    for (let k = 0; k < columns.length; k++) columns[k][row] = values[k]
    // The batch has not tested these columns for NULL.
    const isWritten = yield* (values.includes(null) ? undefined : write(row)) ?? writeAlone(row)
    for (let k = 0; k < columns.length; k++) columns[k][row] = null
    return isWritten
  }
}
