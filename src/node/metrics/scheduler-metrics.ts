/** Exports the scheduler's counters to Prometheus. */
import type { Scheduler, Share } from '../../io/index.ts'
import type { Metrics } from './metrics.ts'

export function registerSchedulerMetrics(metrics: Metrics, { stalls, shares }: Scheduler): void {
  const total = (field: keyof Share): number => [...shares.values()].reduce((sum, share) => sum + share[field], 0)
  metrics.counter('lattice_stalls_total', 'Times that one cause held a thread for over 10 ms.', () => stalls.count)
  metrics.counter('lattice_stall_seconds_total', 'Duration of those stalls.', () => stalls.totalMicros / 1e6)
  metrics.gauge('lattice_waiting_tasks', 'Statements and background tasks that wait for the main thread.', () =>
    total('waiting'),
  )
  metrics.counter('lattice_rejected_transactions_total', 'Transactions that overload rejected.', () =>
    total('rejected'),
  )
}
