/** The views of metrics, latency histograms, estimate errors, problems, alerts and the capacity forecast. */

import { alertSummary } from '../../../monitoring/alert-state.ts'
import { nodesToAdd, summarize } from '../../../monitoring/capacity.ts'
import { upperMicros } from '../../../monitoring/histogram.ts'
import { metricNames } from '../../../monitoring/metric-names.ts'
import type { ColumnBound } from '../../../sql/catalog/system-schema.ts'
import type { CallContext, NodeAccess } from '../../../sql/session/contexts.ts'
import { type Cells, define, type Maker } from '../../../sql/system/views/relation.ts'
import { problemsProbe } from '../cluster-problems.ts'
import { Diagnostics } from '../diagnostics.ts'
import { probe } from '../probe.ts'
import { allowedValues, collect, earliestMicros, hidden, requireStats, timestampOf } from './cluster-view.ts'

const latest = probe('metrics', (database) => {
  const { latestAt, latest: values } = database.service(Diagnostics)
  return { at: latestAt, values }
})

/** A point is its time, followed by a value for each name. */
const history = probe('metrics-history', async (database, request: { from: number; names: typeof metricNames }) => {
  const points = (await database.service(Diagnostics).history()).points(request.from)
  return points.map(({ at, values }) => [at, ...request.names.map((name) => values[name] ?? null)])
})

const histograms = probe('latency', ({ monitor }) => ({
  statement: [...monitor.statementLatency.counts],
  commit: [...monitor.commitLatency.counts],
}))

const estimates = probe('estimates', ({ monitor }) => [...monitor.estimates.byOperator])

const alerts = probe('alerts', (database) => database.service(Diagnostics).alerts.active)

const disks = probe('capacity', (database) => database.service(Diagnostics).forecast())

function latestRows(session: CallContext, bounds: readonly ColumnBound[]): Cells[] {
  return collect(session, latest, null, bounds).flatMap(([node_id, { at, values }]) =>
    Object.entries(values).map(([name, value]) => ({ node_id, at: timestampOf(at * 1e6), name, value })),
  )
}

function* historyRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  const allowed = allowedValues(bounds, 'name')
  const names = metricNames.filter((name) => allowed?.includes(name) ?? true)
  const from = earliestMicros(bounds) / 1e6 - 1
  for (const [node_id, points] of collect(session, history, { from, names }, bounds)) {
    session.running!.grow(points.length * names.length * 100)
    for (const [at, ...values] of points)
      for (const [i, value] of values.entries())
        if (value !== null) yield { node_id, at: timestampOf(Math.round(at!) * 1e6), name: names[i], value }
  }
}

function* histogramRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, byName] of collect(session, histograms, null, bounds))
    for (const [name, counts] of Object.entries(byName))
      for (const [bucket, count] of counts.entries())
        if (count > 0) yield { node_id, name, upper_ms: upperMicros(bucket) / 1000, count }
}

function* estimateRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, operators] of collect(session, estimates, null, bounds))
    for (const [operator, { logSum, worst, ...counts }] of operators)
      yield { node_id, operator, ...counts, mean_error: Math.exp(logSum / counts.observations), worst_error: worst }
}

function* alertRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, active] of collect(session, alerts, null, bounds))
    for (const alert of active) {
      const { state, value = null, since, rule } = alert
      const { name, severity, metric, threshold } = rule
      const summary = alertSummary(
        session.rights.superuser || rule.metric === 'nodes_down' ? alert : { ...alert, cause: undefined },
      )
      yield { node_id, name, severity, state, since: timestampOf(since * 1e6), metric, value, threshold, summary }
    }
}

/** A cause may quote any role's data, so only superusers see it. */
function* problemRows(session: CallContext, bounds: readonly ColumnBound[]): Iterable<Cells> {
  for (const [node_id, open] of collect(session, problemsProbe, null, bounds))
    for (const { kind, subject, cause, hint = null, sinceMicros } of open) {
      const details = session.rights.superuser ? { subject, cause, hint } : { subject: hidden, cause: hidden }
      yield { node_id, kind, since: timestampOf(sinceMicros), ...details }
    }
}

function ruleRows(session: NodeAccess): Cells[] {
  return session.service(Diagnostics).rules.map(({ forSeconds, ...rule }) => ({ ...rule, for_seconds: forSeconds }))
}

function* forecastRows(session: CallContext): Iterable<Cells> {
  const known = collect(session, disks, null).flatMap(([node, disk]) => (disk ? [{ node, disk }] : []))
  const nodes = session.database.cluster && nodesToAdd(known.map(({ disk }) => disk))
  for (const { node, disk } of known) {
    const { fit } = disk
    const daysLeft = fit?.daysLeft ?? null
    yield {
      node_id: node,
      used_bytes: disk.usedBytes,
      capacity_bytes: disk.capacityBytes,
      growth_bytes_per_day: fit?.growthPerDay ?? null,
      days_until_full: daysLeft,
      full_at: daysLeft === null ? null : timestampOf(session.clock.wallMicros() + daysLeft * 86_400e6),
      nodes_to_add: (fit && nodes) ?? null,
      model: fit?.model ?? null,
      history_days: disk.historyDays,
      backtest_error_bytes: fit?.error ?? null,
      naive_error_bytes: fit?.naiveError ?? null,
      summary: summarize(disk, nodes),
    }
  }
}

export function defineMetricViews(): void {
  const view = (name: string, make: Maker, ...searchable: string[]): void => {
    const checked: Maker = (session, bounds) => {
      requireStats(session, name)
      return make(session, bounds)
    }
    define(name, checked, 'live', searchable)
  }
  view('lattice_metrics', latestRows, 'node_id')
  view('lattice_metrics_history', historyRows, 'node_id', 'at', 'name')
  view('lattice_latency_histogram', histogramRows, 'node_id')
  view('lattice_estimate_errors', estimateRows, 'node_id')
  view('lattice_alerts', alertRows, 'node_id')
  view('lattice_problems', problemRows, 'node_id')
  view('lattice_alert_rules', ruleRows)
  view('lattice_capacity_forecast', forecastRows)
}
