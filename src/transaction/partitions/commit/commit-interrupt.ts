/**
 * Cancellation of a commit in flight. The coordinator treats an interrupted request as one whose response was lost: it
 * fences the attempt, and so still learns the true outcome.
 */
import { type DbError, probe } from '../../../base/index.ts'
import { OutcomeUnknown } from '../misrouted.ts'

export class CommitInterrupt {
  #reason: DbError | undefined
  readonly #waits: ((error: DbError) => void)[] = []

  fire(reason: DbError): void {
    probe('commitInterrupted')
    this.#reason = reason
    for (const reject of this.#waits.splice(0)) reject(new OutcomeUnknown())
  }

  /** Rejects with OutcomeUnknown once the commit is interrupted. */
  guard<T>(request: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      request.then(resolve, reject)
      if (this.#reason === undefined) this.#waits.push(reject)
      else reject(new OutcomeUnknown())
    })
  }

  /** Throws the cancellation. Call it where no attempt can commit. */
  check(): void {
    if (this.#reason !== undefined) throw this.#reason
  }
}
