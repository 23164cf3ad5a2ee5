/**
 * Automatic ANALYZE: now and then the tables whose size has moved away from their statistics are read again, one at a
 * time, in the background, by a session of the node's own. Each round also runs index maintenance.
 *
 * Not here: what statistics are (commands/analyze.ts).
 */

import { knobs, probe, type Step, type Timestamp } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { Job, JobKinds } from '../../jobs/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { analyzeTable } from '../commands/analyze.ts'
import { hasStatistics } from '../commands/maintenance-commands.ts'
import { indexDefiners, maintainIndexes } from '../ddl/index/index-definer.ts'
import { rowSpan, storageSpan } from '../execute/tables.ts'
import type { DdlContext } from '../session/contexts.ts'
import { type Background, inBackground, Turns } from '../session/database/background.ts'
import { CatalogCursor } from '../session/database/catalog-cursor.ts'
import type { Database } from '../session/database/database.ts'
import { SystemSettings } from '../session/settings/system-settings.ts'

const kind = 'analyze'
/** Estimate: the checks that take about one slice of the scheduler. */
const checksPerPace = 64

interface WatchedTable {
  readonly databaseOid: number
  readonly relation: RelationDescriptor
  readonly hasMaintainedIndex: boolean
  /** The engine's `lastWrite` at the table's last check. */
  checkedWrite: Timestamp | undefined
}

function needsMaintenance(catalog: Catalog, { indexes }: RelationDescriptor): boolean {
  return indexes.some((oid) => {
    const index = catalog.relation(oid)?.index
    return index !== undefined && indexDefiners.of(index).maintain !== undefined
  })
}

export class AutoAnalyze {
  readonly jobKinds: JobKinds = { [kind]: { run: (job) => this.#run(job) } }
  readonly #database: Database
  readonly #rounds: PeriodicTask
  readonly #turns: Turns
  readonly #catalogs: CatalogCursor
  /** By database and OID. */
  readonly #tables = new Map<string, WatchedTable>()
  #roundNumber = 0
  #deferredRounds = 0
  /** The one job that waits for the maintenance window. Rounds go on, for index maintenance. */
  #held: Promise<void> | undefined
  /** Entries of tables, superseded versions among them, when they were read: rows alone would look outdated for ever. */
  readonly #entries = new Map<number, number>()

  constructor(database: Database) {
    this.#database = database
    this.#catalogs = new CatalogCursor(database)
    this.#turns = new Turns(database.io)
    const options = { bestEffort: true, keepAlive: true }
    this.#rounds = new PeriodicTask(database.io, 'automatic analyze', knobs.autoAnalyzeMs, () => this.#round(), options)
  }

  start(): void {
    this.#rounds.start()
  }

  /** Resolves when nothing is written any more. */
  async stop(): Promise<void> {
    await this.#rounds.stop()
    await this.#turns.join()
  }

  /**
   * Checks the tables that were written or altered. The others take turns, because a table also becomes outdated by a
   * changed setting, a new leaseholder, or writes to its partitions on other nodes.
   */
  async #round(): Promise<void> {
    const { store, io } = this.#database
    if (this.#defersRound()) return
    this.#followCatalogs()
    const period = Math.ceil(this.#tables.size / knobs.sweptUnwrittenTables)
    let [position, checks] = [this.#roundNumber++, 0]
    for (const table of this.#tables.values()) {
      const { databaseOid, relation } = table
      const lastWrite = store.engine.lastWrite?.(relation.storage)
      const isUnwritten = lastWrite !== undefined && lastWrite === table.checkedWrite
      if (position++ % period !== 0 && isUnwritten && !table.hasMaintainedIndex) continue
      if (++checks % checksPerPace === 0) await io.scheduler.pace('automatic analyze')
      if (this.#rounds.stopped) return
      // Dropped while another table was read.
      if (!this.#database.knows(databaseOid)) continue
      table.checkedWrite = lastWrite
      probe('autoAnalyzeCheck')
      await this.#turns.take(relation.oid, () => this.#maintain(databaseOid, relation))
    }
  }

  /** Beside a large change, an analysis would take a third of the thread, and its statistics would soon be outdated. */
  #defersRound(): boolean {
    const { active, largeBytes } = this.#database.store
    const hasLargeChange = Iterator.from(active).some(({ overlay }) => overlay.bytes > largeBytes)
    const defers = hasLargeChange && this.#deferredRounds < knobs.maxDeferredAnalyzeRounds
    this.#deferredRounds = defers ? this.#deferredRounds + 1 : 0
    return defers
  }

  #followCatalogs(): void {
    for (const { before, after } of this.#catalogs.advance())
      for (const { kind: changed, oid } of after.changesSince(before)) {
        if (changed !== 'relation') continue
        const [{ databaseOid }, relation] = [after, after.relation(oid)]
        const key = `${databaseOid} ${oid}`
        const hasMaintainedIndex = relation !== undefined && needsMaintenance(after, relation)
        if (relation !== undefined && relation.persistence !== 't' && (hasMaintainedIndex || hasStatistics(relation)))
          this.#tables.set(key, { databaseOid, relation, hasMaintainedIndex, checkedWrite: undefined })
        else this.#tables.delete(key)
      }
  }

  async #maintain(databaseOid: number, relation: RelationDescriptor): Promise<void> {
    try {
      if (hasStatistics(relation) && this.#ours(relation) && this.#outdated(databaseOid, relation))
        await this.#analyze(databaseOid, relation)
      await maintainIndexes(this.#background(databaseOid), relation, false)
    } catch (error) {
      if (!this.#rounds.stopped)
        this.#database.io.log.warn('automatic-analyze-failed', { table: relation.name, error: String(error) })
    }
  }

  /** In a cluster, the node that leads a table's rows looks after its statistics. */
  #ours(relation: RelationDescriptor): boolean {
    return this.#database.cluster?.leads(storageSpan(relation.storage).start) ?? true
  }

  #outdated(databaseOid: number, relation: RelationDescriptor): boolean {
    const settings = this.#database.service(SystemSettings).node
    const own = (name: string): string | undefined =>
      relation.options?.find((o) => o.startsWith(`${name}=`))?.slice(name.length + 1)
    if (!settings.on('autovacuum') || /^(f|n|of|0)/i.test(own('autovacuum_enabled') ?? '')) return false
    const [threshold, scale] = ['autovacuum_analyze_threshold', 'autovacuum_analyze_scale_factor'].map((name) =>
      Number(own(name) ?? settings.number(name)),
    )
    const rows = this.#database.catalog(databaseOid).statistics(relation.oid)?.rows
    const entries = this.#entriesOf(relation)
    if (rows === undefined) {
      const { cluster, store } = this.#database
      const span = storageSpan(relation.storage)
      // Nodes without a replica know a table's size only from its statistics.
      return cluster?.holds(span) === false || store.engine.liveKeys(span) > (cluster === undefined ? threshold : 0)
    }
    const known = Math.max(rows, this.#entries.get(relation.storage) ?? 0)
    return entries - known > threshold + scale * known
  }

  #entriesOf(relation: RelationDescriptor): number {
    return (this.#database.cluster ?? this.#database.store.engine).estimate(rowSpan(relation)).entries
  }

  async #analyze(databaseOid: number, relation: RelationDescriptor): Promise<void> {
    const { oid: table, name: description, owner } = relation
    const { jobs, io } = this.#database
    const isOpen = jobs.window(io.clock.wallMicros())
    if (this.#held !== undefined) return
    const spec = { id: this.#database.newOid(), kind, description, database: databaseOid, owner, payload: { table } }
    // A job that starts inside the window may finish outside it.
    const running = jobs.run(spec, () => isOpen)
    if (isOpen) return running
    this.#held = running
      .catch((error) => io.log.info('automatic-analyze-interrupted', { error: String(error) }))
      .finally(() => (this.#held = undefined))
  }

  async #run({ record, signal, awaitWindow }: Job): Promise<void> {
    await awaitWindow()
    const { table } = record.payload as { table: number }
    const database = this.#database
    const statistics = (): unknown =>
      database.knows(record.database) && database.catalog(record.database).statistics(table)
    const before = statistics()
    // An ANALYZE that has committed meanwhile makes this one needless.
    const stopped = (): boolean => signal.aborted || database.io.dead || statistics() !== before
    const background = { ...this.#background(record.database), stopped }
    await inBackground(background, record.owner, (session) => this.#read(session, table))
    signal.throwIfAborted()
  }

  *#read(session: DdlContext, oid: number): Generator<Step, void, void> {
    const now = session.catalog.relation(oid)
    if (now === undefined) return
    this.#entries.set(now.storage, this.#entriesOf(now))
    yield* analyzeTable(session, now)
  }

  /** The storage is dropped. */
  storageDropped(storage: number): void {
    this.#entries.delete(storage)
  }

  #background(databaseOid: number): Background {
    return { database: this.#database, databaseOid, name: 'automatic analyze', stopped: () => this.#rounds.stopped }
  }
}
