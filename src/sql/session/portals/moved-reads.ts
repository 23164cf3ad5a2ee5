/** Obtains what a worker thread needs to read tables for a session: their locks, and a snapshot that this node can serve. */
import { DbError, storageOfKey, type Timestamp, WAIT } from '../../../base/index.ts'
import { difference, type Span } from '../../../storage/index.ts'
import { accessShare, type ClusterTransaction } from '../../../transaction/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { admitStatement } from '../../execute/participant.ts'
import { merged } from '../../plan/distributed/assignment.ts'
import { storedSpans } from '../../plan/heavy-reads.ts'
import { isPlainlyStored } from '../../plan/plan.ts'
import type { ReadGrant } from '../../ports/long-work-threads.ts'
import type { CommandContext } from '../contexts.ts'

export class MovedReads {
  readonly #session: CommandContext
  readonly #x: Execution
  readonly #tables: { readonly key: string }[]
  /** A table that a routine reads, until it is locked. */
  #wanted: string | undefined
  /** A read barrier is known by its array of spans. */
  #spans: Span[] | undefined
  #at: Timestamp | undefined

  /** @param tables the statement has locked those that it can reach */
  constructor(session: CommandContext, x: Execution, tables: readonly { readonly key: string }[]) {
    this.#session = session
    this.#x = x
    this.#tables = [...tables]
  }

  want(key: string): void {
    this.#tables.push({ key })
    this.#wanted = key
    this.#spans = undefined
  }

  /**
   * After WAIT, await the transaction's blocker. Returns undefined if only the main thread can read the tables.
   * The spans hold only in this turn.
   */
  advance(): { grant: ReadGrant; spans: Span[] | undefined } | typeof WAIT | undefined {
    try {
      return this.#advance()
    } catch (error) {
      // The local execution waits for the lock or the partition, if it needs it.
      if (error instanceof DbError && error.code !== 'query_canceled') return undefined
      throw error
    }
  }

  #advance(): ReturnType<MovedReads['advance']> {
    const session = this.#session
    const { tx } = this.#x
    const { cluster } = session.database
    const key = this.#wanted
    if (key !== undefined) {
      if (tx.lockTable(key, accessShare, false) === WAIT) return WAIT
      if (!session.seesCommittedCatalog || !isPlainlyStored(session.catalog.relation(Number(key)))) return undefined
      if (admitStatement(session, tx, [{ key }]) === WAIT) return undefined
      this.#wanted = undefined
    }
    const tables = this.#tables.map((table) => table.key)
    const spans = (this.#spans ??= storedSpans(session.catalog, this.#tables))
    if (spans.length === 0) return { grant: { at: tx.snapshot, tables }, spans: cluster && [] }
    if (spans.some((span) => tx.overlay.hasStorage(storageOfKey(span.start)) || cluster?.holds(span) === false))
      return undefined
    if (tx.passBarrier(spans, false) === WAIT) return WAIT
    const at = tx.shareSnapshot(spans, true)
    if (at === undefined || at !== (this.#at ??= at)) return undefined
    const held = cluster && merged((tx as ClusterTransaction).current.finalSpans())
    if (held !== undefined && spans.some((span) => difference(span, held).length > 0)) return undefined
    return { grant: { at, tables }, spans: held }
  }
}
