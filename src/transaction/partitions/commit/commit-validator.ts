/** Commit-time validation at the leaseholder: a transaction's locked rows, read spans and appended keys must be unchanged. */
import {
  END,
  type HybridClock,
  knobs,
  maxTimestamp,
  ROW,
  type Step,
  successor,
  type Timestamp,
  WAIT,
} from '../../../base/index.ts'
import { covers } from '../../../replication/index.ts'
import type { Engine, Found, Span } from '../../../storage/index.ts'
import { keyText, textKey } from '../../buffer/key-text.ts'
import { forNoKeyUpdate } from '../../lock-table.ts'
import { conflict } from '../../transaction.ts'
import type { LeaseHost, Leases } from '../leases.ts'
import type { RowLocks } from '../locks/row-locks.ts'
import type { CommitRequest, KeyCheck, SpanCheck, ValidateRequest } from '../requests.ts'
import { type ColdCheck, newColdCheck } from './cold-checks.ts'
import { contention, contestedInsert } from './commit-conflicts.ts'
import { fenceBytes } from './fence-cache.ts'
import { mayWait, type PendingWrites } from './pending-writes.ts'
import type { ReadHolds } from './read-holds.ts'

export class CommitValidator {
  readonly #engine: Engine
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #locks: RowLocks
  readonly #holds: ReadHolds
  readonly #clock: HybridClock
  readonly #found: Found
  readonly #cold = new WeakMap<KeyCheck | SpanCheck, ColdCheck>()

  constructor({ engine, clock }: LeaseHost, leases: Leases, pending: PendingWrites, locks: RowLocks, holds: ReadHolds) {
    this.#engine = engine
    this.#clock = clock
    this.#leases = leases
    this.#pending = pending
    this.#locks = locks
    this.#holds = holds
    this.#found = engine.found()
  }

  /** Validates a transaction's reads up to its commit timestamp. Later commits here are above that. */
  async validate(request: ValidateRequest): Promise<void> {
    const { checks, upTo } = request
    const at = checks.keys[0]?.key ?? checks.spans[0]?.start ?? checks.tails[0].start
    for (;;) {
      this.#leases.inside(this.#leases.serving(at, upTo), checks)
      const wait = this.check(request, [], this.#leases.chosen(upTo), request.wait)
      if (wait === undefined) return
      await wait
    }
  }

  /** Returns undefined if all checks hold, or a promise after which to check again. Throws serialization_failure. */
  check(
    { checks, owner, transaction }: Pick<CommitRequest, 'checks' | 'owner' | 'transaction'>,
    own: readonly string[],
    upTo: Timestamp,
    wait = false,
  ): Promise<void> | undefined {
    for (const text of own) {
      const blocking = this.#pending.blocking(text, maxTimestamp, transaction)
      if (blocking === undefined) continue
      if (wait || mayWait(transaction, blocking)) return blocking.ready()
      throw contention()
    }
    const held = this.#locks.heldBy(owner)
    for (const check of checks.keys) {
      const { key, at, mode, optimistic } = check
      const text = keyText(key, 0, key.length)
      if (optimistic) this.#locks.lockLate(owner, check, upTo)
      else if (this.#locks.hasKept(held, key, mode, at) || at === upTo) continue
      const limit = optimistic ? maxTimestamp : upTo
      const blocking = this.#pending.blocking(text, limit, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw contention()
      }
      const cold = this.#cold.get(check)
      if (!optimistic && !cold && checks.keys.length > knobs.manyKeyChecks && this.#isUntouched(key, at, limit))
        continue
      const step = this.#keyChanged(check, limit, cold)
      if (step === WAIT) return this.#load(check, cold)
      if (step === ROW) throw conflict('a row that it depends on was changed by another transaction')
    }
    for (const span of checks.spans) {
      const blocking = this.#pending.blockingSpan(span, upTo, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw contention()
      }
      const cold = this.#cold.get(span)
      const step = this.#changed(span, span.at, upTo, cold)
      if (step === WAIT) return this.#load(span, cold)
      if (step === ROW || span.at < this.#engine.collectedBefore)
        throw conflict('rows that it read were changed by another transaction')
    }
    for (const text of checks.tails.length > 0 ? own : []) {
      const key = textKey(text)
      if (!this.#locks.isWrittenByOther(owner, key)) continue
      if (checks.tails.some((tail) => tail.at < maxTimestamp && covers(tail, key))) throw contestedInsert(key)
    }
    for (const tail of checks.tails) {
      const pending = this.#checkTail(tail, own, upTo)
      if (pending !== undefined) return pending
    }
    return this.#holds.blocking(transaction, own, (text) => {
      const locks = this.#locks.heldBy(owner)
      const id = locks?.find(textKey(text)) ?? -1
      return id >= 0 && locks!.mode(id) === forNoKeyUpdate
    })
  }

  /** Looks only at SSTables with versions after `at`. Reading many cold rows instead would restart the validation for each block. */
  #isUntouched(key: Uint8Array, at: Timestamp, upTo: Timestamp): boolean {
    if (at < this.#engine.collectedBefore) return false
    return this.#engine.changed({ start: key, end: successor(key) }, at, upTo, this.#found) === END
  }

  /** Returns ROW if the key has changed, END if not, or WAIT. */
  #keyChanged({ key, at, optimistic }: KeyCheck, upTo: Timestamp, cold: ColdCheck | undefined): Step {
    if (cold?.passed && cold.passed >= this.#engine.collectedBefore)
      return this.#changed({ start: key, end: successor(key) }, cold.passed, upTo, cold)
    const found = cold?.found ?? this.#found
    if (this.#engine.get(key, upTo, found) === WAIT) return WAIT
    if (optimistic ? found.timestamp !== at : keyChanged(this.#engine, key, found, at)) return ROW
    if (cold !== undefined) cold.passed = Math.min(this.#clock.last, upTo)
    return END
  }

  #changed(span: Span, after: Timestamp, upTo: Timestamp, cold: ColdCheck | undefined): Step {
    const step = this.#engine.changed(span, Math.max(after, cold?.passed ?? 0), upTo, cold?.found ?? this.#found)
    if (step === END && cold !== undefined) cold.passed = Math.min(this.#clock.last, upTo)
    return step
  }

  /** Returns the wait for a check's block. A check that had no state of its own first reads again with one. */
  #load(check: KeyCheck | SpanCheck, cold: ColdCheck | undefined): Promise<void> {
    if (cold !== undefined) return cold.found.ready()
    this.#cold.set(check, newColdCheck(this.#engine))
    return this.#found.ready()
  }

  #checkTail(tail: SpanCheck, own: readonly string[], upTo: Timestamp): Promise<void> | undefined {
    const cold = this.#cold.get(tail)
    // Its keys have waited only if it has changed.
    const step = cold?.keys.size ? ROW : this.#changed(tail, tail.at, upTo, cold)
    if (step === WAIT) return this.#load(tail, cold)
    if (step === END) return undefined
    const start = keyText(tail.start, 0, tail.start.length)
    const end = keyText(tail.end!, 0, tail.end!.length)
    for (const text of own) {
      if (text < start || text >= end) continue
      const key = textKey(text)
      const coldKey = cold?.keys.get(text)
      const changed = this.#changed({ start: key, end: successor(key) }, tail.at, upTo, coldKey)
      if (changed === ROW) throw contestedInsert(key)
      if (changed === END) continue
      if (coldKey !== undefined) return coldKey.found.ready()
      if (cold === undefined) this.#cold.set(tail, newColdCheck(this.#engine))
      this.#cold.get(tail)!.keys.set(text, newColdCheck(this.#engine))
      return this.#found.ready()
    }
    return undefined
  }
}

/** Whether a key's newest version may differ from the one read at `at`. A deletion since then may have been collected. */
export function keyChanged(engine: Engine, key: Uint8Array, { timestamp }: Found, at: Timestamp): boolean {
  // Schema fences are never deleted. A table converted from a standalone node has none yet.
  if (key.length === fenceBytes) return timestamp > at
  return timestamp > at || (timestamp === 0 && at > 0 && at < engine.collectedBefore)
}
