/**
 * The reads and locks of an optimistic run. It reads this node's engine, which may lag or lack the partition, and records
 * the versions that it saw. The leaseholder takes the locks and compares the versions when it commits.
 */
import { knobs, maxTimestamp, ROW, type Step, WAIT } from '../base/index.ts'
import { copyOf } from '../encoding/index.ts'
import type { Found } from '../storage/index.ts'
import { abandoned } from './batched-access.ts'
import type { KeyCheck, Version } from './read-set.ts'
import type { TransactionState } from './transaction-state.ts'

interface Seen extends Version {
  readonly key: Uint8Array
  mode: number | undefined
}

export class OptimisticReads {
  readonly #transaction: TransactionState
  readonly #seen = new Map<string, Seen>()
  readonly #found: Found

  constructor(transaction: TransactionState) {
    this.#transaction = transaction
    this.#found = transaction.store.engine.found()
  }

  /** Returns the same version for a key each time, or undefined for WAIT. */
  read(key: Uint8Array): Seen | undefined {
    const transaction = this.#transaction
    const text = transaction.text(key)
    let seen = this.#seen.get(text)
    if (seen !== undefined) return seen
    if (this.#seen.size === knobs.optimisticKeys) throw abandoned
    const found = this.#found
    const step = transaction.store.engine.get(key, maxTimestamp, found)
    if (step === WAIT) return void transaction.waitFor(found)
    const value = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    seen = { key: new Uint8Array(key), timestamp: found.timestamp, value, mode: undefined }
    this.#seen.set(text, seen)
    return seen
  }

  lock(key: Uint8Array, mode: number): Step {
    const seen = this.read(key)
    if (seen === undefined) return WAIT
    seen.mode = Math.max(seen.mode ?? mode, mode)
    return ROW
  }

  /** An optimistic run is for short statements, because it may be wasted. */
  requireShort(): void {
    if (this.#transaction.overlay.bytes > knobs.optimisticBytes) throw abandoned
  }

  /** Takes over the `checks` of a run on another thread. */
  adopt(checks: readonly KeyCheck[]): void {
    for (const { key, at, mode } of checks)
      this.#seen.set(this.#transaction.text(key), { key, timestamp: at, value: undefined, mode })
  }

  checks(): KeyCheck[] {
    const checks: KeyCheck[] = []
    for (const { key, timestamp, mode } of this.#seen.values())
      checks.push({ key, at: timestamp, mode, optimistic: true })
    return checks
  }
}
