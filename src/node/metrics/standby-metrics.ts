/** The metrics and problems of a node that started as a standby. All are 0 after its promotion. */
import type { Problems } from '../../io/index.ts'
import type { SqlStandby } from '../../sql/ports/standby.ts'
import type { Metrics } from './metrics.ts'

export function registerStandbyMetrics(metrics: Metrics, standby: SqlStandby, problems: Problems): void {
  problems.watch(() => {
    const status = standby.status()
    return status?.error === undefined ? [] : [['standby', status.source, status.error]]
  })
  metrics.gauge(
    'lattice_standby_lag_seconds',
    'Time since the standby was last known to have all commits of its primary.',
    () => standby.status()?.lagSeconds ?? 0,
  )
  metrics.gauge('lattice_standby_stalled', '1 if the standby cannot read or replay the archive, else 0.', () =>
    Number(standby.status()?.error !== undefined),
  )
}
