/** Commit-time validation at the leaseholder: a transaction's locked rows, read spans and appended keys must be unchanged. */
import { END, knobs, maxTimestamp, ROW, successor, type Timestamp, WAIT } from '../../base/index.ts'
import { covers } from '../../replication/index.ts'
import type { Engine, Found, Span } from '../../storage/index.ts'
import { keyText, textKey } from '../buffer/key-text.ts'
import { forNoKeyUpdate } from '../lock-table.ts'
import { conflict } from '../transaction.ts'
import { contention, contestedInsert } from './commit-conflicts.ts'
import { fenceBytes } from './fence-cache.ts'
import type { Leases } from './leases.ts'
import { mayWait, type PendingWrites } from './pending-writes.ts'
import type { ReadHolds } from './read-holds.ts'
import type { CommitRequest, ValidateRequest } from './requests.ts'
import type { RowLocks } from './row-locks.ts'

export class CommitValidator {
  readonly #engine: Engine
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #locks: RowLocks
  readonly #holds: ReadHolds
  readonly #found: Found

  constructor(engine: Engine, leases: Leases, pending: PendingWrites, locks: RowLocks, holds: ReadHolds) {
    this.#engine = engine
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
      if (optimistic) this.#locks.lockLate(owner, check, text, upTo)
      else if (this.#locks.hasKept(held, text, mode, at) || at === upTo) continue
      const limit = optimistic ? maxTimestamp : upTo
      const blocking = this.#pending.blocking(text, limit, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw contention()
      }
      if (!optimistic && checks.keys.length > knobs.manyKeyChecks && this.#isUntouched(key, at, limit)) continue
      if (this.#engine.get(key, limit, this.#found) === WAIT) return this.#found.ready()
      if (optimistic ? this.#found.timestamp !== at : keyChanged(this.#engine, key, this.#found, at))
        throw conflict('a row that it depends on was changed by another transaction')
    }
    for (const span of checks.spans) {
      const blocking = this.#pending.blockingSpan(span, upTo, transaction)
      if (blocking !== undefined) {
        if (wait || mayWait(transaction, blocking)) return blocking.ready()
        throw contention()
      }
      const step = this.#engine.changed(span, span.at, upTo, this.#found)
      if (step === WAIT) return this.#found.ready()
      if (step === ROW || span.at < this.#engine.collectedBefore)
        throw conflict('rows that it read were changed by another transaction')
    }
    for (const text of checks.tails.length > 0 ? own : []) {
      const key = this.#locks.isWrittenByOther(owner, text) ? textKey(text) : undefined
      if (key && checks.tails.some((tail) => tail.at < maxTimestamp && covers(tail, key))) throw contestedInsert(key)
    }
    for (const tail of checks.tails) {
      const pending = this.#checkTail(tail, own, upTo)
      if (pending !== undefined) return pending
    }
    return this.#holds.blocking(transaction, own, (text) => {
      const locks = this.#locks.heldBy(owner)
      const id = locks?.find(text) ?? -1
      return id >= 0 && locks!.mode(id) === forNoKeyUpdate
    })
  }

  /** Looks only at SSTables with versions after `at`. Reading many cold rows instead would restart the check for each block. */
  #isUntouched(key: Uint8Array, at: Timestamp, upTo: Timestamp): boolean {
    if (at < this.#engine.collectedBefore) return false
    return this.#engine.changed({ start: key, end: successor(key) }, at, upTo, this.#found) === END
  }

  #checkTail(tail: Span & { at: Timestamp }, own: readonly string[], upTo: Timestamp): Promise<void> | undefined {
    const step = this.#engine.changed(tail, tail.at, upTo, this.#found)
    if (step === WAIT) return this.#found.ready()
    if (step === END) return undefined
    const start = keyText(tail.start, 0, tail.start.length)
    const end = keyText(tail.end!, 0, tail.end!.length)
    for (const text of own) {
      if (text < start || text >= end) continue
      if (this.#engine.get(textKey(text), upTo, this.#found) === WAIT) return this.#found.ready()
      if (this.#found.timestamp > tail.at) throw contestedInsert(textKey(text))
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
