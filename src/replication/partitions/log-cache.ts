/** Bounds the Raft entries that all replicas of a node keep in memory. The windows that have been charged longest are emptied first. */
import { knobs, MemoryAccount, probe } from '../../base/index.ts'

interface CachedWindow {
  /** The bytes that the cache has charged for it. */
  chargedBytes: number
  /** Forgets its applied entries. */
  evict(): void
}

export class LogCache {
  readonly memory = new MemoryAccount(knobs.nodeLogCacheBytes)
  /** The window of a removed replica stays until it is evicted. */
  readonly #windows = new Set<CachedWindow>()

  resize(window: CachedWindow, bytes: number): void {
    if (bytes === 0) this.#windows.delete(window)
    else if (window.chargedBytes === 0) this.#windows.add(window)
    this.memory.charge(bytes - window.chargedBytes)
    window.chargedBytes = bytes
    if (!this.memory.isExhausted) return
    for (const other of this.#windows) {
      if (other === window) continue
      probe('raftLogEvicted')
      other.evict()
      this.#windows.delete(other)
      this.memory.release(other.chargedBytes)
      other.chargedBytes = 0
      if (!this.memory.isExhausted) return
    }
  }
}
