/**
 * A cancellation scope for one broker connection or subscription. It bounds each call of a client library in time,
 * rejects all pending calls at the first failure, and keeps credentials out of errors.
 */
import { DbError } from '../../../base/index.ts'
import { StallTimer } from '../../transfer.ts'
import { realTimers } from '../real-timers.ts'
import type { BrokerUrl } from './broker-url.ts'

/** Recognizes a client library's authentication and authorization errors. */
export type Classifier = (error: Error) => 'invalid_password' | 'insufficient_privilege' | undefined

export class CallScope {
  readonly url: BrokerUrl
  readonly #classify: Classifier
  readonly #listeners = new Set<(failure: DbError) => void>()
  readonly #timers = new Set<StallTimer>()
  #failure: DbError | undefined

  constructor(url: BrokerUrl, classify: Classifier) {
    this.url = url
    this.#classify = classify
  }

  get ended(): boolean {
    return this.#failure !== undefined
  }

  /** Returns a scope that ends with this one, or earlier on its own. */
  child(): CallScope {
    const child = new CallScope(this.url, this.#classify)
    child.onEnd(this.onEnd((failure) => child.end(failure)))
    return child
  }

  /** Runs the listener when the scope ends, or now if it has. Returns a function that removes the listener. */
  onEnd(listener: (failure: DbError) => void): () => void {
    if (this.#failure === undefined) this.#listeners.add(listener)
    else listener(this.#failure)
    return () => this.#listeners.delete(listener)
  }

  /** Ends the scope, newest listener first. Returns the first failure. */
  end(reason: unknown): DbError {
    if (this.#failure !== undefined) return this.#failure
    this.#failure = this.#describe(reason)
    for (const listener of [...this.#listeners].reverse()) listener(this.#failure)
    this.#listeners.clear()
    return this.#failure
  }

  /** Runs a call until it settles or the scope ends. Its errors pass through. A timeout ends the scope. */
  call<T>(start: () => Promise<T>, timeoutMs = this.url.timeoutMs): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    let timer: StallTimer | undefined
    let forget: () => void
    return new Promise<T>((resolve, reject) => {
      forget = this.onEnd(reject)
      if (Number.isFinite(timeoutMs))
        this.#timers.add(
          (timer = new StallTimer(realTimers, timeoutMs, () => this.end(`no response within ${timeoutMs / 1000} s`))),
        )
      start().then(resolve, reject)
    }).finally(() => {
      timer?.cancel()
      this.#timers.delete(timer!)
      forget()
    })
  }

  /** Call when a subscription has received bytes. Its timeout starts again. */
  progress(): void {
    for (const timer of this.#timers) timer.progress()
  }

  /** Waits without a time limit. */
  wait<T>(start: () => Promise<T>): Promise<T> {
    return this.call(start, Number.POSITIVE_INFINITY)
  }

  /** Runs an operation of the `Broker` interface. Any error ends the scope and becomes a `DbError`. */
  run<T>(operation: () => Promise<T>): Promise<T> {
    return this.wait(operation).catch((error) => {
      throw this.end(error)
    })
  }

  /** The result has no `cause`: errors of client libraries can hold their connection options. */
  #describe(reason: unknown): DbError {
    if (reason instanceof DbError) return reason
    const errors = reason instanceof Error ? nestedErrors(reason) : []
    const code = errors.map(this.#classify).find(Boolean) ?? 'connection_failure'
    let text = [...new Set(errors.map(({ message }) => message).filter(Boolean))].join(': ') || String(reason)
    const { address, password, token } = this.url
    for (const secret of [password, token]) if (secret) text = text.replaceAll(secret, '***')
    const hint = code === 'connection_failure' ? undefined : 'Check the credentials in the URL and their privileges.'
    return new DbError(code, `broker ${address}: ${text}`, { hint })
  }
}

/** Returns an error with its causes and aggregated errors. */
export function nestedErrors(error: unknown, depth = 6): Error[] {
  if (!(error instanceof Error) || depth === 0) return []
  const inner: unknown[] = [...(error instanceof AggregateError ? error.errors : []), error.cause]
  return [error, ...inner.flatMap((one) => nestedErrors(one, depth - 1))]
}
