/** The reports of `lattice diagnose`, as queries of the diagnostics views. */

export interface Report {
  readonly title: string
  readonly select: string
  /** Of the output columns. */
  readonly order: string
  /** Set for a report that lists only the newest or largest rows. */
  readonly defaultLimit?: number
  readonly overview?: boolean
  /** Its rows are too long for a table. */
  readonly expanded?: boolean
}

const rounded = (column: string, name = column): string => `round(${column}::numeric, 2) as ${name}`

export const reports: Readonly<Record<string, Report>> = {
  alerts: {
    title: 'Alerts',
    select: 'node_id, name, severity, state, since, summary from lattice_alerts',
    order: 'state, severity, since',
    overview: true,
  },
  problems: {
    title: 'Problems',
    select: 'node_id, kind, subject, since, cause, hint from lattice_problems',
    order: 'since',
    overview: true,
  },
  capacity: {
    title: 'Capacity forecast',
    select: `node_id, summary, pg_size_pretty(used_bytes) as used, pg_size_pretty(capacity_bytes) as capacity, model,
      pg_size_pretty(backtest_error_bytes::bigint) as backtest_error, pg_size_pretty(naive_error_bytes::bigint) as naive_error
      from lattice_capacity_forecast`,
    order: 'node_id',
    overview: true,
  },
  indexes: {
    title: 'Index advice',
    select: `datname, statement, slow_calls, ${rounded('estimated_speedup')}, ${rounded('estimated_saving_ms')},
      pg_size_pretty(estimated_bytes) as estimated_size from lattice_index_advice`,
    order: 'estimated_saving_ms desc',
    overview: true,
  },
  locks: {
    title: 'Lock waits',
    select: `node_id, pid, locktype, relation, query, blocking_node_id, blocking_pid, blocking_state, blocking_query
      from lattice_lock_waits`,
    order: 'node_id, pid',
    overview: true,
  },
  slow: {
    title: 'Slow queries',
    select: `node_id, at, usename, ${rounded('duration_ms')}, sqlstate, estimated_rows, actual_rows, query, plan,
      array_to_string(suggestions, e'\\n') as suggestions from lattice_slow_queries`,
    order: 'at desc',
    defaultLimit: 5,
    expanded: true,
  },
  statements: {
    title: 'Statements',
    select: `datname, query, sum(calls) as calls, ${rounded('sum(total_ms)', 'total_ms')},
      ${rounded('(sum(total_ms) / sum(calls))', 'mean_ms')}, ${rounded('max(max_ms)', 'max_ms')}
      from lattice_cluster_statements group by datname, query`,
    order: 'total_ms desc',
    defaultLimit: 20,
  },
  latency: {
    title: 'Latency histograms',
    select: `name, upper_ms, sum(count) as count,
      round(100 * sum(sum(count)) over (partition by name order by upper_ms) / sum(sum(count)) over (partition by name), 2)
      as percentile from lattice_latency_histogram group by name, upper_ms`,
    order: 'name desc, upper_ms',
  },
  metrics: {
    title: 'Metrics',
    select: `node_id, name, ${rounded('value')} from lattice_metrics`,
    order: 'node_id, name',
  },
  sessions: {
    title: 'Sessions',
    select: 'node_id, pid, usename, state, wait_event_type, query_start, query from lattice_cluster_activity',
    order: 'state, query_start',
  },
  logs: { title: 'Log', select: 'at, node_id, level, message from lattice_logs', order: 'at desc', defaultLimit: 50 },
}
