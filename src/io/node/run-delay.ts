/** Tells the scheduler when its requests wait for a core, from Linux's count of a thread's time on the run queue. */
import { readFileSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import type { Scheduler } from '../scheduler.ts'

const windowMicros = 100_000
/** Of a window: the waiting that counts as crowded, and the short work that is worth protecting. */
const [minDelayShare, minShortShare] = [0.1, 0.05]

/** A main thread that is busier needs throughput, and so its flushes and compactions. */
const saturatedShare = 0.5

/** Shared by all threads of the process. The cell is 1 while the threads for long work should leave cores to requests. */
export const crowding = { cell: new Int32Array(new SharedArrayBuffer(4)) }

/** Returns a function to call often. */
export function runDelaySampler(scheduler: Scheduler): () => void {
  let last = { at: 0, delay: Number.NaN, short: 0 }
  return () => {
    const [at, short] = [scheduler.clock.monotonicMicros(), scheduler.shortMicros]
    const elapsed = at - last.at
    if (elapsed < windowMicros) return
    const delay = short - last.short > minShortShare * elapsed ? runDelayMicros() : Number.NaN
    scheduler.isCrowded = delay - last.delay > minDelayShare * elapsed
    if (isMainThread) crowding.cell[0] = Number(scheduler.isCrowded && short - last.short < saturatedShare * elapsed)
    last = { at, delay, short }
  }
}

function runDelayMicros(): number {
  try {
    return process.platform === 'linux'
      ? Number(readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ')[1]) / 1000
      : Number.NaN
  } catch {
    return Number.NaN
  }
}
