/** A temporary file. A write set's blocks are written in the background and read through a FIFO cache; a sort keeps its own. */
import { DbError, knobs } from '../../base/index.ts'
import type { File } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
import type { PageFile } from './page-file.ts'

/** A directory of temporary files, emptied at start-up. */
export interface SpillSpace {
  /** False without a disk: nothing may be spilled. */
  readonly available: boolean
  create(): Promise<File>
  createPageFile(): Promise<PageFile>
  remove(file: File): Promise<void>
}

interface Block {
  readonly position: number
  readonly length: number
  /** Set until the block is written, and while it is cached. */
  slab: Slab | undefined
  /** The number of the load that last cached it, or 0. */
  loadedAt: number
}

/** The slab's bytes are never a Buffer, whose `slice` does not copy. */
export function slabOf({ buffer, byteOffset, length }: Uint8Array): Slab {
  return { bytes: new Uint8Array(buffer, byteOffset, length), view: new DataView(buffer, byteOffset, length) }
}

/** A block with a long value counts as several, but the cache keeps a few of any size. */
const weightOf = ({ length }: Block): number =>
  Math.min(Math.ceil(length / (64 * 1024)), Math.ceil(knobs.minCachedSpillBlocks / 4))

export class SpillFile {
  readonly #space: SpillSpace
  readonly #blocks: Block[] = []
  readonly #cached: Block[] = []
  #cachedWeight = 0
  #file: File | undefined
  #length = 0
  #unwrittenBytes = 0
  #runs = 0
  #loads = 0
  /** Blocks that are cached above the minimum. At most two for each run. */
  #extraBlocks = 0
  /** The last queued I/O. Never rejects: `#failure` is thrown by the next call. */
  #queue: Promise<void> = Promise.resolve()
  #failure: unknown
  #closed = false

  constructor(space: SpillSpace) {
    this.#space = space
  }

  /** The number of the next block. */
  get blockCount(): number {
    return this.#blocks.length
  }

  /** Throws the error of an earlier read or write, such as disk_full. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Returns a promise while more than so many bytes wait in memory to be written. */
  backlog(maxBytes: number): Promise<void> | undefined {
    const isBehind = this.#unwrittenBytes > maxBytes
    return isBehind && this.#failure === undefined && !this.#closed ? this.#queue : undefined
  }

  /** Appends a sorted run, as blocks that end at the given offsets. */
  append(run: Uint8Array, ends: readonly number[]): void {
    const position = this.#length
    const blocks = ends.map((end, i): Block => {
      const start = ends[i - 1] ?? 0
      return { position: position + start, length: end - start, slab: slabOf(run.subarray(start, end)), loadedAt: 0 }
    })
    this.#blocks.push(...blocks)
    this.#length += run.length
    this.#unwrittenBytes += run.length
    this.#runs++
    this.#enqueue(async (file) => {
      await file.write(run, 0, run.length, position)
      this.#unwrittenBytes -= run.length
      for (const block of blocks) block.slab = undefined
    })
  }

  /** Returns a block, or undefined: await `ready()` and call again. */
  read(number: number): Slab | undefined {
    const block = this.#blocks[number]
    if (block.slab !== undefined) return block.slab
    this.check()
    this.#enqueue(async (file) => {
      if (block.slab !== undefined) return
      const bytes = new Uint8Array(block.length)
      await readAll(file, bytes, block.position)
      block.slab = slabOf(bytes)
      // A scan in key order reads from all overlapping runs at once. That shows as blocks that are soon loaded again.
      const isReloaded =
        block.loadedAt > 0 && this.#loads - block.loadedAt < knobs.minCachedSpillBlocks + 2 * this.#runs
      if (isReloaded && this.#extraBlocks < 2 * this.#runs) this.#extraBlocks++
      block.loadedAt = ++this.#loads
      this.#cached.push(block)
      this.#cachedWeight += weightOf(block)
      while (this.#cachedWeight > knobs.minCachedSpillBlocks + this.#extraBlocks && this.#cached.length > 1) {
        const oldest = this.#cached.shift()!
        this.#cachedWeight -= weightOf(oldest)
        oldest.slab = undefined
      }
    })
    return undefined
  }

  /** Appends bytes, and returns their position. Throws disk_full. */
  async write(bytes: Uint8Array): Promise<number> {
    const position = this.#length
    this.#length += bytes.length
    await this.#enqueue((file) => file.write(bytes, 0, bytes.length, position))
    this.check()
    return position
  }

  /** Reads bytes that `write` has appended. */
  async load(position: number, length: number): Promise<Slab> {
    const bytes = Buffer.allocUnsafeSlow(length)
    await this.#enqueue((file) => readAll(file, bytes, position))
    this.check()
    return slabOf(bytes)
  }

  ready(): Promise<void> {
    return this.#queue
  }

  /** Removes the file. If that fails, the next start does. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#queue = this.#queue.then(() => this.#file && this.#space.remove(this.#file)).catch(() => {})
  }

  #enqueue(work: (file: File) => Promise<void>): Promise<void> {
    if (this.#closed) {
      this.#failure ??= new DbError('query_canceled', 'the temporary file has been removed')
      return this.#queue
    }
    this.#queue = this.#queue
      .then(async () => work((this.#file ??= await this.#space.create())))
      .catch((error: unknown) => {
        this.#failure = error
      })
    return this.#queue
  }
}

async function readAll(file: File, bytes: Uint8Array, position: number): Promise<void> {
  if ((await file.read(bytes, 0, bytes.length, position)) < bytes.length)
    throw new DbError('data_corrupted', `temporary file ${file.path} is truncated`)
}
