/**
 * Keeps the process's resident memory within its budget, because accounts see neither garbage nor every allocation.
 *
 *   budget        ─ headroom for what is allocated between two checks
 *   high mark     ─ above it the guard collects garbage. If that is not enough, operators spill and large statements fail
 *   low mark      ─ the cache shrinks until a collection ends here, so that the next one is not due at once
 */
import { knobs, type MemoryBudget, probe } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import type { Database } from '../sql/session/database/database.ts'
import type { ResidentGuard } from '../sql/session/memory/node-memory.ts'

type Session = NonNullable<ReturnType<Database['sessions']['get']>>

const periodMicros = 4_000
/** A process that stays above the high mark without growing collects this often. */
const retryMicros = 2_000_000
/** The timer runs for this long after the process has last grown. */
const watchMicros = 200_000

export class MemoryGuard implements ResidentGuard {
  readonly #io: Io
  /** Undefined during recovery, when the guard can only collect garbage. */
  #database: Database | undefined
  readonly #total: number
  readonly #headroom: number
  #checkedAt = Number.NEGATIVE_INFINITY
  #collectedAt = Number.NEGATIVE_INFINITY
  /** The least heap bytes since the last forced collection. */
  #leastHeap = 0
  /** The least resident bytes since then. */
  #leastResident = 0
  /** At the last reading: the resident bytes beyond this thread's heap and buffers. */
  #otherBytes = 0
  #readAt = Number.NEGATIVE_INFINITY
  #lastResident = 0
  #grewAt = Number.NEGATIVE_INFINITY
  #isTimerSet = false

  /** @param io must have a machine and threads */
  constructor(io: Io, budget: MemoryBudget | undefined) {
    this.#io = io
    this.#total = budget?.isExplicit ? budget.total : Number.POSITIVE_INFINITY
    this.#headroom = this.#total * knobs.memoryHeadroomShare
  }

  attach(database: Database): void {
    this.#database = database
    if (this.#total < Number.POSITIVE_INFINITY) database.memory.guard = this
  }

  readonly check = (): void => {
    const io = this.#io
    const now = io.clock.monotonicMicros()
    if (now - this.#checkedAt < periodMicros) return
    this.#checkedAt = now
    const { heapBytes, bufferBytes } = io.machine!.footprint()
    const heapLimit = 0.7 * io.tasks.heapBytes
    this.#leastHeap = Math.min(this.#leastHeap, heapBytes)
    if (heapBytes > heapLimit && heapBytes - this.#leastHeap > heapLimit / 10) this.#collect()
    if (this.#total === Number.POSITIVE_INFINITY) return
    // A reading costs a system call, so a process that is well within its budget mostly estimates it.
    if (this.#otherBytes + heapBytes + bufferBytes < 0.7 * this.#total && now - this.#readAt < 10 * periodMicros) return
    const resident = io.machine!.residentBytes()
    this.#otherBytes = resident - heapBytes - bufferBytes
    this.#readAt = now
    this.#watch(resident, now)
    this.#leastResident = Math.min(this.#leastResident, resident)
    const allowedGrowth = Math.max(this.#headroom / 4, Math.min(this.#headroom, this.#total - this.#leastResident)) / 4
    const isDue = resident - this.#leastResident > allowedGrowth || now - this.#collectedAt > retryMicros
    if (resident <= this.#total - this.#headroom) this.#relax(resident)
    else if (isDue) this.#shrink()
  }

  /** The second collection frees the blocks that the first has evicted. A statement that runs alone is spared. */
  #shrink(): void {
    const highMark = this.#total - this.#headroom
    if (this.#reclaim(0) <= highMark || this.#reclaim(0) <= highMark) return
    if (this.#database?.memory.isScarce && this.#longStatements().length > 1) this.#failLargest(this.#leastHeap)
  }

  /** Worker threads allocate while this thread has neither a turn nor input. */
  #watch(resident: number, now: number): void {
    if (resident > this.#lastResident) this.#grewAt = now
    this.#lastResident = resident
    if (this.#isTimerSet || resident < 0.7 * this.#total || now - this.#grewAt > watchMicros) return
    this.#isTimerSet = true
    this.#io.tasks.after(periodMicros / 1000, () => {
      this.#isTimerSet = false
      this.#checkedAt = Number.NEGATIVE_INFINITY
      this.check()
    })
  }

  makeRoom(bytes: number): boolean {
    const fits = (resident: number): boolean => resident + bytes <= this.#total - this.#headroom / 2
    // The second collection frees the blocks that the first has evicted.
    return fits(this.#io.machine!.residentBytes()) || fits(this.#reclaim(bytes)) || fits(this.#reclaim(bytes))
  }

  /** Lets the cache grow back, slowly enough for the readings to follow. */
  #relax(resident: number): void {
    this.#database?.memory.noteExcess(Math.min(0, resident - (this.#total - 2 * this.#headroom)) / 256)
  }

  /** Frees memory for so many more bytes. Returns the resident bytes. */
  #reclaim(bytes: number): number {
    const io = this.#io
    const lowMark = this.#total - 2 * this.#headroom
    this.#leastResident = io.machine!.releaseMemory()
    if (this.#leastResident + bytes <= lowMark + this.#headroom / 2) return this.#leastResident
    this.#collect()
    const resident = (this.#leastResident = io.machine!.releaseMemory())
    this.#database?.memory.noteExcess(resident + bytes - lowMark)
    return resident
  }

  #collect(): void {
    const io = this.#io
    probe('collectionForced')
    io.threads!.collectGarbage()
    this.#collectedAt = io.clock.monotonicMicros()
    this.#leastHeap = io.machine!.footprint().heapBytes
    if (this.#leastHeap > Math.min(0.7 * io.tasks.heapBytes, this.#total / 2)) this.#failLargest(this.#leastHeap)
  }

  #longStatements(): Session[] {
    const sessions = [...(this.#database?.sessions.values() ?? [])]
    return sessions.filter(({ task, cancelled }) => task.usedMicros > 0 && task.isLong && cancelled === undefined)
  }

  #failLargest(heapBytes: number): void {
    if (this.#database === undefined) return
    const { memory, plans } = this.#database
    plans.shrinkTo(0)
    const running = this.#longStatements()
    const isAccounted = running.some((session) => session.memory.used > heapBytes / 16)
    const sizeOf = (session: (typeof running)[number]): number =>
      isAccounted ? session.memory.used : session.task.usedMicros
    running.sort((a, b) => sizeOf(b) - sizeOf(a))[0]?.cancel(memory.exhausted())
  }
}
