/**
 * Admission control for requests that hold much memory. While memory is scarce, only a few of them advance, so that they finish
 * and release it. If all took turns, each would spill in tiny pieces and fill buffers that no account sees.
 */
import { probe } from '../base/index.ts'
import type { FairQueue, Queued } from './fair-queue.ts'
import type { Task } from './task.ts'

/** Limit: the large requests that advance while memory is scarce. */
export const maxAdmittedRequests = 4
/** A request that has waited this long gets a slice. An admitted one that is blocked this long loses its place. */
const maxWaitMicros = 2_000_000
/** The least interval between such slices, because each lets a waiting request grow. */
const overdueIntervalMicros = 500_000

interface Waiting extends Queued {
  readonly task: Task
  readonly since: number
}

const bytesOf = ({ task }: Waiting): number => task.owner.scarceBytes?.() ?? 0

function larger<T extends Waiting>(known: T | undefined, other: T): T {
  return known === undefined || bytesOf(other) > bytesOf(known) ? other : known
}

export class MemoryAdmission {
  /** The tasks whose current request has reserved memory. */
  readonly large = new Set<Task>()
  /** When each admitted task was last in the queue. */
  readonly #admitted = new Map<Task, number>()
  #overdueAt = Number.NEGATIVE_INFINITY

  /** Whether the task competes for scarce memory. */
  restricts(task: Task): boolean {
    return this.large.has(task) && task.owner.isMemoryScarce?.() === true
  }

  /** Call it at the end of each request. */
  forget(task: Task): void {
    if (this.large.size > 0 && this.large.delete(task)) this.#admitted.delete(task)
  }

  /** Returns the waiter to run, or undefined if all must wait. The largest holder runs in the place of the other holders. */
  next<T extends Waiting>(queue: FairQueue<T>, now: number): T | undefined {
    const first = queue.next()
    if (!this.restricts(first.task)) return first
    if (now - first.since > maxWaitMicros && now - this.#overdueAt > overdueIntervalMicros) return first
    this.#admit(queue, now)
    let largest: T | undefined
    let small: T | undefined
    for (const waiter of queue) {
      if (waiter.task.owner.isUrgent?.()) return waiter
      const isRestricted = this.restricts(waiter.task)
      if (isRestricted && !this.#admitted.has(waiter.task)) continue
      if (isRestricted && bytesOf(waiter) > 0) largest = larger(largest, waiter)
      else if (small === undefined || waiter.since < small.since) small = waiter
    }
    const chosen = small !== undefined && (largest === undefined || small.since < largest.since) ? small : largest
    if (chosen !== first) probe('queuedForMemory')
    return chosen
  }

  /** Call it if the waiter from `next` does get its slice. */
  noteGrant({ task, since }: Waiting, now: number): void {
    if (now - since > maxWaitMicros && this.restricts(task)) this.#overdueAt = now
  }

  #admit(queue: Iterable<Waiting>, now: number): void {
    const admitted = this.#admitted
    let candidate: Waiting | undefined
    for (const waiter of queue)
      if (admitted.has(waiter.task)) admitted.set(waiter.task, now)
      else if (this.restricts(waiter.task)) candidate = larger(candidate, waiter)
    for (const [task, queuedAt] of admitted) if (now - queuedAt > maxWaitMicros) admitted.delete(task)
    if (candidate !== undefined && admitted.size < maxAdmittedRequests) admitted.set(candidate.task, now)
  }
}
