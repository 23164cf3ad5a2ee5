import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import type { CallContext } from '../../../sql/session/contexts.ts'
import type { Cells } from '../../../sql/system/views/relation.ts'
import { probe } from '../probe.ts'
import { collect, requireStats } from './cluster-view.ts'

const stalls = probe('stalls', ({ io }) =>
  io.scheduler.stalls.list().map(({ count, totalMicros, maxMicros, ...rest }) => ({
    ...rest,
    stalls: count,
    total_ms: totalMicros / 1000,
    max_ms: maxMicros / 1000,
  })),
)

const usage = probe('role-usage', (database) => {
  const catalog = database.catalog(database.anyDatabase())
  const byRole = Map.groupBy(database.sessions.values(), ({ authenticated }) => authenticated)
  const shares = [...database.io.scheduler.shares].filter(([oid]) => oid === 0 || catalog.role(oid) !== undefined)
  return shares.map(([oid, { cpuMicros, waitMicros, waiting, rejected }]) => {
    const sessions = byRole.get(oid) ?? []
    const memory = database.memory.role(oid)
    const limit = sessions.at(-1)?.cachedSettings.roleMemory
    return {
      role: catalog.role(oid)?.name ?? null,
      sessions: sessions.length,
      cpu_weight: sessions.at(-1)?.task.weight ?? null,
      cpu_ms: cpuMicros / 1000,
      wait_ms: waitMicros / 1000,
      waiting,
      rejected,
      memory_bytes: Math.round(memory.sessions.used + memory.writes.used),
      memory_limit_bytes: Number.isFinite(limit) ? limit! : null,
    }
  })
})

export function* stallRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  requireStats(session, 'lattice_stalls')
  for (const [node_id, rows] of collect(session, stalls, null, bounds))
    for (const row of rows) yield { node_id, ...row }
}

export function* roleUsageRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  requireStats(session, 'lattice_role_usage')
  for (const [node_id, rows] of collect(session, usage, null, bounds)) for (const row of rows) yield { node_id, ...row }
}
