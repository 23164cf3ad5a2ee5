/** `lattice_memory`: each node's memory budget, by part. */
import { arenasPerBudget } from '../../../base/index.ts'
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import { maxParsedBytes, parsedForms } from '../../../sql/regexp/parse-cache.ts'
import type { CallContext } from '../../../sql/session/contexts.ts'
import type { Cells } from '../../../sql/system/views/relation.ts'
import { probe } from '../probe.ts'
import { collect, requireStats } from './cluster-view.ts'

const parts = probe('memory', ({ store, io, memory: accounts }) => {
  const { budget, memory, engine } = store
  const { blockCacheBytes, indexBytes = 0, memtableBytes } = engine.stats()
  const process = io.machine?.memory()
  const rows: [string, number | undefined, number | undefined][] = [
    ['cache', budget?.cache, blockCacheBytes + indexBytes],
    ['memtables', budget && arenasPerBudget * budget.memtable, memtableBytes],
    ['transactions', memory.limit, memory.used],
    ['queries', budget?.queries, Math.round(accounts.used)],
    ['plans', budget && accounts.plans.limit, accounts.plans.used],
    ['patterns', maxParsedBytes, parsedForms.length],
    ['runtime', budget && budget.runtime - accounts.plans.limit - maxParsedBytes, undefined],
    ['total', budget?.total, process?.residentBytes],
  ]
  return rows.map(([part, limit, used]) => ({ part, limit_bytes: limit ?? null, used_bytes: used ?? null }))
})

export function* memoryRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  requireStats(session, 'lattice_memory')
  for (const [node_id, rows] of collect(session, parts, null, bounds)) for (const row of rows) yield { node_id, ...row }
}
