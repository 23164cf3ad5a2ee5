/**
 * The reads of one scan that bypass the block cache. A long scan reads its next blocks while it works on the last ones, into the
 * memory of the ones before.
 */
import type { Run } from '../run.ts'
import type { TableFile } from './table-file.ts'

/** A read of the blocks [first, end). */
interface Read {
  readonly file: TableFile
  readonly first: number
  readonly end: number
  readonly buffer: Buffer
  readonly bytes: Promise<Buffer>
}

export class UncachedReader {
  #current: { readonly read: Read; readonly runs: readonly Run[] } | undefined
  #ahead: Read | undefined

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
    continuesAt: (block: number) => boolean,
  ): Promise<void> {
    const [before, ahead] = [this.#current, this.#ahead]
    this.#ahead = undefined
    const isAhead = ahead?.file === file && ahead.first <= wanted && wanted < ahead.end
    const read = isAhead ? ahead : startRead(file, first, count, undefined)
    const runs = file.openUncached(await read.bytes, read.first, read.end, wanted)
    // Another load may have ended meanwhile, and the scan gone on.
    const free = this.#current === before ? before?.read.buffer : undefined
    this.#current = { read, runs }
    if (read.end === file.index.count || file.references === 0 || !continuesAt(read.end)) return
    this.#ahead = startRead(file, read.end, count, free)
    // The scan may close first. Otherwise it gets the error when it needs the blocks.
    file.references++
    this.#ahead.bytes.catch(() => {}).then(() => file.release())
  }
}

function startRead(file: TableFile, first: number, count: number, free: Buffer | undefined): Read {
  const end = Math.min(first + count, file.index.count)
  const length = file.bytesOfBlocks(first, end - 1)
  const buffer = free !== undefined && free.length >= length ? free : Buffer.allocUnsafeSlow(length + (length >> 3))
  return { file, first, end, buffer, bytes: file.readStored(first, end, () => buffer.subarray(0, length)) }
}
