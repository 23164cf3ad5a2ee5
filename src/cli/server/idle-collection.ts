/**
 * Gives memory back when a node has nothing to do after it has worked. V8 collects garbage when more is asked for: a node
 * that is left alone after a large COPY would keep the nursery of its busiest minute, and memtables that it has let go.
 *
 * Not here: what the node lets go (storage/lsm/memtable/arenas.ts, io/node/worker-pool.ts); both take 30 s.
 */
import { performance } from 'node:perf_hooks'
import { releaseMemory } from '../../io/node/index.ts'

/** A node is idle that has done next to nothing for so long. */
const idleMs = 40_000
const idleShare = 0.02
/** Work after which there is something to collect. */
const leastWorkMs = 1_000

/** Without `--expose-gc` nothing happens. */
export function collectWhenIdle(): void {
  let before = performance.eventLoopUtilization()
  let workedMs = 0
  setInterval(() => {
    const now = performance.eventLoopUtilization()
    const { active, utilization } = performance.eventLoopUtilization(now, before)
    before = now
    workedMs += active
    if (utilization > idleShare || workedMs < leastWorkMs) return
    workedMs = 0
    globalThis.gc?.()
    releaseMemory()
  }, idleMs).unref()
}
