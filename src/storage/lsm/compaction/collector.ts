/**
 * Decides which versions go into a new table. Versions arrive in order: keys ascending, newest first.
 *
 *   threshold T      v9  v8 │ v5  v3  v1        kept: all above T, and the newest at or below it (what a read at T sees)
 *                           T                   dropped: the rest; a deletion at or below T too, where nothing is beneath
 *
 * The chunks of large commits have no readers in the past, so only their newest version is kept.
 *
 * Not here: where versions come from (flush.ts, merge.ts).
 */
import { isChunkKey, type Timestamp } from '../../../base/index.ts'
import { deletionBit, keyLengthMask, type Run, sameKeyBit } from '../run.ts'
import type { TableBuilder } from '../sstable/table-builder.ts'

export class Collector {
  readonly #builder: TableBuilder
  readonly #threshold: Timestamp
  readonly #bottom: boolean
  #covered = false
  #written = false
  #last: Timestamp = -1

  /** @param bottom nothing older of these keys exists in levels below. */
  constructor(builder: TableBuilder, threshold: Timestamp, bottom: boolean) {
    this.#builder = builder
    this.#threshold = threshold
    this.#bottom = bottom
  }

  /** Whether the remaining versions of the last key are dropped. */
  get isCovered(): boolean {
    return this.#covered
  }

  /** Passes on a column block of new keys with one live version each, unless `TableBuilder.addBlock` declines. */
  addBlock(run: Run): boolean {
    if (!this.#builder.addBlock(run)) return false
    const timestamp = run.timestamp[run.count - 1]
    // The next block may begin with older versions of the last key.
    this.#covered = timestamp <= this.#threshold
    this.#written = true
    this.#last = timestamp
    return true
  }

  /** @param same whether the key is that of the version before. */
  add(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    info: number,
    timestamp: Timestamp,
    same: boolean,
  ): void {
    if (!same) {
      this.#covered = false
      this.#written = false
    } else if (this.#covered || timestamp === this.#last)
      return // an equal timestamp was replaced by what came first
    else if (isChunkKey(bytes, start, info & keyLengthMask)) return
    this.#last = timestamp
    if (timestamp <= this.#threshold) {
      this.#covered = true
      if (this.#bottom && (info & deletionBit) !== 0) return
    }
    const mark = (info & (keyLengthMask | deletionBit)) | (this.#written ? sameKeyBit : 0)
    this.#builder.add(bytes, view, start, end, mark, timestamp)
    this.#written = true
  }
}
