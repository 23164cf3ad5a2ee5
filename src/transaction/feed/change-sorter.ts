/** Puts changes, which storage returns in key order, into timestamp order. Few changes are sorted as objects, many as records. */
import { knobs, ROW, WAIT } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { compareKeys, ExternalSorter, RunMerge, type SortSpace } from '../../storage/index.ts'
import { changeBytes, readChange, writeChange } from './change-codec.ts'
import type { KeyChange } from './change-feed.ts'

export class ChangeSorter {
  /** The changes added and not yet taken. */
  size = 0
  /** The smallest remaining change, after `finish`. */
  head: KeyChange | undefined
  readonly #space: SortSpace
  readonly #runBytes: number
  readonly #rank: (change: KeyChange) => number
  /** All changes while there is no `#sorter`. In descending order after `finish`. */
  readonly #objects: KeyChange[] = []
  #bytes = 0
  #sorter: ExternalSorter | undefined
  #merge: RunMerge | undefined

  constructor(space: SortSpace, runBytes: number, rank: (change: KeyChange) => number = () => 0) {
    this.#space = space
    this.#runBytes = runBytes
    this.#rank = rank
  }

  /** Await the result, as that of `finish`. */
  add(changes: readonly KeyChange[]): Promise<void> | undefined {
    this.size += changes.length
    for (const change of changes) {
      this.#objects.push(change)
      this.#bytes += changeBytes(change)
    }
    if (this.#bytes <= Math.min(this.#runBytes, knobs.feedObjectBytes)) return undefined
    const sorter = (this.#sorter ??= new ExternalSorter(this.#space, this.#runBytes))
    for (const change of this.#objects.splice(0)) {
      record.reset()
      record.i64(change.timestamp)
      record.u32(this.#rank(change) + 0x8000_0000)
      record.raw(change.key)
      const keyLength = record.length
      writeChange(record, change)
      sorter.add(record.buffer, keyLength, record.buffer, keyLength, record.length)
    }
    if (record.buffer.length > maxKeptBytes) record = new ByteWriter()
    return sorter.backlog
  }

  finish(): Promise<void> | undefined {
    if (this.#sorter !== undefined) return this.#startMerge(this.#sorter)
    const rank = this.#rank
    if (this.size > 1)
      this.#objects.sort((a, b) => b.timestamp - a.timestamp || rank(b) - rank(a) || compareKeys(b.key, a.key))
    this.#readHead()
    return undefined
  }

  /** Removes the smallest changes, until they exceed `maxBytes`. */
  async take(maxBytes: number): Promise<KeyChange[]> {
    const out: KeyChange[] = []
    for (let bytes = 0; this.head !== undefined && bytes < maxBytes;) {
      out.push(this.head)
      bytes += changeBytes(this.head)
      this.#merge?.advance()
      while (!this.#readHead()) await this.#merge!.ready()
    }
    this.size -= out.length
    return out
  }

  close(): void {
    this.#sorter?.close()
  }

  async #startMerge(sorter: ExternalSorter): Promise<void> {
    sorter.finish()
    while (sorter.pending !== undefined) await sorter.pending
    this.#merge = new RunMerge(sorter.runs)
    while (!this.#readHead()) await this.#merge.ready()
  }

  #readHead(): boolean {
    if (this.#merge === undefined) {
      this.head = this.#objects.pop()
      return true
    }
    const step = this.#merge.current()
    if (step === WAIT) return false
    const { record } = this.#merge
    this.head = step === ROW ? readChange(new ByteReader(record.slab.bytes, record.keyEnd)) : undefined
    return true
  }
}

const maxKeptBytes = 64 * 1024
let record = new ByteWriter()
