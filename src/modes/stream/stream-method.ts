/** The table method of stream tables: ordinary tables whose changes reach independent peers through a broker. */
import { notExpired } from '../../models/ttl/expiry.ts'
import { replicationOf, type TableCapability } from '../../sql/catalog/table-traits.ts'
import { registerTableMethod, type TableMethod } from '../../sql/methods/table-method.ts'
import { registerAdministration } from './administration.ts'
import { streamWriter } from './backfill.ts'
import { streamDefinition } from './definition.ts'
import { streamMover } from './mover.ts'
import { neededPeers } from './operations.ts'
import { streamPaths } from './peer-fallback.ts'
import { StreamService } from './stream-service.ts'
import { streamSession } from './stream-session.ts'

const coordination = 'The constraint needs coordination between peers. Use a consensus table.'

const streamMethod: TableMethod = {
  ...streamDefinition,
  name: 'stream',
  description: 'is replicated through a broker',
  capabilities: new Set<TableCapability>([
    'insert',
    'xmin',
    'update',
    'delete',
    'upsert',
    'merge',
    'rowLocks',
    'currentOf',
    'sampling',
    'statistics',
    'indexes',
    'primaryKey',
    'triggers',
    'rowSecurity',
    'alter',
    'rename',
    'rewrite',
    'changeFeed',
    'liveQueries',
  ]),
  hints: {
    unique: coordination,
    exclusion: coordination,
    foreignKeys: coordination,
    truncate: 'Use DELETE, which other peers can order against their own writes.',
  },
  // Release 0.0.1 stored the option on partitions and ignored it. Such a table has no stream name.
  owns: (relation) => ('oid' in relation ? 'streamName' in relation : replicationOf(relation) === 'stream'),
  service: (database, { streams }) => new StreamService(database, streams),
  estimateRows: (context, table) => context.storedRows(table),
  mover: streamMover,
  paths: streamPaths,
  writer: (options, _catalog, query) => streamWriter(options, query),
  visibleRows: (table, entry, { context }) => (context.replicated === table.oid ? undefined : notExpired(table, entry)),
  consistency(session, _table, use) {
    const { level, service } = streamSession(session)
    const replicas = service.peerCount
    const needed = neededPeers(level ?? 'one', replicas)
    return {
      level: level ?? 'eventual',
      replicas,
      asked: needed > 1 ? replicas : 1,
      needed,
      latencyMs: needed > 1 ? undefined : 0,
      anomalies:
        use === 'read'
          ? ['stale read']
          : [
              'concurrent writes conflict',
              ...(needed > 1 ? [] : ["write lost with this peer's disk until it is published"]),
            ],
    }
  },
}

export function registerStreamTables(): void {
  registerTableMethod(streamMethod)
  registerAdministration()
}
