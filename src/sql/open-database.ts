/** The SQL layer's composition root, and the only file that imports a table or index method. */

import { AutoAnalyze } from './background/auto-analyze.ts'
import { tableCompression } from './background/table-compression.ts'
import { registerBackupFunctions } from './backup/backup-functions.ts'
import { BackupService } from './backup/backup-service.ts'
import { registerStandbyFunctions } from './backup/standby-functions.ts'
import { ReplicationSlots, registerChangeDataCapture, replicationPortal } from './cdc/index.ts'
import { utilityFields, utilityPortal } from './commands/dispatch.ts'
import { endTemporaryTables } from './commands/on-commit.ts'
import { endWithin } from './commands/transaction-commands.ts'
import { consensusMethod } from './consensus/consensus-method.ts'
import { sharedTableHooks } from './ddl/table-hooks.ts'
import { Diagnostics } from './diagnostics/diagnostics.ts'
import { registerDiagnostics } from './diagnostics/views/index.ts'
import type { SqlDiagnostics } from './diagnostics-port.ts'
import { FragmentService } from './distributed/fragment-service.ts'
import { registerDocumentFunctions } from './documents/document-functions.ts'
import { registerGraphs } from './graph/index.ts'
import { btreeMethod } from './indexes/btree/btree-method.ts'
import { hashMethod } from './indexes/hash/hash-method.ts'
import { invertedMethod } from './indexes/inverted/inverted-method.ts'
import { spatialMethod } from './indexes/spatial/spatial-method.ts'
import { vectorMethod } from './indexes/vector/vector-method.ts'
import { registerJobs } from './jobs/index.ts'
import { registerLocalTables } from './local/local-method.ts'
import { indexMethodServices, registerIndexMethod } from './methods/index-method.ts'
import { registerTableMethod, tableMethodServices } from './methods/table-method.ts'
import { IndexUse } from './monitoring/index-use.ts'
import { loadParser } from './parse/parser.ts'
import { registerPlacement, tablePlacement } from './placement/index.ts'
import { Scrub } from './placement/scrub.ts'
import { Procedures } from './plpgsql/procedures.ts'
import { registerQuorumTables } from './quorum/quorum-method.ts'
import { Database, type DatabaseOptions } from './session/database/database.ts'
import { clearTemporaryFiles } from './session/database/spill-files.ts'
import { SystemSettings } from './session/settings/system-settings.ts'
import type { SqlDatabase } from './session-api.ts'
import { registerStreamTables } from './stream/stream-method.ts'
import { StreamService } from './stream/stream-service.ts'
import type { SqlStreams } from './stream-port.ts'
import { registerCatalogFunctions } from './system/functions/catalog-functions.ts'
import { registerEncryptionFunctions } from './system/functions/encryption-functions.ts'
import { registerInformationFunctions } from './system/functions/information-functions.ts'
import { registerPrivilegeFunctions } from './system/functions/privilege-functions.ts'
import { registerSessionFunctions } from './system/functions/session-functions.ts'
import { registerTypeFacts } from './system/functions/type-facts.ts'
import { registerUpgradeFunctions } from './system/functions/upgrade-functions.ts'
import { registerSystemCatalogs } from './system/views/index.ts'
import { registerTimeSeries, TimeSeriesService } from './time-series/index.ts'
import { Reclaimer } from './ttl/reclaimer.ts'
import { ttlHooks } from './ttl/ttl-hooks.ts'

/** `close` ends background work; the store is the caller's to close after it. */
export async function openDatabase(
  options: DatabaseOptions,
): Promise<
  SqlDatabase & { readonly streams: SqlStreams; readonly diagnostics: SqlDiagnostics; close(): Promise<void> }
> {
  await loadParser()
  registerSessionFunctions()
  registerCatalogFunctions()
  registerPrivilegeFunctions()
  registerInformationFunctions()
  registerEncryptionFunctions()
  registerTypeFacts()
  registerUpgradeFunctions()
  registerDocumentFunctions()
  sharedTableHooks.add(ttlHooks)
  registerPlacement()
  registerSystemCatalogs()
  registerChangeDataCapture()
  registerBackupFunctions()
  registerStandbyFunctions()
  registerDiagnostics()
  registerGraphs()
  registerBuiltinMethods()
  if (options.temporaryDirectory !== undefined) await clearTemporaryFiles(options.io, options.temporaryDirectory)
  const database = new Database(options, {
    services: [
      (opened, given) => new BackupService(opened, given),
      (opened) => new SystemSettings(opened),
      (opened) => new AutoAnalyze(opened),
      (opened) => new Reclaimer(opened),
      (opened) => new TimeSeriesService(opened),
      tableCompression,
      (opened) => new IndexUse(opened.io.clock),
      (opened, given) => new Diagnostics(opened, given.directory),
      tablePlacement,
      (opened) => new Scrub(opened),
      (opened) => opened.cluster && new FragmentService(opened),
      (opened) => new ReplicationSlots(opened),
      ...indexMethodServices(),
      ...tableMethodServices(),
    ],
    routines: (session) => new Procedures(session),
    utilityPortal,
    utilityFields,
    replicationPortal,
    endWithin,
    endTemporaryTables,
  })
  registerJobs(database)
  await database.load()
  if (options.forkOf instanceof Database) database.sequences.inherit(options.forkOf.sequences)
  return Object.assign(database, {
    streams: database.service(StreamService),
    diagnostics: database.service(Diagnostics),
  })
}

export function registerBuiltinMethods(): void {
  for (const method of [btreeMethod, hashMethod, invertedMethod, spatialMethod, vectorMethod])
    registerIndexMethod(method)
  registerTableMethod(consensusMethod)
  registerTimeSeries(consensusMethod)
  registerQuorumTables()
  registerLocalTables()
  registerStreamTables()
}
