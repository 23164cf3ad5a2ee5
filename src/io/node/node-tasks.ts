/**
 * Timers of the event loop and jobs on worker threads. All of them end with the incarnation that started them.
 *
 * Not here: durable background work (jobs/).
 */
import { getHeapStatistics } from 'node:v8'
import type { CpuJob, Tasks, Timer } from '../ports.ts'
import { cgroupMemoryLimit } from './cgroup.ts'
import { maxDelayMs, type RealTimer, realTimeout } from './real-timers.ts'
import { turn } from './turn.ts'
import { WorkerPool } from './worker-pool.ts'

export class NodeTasks implements Tasks {
  readonly heapBytes: number = Math.min(getHeapStatistics().heap_size_limit, cgroupMemoryLimit())
  readonly #pool: WorkerPool
  readonly #timers = new Set<NodeTimer>()
  readonly #holdsProcess: boolean
  #isFrozen = false

  /** @param holdsProcess whether a pending timer keeps the process running */
  constructor(workers: number, holdsProcess = true, workerGarbageBytes = Number.POSITIVE_INFINITY) {
    this.#holdsProcess = holdsProcess
    this.#pool = new WorkerPool(workers)
    this.#pool.maxGarbageBytes = workerGarbageBytes
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = new NodeTimer(this.#timers)
    if (!this.#isFrozen) timer.arm(delayMs, callback)
    if (!this.#holdsProcess) timer.unref()
    return timer
  }

  weakly<T extends object>(value: T): WeakRef<T> {
    return new WeakRef(value)
  }

  yield(): Promise<void> {
    return turn()
  }

  cpu<I, O>(job: CpuJob<I, O>, input: I, transfer: readonly ArrayBufferLike[] = []): Promise<O> {
    if (this.#isFrozen) return new Promise(() => {})
    return this.#pool.run(job.module, job.name, input, transfer, job.endsWorker) as Promise<O>
  }

  /** Stops as a crash would: later timers never fire, and later jobs never end. */
  freeze(): Promise<void> {
    this.#isFrozen = true
    return this.stop()
  }

  async stop(): Promise<void> {
    for (const timer of [...this.#timers]) timer.cancel()
    await this.#pool.stop()
  }
}

class NodeTimer implements Timer {
  readonly #live: Set<NodeTimer>
  #handle: RealTimer | undefined

  constructor(live: Set<NodeTimer>) {
    this.#live = live
    live.add(this)
  }

  arm(delayMs: number, callback: () => void): void {
    const step = Math.min(delayMs, maxDelayMs)
    this.#handle = realTimeout(() => {
      if (delayMs > step) {
        this.arm(delayMs - step, callback)
        return
      }
      this.#live.delete(this)
      callback()
    }, step)
  }

  unref(): void {
    this.#handle?.unref()
  }

  cancel(): void {
    this.#handle?.close()
    this.#live.delete(this)
  }
}
