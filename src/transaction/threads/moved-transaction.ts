/**
 * The transaction of a query that has moved to a worker thread. It reads the tables that the client's own transaction has
 * locked for it, and asks for others. Anything that would write sends the query back.
 */
import { leaveWorker, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { accessShare } from '../lock-table.ts'
import { WorkerTransaction } from './worker-transaction.ts'

export class MovedTransaction extends WorkerTransaction {
  /** The table that the last WAIT waits for. */
  wanted: string | undefined
  #tables: readonly string[] = []
  /** The statement that reads at the granted snapshot. */
  #granted: number | undefined
  #at: Timestamp = 0

  /** @param id names the engine's view that is pinned for the tables, in a cluster */
  grant(at: Timestamp, tables: readonly string[], id: string): void {
    const isFirst = this.#granted === undefined
    this.#granted ??= this.statement
    this.#tables = tables
    this.#at = at
    this.wanted = undefined
    if (isFirst || this.store.signals.isInCluster) this.readAt(at, id)
  }

  protected override takeSnapshot(): Timestamp {
    return this.store.signals.isInCluster ? this.snapshot : super.takeSnapshot()
  }

  /** In a cluster, each new snapshot of a volatile function takes a read barrier. */
  #requireSnapshot(): void {
    if (!this.store.signals.isInCluster) return
    if (this.statement !== this.#granted && this.isolation === 'read committed') throw leaveWorker
    // A statement that began before the first table was granted has no timestamp.
    this.snapshot = this.#at
  }

  override get(key: Uint8Array): Step {
    this.#requireSnapshot()
    return super.get(key)
  }

  protected override scanSnapshot(span: Span, reverse: boolean): EngineCursor {
    this.#requireSnapshot()
    return super.scanSnapshot(span, reverse)
  }

  override lockTable(table: string, mode: number): Step {
    if (mode !== accessShare) throw leaveWorker
    if (this.#tables.includes(table)) return ROW
    this.wanted = table
    return WAIT
  }

  override lockRow(): Step {
    throw leaveWorker
  }

  protected override admitsWrite(): boolean {
    throw leaveWorker
  }
}
