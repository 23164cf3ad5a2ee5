/** The log of one topic of a simulated broker. */
import type { BrokerMessage } from '../io/index.ts'

interface StoredMessage extends BrokerMessage {
  readonly appendedMicros: number
}

const maxFetchBytes = 1 << 20

export class SimulatedTopic {
  /** Offsets are consecutive and end before `nextOffset`. */
  readonly messages: StoredMessage[] = []
  nextOffset = 0
  /** Subscribers that wait for the next append. */
  readonly waiters = new Set<() => void>()
  readonly #retentionMicros: number

  constructor(retentionMs: number) {
    this.#retentionMicros = retentionMs * 1000
  }

  get firstOffset(): number {
    return this.nextOffset - this.messages.length
  }

  append(bytes: Uint8Array, nowMicros: number, maxMessages: number): void {
    const { messages } = this
    messages.push({ offset: this.nextOffset++, bytes, appendedMicros: nowMicros })
    while (messages.length > maxMessages || messages[0]?.appendedMicros < nowMicros - this.#retentionMicros)
      messages.shift()
    const waiters = [...this.waiters]
    this.waiters.clear()
    for (const wake of waiters) wake()
  }

  /** Returns the first offset that a new subscription reads. */
  startOf(after: number | 'first' | 'next'): number {
    if (after === 'next') return this.nextOffset
    return after === 'first' || after >= this.nextOffset ? this.firstOffset : after + 1
  }

  /** Returns copies of the retained messages from an offset on, about a megabyte at most. */
  read(from: number): BrokerMessage[] {
    const batch: BrokerMessage[] = []
    let size = 0
    for (let at = Math.max(0, from - this.firstOffset); at < this.messages.length && size < maxFetchBytes; at++) {
      const { offset, bytes } = this.messages[at]
      batch.push({ offset, bytes: new Uint8Array(bytes) })
      size += bytes.length
    }
    return batch
  }

  loseTail(count: number): void {
    const lost = Math.min(count, this.messages.length)
    this.messages.length -= lost
    this.nextOffset -= lost
  }
}
