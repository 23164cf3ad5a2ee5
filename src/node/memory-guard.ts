/**
 * Checks the process's real memory, because accounts see neither garbage nor every allocation. Near the budget it collects
 * garbage and shrinks the cache. If live objects are still too many, it fails the statement that most likely holds them.
 */
import { knobs, probe } from '../base/index.ts'
import type { Database } from '../sql/session/database/database.ts'

const periodMicros = 10_000

export class MemoryGuard {
  readonly #database: Database
  #checkedAt = 0
  /** The least heap and buffer bytes since the last forced collection. */
  #baseline = 0
  /** At the last reading: the resident bytes beyond this thread's heap and buffers. */
  #otherBytes = 0
  #readAt = Number.NEGATIVE_INFINITY

  /** The database's `io` must have a machine and threads. */
  constructor(database: Database) {
    this.#database = database
  }

  readonly check = (): void => {
    const { io, store } = this.#database
    const now = io.clock.monotonicMicros()
    if (now - this.#checkedAt < periodMicros) return
    this.#checkedAt = now
    const total = store.budget?.isExplicit ? store.budget.total : Number.POSITIVE_INFINITY
    const heapLimit = 0.7 * io.tasks.heapBytes
    const { heapBytes, bufferBytes } = io.machine!.footprint()
    const growth = heapBytes + bufferBytes - this.#baseline
    if (growth < 0) this.#baseline += growth
    // The further the process is over its budget, the less garbage it tolerates.
    const resident =
      growth > total * knobs.overBudgetGarbageShare ? this.#residentBytes(now, heapBytes + bufferBytes, total) : 0
    const garbage = resident > 0.9 * total ? growth - (io.machine!.youngBytes?.() ?? 0) : 0
    const isOverBudget =
      garbage > total * (resident > 1.08 * total ? knobs.overBudgetGarbageShare : knobs.nearBudgetGarbageShare)
    if (resident > 0) this.#database.memory.noteExcess(resident - 0.95 * total)
    if (!isOverBudget && !(heapBytes > heapLimit && growth > heapLimit / 10)) return
    probe('collectionForced')
    io.threads!.collectGarbage()
    const live = io.machine!.footprint()
    this.#baseline = live.heapBytes + live.bufferBytes
    if (live.heapBytes > Math.min(heapLimit, total / 2)) this.#failLargest(live.heapBytes)
  }

  /** Reading it costs a system call, so a process that is well within its budget mostly estimates it. */
  #residentBytes(now: number, ownBytes: number, total: number): number {
    if (this.#otherBytes + ownBytes > 0.8 * total || now - this.#readAt > 10 * periodMicros) {
      this.#otherBytes = this.#database.io.machine!.residentBytes() - ownBytes
      this.#readAt = now
    }
    return this.#otherBytes + ownBytes
  }

  #failLargest(heapBytes: number): void {
    const { sessions, memory, plans } = this.#database
    plans.shrinkTo(0)
    const running = [...sessions.values()].filter(({ task }) => task.usedMicros > 0 && task.isLong)
    const isAccounted = running.some((session) => session.memory.used > heapBytes / 16)
    const sizeOf = (session: (typeof running)[number]): number =>
      isAccounted ? session.memory.used : session.task.usedMicros
    running.sort((a, b) => sizeOf(b) - sizeOf(a))[0]?.cancel(memory.exhausted())
  }
}
