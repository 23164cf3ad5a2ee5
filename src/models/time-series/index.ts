/** Registers the time-series model. docs/reference/time-series.md describes it. */
import { sharedTableHooks } from '../../sql/ddl/table-hooks.ts'
import { registerTableMethod, type TableMethod } from '../../sql/methods/table-method.ts'
import { registerChunkFunctions } from './chunk-functions.ts'
import { timeSeriesHooks } from './time-series-hooks.ts'
import { continuousAggregateMethod } from './view-method.ts'

export { TimeSeriesService } from './time-series-service.ts'

/** Call this after registering the consensus method, which owns all other materialized views. */
export function registerTimeSeries(consensus: TableMethod): void {
  sharedTableHooks.add(timeSeriesHooks)
  registerTableMethod(continuousAggregateMethod(consensus))
  registerChunkFunctions()
}
