/** Moves a worker thread's counters to the ordering thread, whose views and metrics show them. */

import type { Share, Stall } from '../../io/index.ts'
import type { EstimateError } from '../../monitoring/estimate-errors.ts'
import type { HistogramDelta } from '../../monitoring/histogram.ts'
import { IndexUse } from '../../monitoring/index-use.ts'
import { UsageCounters } from '../../monitoring/usage-counters.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { SystemSettings } from '../../sql/session/settings/system-settings.ts'
import { maxFingerprints } from '../../sql/session/statements/statement-monitor.ts'
import type { StatementCounts } from '../../sql/session/statements/statement-statistics.ts'
import type { StoreState } from '../../transaction/store-state.ts'
import type { WorkerStore } from '../../transaction/threads/worker-store.ts'

/** Everything since the previous report. */
export interface WorkerStatistics {
  readonly requests: number
  readonly transactions: readonly (readonly [database: number, commits: number, rollbacks: number])[]
  readonly scans: readonly (readonly [relation: number, count: number])[]
  readonly directReads: readonly (readonly [storage: number, count: number])[]
  readonly usedIndexes: readonly number[]
  readonly statements: readonly StatementCounts[]
  readonly fingerprints: readonly StatementCounts[]
  readonly latency: HistogramDelta
  readonly estimates: readonly (readonly [string, EstimateError])[]
  readonly shares: readonly (readonly [role: number, share: Share])[]
  readonly stalls: readonly Stall[]
  readonly failures: number
  readonly slowStatements: number
}

export function takeStatistics(database: Database, { directReads }: WorkerStore, requests: number): WorkerStatistics {
  const { monitor } = database
  const usage = database.service(UsageCounters)
  const { failures, slowStatements } = monitor
  const statistics: WorkerStatistics = {
    requests,
    transactions: Array.from(usage.databases, ([oid, { commits, rollbacks }]) => [oid, commits, rollbacks]),
    scans: [...usage.scans].flatMap(([oid, { count }]) => (count === 0 ? [] : [[oid, count] as const])),
    directReads: [...directReads],
    usedIndexes: database.service(IndexUse).take(),
    statements: database.statistics.take(),
    fingerprints: monitor.statistics.take(),
    latency: monitor.statementLatency.take(),
    estimates: [...monitor.estimates.byOperator],
    shares: Array.from(database.io.scheduler.shares, ([role, share]) => [role, { ...share }]),
    stalls: database.io.scheduler.stalls.take(),
    failures,
    slowStatements,
  }
  for (const counters of usage.databases.values()) counters.commits = counters.rollbacks = 0
  for (const [oid] of statistics.scans) usage.scansOf(oid).count = 0
  directReads.clear()
  for (const share of database.io.scheduler.shares.values()) share.cpuMicros = share.waitMicros = share.rejected = 0
  monitor.estimates.byOperator.clear()
  monitor.failures = monitor.slowStatements = 0
  return statistics
}

export function addStatistics(
  database: Database,
  store: StoreState,
  statistics: WorkerStatistics,
  thread: number,
): void {
  const { scheduler } = database.io
  for (const stall of statistics.stalls) scheduler.stalls.merge({ ...stall, thread })
  for (const [role, share] of statistics.shares)
    for (const field of ['cpuMicros', 'waitMicros', 'rejected'] as const) scheduler.shareOf(role)[field] += share[field]
  const { monitor } = database
  const usage = database.service(UsageCounters)
  for (const [oid, commits, rollbacks] of statistics.transactions)
    for (const counters of [usage.of(oid), store]) {
      counters.commits += commits
      counters.rollbacks += rollbacks
    }
  for (const [oid, count] of statistics.scans) usage.scansOf(oid).count += count
  for (const oid of statistics.usedIndexes) database.service(IndexUse).note(oid)
  database.statistics.add(statistics.statements, database.service(SystemSettings).node.number('pg_stat_statements.max'))
  monitor.statistics.add(statistics.fingerprints, maxFingerprints)
  monitor.statementLatency.merge(statistics.latency)
  for (const [operator, error] of statistics.estimates) monitor.estimates.merge(operator, error)
  monitor.failures += statistics.failures
  monitor.slowStatements += statistics.slowStatements
}
