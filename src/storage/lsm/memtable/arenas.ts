/**
 * Memory that is shared with workers, used again: of memtables, and of what flushes and merges read and write.
 *
 * A SharedArrayBuffer is not reclaimed before every thread that saw it has collected its garbage, which an idle worker may
 * never do: fresh ones would pile up. Buffers that move between threads instead are counted as garbage of the loop's thread:
 * it then collected its whole heap several times for each table. What nobody has needed for a while is let go.
 *
 * Not here: when an arena is free (memtable.ts, `retire`; compactor.ts).
 */
import { knobs } from '../../../base/index.ts'
import type { Tasks, Timer } from '../../../io/index.ts'

export class Arenas {
  readonly #tasks: Tasks
  readonly #bytes: number
  readonly #kept: number
  readonly #free: SharedArrayBuffer[] = []
  /** Arenas that were let go. The result of an old read may keep one alive, and it is then better used than replaced. */
  readonly #released: { deref(): SharedArrayBuffer | undefined }[] = []
  #timer: Timer | undefined
  #closed = false

  /** @param bytes of an ordinary arena. @param kept as many as are in use at once, under load. */
  constructor(tasks: Tasks, bytes: number, kept: number) {
    this.#tasks = tasks
    this.#bytes = (bytes + 7) & ~7
    this.#kept = kept
  }

  /** An arena of at least the ordinary size; its contents are arbitrary. */
  take(need: number): SharedArrayBuffer {
    this.#timer?.cancel()
    this.#timer = undefined
    if (need > this.#bytes) return new SharedArrayBuffer((need + 7) & ~7)
    // The one that was given back first: ranges that a careless reader still holds stay what they were a while longer.
    let arena = this.#free.shift()
    while (arena === undefined && this.#released.length > 0) arena = this.#released.shift()!.deref()
    return arena ?? new SharedArrayBuffer(this.#bytes)
  }

  giveBack(arena: SharedArrayBuffer): void {
    if (this.#closed) return
    if (arena.byteLength === this.#bytes && this.#free.length < this.#kept) this.#free.push(arena)
    this.#timer?.cancel()
    this.#timer = this.#tasks.after(knobs.idleArenaMs, () => {
      for (const idle of this.#free.splice(0)) if (this.#tasks.weakly) this.#released.push(this.#tasks.weakly(idle))
    })
  }

  close(): void {
    this.#closed = true
    this.#free.length = 0
    this.#timer?.cancel()
  }
}
