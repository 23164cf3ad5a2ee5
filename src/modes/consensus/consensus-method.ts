/** The default table method: rows and indexes are in the transactional store, which Raft replicates. */

import { chunkLayout, inLiveChunk, requireChunks } from '../../models/time-series/chunks.ts'
import { TimeSeriesWriter } from '../../models/time-series/time-series-writer.ts'
import { ExpiringWriter } from '../../models/ttl/expiring-writer.ts'
import { expiryColumn, notExpired } from '../../models/ttl/expiry.ts'
import { replicationOf, tableCapabilities } from '../../sql/catalog/table-traits.ts'
import { RowWriter } from '../../sql/execute/modify/row-writer.ts'
import type { TableMethod } from '../../sql/methods/table-method.ts'
import { relationPaths } from '../../sql/plan/paths/access-path.ts'
import { consensusReport } from './consensus-report.ts'
import { consensusMover } from './mover.ts'

export const consensusMethod: TableMethod = {
  name: 'consensus',
  description: 'is replicated by consensus',
  capabilities: new Set(tableCapabilities.filter((capability) => capability !== 'offline')),
  owns: (relation) => replicationOf(relation) === 'consensus',
  estimateRows: (context, table) => context.storedRows(table),
  paths: ({ rel, table, conditions, available, order }) =>
    relationPaths(rel, conditions, available, rel.scope.builder.tableAccess(table.oid), order),
  consistency: consensusReport,
  mover: consensusMover,
  layout: chunkLayout,
  requireHistory: requireChunks,
  visibleRows: (table, entry, builder) => notExpired(table, entry) ?? inLiveChunk(table, entry, builder),
  writer(options) {
    const { descriptor } = options.access
    if (descriptor.timeSeries !== undefined) return new TimeSeriesWriter(options, 2)
    return expiryColumn(descriptor) ? new ExpiringWriter(options, 2) : new RowWriter(options, 2)
  },
}
