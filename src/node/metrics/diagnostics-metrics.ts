/** Exports the diagnostics to Prometheus, and adds the cluster's health to their samples. */

import type { SqlDiagnostics } from '../../database/index.ts'
import { type Problems, problemKinds } from '../../io/index.ts'
import type { MetricName, MetricValues } from '../../monitoring/metric-names.ts'
import type { OpenedCluster } from '../cluster/cluster.ts'
import type { AlertWebhook } from './alert-webhooks.ts'
import type { Metrics } from './metrics.ts'

export function registerDiagnosticsMetrics(
  metrics: Metrics,
  diagnostics: SqlDiagnostics,
  webhooks: readonly AlertWebhook[],
  problems: Problems,
): void {
  const { counters } = diagnostics
  const sampled = (name: MetricName) => (): number => diagnostics.latest[name] ?? Number.NaN
  metrics.histogram('lattice_statement_duration_seconds', 'Statement latency.', counters.statementLatency)
  metrics.histogram('lattice_commit_duration_seconds', 'Time that commits wait for durability.', counters.commitLatency)
  metrics.counter('lattice_statement_errors_total', 'Statements that failed while they ran.', () => counters.failures)
  metrics.counter(
    'lattice_slow_queries_total',
    'Statements that reached the slow-query threshold.',
    () => counters.slowStatements,
  )
  metrics.gauge('lattice_disk_used_bytes', 'Used space on the file system of the data.', sampled('disk_used_bytes'))
  metrics.gauge('lattice_disk_capacity_bytes', 'Size of that file system.', sampled('disk_total_bytes'))
  metrics.gauge(
    'lattice_disk_full_in_seconds',
    'Time until the forecast fills the disk. NaN without a forecast, or beyond a year.',
    () => sampled('disk_days_left')() * 86_400,
  )
  metrics.gauges('lattice_problems', 'Background work of this node that is failing or stuck.', 'kind', () => {
    const open = problems.list()
    return problemKinds.map((kind) => [kind, open.filter((problem) => problem.kind === kind).length])
  })
  metrics.gauges('lattice_alert_firing', '1 while an alert rule is firing, else 0.', 'alert', () =>
    Array.from(diagnostics.alertStates(), ([name, firing]) => [name, Number(firing)] as const),
  )
  metrics.counter('lattice_alert_webhook_failures_total', 'Alerts that a webhook did not accept.', () =>
    webhooks.reduce((sum, { failures }) => sum + failures, 0),
  )
}

/** One node reports what concerns the whole cluster, so that an outage raises one alert. */
export function clusterSample({ host, membership, controller }: OpenedCluster): MetricValues {
  const own = { clock_offset_ms: Math.abs(host.clockGuard.offsetMicros) / 1000 }
  if (membership.present.some(({ nodeId }) => nodeId < host.nodeId)) return own
  return {
    ...own,
    nodes_down: membership.members.filter(({ state }) => state === 'dead').length,
    partitions_under_replicated: controller.underReplication()?.partitions ?? 0,
  }
}
