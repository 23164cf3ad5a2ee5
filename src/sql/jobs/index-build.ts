/**
 * CREATE INDEX CONCURRENTLY: an online schema change after F1 (Rae et al., VLDB 2013).
 *
 *   state         writers rely on   before the next state          that commit raises
 *   queued        table's fence     wait for other builds
 *   delete-only   index's fence     drain older writers            table's fence
 *   write-only    table's fence     drain older writers            index's fence
 *   backfill      table's fence     index the existing rows
 *   filled        table's fence     drain older snapshots
 *   dropping      table's fence     drain older writers            index's fence
 *
 * DROP INDEX CONCURRENTLY starts at `filled`, which queries do not use, drains the table's users, and goes on to `dropping`.
 *
 * The two fences alternate, so raising one rejects only writers that are two states behind: those on unreachable nodes.
 * The index has a descriptor from the start, so start-up never reclaims its storage.
 */

import { DbError, since } from '../../base/index.ts'
import type { Job, JobKind } from '../../jobs/index.ts'
import { shareUpdateExclusive } from '../../transaction/index.ts'
import type { IndexBuildState, RelationDescriptor } from '../catalog/descriptors.ts'
import { raiseFence } from '../catalog/schema-fence.ts'
import { supports } from '../catalog/table-traits.ts'
import { lockRelation } from '../ddl/context.ts'
import { maintainIndexes } from '../ddl/index/index-definer.ts'
import { defineIndex, indexDescriptor } from '../ddl/index/indexes.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'
import type { DdlContext, WorkerContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { firstUserOid } from '../types/oids.ts'
import { type BackfillCheckpoint, backfillBatch, isCheckpointOf } from './backfill.ts'
import { drainTransactions } from './drain.ts'
import { jobTransaction, runAsJob } from './job-session.ts'

export const indexBuildKind = 'create index'
export const indexDropKind = 'drop index'
const tag = 'CREATE INDEX'

export function* createIndexConcurrently(session: WorkerContext, node: unknown): Command {
  let created: RelationDescriptor | undefined
  yield* withClaims(session, function* () {
    created = undefined
    const definition = yield* defineIndex(session, node, shareUpdateExclusive)
    if (definition === undefined) return { tag }
    const { table, name, info, options } = definition
    const index = indexDescriptor(table, { oid: session.newOid(), storage: session.newOid(), name }, info)
    created = { ...index, options: options.length > 0 ? options : undefined, index: { ...info, build: 'queued' } }
    session.catalogWriter.changeUnfenced(created.oid, created)
    session.catalogWriter.changeUnfenced(table.oid, { ...table, indexes: [...table.indexes, created.oid] })
    return { tag }
  })
  if (created === undefined) return { tag }
  const table = session.catalog.relationOf(created.index!.table)
  yield* runAsJob(session, table, {
    kind: indexBuildKind,
    description: `${created.name} on ${table.name}`,
    payload: { index: created.oid },
  })
  return { tag }
}

/** Whether the index can go without its table's strong lock. The plain DROP handles the others, and their errors. */
export function dropsConcurrently(
  { catalog, rights, database }: DdlContext,
  { oid, owner, index }: RelationDescriptor,
): boolean {
  if (index === undefined || oid < firstUserOid || (index.build ?? index.partOf ?? index.constraint) !== undefined)
    return false
  const table = catalog.relationOf(index.table)
  return (
    database.store.versionGate.allows(since.concurrentIndexDrops) &&
    rights.owns(owner) &&
    table.persistence !== 't' &&
    table.partitioning === undefined &&
    supports(table, 'rewrite') &&
    !referencesTo(catalog, table.oid).some(({ constraint }) => constraint.index === oid)
  )
}

export function* dropIndexConcurrently(
  session: WorkerContext,
  { oid, name, index: info }: RelationDescriptor,
): Command {
  const result = yield* withClaims(session, function* () {
    yield* lockRelation(session, info!.table, shareUpdateExclusive)
    const index = session.catalog.relation(oid)
    if (index === undefined || !dropsConcurrently(session, index))
      throw new DbError('serialization_failure', `index "${name}" was changed concurrently`)
    session.catalogWriter.changeUnfenced(oid, { ...index, index: { ...index.index!, build: 'filled' } })
    session.catalogWriter.changeUnfenced(info!.table, { ...session.catalog.relationOf(info!.table) })
    return { tag: 'DROP INDEX' }
  })
  const table = session.catalog.relationOf(info!.table)
  yield* runAsJob(session, table, {
    kind: indexDropKind,
    description: `${name} on ${table.name}`,
    payload: { index: oid },
  })
  return result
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

  constructor(database: Database, job: Job) {
    this.#database = database
    this.#job = job
    this.#oid = (job.record.payload as { index: number }).index
    this.#checkpoint = job.record.checkpoint as BackfillCheckpoint | undefined
  }

  get #index(): RelationDescriptor | undefined {
    return this.#database.catalog(this.#job.record.database).relation(this.#oid)
  }

  async run(): Promise<void> {
    await this.#database.sync?.refresh()
    for (;;) {
      const info = this.#index?.index
      if (info === undefined || info.build === 'dropping')
        throw new DbError('undefined_object', 'the index was dropped while it was being built')
      const { build, table } = info
      if (build === undefined) return
      await this.#job.save({ phase: build, checkpoint: this.#checkpoint, rows: this.#checkpoint?.rows })
      if (build === 'queued') {
        await this.#transition(build, 'delete-only')
        if (this.#index?.index?.build === build) await this.#job.pause(200)
      } else if (build === 'backfill') await this.#backfill(table)
      else if (build === 'filled') {
        await drainTransactions(this.#database, this.#job, { snapshotsIn: this.#job.record.database })
        await this.#transition(build, undefined)
      } else {
        await drainTransactions(this.#database, this.#job, { writersOf: table })
        await this.#transition(build, build === 'delete-only' ? 'write-only' : 'backfill')
      }
    }
  }

  async revert(): Promise<'succeeded' | undefined> {
    await this.#database.sync?.refresh()
    for (let index = this.#index; index !== undefined; index = this.#index) {
      const { build, table } = index.index!
      if (build === undefined) return 'succeeded'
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

  async #backfill(tableOid: number): Promise<void> {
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

  /** Compares and sets the state, so a runner that has lost its lease cannot move it back. */
  async #transition(from: IndexBuildState, to: IndexBuildState | 'dropped' | undefined): Promise<void> {
    const oid = this.#oid
    const checkpoint = this.#checkpoint
    function* change(session: DdlContext): Command {
      const { catalog } = session
      const index = catalog.relation(oid)
      if (index?.index?.build !== from) return { tag }
      const table = catalog.relationOf(index.index.table)
      yield* lockRelation(session, table.oid, shareUpdateExclusive)
      if (to === 'delete-only' && table.indexes.some((i) => usesFences.has(catalog.relationOf(i).index!.build)))
        return { tag }
      if (to === 'filled' && !isCheckpointOf(checkpoint, table, index)) return { tag }
      if (session.database.sync !== undefined) {
        if (to === 'write-only') raiseFence(session.transaction(), table.storage)
        if (to === 'backfill' || to === 'dropped') raiseFence(session.transaction(), index.storage)
      }
      if (to === 'dropped' && catalog.comment(oid, 0)) session.change('comment', oid, undefined)
      if (to === 'dropped') session.catalogWriter.dropStorage(index.storage)
      session.catalogWriter.changeUnfenced(
        oid,
        to === 'dropped' ? undefined : { ...index, index: { ...index.index, build: to } },
      )
      session.catalogWriter.changeUnfenced(table.oid, {
        ...table,
        indexes: table.indexes.filter((i) => i !== oid || to !== 'dropped'),
      })
      return { tag }
    }
    await jobTransaction(this.#database, this.#job, (session) => withClaims(session, () => change(session)))
  }
}
