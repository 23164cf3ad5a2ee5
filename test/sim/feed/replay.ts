/** The change feed's checker: it replays batches into a map and compares that with snapshots of the table. */
import { createHash } from 'node:crypto'
import { type Span, visitAll } from '../../../src/storage/index.ts'
import { type FeedBatch, type KeyChange, LockOwner, type TransactionStore } from '../../../src/transaction/index.ts'
import type { Violation } from '../history.ts'

const hex = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString('hex')

function digest(rows: Map<string, string>): string {
  const sorted = [...rows].map(([key, value]) => `${key}=${value}`).sort()
  return `${rows.size} rows, ${createHash('sha256').update(sorted.join()).digest('hex').slice(0, 12)}`
}

export class Replay {
  readonly violations: Violation[] = []
  resolved: number
  changes = 0
  readonly #rows = new Map<string, string>()
  /** The replayed state at each resolved timestamp that followed a change. */
  readonly #digests = new Map<number, string>()
  /** Changes above `resolved`. */
  #open: KeyChange[] = []

  constructor(after: number) {
    this.resolved = after
  }

  /** A new subscription starts again at `resolved`. */
  restart(): void {
    this.#open = []
  }

  add({ changes, resolved }: FeedBatch): void {
    if (resolved < this.resolved) this.#report('feed-regress', `resolved ${resolved} after ${this.resolved}`)
    for (const change of changes) {
      const last = this.#open.at(-1)
      const order = last && (change.timestamp - last.timestamp || Buffer.compare(change.key, last.key))
      if (change.timestamp <= this.resolved || (order !== undefined && order <= 0))
        this.#report('feed-order', `key ${hex(change.key)} at ${change.timestamp} is repeated or out of order`)
      this.#open.push(change)
    }
    const complete = this.#open.filter(({ timestamp }) => timestamp <= resolved)
    this.#open = this.#open.slice(complete.length)
    for (const { key, value, previous, timestamp } of complete) {
      if (hex(previous) !== this.#rows.get(hex(key)!))
        this.#report('feed-gap', `key ${hex(key)} at ${timestamp} replaces a value that the feed did not deliver`)
      if (value === undefined) this.#rows.delete(hex(key)!)
      else this.#rows.set(hex(key)!, hex(value)!)
    }
    this.changes += complete.length
    this.resolved = resolved
    if (complete.length > 0) this.#digests.set(resolved, digest(this.#rows))
  }

  /** Runs last, so that it also finds commits that landed below a timestamp after it was resolved. */
  async compare(store: TransactionStore, span: Span): Promise<void> {
    for (const [at, replayed] of this.#digests.set(this.resolved, digest(this.#rows))) {
      const rows = new Map<string, string>()
      const transaction = store.beginAt(new LockOwner(0), at)
      await visitAll(transaction.cursor(span), (key, value) => rows.set(hex(key)!, hex(value)!))
      transaction.rollback()
      if (digest(rows) !== replayed) this.#report('feed-differs', `at ${at}: table ${digest(rows)}, feed ${replayed}`)
    }
  }

  #report(kind: string, message: string): void {
    this.violations.push({ kind, message, operations: [] })
  }
}
