/** The steps that end a commit over several partitions: its record, the resolution of its prepares, and fencing. */
import { DbError, type Timestamp } from '../../../base/index.ts'
import type { RecordEntry } from '../entry.ts'
import { OutcomeUnknown } from '../misrouted.ts'
import type { AttemptId } from '../requests.ts'
import { forgetOperation, outcomeOperation, type Routing, recordOperation, resolveOperation } from '../routing.ts'

export class Resolution {
  readonly #routing: Routing

  constructor(routing: Routing) {
    this.#routing = routing
  }

  /** Writes the commit record, and resolves the prepares in the background. Returns 0 if the transaction was aborted first. */
  async record(record: RecordEntry): Promise<Timestamp> {
    let timestamp: Timestamp
    try {
      timestamp = await this.#routing.ask(recordOperation, record.anchor, record)
    } catch (error) {
      if (!isUnknown(error)) throw error
      timestamp = await this.settle(record.transaction, record.anchor, record.timestamp)
    }
    this.background(this.finish({ ...record, timestamp }))
    return timestamp
  }

  /** Resolves the other participants, and then deletes the record. A timestamp of 0 aborts them. */
  async finish({ transaction, timestamp, anchor, participants }: RecordEntry): Promise<void> {
    const routing = this.#routing
    await Promise.all(participants.map((key) => routing.ask(resolveOperation, key, { transaction, timestamp, key })))
    if (timestamp > 0) await routing.ask(forgetOperation, anchor, { transaction, anchor })
  }

  /** Drops the chunks and prepares of a transaction that can no longer commit. */
  abort(transaction: number, shares: readonly { readonly key: Uint8Array }[]): void {
    for (const { key } of shares)
      this.background(this.#routing.ask(resolveOperation, key, { transaction, timestamp: 0, key }))
  }

  /** Makes an outcome final. Returns the commit timestamp, or 0 if the transaction will never commit. */
  async settle(transaction: number, key: Uint8Array, started: AttemptId['started']): Promise<Timestamp> {
    try {
      return await this.#routing.ask(outcomeOperation, key, { transaction, key, fence: true, started })
    } catch (error) {
      throw error instanceof DbError ? new OutcomeUnknown() : error
    }
  }

  /** Recovery completes the work if it fails. */
  background(work: Promise<unknown>): void {
    this.#routing.background.add(work)
  }
}

export function isUnknown(error: unknown): boolean {
  return error instanceof DbError && error.code === 'statement_completion_unknown'
}
