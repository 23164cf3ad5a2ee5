/** Finds the stalls that the scheduler cannot see: garbage collections, and work outside any task, which shows as a late timer. */
import { constants, PerformanceObserver, performance } from 'node:perf_hooks'
import { PeriodicTask } from '../periodic-task.ts'
import type { Io } from '../ports.ts'
import { runDelaySampler } from './run-delay.ts'

/** The timer's period while the scheduler has work, and otherwise. */
const [busyMs, idleMs] = [10, 250]

/** Returns a function that stops it. */
export function watchStalls(io: Io): () => void {
  const { scheduler } = io
  const { stalls } = scheduler
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const isMinor = (entry as { detail?: { kind?: number } }).detail?.kind === constants.NODE_PERFORMANCE_GC_MINOR
      stalls.note('garbage collection', isMinor ? 'young generation' : 'whole heap', entry.duration * 1000)
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  /** A collection is reported a little after it, so a late timer is judged one period later. */
  let suspect = { micros: 0, explained: 0 }
  let [due, busy, explained, periodMs] = [0, 0, 0, idleMs]
  const arm = (): number => {
    ;[due, busy, explained] = [performance.now() + periodMs, scheduler.busyMicros, stalls.totalMicros]
    return periodMs
  }
  const sampleRunDelay = runDelaySampler(scheduler)
  const task = new PeriodicTask(io, 'stall detection', arm, () => {
    sampleRunDelay()
    const worked = scheduler.busyMicros - busy
    stalls.note(
      'other',
      'protocol work, or the operating system',
      suspect.micros - (stalls.totalMicros - suspect.explained),
    )
    suspect = { micros: (performance.now() - due) * 1000 - worked, explained }
    periodMs = worked > 0 || suspect.micros > 1000 * busyMs ? busyMs : Math.min(idleMs, 1.1 * periodMs)
  }).start()
  return () => {
    void task.stop()
    observer.disconnect()
  }
}
