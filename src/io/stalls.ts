/** The stall detector's record: the causes that have held a thread for longer than `stallMicros`. */
export const stallMicros = 10_000
const maxCauses = 200

export type StallKind = 'statement' | 'background' | 'garbage collection' | 'other'

export interface Stall {
  /** 0 for the main thread. */
  readonly thread: number
  readonly kind: StallKind
  readonly cause: string
  readonly count: number
  readonly totalMicros: number
  readonly maxMicros: number
}

export class Stalls {
  count = 0
  totalMicros = 0
  /** The least recent first. */
  readonly #causes = new Map<string, Stall>()

  note(kind: StallKind, cause: string, micros: number): void {
    if (micros > stallMicros) this.merge({ thread: 0, kind, cause, count: 1, totalMicros: micros, maxMicros: micros })
  }

  merge(stall: Stall): void {
    const key = `${stall.thread} ${stall.kind} ${stall.cause}`
    const { count = 0, totalMicros = 0, maxMicros = 0 } = this.#causes.get(key) ?? {}
    this.count += stall.count
    this.totalMicros += stall.totalMicros
    this.#causes.delete(key)
    this.#causes.set(key, {
      ...stall,
      count: count + stall.count,
      totalMicros: totalMicros + stall.totalMicros,
      maxMicros: Math.max(maxMicros, stall.maxMicros),
    })
    if (this.#causes.size > maxCauses) this.#causes.delete(this.#causes.keys().next().value!)
  }

  list(): Stall[] {
    return [...this.#causes.values()]
  }

  /** Returns the causes, and forgets them. */
  take(): Stall[] {
    const stalls = this.list()
    this.#causes.clear()
    return stalls
  }
}
