/** Keeps a node's quorum replica in line with the catalog: rings, secondary indexes, and the space of dropped tables. */

import { oldestUnread } from '../../backup/index.ts'
import type { Timestamp } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import { isFinished } from '../../jobs/index.ts'
import type { IndexDefinition } from '../../replication/quorum/index.ts'
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { modeChangeKind } from '../../sql/methods/table-mover.ts'
import { restoreKind } from '../../sql/methods/table-restorer.ts'
import type { SqlQuorum } from '../../sql/ports/quorum.ts'
import type { CallContext, PreparedStatements, QueryContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { plainContext, type TypeContext } from '../../sql/types/type.ts'
import { migrateFormerPartitions } from './former-partitions.ts'
import { QuorumSession } from './quorum-session.ts'
import { hasFork, isQuorumTable, replicasOfTable, wantedReplicas } from './quorum-table.ts'
import { keyCodec } from './row-codec.ts'

/** Rows may reach a node before their table's descriptor does, so a table must be unknown for this long to count as dropped. */
const droppedAfterMicros = 15_000_000

export class QuorumService implements DatabaseService {
  readonly quorum: SqlQuorum
  readonly #database: Database
  readonly #loop: PeriodicTask
  #tables: readonly RelationDescriptor[] = []
  /** Since when a current catalog has not named a stored table, by storage id: monotonic time, and a timestamp. */
  readonly #unnamedSince = new Map<number, { readonly micros: number; readonly at: Timestamp }>()
  /** On a standby: the stored tables whose DROP or TRUNCATE it has replayed. */
  readonly #replayedDrops = new Set<number>()

  constructor(database: Database, quorum: SqlQuorum) {
    this.quorum = quorum
    this.#database = database
    this.#loop = new PeriodicTask(database.io, 'quorum table maintenance', 5_000, () => this.#maintain())
  }

  get tables(): readonly RelationDescriptor[] {
    return this.#tables
  }

  migrate(): Promise<void> {
    return migrateFormerPartitions(this.#database, this.quorum)
  }

  start(): void {
    this.#refresh()
  }

  startFromCopy(): void {
    this.#refresh()
  }

  participant(session: CallContext & PreparedStatements & Pick<QueryContext, 'spill'>): QuorumSession {
    return new QuorumSession(this.quorum, session)
  }

  catalogChanged(before: Catalog, database: number, changes: readonly Change[]): void {
    const isQuorum = (catalog: Catalog, oid: number): boolean =>
      isQuorumTable(catalog.relation(catalog.relation(oid)?.index?.table ?? oid))
    if (
      changes.some(
        ({ kind, oid }) =>
          kind === 'relation' && (isQuorum(before, oid) || isQuorum(this.#database.catalog(database), oid)),
      )
    )
      this.#refresh()
  }

  storageDropped(storage: number): void {
    if (this.#database.inRecovery && this.quorum.node.replica.tables.has(storage)) this.#replayedDrops.add(storage)
  }

  async stop(): Promise<void> {
    const stopped = this.#loop.stop()
    // In a cluster it may be waiting for a majority, and ends with the transport.
    if (this.#database.cluster === undefined) await stopped
  }

  #refresh(): void {
    const tables: RelationDescriptor[] = []
    const indexes: IndexDefinition[] = []
    for (const { oid } of this.#database.databases()) {
      const catalog = this.#database.catalog(oid)
      for (const table of catalog.relations()) {
        if (!isQuorumTable(table)) continue
        tables.push(table)
        for (const index of table.indexes.map((id) => catalog.relation(id)))
          if (index !== undefined && !index.index!.primary) indexes.push(this.#define(table, index))
      }
    }
    this.#tables = tables
    this.quorum.node.wantedForks = new Map(
      tables
        .filter(hasFork)
        .map((table) => [table.storage, { parent: replicasOfTable(table), count: wantedReplicas(table) }]),
    )
    this.quorum.node.defineIndexes(indexes)
    if (tables.length + this.quorum.node.replica.keyspaces.size > 0) this.#loop.wake()
  }

  #define(table: RelationDescriptor, index: RelationDescriptor): IndexDefinition {
    const { number, type: oid, missing: text } = table.columns[index.index!.columns[0].column - 1]
    const type = this.#database.type(oid)
    const codec = keyCodec([type])
    const types = { type: (id: number) => this.#database.type(id) }
    const missing = text === undefined ? null : type.parse(text, -1, plainContext({ types } as TypeContext))
    return {
      id: index.storage,
      replicas: replicasOfTable(table),
      table: table.storage,
      column: number,
      writeKey: (cell, out) =>
        void codec.write(0, cell === undefined ? missing : cell && type.decode(cell, 0, cell.length), out),
    }
  }

  async #maintain(): Promise<void> {
    const { sync, io, jobs, store } = this.#database
    const { replica } = this.quorum.node
    for (const replicas of new Set(this.#tables.map(replicasOfTable))) await this.quorum.loadRing(replicas)
    if (sync?.isCurrent() === false) return
    // A restore or a change of mode writes rows long before it commits their table.
    if (
      this.#unnamedSince.size > 0 &&
      (await jobs.list()).some((job) => [restoreKind, modeChangeKind].includes(job.kind) && !isFinished(job))
    )
      this.#unnamedSince.clear()
    const needed = this.#unnamedSince.size > 0 ? await oldestUnread(store) : 0
    if (sync?.isCurrent() === false) return
    const named = new Set(this.#tables.map(({ storage }) => storage))
    const now = io.clock.monotonicMicros()
    for (const table of [...replica.tables.values()]) {
      const since = this.#unnamedSince.get(table.id) ?? {
        micros: now,
        at: Math.max(store.clock.last, store.wallMicros()),
      }
      this.#unnamedSince.delete(table.id)
      if (named.has(table.id)) continue
      // A standby may have a table's rows long before the segment with its descriptor.
      if (this.#database.inRecovery && !this.#replayedDrops.has(table.id)) continue
      if (now - since.micros < droppedAfterMicros || needed < since.at) this.#unnamedSince.set(table.id, since)
      else await replica.drop(table)
    }
  }
}
