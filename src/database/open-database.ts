/** The composition root of a database, and the only file that imports a table or index method. */

import { requireOrderingThread } from '../base/index.ts'
import { registerDocumentFunctions } from '../models/documents/document-functions.ts'
import { registerGraphs } from '../models/graph/index.ts'
import { registerTimeSeries, TimeSeriesService } from '../models/time-series/index.ts'
import { Reclaimer } from '../models/ttl/reclaimer.ts'
import { ttlHooks } from '../models/ttl/ttl-hooks.ts'
import { consensusMethod } from '../modes/consensus/consensus-method.ts'
import { registerLocalTables } from '../modes/local/local-method.ts'
import { registerQuorumTables } from '../modes/quorum/quorum-method.ts'
import { registerStreamTables } from '../modes/stream/stream-method.ts'
import { StreamService } from '../modes/stream/stream-service.ts'
import { IndexUse } from '../monitoring/index-use.ts'
import { UsageCounters } from '../monitoring/usage-counters.ts'
import { registerBackupFunctions } from '../operations/backup/backup-functions.ts'
import { BackupService } from '../operations/backup/backup-service.ts'
import { registerStandbyFunctions } from '../operations/backup/standby-functions.ts'
import { ReplicationSlots, registerChangeDataCapture, replicationPortal } from '../operations/cdc/index.ts'
import { Diagnostics } from '../operations/diagnostics/diagnostics.ts'
import { registerDiagnostics } from '../operations/diagnostics/views/index.ts'
import { registerSubscriptions, SubscriptionService } from '../operations/import/subscriptions/index.ts'
import { registerAdministration } from '../operations/jobs/administration.ts'
import { LiveQueries, registerLiveQueries } from '../operations/live/live-queries.ts'
import { modeChanges } from '../operations/mode-change/index.ts'
import { registerPlacement, tablePlacement } from '../operations/placement/index.ts'
import { Scrub } from '../operations/placement/scrub.ts'
import { AutoAnalyze } from '../sql/background/auto-analyze.ts'
import { DefinitionRepair } from '../sql/background/definition-repair.ts'
import { IndexRefresh } from '../sql/background/index-refresh.ts'
import { tableCompression } from '../sql/background/table-compression.ts'
import { tableShapes } from '../sql/background/table-shapes.ts'
import { TemporaryDependents } from '../sql/background/temporary-dependents.ts'
import { utilityFields, utilityPortal } from '../sql/commands/dispatch.ts'
import { endTemporaryTables } from '../sql/commands/on-commit.ts'
import { endWithin } from '../sql/commands/transaction-commands.ts'
import { sharedTableHooks } from '../sql/ddl/table-hooks.ts'
import { FragmentService } from '../sql/distributed/fragment-service.ts'
import { btreeMethod } from '../sql/indexes/btree/btree-method.ts'
import { hashMethod } from '../sql/indexes/hash/hash-method.ts'
import { invertedMethod } from '../sql/indexes/inverted/inverted-method.ts'
import { rangeMethod } from '../sql/indexes/range/range-method.ts'
import { spatialMethod } from '../sql/indexes/spatial/spatial-method.ts'
import { vectorMethod } from '../sql/indexes/vector/vector-method.ts'
import { schemaJobs } from '../sql/jobs/index.ts'
import { indexMethodServices, registerIndexMethod } from '../sql/methods/index-method.ts'
import { registerTableMethod, tableMethodServices } from '../sql/methods/table-method.ts'
import { loadParser, type Node } from '../sql/parse/parser.ts'
import { Procedures } from '../sql/plpgsql/procedures.ts'
import type { SqlDiagnostics } from '../sql/ports/diagnostics.ts'
import type { SqlStreams } from '../sql/ports/stream.ts'
import { Database, type DatabaseOptions } from '../sql/session/database/database.ts'
import { clearTemporaryFiles } from '../sql/session/database/spill-files.ts'
import { CommitRecords } from '../sql/session/failover/commit-records.ts'
import { SealSecret } from '../sql/session/failover/seals.ts'
import { SignalLog } from '../sql/session/failover/signal-log.ts'
import { SystemSettings } from '../sql/session/settings/system-settings.ts'
import type { SqlDatabase } from '../sql/session-api.ts'
import { registerCatalogFunctions } from '../sql/system/functions/catalog-functions.ts'
import { registerCommitFunctions } from '../sql/system/functions/commit-functions.ts'
import { registerEncryptionFunctions } from '../sql/system/functions/encryption-functions.ts'
import { registerInformationFunctions } from '../sql/system/functions/information-functions.ts'
import { registerPrivilegeFunctions } from '../sql/system/functions/privilege-functions.ts'
import { registerServerFunctions } from '../sql/system/functions/server-functions.ts'
import { registerSessionFunctions } from '../sql/system/functions/session-functions.ts'
import { registerTransactionFunctions, transactionIdService } from '../sql/system/functions/transaction-functions.ts'
import { registerTypeFacts } from '../sql/system/functions/type-facts.ts'
import { registerUpgradeFunctions } from '../sql/system/functions/upgrade-functions.ts'
import { registerSystemCatalogs } from '../sql/system/views/index.ts'

/** `close` ends background work; the store is the caller's to close after it. */
export async function openDatabase(
  options: DatabaseOptions,
): Promise<
  SqlDatabase & { readonly streams: SqlStreams; readonly diagnostics: SqlDiagnostics; close(): Promise<void> }
> {
  await registerBuiltins()
  if (options.temporaryDirectory !== undefined) await clearTemporaryFiles(options.io, options.temporaryDirectory)
  const database = new Database(options, {
    services: [
      (opened, given) => new BackupService(opened, given),
      (opened) => new SystemSettings(opened),
      (opened) => new CommitRecords(opened),
      (opened) => new SealSecret(opened),
      (opened) => new SignalLog(opened),
      (opened) => new AutoAnalyze(opened),
      (opened) => new DefinitionRepair(opened),
      (opened) => new TemporaryDependents(opened),
      (opened) => new Reclaimer(opened),
      (opened) => new TimeSeriesService(opened),
      tableCompression,
      tableShapes,
      (opened) => new UsageCounters(opened.io.clock),
      (opened) => new IndexUse(opened.io.clock),
      (opened, given) => new Diagnostics(opened, given.directory),
      tablePlacement,
      (opened, { quorum }) => new Scrub(opened, quorum),
      (opened) => opened.hosts && new FragmentService(opened),
      (opened, given) => new ReplicationSlots(opened, given.directory),
      (opened) => new LiveQueries(opened),
      (opened, { connectPublisher }) => new SubscriptionService(opened, connectPublisher),
      ...indexMethodServices(),
      ...tableMethodServices(),
      schemaJobs,
      (opened) => new IndexRefresh(opened),
      modeChanges,
      // Last, because the other participants may add writes.
      transactionIdService,
    ],
    routines: (session) => new Procedures(session),
    utilityPortal,
    utilityFields,
    replicationPortal,
    endWithin,
    endTemporaryTables,
  })
  for (const { jobKinds = {} } of database.services)
    for (const [name, kind] of Object.entries(jobKinds)) database.jobs.register(name, kind)
  await database.load()
  if (options.forkOf instanceof Database) database.sequences.inherit(options.forkOf.sequences)
  return Object.assign(database, {
    streams: database.service(StreamService),
    diagnostics: database.service(Diagnostics),
  })
}

/** Opens a worker thread's copy of the SQL layer, which runs queries, BEGIN, COMMIT and ROLLBACK. `loadCopy` starts it. */
export async function openWorkerDatabase(options: DatabaseOptions): Promise<Database> {
  await registerBuiltins()
  const requireTransactionControl = (node: Node): undefined => {
    const { kind = '' } = (node as { TransactionStmt?: { kind: string } }).TransactionStmt ?? {}
    if (!/^TRANS_STMT_(BEGIN|START|COMMIT|ROLLBACK)$/.test(kind)) requireOrderingThread()
  }
  return new Database(options, {
    services: [
      (opened) => new SystemSettings(opened),
      (opened) => new UsageCounters(opened.io.clock),
      (opened) => new IndexUse(opened.io.clock),
      (opened) => new FragmentService(opened),
    ],
    routines: (session) => new Procedures(session),
    utilityPortal: (session, node, ...rest) => requireTransactionControl(node) ?? utilityPortal(session, node, ...rest),
    utilityFields: (_session, node) => requireTransactionControl(node),
    replicationPortal,
    endWithin,
    endTemporaryTables,
  })
}

let registered = false

/** Registers the built-in functions, views and methods for the process. A repeated call has no effect. */
export async function registerBuiltins(): Promise<void> {
  await loadParser()
  if (registered) return
  registered = true
  registerSessionFunctions()
  registerCatalogFunctions()
  registerPrivilegeFunctions()
  registerInformationFunctions()
  registerServerFunctions()
  registerTransactionFunctions()
  registerEncryptionFunctions()
  registerTypeFacts()
  registerUpgradeFunctions()
  registerCommitFunctions()
  registerDocumentFunctions()
  sharedTableHooks.add(ttlHooks)
  registerPlacement()
  registerSystemCatalogs()
  registerChangeDataCapture()
  registerLiveQueries()
  registerSubscriptions()
  registerBackupFunctions()
  registerStandbyFunctions()
  registerDiagnostics()
  registerAdministration()
  registerGraphs()
  for (const method of [btreeMethod, hashMethod, invertedMethod, rangeMethod, spatialMethod, vectorMethod])
    registerIndexMethod(method)
  registerTableMethod(consensusMethod)
  registerTimeSeries(consensusMethod)
  registerQuorumTables()
  registerLocalTables()
  registerStreamTables()
}
