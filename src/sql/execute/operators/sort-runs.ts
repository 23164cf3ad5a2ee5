/** External merge sort: sorted runs in temporary files, merged while they are read. */
import { ByteWriter } from '../../../encoding/index.ts'
import type { File } from '../../../io/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import type { RowSerializer } from '../spill.ts'
import type { SortBuffer } from './sort-buffer.ts'
import type { RowOrder } from './sort-order.ts'

export interface Run {
  readonly file: File
  readonly bytes: number
  readonly serializer: RowSerializer
}

const blockBytes = 256 * 1024

export async function writeRun(x: Execution, rows: SortBuffer, serializer: RowSerializer): Promise<Run> {
  const file = await x.session.spill.create()
  const out = new ByteWriter(blockBytes * 2)
  const row: Value[] = []
  let position = 0
  try {
    for (let i = 0; i < rows.count; i++) {
      rows.read(i, row)
      serializer.write(row, out)
      if (out.length >= blockBytes || i === rows.count - 1) {
        await file.write(out.buffer, 0, out.length, position)
        position += out.length
        out.reset()
      }
    }
  } catch (error) {
    await x.session.spill.remove(file).catch(() => {}) // the reason why it could not be written is told
    throw error
  }
  return { file, bytes: position, serializer }
}

/** Reads one run block by block. */
class RunReader {
  readonly run: Run
  row: Value[] | undefined
  loading: Promise<void> | undefined
  #buffer = Buffer.alloc(0)
  #view = new DataView(this.#buffer.buffer)
  #at = 0
  #position = 0

  constructor(run: Run) {
    this.run = run
  }
  /** Moves to the next row: true when `row` is set (undefined at the end), false while a block is loading. */
  advance(): boolean {
    const left = this.#buffer.length - this.#at
    const length = left >= 4 ? this.#view.getUint32(this.#at) : -1
    if (length >= 0 && left >= 4 + length) {
      this.row = this.run.serializer.read(this.#buffer, this.#view, this.#at)
      this.#at += 4 + length
      return true
    }
    if (this.#position >= this.run.bytes) {
      this.row = undefined
      return true
    }
    this.loading ??= this.#load(Math.max(blockBytes, length + 4))
    return false
  }
  async #load(count: number): Promise<void> {
    const rest = this.#buffer.subarray(this.#at)
    const size = Math.min(count, this.run.bytes - this.#position)
    const next = Buffer.alloc(rest.length + size)
    next.set(rest)
    await this.run.file.read(next, rest.length, size, this.#position)
    this.#position += size
    this.#buffer = next
    this.#view = new DataView(next.buffer, next.byteOffset, next.length)
    this.#at = 0
    this.loading = undefined
  }
}

/** Merges runs and the rows still in memory; few runs, so a scan over their heads finds the least. */
export class RunMerge {
  readonly #readers: RunReader[]
  readonly #rows: SortBuffer
  /** Row `#at` of `#rows`. */
  readonly #head: Value[] = []
  readonly #order: RowOrder
  #at = 0
  #pending: RunReader[]

  constructor(runs: readonly Run[], rows: SortBuffer, order: RowOrder) {
    this.#readers = runs.map((r) => new RunReader(r))
    this.#rows = rows
    this.#order = order
    this.#pending = [...this.#readers]
  }
  next(): readonly Value[] | undefined | 'wait' {
    this.#pending = this.#pending.filter((r) => !r.advance())
    if (this.#pending.length > 0) return 'wait'
    let best: Value[] | undefined
    if (this.#at < this.#rows.count) this.#rows.read(this.#at, (best = this.#head))
    let from: RunReader | undefined
    for (const reader of this.#readers) {
      if (reader.row !== undefined && (best === undefined || this.#order(reader.row, best) < 0)) {
        best = reader.row
        from = reader
      }
    }
    if (best === undefined) return undefined
    if (from === undefined) this.#at++
    else this.#pending.push(from)
    return best
  }
  /** Resolves when nothing is being read. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#readers.map((r) => r.loading))
  }
  async ready(): Promise<void> {
    await Promise.all(this.#pending.map((r) => r.loading))
  }
}
