/** Copies a frozen memtable into a generation of the store. */
import { ROW, type Timestamp } from '../../base/index.ts'
import type { Memtable } from '../lsm/memtable/memtable.ts'
import { MemtableFeed } from '../lsm/memtable/memtable-feed.ts'
import { deletionBit, sameKeyBit } from '../lsm/run.ts'
import { GenerationWriter } from './generation-writer.ts'
import type { VersionStore } from './version-store.ts'

export class MemtableFlush {
  readonly writer: GenerationWriter
  readonly #batches: Generator<void>

  constructor(store: VersionStore, memtable: Memtable) {
    this.writer = new GenerationWriter(store)
    this.#batches = this.#fill(memtable, store.retention.collected)
  }

  /** Writes all batches. After a full disk, the next call continues with the failed one. */
  async write(stopped: () => boolean): Promise<void> {
    do await this.writer.drain()
    while (!stopped() && !this.#batches.next().done)
  }

  *#fill(memtable: Memtable, collected: Timestamp): Generator<void> {
    const feed = new MemtableFeed(memtable)
    const { run } = feed
    let newer = 0
    for (let step = feed.seek(memtable.view, 0, 0, Number.MAX_SAFE_INTEGER); step === ROW; step = feed.next()) {
      for (let i = feed.low; i < feed.high; i++) {
        const superseded = (run.info[i] & sameKeyBit) !== 0 && (newer <= collected || newer === run.timestamp[i])
        newer = run.timestamp[i]
        if (superseded) continue
        const keyEnd = run.start[i] + run.keyLength(i)
        const value = run.info[i] & deletionBit ? undefined : run.bytes.subarray(keyEnd, run.valueEnd[i])
        this.writer.add(run.bytes.subarray(run.start[i], keyEnd), newer, value)
        if (this.writer.full) yield
      }
    }
    yield
  }
}
