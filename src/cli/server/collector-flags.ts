/**
 * The garbage collector's flags that depend on the configuration. The launchers pass those of the default
 * configuration (bin/node-flags), and a server that needs others restarts with them.
 */
import { setFlagsFromString } from 'node:v8'
import type { MemoryBudget } from '../../base/index.ts'
import { isSmall, smallBudgetBytes } from './small-budget.ts'

/** Thousands of sessions make a large heap, so a node that admits them collects sooner. */
const manyConnections = 2_000

/**
 * V8 collects the whole heap when it has grown by a factor between 1.1 and 4, and requests get a low one. A large budget
 * can afford fewer pauses, and one that is no limit can sooner. 0 leaves the choice to V8.
 */
function heapGrowthPercent(connections: number, budget: MemoryBudget): number {
  if (connections > manyConnections) return 10
  return budget.total >= (budget.isExplicit ? 2 : 1) * smallBudgetBytes ? 250 : 0
}

function smallBudgetFlags(total: number): string[] {
  return [
    `--max-semi-space-size=${2 ** Math.floor(Math.log2(total / 2 ** 26))}`,
    // V8 would keep freed pages for seconds.
    '--no-memory-pool',
    // Optimizing the SQL grammar's largest function takes 25 MiB.
    '--liftoff-only',
  ]
}

const nameOf = (flag: string): string => flag.replace(/^--(no-)?|=.*/g, '')

/** V8's own values. */
const unset = ['--heap-growing-percent=0', '--flush-bytecode']

/** Returns the flags that a process with the given ones lacks. */
export function missingCollectorFlags(
  connections: number,
  budget: MemoryBudget,
  given: readonly string[] = process.execArgv,
): string[] {
  const wanted = [
    `--heap-growing-percent=${heapGrowthPercent(connections, budget)}`,
    // After a flush the planner and DDL, which run rarely, are compiled again inside a statement.
    budget.total >= smallBudgetBytes ? '--no-flush-bytecode' : '--flush-bytecode',
    // Otherwise buffers use up the heap's limit without raising it, and a bulk load collects fully after each 8 MB.
    '--external-memory-accounted-in-global-limit',
    ...(isSmall(budget) ? smallBudgetFlags(budget.total) : []),
  ]
  return wanted.filter((flag) => [...unset, ...given].findLast((one) => nameOf(one) === nameOf(flag)) !== flag)
}

/** The last resort of a process that could not restart: Node does not promise that V8 obeys a late flag. */
export function tuneCollector(connections: number, budget: MemoryBudget): void {
  const atStartOnly = smallBudgetFlags(budget.total)
  for (const flag of missingCollectorFlags(connections, budget))
    if (!atStartOnly.includes(flag)) setFlagsFromString(flag)
}
