/** An external merge sort that puts changes, which storage returns in key order, into timestamp order. */
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { SpillFile, type SpillSpace } from '../buffer/spill-file.ts'
import { changeBytes, readChange, writeChange } from './change-codec.ts'
import type { KeyChange } from './change-feed.ts'

const blockBytes = 32 * 1024

/** A sorted run in the temporary file. */
interface Run {
  head: KeyChange
  reader: ByteReader
  nextBlock: number
  readonly endBlock: number
}

export class ChangeSorter {
  /** The changes added and not yet taken. */
  size = 0
  readonly #space: SpillSpace | undefined
  readonly #runBytes: number
  readonly #compare: (a: KeyChange, b: KeyChange) => number
  /** Descending after `finish`. */
  #changes: KeyChange[] = []
  #bytes = 0
  #file: SpillFile | undefined
  /** The first block of each run. */
  readonly #starts: number[] = []
  /** Descending by head. */
  readonly #runs: Run[] = []

  /** @param runBytes the memory limit; it does not apply without a disk, where all data is in memory anyway */
  constructor(space: SpillSpace | undefined, runBytes: number, rank: (change: KeyChange) => number = () => 0) {
    this.#compare = (a, b) => a.timestamp - b.timestamp || rank(a) - rank(b) || compareKeys(a.key, b.key)
    this.#space = space?.available ? space : undefined
    this.#runBytes = runBytes
  }

  /** The smallest remaining change, after `finish`. */
  get head(): KeyChange | undefined {
    return this.#file === undefined ? this.#changes.at(-1) : this.#runs.at(-1)?.head
  }

  async add(changes: readonly KeyChange[]): Promise<void> {
    this.size += changes.length
    for (const change of changes) {
      this.#changes.push(change)
      this.#bytes += changeBytes(change)
    }
    if (this.#space !== undefined && this.#bytes > this.#runBytes) await this.#spill()
  }

  async finish(): Promise<void> {
    if (this.#file === undefined) {
      this.#changes.sort((a, b) => this.#compare(b, a))
      return
    }
    if (this.#changes.length > 0) await this.#spill()
    for (const [i, first] of this.#starts.entries()) {
      const reader = await this.#readBlock(first)
      const endBlock = this.#starts[i + 1] ?? this.#file.blockCount
      this.#insert({ head: readChange(reader), reader, nextBlock: first + 1, endBlock })
    }
  }

  /** Removes the smallest changes, until they exceed `maxBytes`. */
  async take(maxBytes: number): Promise<KeyChange[]> {
    const out: KeyChange[] = []
    for (let bytes = 0, change = this.head; change !== undefined && bytes < maxBytes; change = this.head) {
      out.push(change)
      bytes += changeBytes(change)
      const run = this.#runs.pop()
      if (run === undefined) {
        this.#changes.pop()
        continue
      }
      if (run.reader.done) {
        if (run.nextBlock === run.endBlock) continue
        run.reader = await this.#readBlock(run.nextBlock++)
      }
      run.head = readChange(run.reader)
      this.#insert(run)
    }
    this.size -= out.length
    return out
  }

  close(): void {
    this.#file?.close()
  }

  #insert(run: Run): void {
    const runs = this.#runs
    let low = 0
    for (let high = runs.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (this.#compare(runs[middle].head, run.head) > 0) low = middle + 1
      else high = middle
    }
    if (low === runs.length) runs.push(run)
    else runs.splice(low, 0, run)
  }

  async #spill(): Promise<void> {
    const file = (this.#file ??= new SpillFile(this.#space!))
    const out = new ByteWriter(this.#bytes)
    const ends: number[] = []
    for (const change of this.#changes.sort(this.#compare)) {
      if (out.length - (ends.at(-1) ?? 0) >= blockBytes) ends.push(out.length)
      writeChange(out, change)
    }
    this.#changes = []
    this.#bytes = 0
    this.#starts.push(file.blockCount)
    file.append(out.take(), [...ends, out.length])
    await file.ready()
    file.check()
  }

  async #readBlock(number: number): Promise<ByteReader> {
    for (;;) {
      const slab = this.#file!.read(number)
      if (slab !== undefined) return new ByteReader(slab.bytes)
      await this.#file!.ready()
    }
  }
}
