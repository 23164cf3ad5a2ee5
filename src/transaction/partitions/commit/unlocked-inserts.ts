/** The keys that a cluster transaction inserts without locks (docs/decisions/transactions.md), and their validation. */
import { probe, successor, type Timestamp } from '../../../base/index.ts'
import { covers } from '../../../replication/index.ts'
import { textKey } from '../../buffer/key-text.ts'
import { forNoKeyUpdate } from '../../lock-table.ts'
import { settle } from '../../transact.ts'
import { DuplicateKey } from '../../transaction.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import type { SpanCheck } from '../requests.ts'

export class UnlockedInserts {
  /** Generated keys, with a timestamp at which each was unused. */
  readonly claims = new Map<string, Timestamp>()
  /** Keys in a claimed tail that others wrote, and that this transaction locked afterwards. */
  readonly locked = new Set<string>()
  readonly #transaction: ClusterTransaction

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
  }

  /** Returns the spans in which no other transaction may have written or locked one of this one's keys. */
  checks(): SpanCheck[] {
    const { tails, rowLocks } = this.#transaction
    const locked = [...this.locked]
      .sort()
      .map(textKey)
      .filter((key) => rowLocks.find(key) >= 0)
    const spans: SpanCheck[] = Array.from(this.claims, ([text, at]) => ({
      start: textKey(text),
      end: successor(textKey(text)),
      at,
    }))
    for (let tail of tails?.values() ?? []) {
      for (const key of locked) {
        if (!covers(tail, key)) continue
        if (Buffer.compare(tail.start, key) < 0) spans.push({ ...tail, end: key })
        tail = { ...tail, start: successor(key) }
      }
      spans.push(tail)
    }
    return spans
  }

  /** Locks a contested key, as an ordinary insert would have. Throws DuplicateKey, and the errors of a lock wait. */
  async resolve(key: Uint8Array): Promise<void> {
    const transaction = this.#transaction
    const { locks } = transaction
    const text = transaction.text(key)
    const isInserted = this.claims.delete(text) || !transaction.hasLocked(key)
    probe('unlockedInsertContested')
    await settle(transaction, () => locks.lock(key, forNoKeyUpdate, 'wait'))
    this.locked.add(text)
    if (isInserted && (await transaction.store.readLatest(key)).value !== undefined) throw new DuplicateKey(key)
  }
}
