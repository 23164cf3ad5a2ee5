/** A unit of scheduling: a session's statements, or one kind of background work. scheduler.ts has the policy. */
import { floatZero, knobs } from '../base/index.ts'
import type { Share } from './fair-queue.ts'
import type { Scheduler } from './scheduler.ts'

export const defaultWeight = 100

export interface TaskOwner {
  readonly isBackground: boolean
  /** Names the running work for the stall detector, without users' values. */
  describe(): string
  /** Whether other work waits for it, as for its locks. */
  isUrgent?(): boolean
  isMemoryScarce?(): boolean
  /** While memory is scarce and the task holds much of it: its bytes. Otherwise 0. */
  scarceBytes?(): number
}

/** A driver calls `resume` before it runs the task's code and `suspend` afterwards, or lets `yield` and `wait` do both. */
export class Task {
  readonly scheduler: Scheduler
  readonly share: Share
  readonly owner: TaskOwner
  weight = defaultWeight
  /** The running time of the current request's finished slices, without long overruns. */
  usedMicros = floatZero
  /** The end of the running slice, on the monotonic clock. */
  deadline = floatZero
  /** The rest of its slice while it is suspended. */
  leftMicros = floatZero
  /** When its last request ended, or NaN during a request. */
  idleSince = Number.NaN
  /** How many requests in a row came too late for the scheduler to wait for them. */
  lateRequests = 0

  constructor(scheduler: Scheduler, share: Share, owner: TaskOwner) {
    this.scheduler = scheduler
    this.share = share
    this.owner = owner
    this.leftMicros = knobs.shortSliceMicros
  }

  get isLong(): boolean {
    return this.owner.isBackground || this.usedMicros >= knobs.longStatementMicros
  }

  resume(): void {
    this.scheduler.resume(this)
  }

  suspend(): void {
    this.scheduler.suspend(this)
  }

  /** Until the request ends, it may have to wait while memory is scarce (memory-admission.ts). */
  markLarge(): void {
    this.scheduler.memory.large.add(this)
  }

  /** Ends a request. The next one starts in the class of short statements. */
  finish(): void {
    this.scheduler.finish(this)
    this.usedMicros = 0
    this.leftMicros = knobs.shortSliceMicros
  }

  /** Resolves at the start of the task's next slice. */
  async yield(): Promise<void> {
    await this.scheduler.enqueue(this)
    this.resume()
  }

  /** Suspends the task until the promise settles. It then continues its slice. */
  async wait<T>(promise: Promise<T>): Promise<T> {
    this.suspend()
    try {
      return await promise
    } finally {
      this.resume()
    }
  }

  /** Returns the end of the slice. A caller that could not yield in time gets a little more, so that it makes progress. */
  sliceEnd(now: number): number {
    return now < this.deadline ? this.deadline : now + knobs.contendedSliceMicros
  }

  /** Returns true once when the slice is over. */
  isSpent(): boolean {
    const now = this.scheduler.clock.monotonicMicros()
    if (now < this.deadline) return false
    this.deadline = this.sliceEnd(now)
    return true
  }
}
