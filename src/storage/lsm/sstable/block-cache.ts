/**
 * Decoded blocks in memory, within a byte budget. Each table keeps its blocks in slots of its own, so that finding one
 * is an array access; the cache only decides which go, by CLOCK: a hand passes over all blocks, spares those used since
 * it last came by, and drops the first that was not.
 *
 *   ring  [ b ][ b ][ b ][ b ] …        run.used set by readers, cleared by the hand
 *
 * A block earns its second chance by being read again, not by having been loaded. A full cache keeps most single blocks only in a
 * short probationary queue, as S3-FIFO does. They die young, whereas a block that leaves the ring needs a full garbage collection.
 *
 * Not here: reading blocks (table-file.ts).
 */
import { knobs, probe } from '../../../base/index.ts'
import { type Io, PeriodicTask } from '../../../io/index.ts'
import type { EngineStats, ReadCounts } from '../../engine.ts'
import type { SharedCache } from '../../engine-view.ts'
import type { Run } from '../run.ts'
import { RowCache } from './row-cache.ts'
import { SharedBlocks } from './shared-blocks.ts'

interface CachedBlock {
  readonly run: Run
  readonly slots: (Run | undefined)[]
  readonly slot: number
  /** Set if its bytes lie in the shared cache. */
  readonly memory: ArrayBufferLike | undefined
}

/** Objects and typed arrays around a block's bytes. */
const overheadBytes = 600
/** Below 1, so that the varying size of the probationary queue does not make room for new blocks. */
const fullShare = 15 / 16
const maintenanceMs = 250

/** The row cache takes up to an eighth of the total. */
const rowCacheBytes = (totalBytes: number): number => Math.min(knobs.maxRowCacheBytes, totalBytes / 8)

export class BlockCache {
  #totalBytes: number
  /** With worker threads: holds the blocks' bytes for all of them. This cache then has the objects around those. */
  shared: SharedBlocks | undefined
  #maintenance: PeriodicTask | undefined
  readonly rows: RowCache
  bytes = 0
  /** The indexes and filters of open tables. */
  pinnedBytes = 0
  #lentBytes = 0
  hits = 0
  misses = 0
  readonly reads: ReadCounts = { blocksHit: 0, blocksRead: 0, bytesDecoded: 0, versionsSkipped: 0 }
  #ring: CachedBlock[] = []
  /** Bytes of dropped blocks that the ring may still hold on to. */
  #dropped = 0
  #hand = 0
  /** Oldest first. They count in `bytes`. */
  readonly #probation: CachedBlock[] = []
  #reads = 0

  constructor(budgetBytes: number) {
    this.#totalBytes = budgetBytes
    this.rows = new RowCache(rowCacheBytes(budgetBytes))
  }

  /** The room for blocks. They keep a quarter of the total, however much is pinned. */
  get budgetBytes(): number {
    return Math.max(this.#totalBytes / 4, this.#totalBytes - this.pinnedBytes - this.rows.bytes - this.#lentBytes)
  }

  /**
   * Whether a long scan's next read may enter. A full cache takes only a few (bimodal insertion; Qureshi et al., ISCA 2007): it still
   * follows a new working set, but a scan that consists of many cursors cannot flush it.
   */
  admitsScan(bytes: number): boolean {
    if (this.bytes + bytes <= this.budgetBytes || this.#isSampled()) return true
    probe('scanBypassedCache')
    return false
  }

  #isSampled(): boolean {
    return ++this.#reads % knobs.readsPerAdmission === 0
  }

  stats(): Pick<EngineStats, 'blockCacheBytes' | 'indexBytes' | 'blockCacheHits' | 'blockCacheMisses'> {
    return {
      blockCacheBytes: this.bytes + this.rows.bytes + (this.shared?.usedBytes ?? 0),
      indexBytes: this.pinnedBytes,
      blockCacheHits: this.hits,
      blockCacheMisses: this.misses,
    }
  }

  resize(bytes: number): void {
    this.#totalBytes = bytes
    this.rows.resize(rowCacheBytes(bytes))
  }

  lend(bytes: number): void {
    this.#lentBytes = bytes
    while (this.bytes > this.budgetBytes && this.#ring.length > 1) this.#evict(undefined)
  }

  /** Keeps only `ownBytes` for this thread, until `stop`. */
  share(io: Io, { blocks, ownBytes }: SharedCache, thread: number): void {
    const shared = (this.shared = new SharedBlocks(blocks, thread, io.threads!))
    this.resize(ownBytes)
    const drop = (memories: ReadonlySet<ArrayBufferLike>): void => this.#dropViews(memories)
    this.#maintenance = new PeriodicTask(io, 'shared block cache', maintenanceMs, () => shared.maintain(drop)).start()
  }

  async stop(): Promise<void> {
    await this.#maintenance?.stop()
  }

  #dropViews(memories: ReadonlySet<ArrayBufferLike>): void {
    this.#ring = this.#ring.filter(({ run, slots, slot, memory }) => {
      if (slots[slot] !== run) return false
      if (memory === undefined || !memories.has(memory)) return true
      slots[slot] = undefined
      this.bytes -= sizeOf(run)
      return false
    })
    this.#dropped = 0
  }

  /** @param memory the buffer of the block's bytes, if they are shared */
  add(run: Run, slots: (Run | undefined)[], slot: number, memory?: ArrayBufferLike): void {
    slots[slot] = run
    this.bytes += sizeOf(run)
    this.#ring.push({ run, slots, slot, memory })
    while (this.bytes > this.budgetBytes && this.#ring.length > 1) this.#evict(run)
  }

  /** Adds an unshared block that is cheap to read again. It may stay only if it is used again soon. */
  offer(run: Run, slots: (Run | undefined)[], slot: number): void {
    if (this.bytes < fullShare * this.budgetBytes || this.#isSampled()) {
      this.add(run, slots, slot)
      return
    }
    slots[slot] = run
    this.bytes += sizeOf(run)
    this.#probation.push({ run, slots, slot, memory: undefined })
    // A large block leaves with the next one.
    const most = this.#probation.some(({ run }) => sizeOf(run) > this.budgetBytes / 16) ? 1 : knobs.probationBlocks
    while (this.#probation.length > most) this.#endProbation(this.#probation.shift()!)
    while (this.bytes > this.budgetBytes && this.#ring.length > 1) this.#evict(undefined)
  }

  #endProbation(block: CachedBlock): void {
    const { run, slots, slot } = block
    if (slots[slot] !== run) return
    if (run.used) this.#ring.push(block)
    else {
      slots[slot] = undefined
      this.bytes -= sizeOf(run)
    }
  }

  /** Forgets all blocks of a table that is gone. */
  drop(slots: (Run | undefined)[]): void {
    for (let slot = 0; slot < slots.length; slot++) {
      const run = slots[slot]
      if (run === undefined) continue
      this.bytes -= sizeOf(run)
      this.#dropped += sizeOf(run)
      slots[slot] = undefined
    }
    // The hand would find them, but stands still while the cache is within its budget.
    if (this.#dropped * 8 <= this.bytes) return
    this.#ring = this.#ring.filter((block) => block.slots[block.slot] === block.run)
    this.#dropped = 0
  }

  #evict(kept: Run | undefined): void {
    const ring = this.#ring
    // Only the one that is kept may be left when others were gone.
    while (ring.length > 1) {
      if (this.#hand >= ring.length) this.#hand = 0
      const block = ring[this.#hand]
      const { run, slots, slot } = block
      const gone = slots[slot] !== run
      if (!gone && (run.used || run === kept)) {
        run.used = false
        this.#hand++
        continue
      }
      // The newest block takes the place, and the hand returns to it last.
      const last = ring.pop()!
      if (last !== block) ring[this.#hand++] = last
      if (gone) continue
      slots[slot] = undefined
      this.bytes -= sizeOf(run)
      return
    }
  }
}

function sizeOf(run: Run): number {
  const { buffer } = run.bytes
  return (buffer instanceof SharedArrayBuffer ? 0 : buffer.byteLength) + run.extraBytes + overheadBytes
}
