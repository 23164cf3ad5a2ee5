/**
 * A session's transaction participant for quorum tables. Mutations are buffered until the commit:
 *
 *   only quorum writes       prepare: send them to the replicas              (needs no Raft majority)
 *   other writes as well     prepare: add outbox entries ─► the transaction commits ─► commit: deliver them
 */

import { DbError, END, type Step, type Timestamp } from '../../base/index.ts'
import { lifetimeMicros } from '../../models/ttl/time-to-live.ts'
import {
  type Consistency,
  keyName,
  type Mutation,
  noBytes,
  replicasOf,
  tableOf,
} from '../../replication/quorum/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { findParticipant, type Participating, type TransactionParticipant } from '../../sql/execute/participant.ts'
import type { SqlQuorum } from '../../sql/ports/quorum.ts'
import type { CallContext, PreparedStatements, QueryContext } from '../../sql/session/contexts.ts'
import {
  type MutationRun,
  type OutboxEntry,
  type OwnedTransaction,
  outboxEntries,
  type Transaction,
} from '../../transaction/index.ts'
import { WriteBuffer } from '../write-buffer.ts'
import type { PolicyGuards } from './policy-guards.ts'
import { type QuorumWrite, quorumWriteCodec } from './quorum-writes.ts'

export class QuorumSession implements TransactionParticipant {
  readonly quorum: SqlQuorum
  readonly writes: WriteBuffer<QuorumWrite>
  blocker: { ready(): Promise<void> } | undefined
  /** The newest timestamp that the session has read or written. Its writes get later ones. */
  seen: Timestamp = 0
  /** The newest base and the oldest open counter shard among the rows that the transaction has read. */
  newestBase: Timestamp = 0
  oldestShard: Timestamp = 0
  /** The expiry of each row that it has read with many renewals, by key name. */
  readonly busyRows = new Map<string, number>()
  guards: PolicyGuards | undefined
  /** A DELETE whose scan has written tombstones for its whole key ranges. */
  rangeDelete: { readonly statement: number; readonly table: number } | undefined
  readonly #session: CallContext & PreparedStatements
  #ttl: readonly [text: string, micros: number | undefined] = ['', undefined]
  #outbox: AsyncIterable<OutboxEntry> | undefined
  /** The commit's running step, which reads the buffer. */
  #work: Promise<void> | undefined
  #preparing: Writing | undefined
  #delivering: Writing | undefined

  constructor(quorum: SqlQuorum, session: CallContext & PreparedStatements & Pick<QueryContext, 'spill'>) {
    this.quorum = quorum
    this.#session = session
    this.writes = new WriteBuffer(session, quorumWriteCodec)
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

  /** Throws out_of_memory. */
  add(x: Execution, mutation: Mutation, tested: Uint8Array = noBytes): void {
    const { writes, level } = this
    const [table, key] = [tableOf(mutation.key), keyName(mutation.key)]
    const testedStored = tested.length > 0 && writes.lastStatement(table, key) === undefined
    writes.add({
      table,
      key,
      position: writes.length,
      mutation,
      statement: x.tx.statement,
      level,
      tested,
      testedStored,
    })
  }

  savepoint(): number {
    return this.writes.length
  }

  rollbackTo(mark: number): void {
    this.writes.truncate(mark)
    this.rangeDelete = undefined
  }

  hasWork(): boolean {
    return this.writes.length > 0
  }

  prepare(tx: OwnedTransaction): Step {
    if (this.writes.length === 0 || tx.ended) return END
    this.#preparing ??= awaited(this, (this.#work = this.#writesElsewhere(tx) ? this.#stage(tx) : this.#send()))
    return this.#preparing.next().value ?? END
  }

  commit(): Step {
    if (this.#outbox === undefined) return END
    this.#delivering ??= awaited(
      this,
      (this.#work = this.#deliver(this.#outbox, this.#session.block.tx!.commitTimestamp)),
    )
    return this.#delivering.next().value ?? END
  }

  end(): void {
    this.writes.clear(this.#work)
    if (this.busyRows.size > 0) this.busyRows.clear()
    this.newestBase = this.oldestShard = 0
    this.guards = this.#work = undefined
    this.rangeDelete = this.blocker = this.#outbox = this.#preparing = this.#delivering = undefined
  }

  #writesElsewhere(tx: Transaction): boolean {
    return !tx.overlay.empty || this.#session.participants.all.some((other) => other !== this && other.hasWork(tx))
  }

  /** Returns a reader of the mutations. Throws, before anything is written, unless every level can be met and the guards hold. */
  async #validated(): Promise<() => AsyncIterable<MutationRun>> {
    const [{ node }, { guards }, batches] = [this.quorum, this, this.writes.batches()]
    for (const read of batches) {
      const writes = await read()
      if (guards !== undefined) await guards.validate(this, writes, this.#session.clock.wallMicros())
      for (const { mutations, level } of runsOf(writes)) {
        for (const { key } of mutations)
          if (node.replica.ring(replicasOf(key)) === undefined) await this.quorum.loadRing(replicasOf(key))
        node.writes.checkAvailable(mutations, level)
      }
    }
    return async function* () {
      for (const read of batches) yield* runsOf(await read(), guards)
    }
  }

  async #send(): Promise<void> {
    const runs = await this.#validated()
    let written = false
    try {
      for await (const { mutations, level } of runs()) {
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
    const runs = await this.#validated()
    if (tx.ended) return
    const seen = Math.max(this.seen, this.quorum.node.clock.next())
    for await (const { key, value } of outboxEntries(tx.id, runs(), seen)) {
      if (tx.ended) return
      tx.put(key, value)
      await tx.overlay.backlog
    }
    if (!tx.ended) this.#outbox = outboxEntries(tx.id, runs(), seen)
  }

  async #deliver(entries: AsyncIterable<OutboxEntry>, committed: Timestamp): Promise<void> {
    try {
      for await (const entry of entries)
        this.seen = Math.max(this.seen, await this.quorum.outbox.deliver(entry, committed))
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

function runsOf(writes: readonly QuorumWrite[], guards?: PolicyGuards): MutationRun[] {
  const runs: { level: Consistency; mutations: Mutation[] }[] = []
  for (const write of writes) {
    if (runs.at(-1)?.level !== write.level) runs.push({ level: write.level, mutations: [] })
    runs.at(-1)!.mutations.push(guards?.mutationOf(write) ?? write.mutation)
  }
  return runs
}

export function quorumSession(session: Participating): QuorumSession {
  const participant = findParticipant(session, QuorumSession)
  if (participant !== undefined) return participant
  throw new DbError('feature_not_supported', 'quorum tables are not available in this database')
}
