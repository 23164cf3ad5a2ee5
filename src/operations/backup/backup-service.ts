/** Connects backups to a node's SQL layer: the job kinds, the scheduler and the archiver. */

import {
  type ArchiveOptions,
  Archiver,
  type BackupOptions,
  type BackupOutcome,
  backupJob,
  backupKind,
  backupOutcomes,
  backupSpec,
  failedBackups,
  listSchedules,
  type NodeStores,
  type Schedule,
  startDueBackups,
  stateKey,
} from '../../backup/index.ts'
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { PeriodicTask, redactLocation } from '../../io/index.ts'
import type { JobKinds } from '../../jobs/index.ts'
import { readCatalogAt } from '../../sql/catalog/catalog-history.ts'
import { restoreKind, tableRestorers } from '../../sql/methods/table-restorer.ts'
import { type Database, type DatabaseOptions, superuser } from '../../sql/session/database/database.ts'
import { within } from '../../sql/session/database/within.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import { restoreJob } from './restore-job.ts'

/** How long a stopping cluster node waits for its last archive segment. */
const lastSegmentMs = 3_000

export class BackupService implements DatabaseService {
  readonly jobKinds: JobKinds
  readonly stores: NodeStores
  readonly #database: Database
  readonly #scheduler: PeriodicTask
  archiver: Archiver | undefined
  /** The destinations of the schedules, as last read on this node. */
  #scheduled: readonly string[] = []
  /** False once a standalone node has found none. */
  mayHaveSchedules = true

  constructor(database: Database, { quorum, events, forkOf }: DatabaseOptions) {
    this.#database = database
    this.stores = {
      store: database.store,
      quorum,
      events: events && (() => events.databases()),
      syncEvents: (name) => events?.syncWithNodes(name, true),
      quorumReplicaCounts: (at) => quorumReplicaCounts(database, at),
      batchBytes: Math.min(knobs.backupPartBytes, (database.store.budget?.memtable ?? Number.POSITIVE_INFINITY) / 2),
    }
    this.#scheduler = new PeriodicTask(database.io, 'backup scheduler', knobs.backupSchedulePollMs, async () =>
      forkOf ? undefined : this.#runSchedules(),
    )
    this.jobKinds = {
      [backupKind]: forkOf ? { run: refuseBackup } : backupJob(this.stores, database.jobs),
      [restoreKind]: restoreJob(database),
    }
    const { problems, clock } = database.io
    problems.watch(() => failedBackups(this.outcomes(), this.#scheduled, clock.wallMicros()))
  }

  /** Empty except on the node that adopts jobs. */
  outcomes(): BackupOutcome[] {
    return backupOutcomes(this.#database.jobs.overseen)
  }

  start(): void {
    this.#scheduler.wake()
  }

  /** Starts continuous archiving from this node. */
  archive(options: ArchiveOptions): Archiver {
    const { location, keyFile, compression } = options
    const backUp = () => this.#backUp(location, { keyFile, compression, full: true, historySeconds: 0 })
    this.archiver = new Archiver({ stores: this.stores, nodeId: this.#database.cluster?.nodeId ?? 0, backUp }, options)
    return this.archiver
  }

  async stop(): Promise<void> {
    const stopped = Promise.all([this.#scheduler.stop(), this.archiver?.stop()])
    // In a cluster these may be waiting for a majority, and end with the transport.
    if (this.#database.cluster === undefined) await stopped
    else if (this.archiver !== undefined) await within(this.#database.io, lastSegmentMs, stopped)
  }

  #backUp(location: string, options: BackupOptions): Promise<void> {
    const database = this.#database
    return database.jobs.run({ ...backupSpec(location, options), id: database.newOid(), database: 0, owner: superuser })
  }

  async #runSchedules(): Promise<void> {
    const { cluster, store, jobs, io } = this.#database
    const leads = (): boolean => cluster?.leads(stateKey('schedule ')) ?? this.mayHaveSchedules
    if (!leads()) {
      if (cluster !== undefined && this.outcomes().some(({ failed }) => failed))
        this.#remember(await listSchedules(store))
      return
    }
    this.mayHaveSchedules = false
    try {
      this.#remember(await startDueBackups(store, jobs, () => this.#database.newOid()))
      this.mayHaveSchedules ||= this.#scheduled.length > 0
      io.problems.resolve('backup', 'schedules')
    } catch (error) {
      this.mayHaveSchedules = true
      if (!(error instanceof DbError)) throw error
      if (this.#scheduled.length > 0 && !io.dead) io.problems.report('backup', 'schedules', error, leads)
    }
  }

  #remember(schedules: readonly Schedule[]): void {
    this.#scheduled = schedules.flatMap(({ locations }) => locations.map(redactLocation))
  }
}

/** A fork has its source's identity, so its backups would extend the source's chain with another history. */
async function refuseBackup(): Promise<never> {
  throw new DbError('feature_not_supported', 'a fork cannot be backed up', { hint: 'Back up its source.' })
}

export function backupServiceOf(database: SqlDatabase): BackupService {
  return (database as Database).service(BackupService)
}

async function quorumReplicaCounts(database: Database, at: Timestamp): Promise<Set<number>> {
  const { store } = database
  const counts = new Set<number>()
  for (const { oid } of (await readCatalogAt(store, 0, at)).databases())
    for (const table of (await readCatalogAt(store, oid, at)).relations()) {
      const replicas = tableRestorers.of(table).ringOf?.(table)
      if (replicas !== undefined) counts.add(replicas)
    }
  return counts
}
