/**
 * A session's transaction participant for quorum tables. Mutations are buffered until the commit:
 *
 *   only quorum writes       prepare: send them to the replicas              (needs no Raft majority)
 *   other writes as well     prepare: add outbox entries ─► the transaction commits ─► commit: deliver them
 */

import { DbError, END, knobs, type Step, type Timestamp } from '../../base/index.ts'
import { lifetimeMicros } from '../../models/ttl/time-to-live.ts'
import { type Consistency, type Mutation, replicasOf } from '../../replication/quorum/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { findParticipant, type Participating, type TransactionParticipant } from '../../sql/execute/participant.ts'
import type { SqlQuorum } from '../../sql/ports/quorum.ts'
import type { CallContext, PreparedStatements } from '../../sql/session/contexts.ts'
import {
  type MutationRun,
  type OutboxEntry,
  type OwnedTransaction,
  putOutbox,
  type Transaction,
} from '../../transaction/index.ts'
import { type PolicyGuard, validateGuards } from './policy-guards.ts'
import { WriteBuffer } from './write-buffer.ts'

/** An INSERT outside a transaction block sends its mutations whenever they reach this size. */
const flushBytes = 32 * 1024 * 1024

export class QuorumSession implements TransactionParticipant {
  readonly quorum: SqlQuorum
  readonly writes = new WriteBuffer()
  blocker: { ready(): Promise<void> } | undefined
  /** The newest timestamp that the session has read or written. Its writes get later ones. */
  seen: Timestamp = 0
  /** The newest base and the oldest open counter shard among the rows that the transaction has read. */
  newestBase: Timestamp = 0
  oldestShard: Timestamp = 0
  /** The number of the transaction's scans, by storage id. */
  readonly scans = new Map<number, number>()
  /** The expiry of each row that it has read with many renewals, by key name. */
  readonly busyRows = new Map<string, number>()
  readonly guards: PolicyGuard[] = []
  /** A DELETE whose scan has written tombstones for its whole key ranges. */
  rangeDelete: { readonly statement: number; readonly table: number } | undefined
  readonly #session: CallContext & PreparedStatements
  #reserved = 0
  #ttl: readonly [text: string, micros: number | undefined] = ['', undefined]
  #outbox: OutboxEntry[] | undefined
  #preparing: Writing | undefined
  #delivering: Writing | undefined

  constructor(quorum: SqlQuorum, session: CallContext & PreparedStatements) {
    this.quorum = quorum
    this.#session = session
  }

  get level(): Consistency {
    return this.#session.settings.get('lattice.consistency') as Consistency
  }

  /** The lifetime that `lattice.ttl` gives to written rows, if it is set. 0 never ends. */
  get ttlMicros(): number | undefined {
    const text = this.#session.settings.get('lattice.ttl')
    if (text !== this.#ttl[0])
      this.#ttl = [
        text,
        text === '' ? undefined : /^infinity$/i.test(text) ? 0 : lifetimeMicros(text, this.#session.types),
      ]
    return this.#ttl[1]
  }

  /** Throws program_limit_exceeded or out_of_memory when the buffer is full. */
  add(x: Execution, mutation: Mutation): void {
    const limit = this.#session.database.io.tasks.heapBytes / 4
    if (this.writes.bytes > limit)
      throw new DbError(
        'program_limit_exceeded',
        `the transaction's writes to quorum tables exceed ${Math.floor(limit / 2 ** 20)} MiB of memory`,
        {
          hint: 'Write in smaller transactions. Outside a transaction block, a statement on one table has no limit.',
        },
      )
    const missing = this.writes.bytes - this.#reserved
    if (missing > knobs.memoryQuantumBytes) {
      this.#session.memory.reserve(missing)
      this.#reserved += missing
    }
    this.writes.add(mutation, x.tx.statement, this.level)
  }

  #truncate(length: number): void {
    this.writes.truncate(length)
    while (this.guards.length > 0 && this.guards.at(-1)!.position >= length) this.guards.pop()
    if (this.#reserved <= this.writes.bytes) return
    this.#session.memory.release(this.#reserved - this.writes.bytes)
    this.#reserved = this.writes.bytes
  }

  /** Returns whether a bulk write should send its rows now. No scan but its `own`, which has passed them, may read them back. */
  shouldFlush(x: Execution, table: number, own: number): boolean {
    // An UPDATE or DELETE stays all or nothing for as long as memory allows.
    const share = this.#session.database.memory.sessions.limit / 3
    return (
      this.writes.bytes > (own === 0 ? Math.min(flushBytes, share) : share) &&
      !this.#session.block.outlastsCommand &&
      (this.scans.get(table) ?? 0) === own &&
      !this.#writesElsewhere(x.tx)
    )
  }

  *flush(x: Execution): Writing {
    this.#session.repetition.forbid()
    yield* awaited(x, this.#send(this.writes.runs()))
    this.#truncate(0)
    this.#flushed = true
  }
  #flushed = false

  savepoint(): number {
    return this.writes.length
  }

  rollbackTo(mark: number): void {
    this.#truncate(mark)
    this.rangeDelete = undefined
  }

  hasWork(): boolean {
    return this.writes.length > 0
  }

  prepare(tx: OwnedTransaction): Step {
    if (this.writes.length === 0 || tx.ended) return END
    this.#preparing ??= awaited(this, this.#writesElsewhere(tx) ? this.#stage(tx) : this.#send(this.writes.runs()))
    return this.#preparing.next().value ?? END
  }

  commit(): Step {
    if (this.#outbox === undefined) return END
    this.#delivering ??= awaited(this, this.#deliver(this.#outbox, this.#session.block.tx!.commitTimestamp))
    return this.#delivering.next().value ?? END
  }

  end(): void {
    this.#truncate(0)
    if (this.scans.size > 0) this.scans.clear()
    if (this.busyRows.size > 0) this.busyRows.clear()
    this.newestBase = this.oldestShard = 0
    this.#flushed = false
    this.rangeDelete = this.blocker = this.#outbox = this.#preparing = this.#delivering = undefined
  }

  #writesElsewhere(tx: Transaction): boolean {
    return !tx.overlay.empty || this.#session.participants.some((other) => other !== this && other.hasWork(tx))
  }

  /** Throws, before anything is written, unless the live replicas can meet every level and the guards hold. */
  async #checkAvailable(runs: readonly MutationRun[]): Promise<void> {
    const { node } = this.quorum
    if (this.guards.length > 0) await validateGuards(this, this.guards, this.#session.clock.wallMicros())
    for (const { mutations, level } of runs) {
      for (const { key } of mutations)
        if (node.replica.ring(replicasOf(key)) === undefined) await this.quorum.loadRing(replicasOf(key))
      node.writes.checkAvailable(mutations, level)
    }
  }

  async #send(runs: readonly MutationRun[]): Promise<void> {
    let written = this.#flushed
    try {
      await this.#checkAvailable(runs)
      for (const { mutations, level } of runs) {
        this.seen = await this.quorum.node.writes.write(mutations, level, this.seen)
        written = true
      }
    } catch (error) {
      if (!written || !(error instanceof DbError)) throw error
      throw new DbError('statement_completion_unknown', error.message, {
        detail: 'Some of the rows have been written.',
        hint: error.hint,
      })
    }
  }

  async #stage(tx: OwnedTransaction): Promise<void> {
    const runs = this.writes.runs()
    await this.#checkAvailable(runs)
    if (!tx.ended) this.#outbox = putOutbox(tx, runs, Math.max(this.seen, this.quorum.node.clock.next()))
  }

  async #deliver(entries: readonly OutboxEntry[], committed: Timestamp): Promise<void> {
    try {
      for (const entry of entries) this.seen = Math.max(this.seen, await this.quorum.outbox.deliver(entry, committed))
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#session.notice(
        'the transaction has committed, but its writes to quorum tables are still being delivered',
        'WARNING',
        { detail: error.message },
      )
    }
  }
}

export function quorumSession(session: Participating): QuorumSession {
  const participant = findParticipant(session, QuorumSession)
  if (participant !== undefined) return participant
  throw new DbError('feature_not_supported', 'quorum tables are not available in this database')
}
