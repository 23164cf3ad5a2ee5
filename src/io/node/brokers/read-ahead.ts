/** A subscription's bounded read-ahead buffer: a driver fills it while the subscriber processes the previous batch. */
import type { BrokerMessage, Subscription } from '../../broker.ts'
import type { CallScope } from './call-scope.ts'

/** Drivers stop fetching above this size, and fetch at most this much at once. */
export const readAheadBytes = 2 << 20
/** Counts against the limit, so that empty messages are bounded too. */
const bytesPerMessage = 128

export class ReadAhead implements Subscription {
  readonly #scope: CallScope
  #messages: BrokerMessage[] = []
  #bytes = 0
  #onMessage: (() => void) | undefined
  #onSpace: (() => void) | undefined

  constructor(scope: CallScope) {
    this.#scope = scope
  }

  get full(): boolean {
    return this.#bytes >= readAheadBytes
  }

  push(offset: number, bytes: Uint8Array): void {
    this.#messages.push({ offset, bytes })
    this.#bytes += bytes.length + bytesPerMessage
    this.#onMessage?.()
    this.#onMessage = undefined
  }

  /** Calls `fetch` repeatedly while there is space, until the scope ends. An error ends the scope. */
  fill(fetch: () => Promise<void>): void {
    const loop = async () => {
      while (!this.#scope.ended) {
        if (this.full) await this.#scope.wait(() => new Promise<void>((resolve) => (this.#onSpace = resolve)))
        await fetch()
      }
    }
    loop().catch((error) => this.#scope.end(error))
  }

  next(): Promise<BrokerMessage[]> {
    return this.#scope.run(async () => {
      if (this.#messages.length === 0) await new Promise<void>((resolve) => (this.#onMessage = resolve))
      const messages = this.#messages
      this.#messages = []
      this.#bytes = 0
      this.#onSpace?.()
      return messages
    })
  }

  close(): void {
    this.#scope.end('the subscription is closed')
  }
}
