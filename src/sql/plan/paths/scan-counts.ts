/** Counts, for pg_stat_user_tables and pg_stat_user_indexes, each execution of a plan that reads a table or an index. */
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import type { PlanBuilder } from '../scope.ts'

let isFallback = false

/** Builds a fallback, which most executions do not run. */
export function uncounted<T>(build: () => T): T {
  const outer = isFallback
  isFallback = true
  try {
    return build()
  } finally {
    isFallback = outer
  }
}

export function countScans(builder: PlanBuilder, relation: number): void {
  if (isFallback) return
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
