/** The garbage collector's flags that depend on the configuration or on V8's version. bin/node-flags has the others. */
import { setFlagsFromString } from 'node:v8'
import type { MemoryBudget } from '../../base/index.ts'
import { smallBudgetBytes } from './small-budget.ts'

/** Thousands of sessions make a large heap, so a node that admits them collects sooner. */
const manyConnections = 2_000

/**
 * V8 collects the whole heap when it has grown by a factor between 1.1 and 4, and requests get a low one. A default budget
 * leaves two thirds of the machine free, so a large one can afford fewer pauses.
 */
function heapGrowthPercent(connections: number, budget: MemoryBudget): number | undefined {
  if (connections > manyConnections) return 10
  return !budget.isExplicit && budget.total >= smallBudgetBytes ? 250 : undefined
}

export function tuneCollector(connections: number, budget: MemoryBudget): void {
  const percent = heapGrowthPercent(connections, budget)
  if (percent !== undefined) setFlagsFromString(`--heap-growing-percent=${percent}`)
  // Otherwise the planner and DDL, which run rarely, are compiled again inside a statement.
  if (budget.total >= smallBudgetBytes) setFlagsFromString('--no-flush-bytecode')
  // Otherwise buffers use up the heap's limit without raising it, and a bulk load collects fully after each 8 MB.
  if (Number.parseInt(process.versions.v8, 10) >= 14) setFlagsFromString('--external-memory-accounted-in-global-limit')
}
