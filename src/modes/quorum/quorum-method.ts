/** The table method of quorum tables: leaderless replication with a consistency level per request. */

import { indexSpace, rowSpace, tableSpan } from '../../replication/quorum/keys.ts'
import { findParticipant } from '../../sql/execute/participant.ts'
import { registerTableMethod, type TableMethod } from '../../sql/methods/table-method.ts'
import { registerAdministration } from './administration.ts'
import { quorumDefinition } from './definition.ts'
import { quorumMover } from './mover.ts'
import { quorumPaths } from './quorum-paths.ts'
import { quorumReport } from './quorum-report.ts'
import { QuorumService } from './quorum-service.ts'
import { QuorumSession } from './quorum-session.ts'
import { hasFork, hasQuorumMode, replicasOfTable, wantedReplicas } from './quorum-table.ts'
import { QuorumWriter } from './quorum-writer.ts'
import { quorumRestore } from './restore.ts'
import { checkQuorumModify } from './statement-rules.ts'
import { registerTokenFunction } from './token-function.ts'

/** Plans are cached, and a table that is small now may not stay so. */
const minEstimate = 1000

const quorumMethod: TableMethod = {
  ...quorumDefinition,
  name: 'quorum',
  description: 'is replicated by quorum',
  capabilities: new Set([
    'insert',
    'update',
    'delete',
    'upsert',
    'rename',
    'truncate',
    'indexes',
    'primaryKey',
    'alter',
    'offline',
    'rowSecurity',
  ]),
  mergesByKey: () => true,
  hidesExpiry: true,
  insertReplaces: true,
  needsCatalogCopy: true,
  owns: hasQuorumMode,
  service: (database, { quorum }) => quorum && new QuorumService(database, quorum),
  estimateRows(context, table) {
    const session = findParticipant(context, QuorumSession)
    const replica = session?.quorum.node.replica
    const replicas = replicasOfTable(table)
    const nodes = replica?.ring(replicas)?.state.nodes.length ?? 1
    return Math.max(
      minEstimate,
      (replica?.tables.get(table.storage)?.rows ?? 0) * Math.max(1, nodes / wantedReplicas(table)) +
        (session?.writes.writesTo(table.storage) ?? 0),
    )
  },
  async estimateBytes(context, table, index) {
    const replica = findParticipant(context, QuorumSession)?.quorum.node.replica
    const replicas = replicasOfTable(table)
    const nodes = replica?.ring(replicas)?.state.nodes.length ?? 1
    const span = tableSpan(index ? indexSpace : rowSpace, replicas, (index ?? table).storage)
    return (replica?.engine.estimate(span).bytes ?? 0) * Math.max(1, nodes / wantedReplicas(table))
  },
  mover: quorumMover,
  paths: quorumPaths,
  consistency: quorumReport,
  checkModify: checkQuorumModify,
  ringOf: (table) => (hasFork(table) ? table.storage : replicasOfTable(table)),
  restore: quorumRestore,
  writer: (options, _catalog, query) => new QuorumWriter(options, query),
}

/** Call this before registering local tables: a commit that writes both must put the quorum outbox first. */
export function registerQuorumTables(): void {
  registerTableMethod(quorumMethod)
  registerTokenFunction()
  registerAdministration()
}
