/** Measures unused CPU capacity. */
import { availableParallelism, cpus } from 'node:os'

const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0)

/** Returns a function that gives the mean number of idle cores since its previous call. */
export function idleCoreMeter(): () => number {
  let last = { at: performance.now(), busy: busyMs() }
  return () => {
    const before = last
    last = { at: performance.now(), busy: busyMs() }
    return availableParallelism() - (last.busy - before.busy) / (last.at - before.at)
  }
}
