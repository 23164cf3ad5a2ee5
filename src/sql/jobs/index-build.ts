/**
 * CREATE INDEX CONCURRENTLY: an online schema change after F1 (Rae et al., VLDB 2013).
 *
 *   state         writers rely on   before the next state                                that commit raises
 *   queued        table's fence     wait for other builds, load a snapshot
 *   delete-only   index's fence     drain older writers, remove changed rows' entries    table's fence
 *   write-only    table's fence     drain older writers                                  index's fence
 *   backfill      table's fence     index the changed rows, or all without a snapshot
 *   filled        table's fence     drain older snapshots
 *   dropping      table's fence     drain older writers                                  index's fence
 *
 * Invariant: from `write-only` on, every entry is that of a current row. So a unique index rejects no write for a stale one.
 *
 * DROP INDEX CONCURRENTLY starts at `filled`, which queries do not use, drains the table's users, and goes on to `dropping`.
 *
 * The two fences alternate, so raising one rejects only writers that are two states behind: those on unreachable nodes.
 * The index has a descriptor from the start, so start-up never reclaims its storage.
 */

import { DbError, knobs, type Steps } from '../../base/index.ts'
import { repeat } from '../../io/timers.ts'
import type { Job, JobKind } from '../../jobs/index.ts'
import { shareUpdateExclusive } from '../../transaction/index.ts'
import type { IndexBuildState, RelationDescriptor } from '../catalog/descriptors.ts'
import { copiesOf } from '../catalog/index-traits.ts'
import { raiseFence } from '../catalog/schema-fence.ts'
import { lockRelation } from '../ddl/context.ts'
import { maintainIndexes } from '../ddl/index/index-definer.ts'
import { withClaims } from '../ddl/object-locks.ts'
import type { DdlContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { type BackfillCheckpoint, backfillBatch, isCheckpointOf } from './backfill.ts'
import { drainTransactions } from './drain.ts'
import { jobTransaction } from './job-session.ts'
import { clearEntries, isLoadable, SnapshotLoad } from './snapshot-load.ts'

const tag = 'CREATE INDEX'

/** Limit: conflicts and outages that one run retries itself. The job's own retry would lose the loaded snapshot. */
const maxRetries = 8

interface Payload {
  readonly index: number
  /** Of REINDEX: the index of which this one is a copy, and its storage at the start. */
  readonly replaces?: { readonly oid: number; readonly storage: number }
}

export function indexDrop(database: Database): JobKind {
  return { run: (job) => new IndexBuild(database, job).drop(), revert: (job) => new IndexBuild(database, job).keep() }
}

export function indexBuild(database: Database): JobKind {
  return { run: (job) => new IndexBuild(database, job).run(), revert: (job) => new IndexBuild(database, job).revert() }
}

/** Only one build per table alternates the fences at a time. */
const usesFences = new Set<IndexBuildState | undefined>(['delete-only', 'write-only', 'dropping'])

class IndexBuild {
  readonly #database: Database
  readonly #job: Job
  readonly #oid: number
  #checkpoint: BackfillCheckpoint | undefined
  /** Another run would clear its entries, but only after taking the lease, and then this run's next save fails. */
  #load: SnapshotLoad | undefined
  #loadedRows: number | undefined

  constructor(database: Database, job: Job) {
    this.#database = database
    this.#job = job
    this.#oid = (job.record.payload as Payload).index
    this.#checkpoint = job.record.checkpoint as BackfillCheckpoint | undefined
  }

  get #index(): RelationDescriptor | undefined {
    return this.#database.catalog(this.#job.record.database).relation(this.#oid)
  }

  async run(): Promise<void> {
    try {
      for (let retries = 0; ; retries++) {
        try {
          return await this.#advance()
        } catch (error) {
          if (!(error instanceof DbError) || retries === maxRetries) throw error
          if (error.code === 'connection_failure' && this.#load !== undefined) await this.#job.pause(1000)
          else if (error.code !== 'serialization_failure') throw error
        }
      }
    } finally {
      this.#closeLoad()
    }
  }

  #closeLoad(): void {
    this.#load?.close()
    this.#load = undefined
  }

  /** Of REINDEX: whether the original no longer needs the copy. */
  get #isReplaced(): boolean {
    const { database, payload } = this.#job.record
    const { replaces } = payload as Payload
    return (
      replaces !== undefined && this.#database.catalog(database).relation(replaces.oid)?.storage !== replaces.storage
    )
  }

  async #advance(): Promise<void> {
    await this.#database.sync?.refresh()
    for (;;) {
      if (this.#isReplaced) return void (await this.revert())
      const info = this.#index?.index
      if (info === undefined || info.build === 'dropping')
        throw new DbError('undefined_object', 'the index was dropped while it was being built')
      const { build, table } = info
      if (build === undefined) return
      await this.#job.save({
        phase: build,
        checkpoint: this.#checkpoint,
        rows: this.#checkpoint?.rows ?? this.#loadedRows,
      })
      if (build === 'queued') {
        await this.#loadSnapshot()
        if (this.#index?.index?.build === build) await this.#job.pause(200)
      } else if (build === 'backfill') await this.#backfill(table)
      else if (build === 'filled') {
        await drainTransactions(
          this.#database,
          this.#job,
          { snapshotsIn: this.#job.record.database },
          () => this.#isReplaced,
        )
        const { replaces } = this.#job.record.payload as Payload
        await (replaces === undefined ? this.#transition(build, undefined) : this.#swapWith(replaces))
      } else {
        await drainTransactions(this.#database, this.#job, { writersOf: table })
        if (build === 'delete-only') await this.#removeStaleEntries(table)
        await this.#transition(build, build === 'delete-only' ? 'write-only' : 'backfill')
      }
    }
  }

  async revert(): Promise<'succeeded' | undefined> {
    await this.#database.sync?.refresh()
    for (let index = this.#index; index !== undefined; index = this.#index) {
      const { build, table } = index.index!
      if (build === undefined) return 'succeeded'
      // Queries may still read the storage that it has taken from the original.
      if (build === 'filled' && this.#isReplaced)
        await drainTransactions(this.#database, this.#job, { writersOf: table, andReaders: true })
      if (build === 'dropping') await drainTransactions(this.#database, this.#job, { writersOf: table })
      await this.#transition(build, build === 'dropping' ? 'dropped' : 'dropping')
    }
    return undefined
  }

  async drop(): Promise<void> {
    await this.#database.sync?.refresh()
    const info = this.#index?.index
    if (info?.build === 'filled')
      await drainTransactions(this.#database, this.#job, { writersOf: info.table, andReaders: true })
    await this.revert()
  }

  /** A cancelled drop keeps the index if writers still maintain it. */
  async keep(): Promise<'succeeded' | undefined> {
    await this.#transition('filled', undefined)
    await this.revert()
    return this.#index === undefined ? 'succeeded' : undefined
  }

  async #loadSnapshot(): Promise<void> {
    const job = this.#job
    await job.awaitWindow()
    const reporter = repeat(this.#database.io.tasks, knobs.jobHeartbeatMs, () => {
      const progress = this.#load?.progress
      // The job's signal reports why a save must fail.
      if (progress !== undefined) job.save({ phase: progress.phase, rows: progress.done }).catch(() => {})
    })
    await this.#transition('queued', 'delete-only').finally(() => reporter.cancel())
  }

  /** The entries commit together with the state. */
  *#fill(session: DdlContext): Steps {
    const index = session.catalog.relationOf(this.#oid)
    if (!isLoadable(session.catalog, index)) return
    // A storage that the transaction has made takes SSTables directly.
    const loaded = session.catalogWriter.stamped({ ...index, storage: session.newOid() })
    session.catalogWriter.dropStorage(index.storage)
    session.catalogWriter.changeUnfenced(index.oid, loaded)
    this.#closeLoad()
    this.#load = new SnapshotLoad(session, loaded)
    this.#loadedRows = yield* this.#load.fill(session)
  }

  async #removeStaleEntries(table: number): Promise<void> {
    const [database, job, index, load] = [this.#database, this.#job, this.#index, this.#load]
    if (index === undefined || !isLoadable(database.catalog(job.record.database), index)) return
    // A writer that the drain could not reach must not change a row after its entries were checked.
    if (database.sync !== undefined) await this.#transition('delete-only', 'delete-only')
    if (load?.storages[1] === index.storage) {
      for await (const rows of load.changedRows())
        await jobTransaction(database, job, (session) => load.removeEntries(session, rows))
      return
    }
    let from: Uint8Array | undefined
    do {
      await job.awaitWindow()
      from = await jobTransaction(database, job, (session) => clearEntries(session, table, index.oid, from))
    } while (from !== undefined)
  }

  /** Indexes the rows that have changed since the snapshot. Returns undefined if a rewrite has voided it. */
  async #catchUp(load: SnapshotLoad, table: number): Promise<BackfillCheckpoint | undefined> {
    const done = { storages: load.storages, next: undefined, end: '', skipped: [], rows: this.#loadedRows! }
    for await (const rows of load.changedRows())
      for (let skipped: readonly string[] = rows; skipped.length > 0;) {
        const batch = { ...done, skipped }
        const after = await jobTransaction(this.#database, this.#job, (s) => backfillBatch(s, table, this.#oid, batch))
        if (after?.storages !== load.storages) return undefined
        if (after.rows === done.rows) await this.#job.pause(50)
        skipped = after.skipped
      }
    return done
  }

  async #backfill(tableOid: number): Promise<void> {
    if (this.#load !== undefined) {
      this.#checkpoint = await this.#catchUp(this.#load, tableOid)
      this.#closeLoad()
      return this.#transition('backfill', 'filled')
    }
    const database = this.#database
    const { record, signal } = this.#job
    await this.#job.awaitWindow()
    const before = this.#checkpoint
    const after = await jobTransaction(database, this.#job, (session) =>
      backfillBatch(session, tableOid, this.#oid, before),
    )
    this.#checkpoint = after
    const table = database.catalog(record.database).relation(tableOid)
    if (after === undefined || table === undefined) return
    await maintainIndexes(
      { database, databaseOid: record.database, name: 'index build', stopped: () => signal.aborted },
      table,
      false,
    )
    if (after.next === undefined && after.skipped.length === 0) await this.#transition('backfill', 'filled')
    else if (after.rows === before?.rows) await this.#job.pause(50)
  }

  /** All writers maintain both indexes, so this needs no fence. */
  async #swapWith({ oid, storage }: NonNullable<Payload['replaces']>): Promise<void> {
    const copyOid = this.#oid
    const withEntries = (one: RelationDescriptor, { storage, index }: RelationDescriptor): RelationDescriptor => ({
      ...one,
      storage,
      index: { ...one.index!, builtWith: index!.builtWith, postingLists: index!.postingLists },
    })
    function* swap(session: DdlContext): Command {
      const { catalog } = session
      const [original, copy] = [catalog.relation(oid), catalog.relation(copyOid)]
      if (original?.storage !== storage || copy?.index?.build !== 'filled') return { tag }
      const table = catalog.relationOf(copy.index.table)
      yield* lockRelation(session, table.oid, shareUpdateExclusive, catalog)
      session.catalogWriter.swapStorages(withEntries(original, copy), withEntries(copy, original))
      session.catalogWriter.changeUnfenced(table.oid, { ...table })
      return { tag }
    }
    await jobTransaction(this.#database, this.#job, (session) => withClaims(session, () => swap(session)))
  }

  /** Compares and sets the state, so a runner that has lost its lease cannot move it back. */
  async #transition(from: IndexBuildState, to: IndexBuildState | 'dropped' | undefined): Promise<void> {
    const oid = this.#oid
    const checkpoint = this.#checkpoint
    const isStart = from === 'queued' && to === 'delete-only'
    const fill = (session: DdlContext): Steps => this.#fill(session)
    function* change(session: DdlContext): Command {
      const { catalog } = session
      const index = catalog.relation(oid)
      if (index?.index?.build !== from) return { tag }
      const table = catalog.relationOf(index.index.table)
      yield* lockRelation(session, table.oid, shareUpdateExclusive)
      if (isStart && table.indexes.some((i) => usesFences.has(catalog.relationOf(i).index!.build))) return { tag }
      if (to === 'filled' && !isCheckpointOf(checkpoint, table, index)) return { tag }
      if (session.database.sync !== undefined) {
        if (to === 'write-only' || to === from) raiseFence(session.transaction(), table.storage)
        if (to === 'backfill' || to === 'dropped') raiseFence(session.transaction(), index.storage)
      }
      if (to === 'dropped' && catalog.comment(oid, 0)) session.change('comment', oid, undefined)
      if (to === 'dropped') session.catalogWriter.dropStorage(index.storage)
      // Their own jobs drop them.
      for (const copy of to === 'dropping' ? copiesOf(catalog, index) : [])
        session.catalogWriter.changeUnfenced(copy.oid, { ...copy, index: { ...copy.index!, build: 'dropping' } })
      session.catalogWriter.changeUnfenced(
        oid,
        to === 'dropped' ? undefined : { ...index, index: { ...index.index, build: to } },
      )
      session.catalogWriter.changeUnfenced(table.oid, {
        ...table,
        indexes: table.indexes.filter((i) => i !== oid || to !== 'dropped'),
      })
      if (isStart) yield* fill(session)
      return { tag }
    }
    await jobTransaction(this.#database, this.#job, (session) => withClaims(session, () => change(session)))
  }
}
