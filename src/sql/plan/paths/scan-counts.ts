/** Counts, for pg_stat_user_tables and pg_stat_user_indexes, each execution of a plan that reads a table or an index. */
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import type { PlanBuilder } from '../scope.ts'

export function countScans(builder: PlanBuilder, relation: number): void {
  let counter: { count: number } | undefined
  builder.resets.push((x) => {
    counter ??= x.session.service(UsageCounters).scansOf(relation)
    counter.count++
  })
}

/** Makes a path count its scans if it is chosen. */
export function countIfBuilt(way: { build(): unknown }, builder: PlanBuilder, relation: number): void {
  const { build } = way
  way.build = () => {
    countScans(builder, relation)
    return build.call(way)
  }
}
