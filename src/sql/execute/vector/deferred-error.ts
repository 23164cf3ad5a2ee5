/** The error of the row after a batch's last one. It is raised only if the consumer asks for more rows. */
import { DbError } from '../../../base/index.ts'

/** It belongs to the operator that met the error, because a LIMIT below that operator may never ask its own input for more. */
export class DeferredError {
  #error: DbError | undefined = undefined

  /** Keeps a row's error for later. Throws one that concerns the transaction or the node, such as a conflict or a cancellation. */
  defer(error: unknown): void {
    if (!(error instanceof DbError) || /^(08|25|40|5[3578]|72|XX)/.test(error.sqlstate)) throw error
    this.#error = error
  }

  /** Throws the error, if there is one, and forgets it. */
  raise(): void {
    const error = this.#error
    if (error === undefined) return
    this.#error = undefined
    throw error
  }

  clear(): void {
    this.#error = undefined
  }
}
