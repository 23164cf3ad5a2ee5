/** The spans that a transaction has read at one snapshot. A large set widens to whole storages. */
import { storageOfKey, successor, type Timestamp } from '../base/index.ts'
import type { Span } from '../storage/index.ts'
import { storageEnd } from './transaction.ts'

export interface ReadSpan extends Span {
  readonly at: Timestamp
}

const maxSpans = 10_000

export class ReadSet {
  #spans: Span[] = []
  #storages: Set<number> | undefined
  /** The number of spans that `discardRecent` leaves. */
  #kept = 0

  /** Adds [start, end), or the single key `start`. */
  add(start: Uint8Array, end: Uint8Array | undefined): void {
    if (this.#storages?.has(storageOfKey(start))) return
    const span = { start: new Uint8Array(start), end: end === undefined ? successor(start) : new Uint8Array(end) }
    if (this.#spans.push(span) <= maxSpans) return
    this.#storages ??= new Set()
    for (const { start } of this.#spans) this.#storages.add(storageOfKey(start))
    this.#spans = []
    this.#kept = 0
  }

  keep(): void {
    this.#kept = this.#spans.length
  }

  /** Removes the spans added since `keep`, unless they have been widened. */
  discardRecent(): void {
    this.#spans.length = this.#kept
  }

  hasStorage(storage: number): boolean {
    return this.#storages?.has(storage) || this.#spans.some(({ start }) => storageOfKey(start) === storage)
  }

  spans(at: Timestamp): ReadSpan[] {
    const whole = [...(this.#storages ?? [])].map((id) => ({ start: storageEnd(id - 1), end: storageEnd(id) }))
    return [...this.#spans, ...whole].map(({ start, end }) => ({ start, end, at }))
  }
}

/** "No version in (at, commit timestamp], and no foreign prepare." */
export interface KeyCheck {
  readonly key: Uint8Array
  readonly at: Timestamp
  /** In which the transaction locked the row; undefined: it relied on the key without a lock. */
  readonly mode: number | undefined
  /** `at` is the version that an optimistic run saw. It must be the newest, and the lock is still to be taken. */
  readonly optimistic?: boolean
}

export interface Version {
  /** Deletions included; 0 when there is no version. */
  readonly timestamp: Timestamp
  readonly value: Uint8Array | undefined
}
