/**
 * The reads of one scan that bypass the block cache. A long scan reads its next blocks while it works on the last ones, into the
 * memory of the ones before. It omits their heaps for as long as it reads no column there.
 */
import type { ColumnsRead } from '../../column-block.ts'
import type { Run } from '../run.ts'
import type { StoredBlocks } from './stored-blocks.ts'
import type { TableFile } from './table-file.ts'

/** A read of the blocks [first, end). */
interface Read {
  readonly file: TableFile
  readonly first: number
  readonly end: number
  readonly withHeaps: boolean
  readonly blocks: Promise<StoredBlocks>
}

export class UncachedReader {
  #current: { readonly read: Read; readonly bytes: Uint8Array; readonly runs: readonly Run[] } | undefined
  #ahead: Read | undefined
  /** Whether the last blocks had a column in use in their heaps. */
  #needsHeaps = false

  block(file: TableFile, block: number): Run | undefined {
    const current = this.#current
    return current?.read.file === file ? current.runs[block - current.read.first] : undefined
  }

  /**
   * Loads the wanted block and up to `count` in all. The blocks that were loaded before must be in no valid batch, because their
   * heaps may be overwritten. Throws data_corrupted for `wanted`.
   * @param continuesAt whether the scan is likely to need a block that follows these
   */
  async load(
    file: TableFile,
    first: number,
    count: number,
    wanted: number,
    columns: ColumnsRead | undefined,
    continuesAt: (block: number) => boolean,
  ): Promise<void> {
    const [before, ahead] = [this.#current, this.#ahead]
    this.#ahead = undefined
    const isAhead = ahead?.file === file && ahead.first <= wanted && wanted < ahead.end
    let read = isAhead ? ahead : startRead(file, first, count, this.#needsHeaps || columns === undefined)
    let blocks = await read.blocks
    let runs = file.openUncached(blocks, read.first, wanted)
    this.#needsHeaps = runs.some((run) => run.columns?.needsHeap(columns))
    if (this.#needsHeaps && !read.withHeaps) {
      read = startRead(file, read.first, read.end - read.first, true)
      runs = file.openUncached((blocks = await read.blocks), read.first, wanted)
    }
    // Another load may have ended meanwhile, and the scan gone on.
    const free = this.#current === before ? before?.bytes.buffer : undefined
    this.#current = { read, bytes: blocks.bytes, runs }
    // If blocks were left undecoded, the next load starts with them.
    if (runs.length < read.end - read.first) return
    if (read.end === file.index.count || file.references === 0 || !continuesAt(read.end)) return
    this.#ahead = startRead(file, read.end, count, this.#needsHeaps || columns === undefined, free)
    // The scan may close first. Otherwise it gets the error when it needs the blocks.
    file.references++
    this.#ahead.blocks.catch(() => {}).then(() => file.release())
  }
}

function startRead(file: TableFile, first: number, count: number, withHeaps: boolean, free?: ArrayBufferLike): Read {
  const end = first + file.readCount(first, count, false)
  const room = (length: number): Buffer => {
    const fits = free !== undefined && free.byteLength >= length
    return Buffer.from(fits ? free : Buffer.allocUnsafeSlow(length + (length >> 3)).buffer, 0, length)
  }
  return { file, first, end, withHeaps, blocks: file.readStored(first, end, room, withHeaps) }
}
