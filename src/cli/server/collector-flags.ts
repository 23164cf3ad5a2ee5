/** The garbage collector's flags that depend on the configuration or on V8's version. bin/node-flags has the others. */
import { setFlagsFromString } from 'node:v8'

/**
 * V8 lets the heap grow to four times its live size between collections. That is cheap for a small heap, but thousands
 * of sessions make a large one, so a node that admits them collects sooner.
 */
const manyConnections = 2_000
const heapGrowthPercent = 10

export function tuneCollector(connections: number): void {
  if (connections > manyConnections) setFlagsFromString(`--heap-growing-percent=${heapGrowthPercent}`)
  // Otherwise buffers use up the heap's limit without raising it, and a bulk load collects fully after each 8 MB.
  if (Number.parseInt(process.versions.v8, 10) >= 14) setFlagsFromString('--external-memory-accounted-in-global-limit')
}
