/** EXPLAIN (CONSISTENCY): asks the method of each table in a plan what a read or a write of it involves. */
import { rowExclusive } from '../../transaction/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { TableMethods, type TableTraits } from '../catalog/table-traits.ts'
import type { Plan } from '../plan/plan.ts'
import type { CallContext } from '../session/contexts.ts'

export type TableUse = 'read' | 'write'

export interface ConsistencyReport {
  readonly level: string
  /** Of a read from a consensus table in a cluster: who serves it. */
  readonly readPath?: string | undefined
  readonly replicas: number
  readonly asked: number
  readonly needed: number
  /** Network time by the measured round trips, without disk time. Undefined if too few replicas are up. */
  readonly latencyMs: number | undefined
  /** The anomalies that remain possible. */
  readonly anomalies: readonly string[]
}

export interface TableExplainer extends TableTraits {
  consistency?(session: CallContext, table: RelationDescriptor, use: TableUse): ConsistencyReport
}

export const tableExplainers = new TableMethods<TableExplainer>()

/** Returns one entry per table and use, with EXPLAIN's property names. */
export function consistencyOf(
  session: CallContext,
  { locks, query }: Plan,
): Record<string, string | number | readonly string[] | null>[] {
  const entries = new Map<string, ReturnType<typeof consistencyOf>[number]>()
  for (const { key, mode } of locks) {
    const table = session.catalog.relation(Number(key))
    if (table === undefined || !'rm'.includes(table.relkind)) continue
    const method = tableExplainers.of(table)
    const onlyWrites =
      query.command === 'insert' &&
      query.entries.filter((entry) => entry.kind === 'relation' && entry.relation === table.oid).length === 1
    const uses: TableUse[] = mode < rowExclusive ? ['read'] : onlyWrites ? ['write'] : ['read', 'write']
    for (const use of uses) {
      const report = method.consistency?.(session, table, use)
      if (report === undefined) continue
      entries.set(`${key} ${use}`, {
        'Relation Name': table.name,
        Operation: use,
        Replication: method.name,
        Level: report.level,
        ...(report.readPath && { 'Read Path': report.readPath }),
        Replicas: report.replicas,
        'Replicas Asked': report.asked,
        'Responses Needed': report.needed,
        'Expected Latency': report.latencyMs === undefined ? null : Number(report.latencyMs.toFixed(3)),
        'Possible Anomalies': report.anomalies,
      })
    }
  }
  return [...entries.values()]
}

export function consistencyLines(entries: ReturnType<typeof consistencyOf>): string[] {
  return entries.flatMap((entry) => {
    const [latency, anomalies] = [entry['Expected Latency'], entry['Possible Anomalies'] as readonly string[]]
    return [
      `Consistency of ${entry.Operation} on ${entry['Relation Name']}: ${entry.Level} (replication: ${entry.Replication})`,
      ...(entry['Read Path'] ? [`  Read Path: ${entry['Read Path']}`] : []),
      `  Replicas Asked: ${entry['Replicas Asked']} of ${entry.Replicas}`,
      `  Responses Needed: ${entry['Responses Needed']}`,
      `  Expected Latency: ${latency === null ? 'unavailable, too few replicas are up' : `${Number(latency).toFixed(3)} ms in the network`}`,
      `  Possible Anomalies: ${anomalies.join('; ') || 'none'}`,
    ]
  })
}
