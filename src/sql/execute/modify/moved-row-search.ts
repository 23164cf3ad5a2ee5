/**
 * Finds the new key of a moved row for a locking scan that cannot restart. Nothing links the two keys, so the scan runs again at a
 * newer snapshot. It may then return the rows that the first run still had, and one row that the mover committed.
 */
import { END, ROW, type Timestamp } from '../../../base/index.ts'
import { keyText } from '../../../transaction/index.ts'
import { type Execution, type Operator, patiently } from '../execution.ts'
import { concurrent, newest } from './row-locks.ts'
import type { Writing } from './row-writer.ts'

const nameOf = (key: Uint8Array): string => keyText(key, 0, key.length)

export class MovedRowSearch {
  readonly #returned: ReadonlySet<string>
  readonly #remaining = new Set<string>()
  /** Undefined once the row is found. */
  #movedAt: Timestamp | undefined

  constructor(returned: readonly Uint8Array[], movedAt: Timestamp) {
    this.#returned = new Set(returned.map(nameOf))
    this.#movedAt = movedAt
  }

  /** Reads the input to its end and opens it again. Returns false, since there is no current row. */
  *rescan(x: Execution, input: Operator, register: number): Writing<boolean> {
    for (;;) {
      const step = yield* patiently(x, () => input.next(x))
      if (step === END) break
      if (step === ROW) this.#remaining.add(nameOf(x.r[register]))
      else yield step
    }
    input.close(x)
    x.tx.startStatement('again')
    input.open(x)
    return false
  }

  /** Locks a row of the second run, unless it was returned. Throws serialization_failure for any other new row than the moved one. */
  *admit(x: Execution, key: Uint8Array, lock: Writing<boolean>): Writing<boolean> {
    if (this.#returned.has(nameOf(key)) || !(yield* lock)) return false
    if (this.#remaining.has(nameOf(key))) return true
    if ((yield* newest(x, key)) !== this.#movedAt) throw concurrent('update')
    this.#movedAt = undefined
    return true
  }
}
