/**
 * Rows that are kept to be read again: in memory while they fit, else in a file of which some blocks are in memory.
 *
 *   │ block │ block │ … │ block │ newest rows │
 *     file, read where asked      memory
 *
 * An owner adds either rows or vectors, and reads either. Blocks are stored by column (../vector/spilled-columns.ts).
 * A reader waits for a block that is not in memory, and then asks again.
 */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { File } from '../../../io/index.ts'
import type { Type, Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import { type Account, type Execution, type NodeDescription, Operator } from '../execution.ts'
import { RowSerializer, type SpillSpace } from '../spill.ts'
import { Arena } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { ColumnStore, storedRange } from '../vector/column-store.ts'
import { batchRows } from '../vector/rows.ts'
import { readColumns, readRowBytes, writeColumns } from '../vector/spilled-columns.ts'
import { type Vector, valueVector } from '../vector/vector.ts'

/** Thrown by `valueAt` where a row's block must be read first. */
export const notHere = Symbol('notHere')

interface Block {
  readonly first: number
  readonly count: number
  readonly position: number
  readonly bytes: number
  /** Set while it is in memory, where it takes `memory` bytes. */
  columns: readonly Vector[] | undefined
  readonly memory: number
  /** When it was last asked for. */
  used: number
}

/** One row's work touches fewer blocks than this at a time. */
const blocksPerRow = 8

export class KeptRows {
  count = 0
  /** Whether rows have come as vectors. */
  hasVectors = false
  /** Bytes that are accounted for. */
  #bytes = 0
  readonly #types: readonly (Type | undefined)[] | undefined
  readonly #share: number
  readonly #leastBlocks: number
  #serializer: RowSerializer | undefined
  /** Rows from `#written` on. */
  #newest: Value[][] = []
  /** The same, if they came as vectors. */
  #columns: readonly ColumnStore[] | undefined
  #written = 0
  #blocks: Block[] = []
  #loaded: Block[] = []
  #last: Block | undefined
  #file: File | undefined
  #fileBytes = 0
  #uses = 0
  #waiting: Promise<void> | undefined
  #failure: unknown
  #closed = false

  /**
   * @param types of the rows' cells; where one is not known, rows stay in memory.
   * @param share of the memory for sorts and hashes that these rows may take.
   * @param leastBlocks so many stay in memory whatever their size. One is enough for a single pass
   */
  constructor(types: readonly (Type | undefined)[] | undefined, share = 1, leastBlocks = blocksPerRow) {
    this.#leastBlocks = leastBlocks
    this.#types = types
    this.#share = share
  }

  /** Takes a row; raises out_of_memory. */
  push(x: Account, row: Value[]): void {
    this.#newest.push(row)
    this.count++
    this.#account(x, rowBytes(row))
  }

  /** Takes `count` rows by column; raises out_of_memory. */
  append(x: Account, vectors: readonly Vector[], count: number, arena: Arena): void {
    this.hasVectors = true
    const columns = (this.#columns ??= vectors.map(() => new ColumnStore()))
    let bytes = 0
    for (let k = 0; k < columns.length; k++) {
      bytes -= columns[k].size
      columns[k].append(vectors[k], arena)
      bytes += columns[k].size
    }
    this.count += count
    this.#account(x, bytes)
  }

  /** Puts the newest rows into the file when they are too many: true when `ready()` must be waited for before more come. */
  overflows(x: Account): boolean {
    if (this.#bytes <= x.session.cachedSettings.workMemory * this.#share || !x.session.spill.available) return false
    if (this.#types === undefined || this.#types.includes(undefined)) return false
    this.#serializer ??= new RowSerializer(this.#types as readonly Type[], true)
    this.#spill(x, this.#serializer)
    return true
  }

  #spill(x: Account, serializer: RowSerializer): void {
    const [rows, columns] = [this.#newest, this.#columns]
    this.#newest = []
    this.#columns = undefined
    const { spill } = x.session
    const bytes = this.#bytes - this.#loaded.reduce((n, block) => n + block.memory, 0)
    this.#waiting = this.#write(rows, columns, this.count - this.#written, serializer, spill).then(
      () => {
        this.#waiting = undefined
        if (this.#closed) this.#remove(spill)
        else this.#account(x, -bytes)
      },
      (error) => this.#failed(error),
    )
  }

  /** Something is being written or read: `ready()` waits for it. Raises its error. */
  get waiting(): boolean {
    if (this.#failure !== undefined) throw this.#failure
    return this.#waiting !== undefined
  }

  async ready(): Promise<void> {
    await this.#waiting
  }

  /** The row; undefined while it is on its way: `ready()` waits for it. */
  find(x: Account, row: number): Value[] | undefined {
    if (row >= this.#written) {
      const at = row - this.#written
      if (this.#columns === undefined) return this.#newest[at]
      return this.#columns.map((column) => column.valueAt(at))
    }
    const block = this.#loadedBlock(x, row)
    return block?.columns?.map((column) => column.valueAt(row - block.first))
  }

  /** Returns the block of a written row, or undefined while it is being read. */
  #loadedBlock(x: Account, row: number): Block | undefined {
    const block = this.#blockOf(row)
    block.used = ++this.#uses
    if (block.columns !== undefined) return block
    if (!this.waiting) {
      this.#evict(x)
      this.#waiting = this.#read(x, block).then(
        () => {
          this.#waiting = undefined
        },
        (error) => this.#failed(error),
      )
    }
    return undefined
  }

  /** As `find`, but puts the cells into those registers that are not -1. Returns whether the row is there. */
  load(x: Execution, row: number, registers: readonly number[]): boolean {
    const columns = row >= this.#written ? this.#columns : undefined
    const values = columns === undefined ? this.find(x, row) : undefined
    if (columns === undefined && values === undefined) return false
    for (let k = 0; k < registers.length; k++)
      if (registers[k] >= 0) x.r[registers[k]] = values ? values[k] : columns![k].valueAt(row - this.#written)
    return true
  }

  /**
   * As `find`, for those deep in a computation: `notHere` goes up to the operator, which waits and does the computation
   * again. So whoever asks must have changed nothing that doing it twice would spoil.
   */
  valueAt(x: Account, row: number, column: number): Value {
    const at = row - this.#written
    if (at >= 0 && this.#columns !== undefined) return this.#columns[column].valueAt(at)
    if (at >= 0 && at < this.#newest.length) return this.#newest[at][column]
    const block = at < 0 ? this.#loadedBlock(x, row) : undefined
    if (block === undefined) throw notHere
    return block.columns![column].valueAt(row - block.first)
  }

  /** Returns appended rows from `row` on, at least one and at most `most`, with column k in `registers[k]`. Otherwise as `find`. */
  batchAt(x: Execution, row: number, most: number, registers: readonly number[], arena: Arena): Batch | undefined {
    const newest = { columns: this.#columns, first: this.#written, count: this.count - this.#written }
    const block = row < this.#written ? this.#loadedBlock(x, row) : newest
    if (block?.columns === undefined) return undefined
    const { columns, first, count } = block
    return storedRange({ registers, columns }, row - first, Math.min(most, first + count - row), arena, x.r)
  }

  close(x: Account): void {
    this.#account(x, -this.#bytes)
    this.#closed = true
    this.count = 0
    this.#newest = []
    this.#columns = undefined
    this.#blocks = []
    this.#loaded = []
    this.#last = undefined
    // What is being read or written comes to its end first.
    if (this.#waiting === undefined) this.#remove(x.session.spill)
    else void this.#waiting.then(() => this.#remove(x.session.spill))
  }

  /** What cannot be removed now goes at the next start. */
  #remove(spill: SpillSpace): void {
    const file = this.#file
    this.#file = undefined
    if (file !== undefined) spill.remove(file).catch(() => {})
  }

  #failed(error: unknown): void {
    this.#failure = error
    this.#waiting = undefined
  }

  #account(x: Account, bytes: number): void {
    this.#bytes += bytes
    if (bytes > 0) x.grow(bytes)
    else x.shrink(-bytes)
  }

  /** @param columns the rows, if they came as vectors */
  async #write(
    rows: readonly Value[][],
    columns: readonly Vector[] | undefined,
    count: number,
    serializer: RowSerializer,
    spill: SpillSpace,
  ): Promise<void> {
    this.#file ??= await spill.create()
    const out = new ByteWriter(knobs.rowStoreBlockBytes * 2)
    for (let from = 0, to = 0; from < count; from = to) {
      let memory = 0
      for (; to < count && memory < 2 * knobs.rowStoreBlockBytes; to++)
        memory += columns ? readRowBytes(columns, to) : rowBytes(rows[to])
      out.reset()
      if (columns !== undefined) writeColumns(columns, from, to, serializer, out)
      else {
        const own = rows.slice(from, to)
        const vectors = serializer.types.map((_, k) => valueVector(own.map((row) => row[k])))
        writeColumns(vectors, 0, own.length, serializer, out)
      }
      const block = { first: this.#written + from, count: to - from, position: this.#fileBytes, bytes: out.length }
      await this.#file.write(out.buffer, 0, out.length, this.#fileBytes)
      if (this.#closed) return
      this.#blocks.push({ ...block, columns: undefined, memory, used: 0 })
      this.#fileBytes += out.length
    }
    this.#written += count
  }

  async #read(x: Account, block: Block): Promise<void> {
    const bytes = Buffer.allocUnsafeSlow(block.bytes)
    await this.#file!.read(bytes, 0, block.bytes, block.position)
    if (this.#closed) return
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    block.columns = readColumns({ bytes, view }, block.count, this.#serializer!)
    this.#loaded.push(block)
    this.#account(x, block.memory)
  }

  /** Makes room for one more block, taking from those that were not asked for longest. */
  #evict(x: Account): void {
    const loaded = this.#loaded
    while (
      loaded.length >= this.#leastBlocks &&
      this.#bytes > (x.session.cachedSettings.workMemory * this.#share) / 2
    ) {
      let oldest = 0
      for (let i = 1; i < loaded.length; i++) if (loaded[i].used < loaded[oldest].used) oldest = i
      const block = loaded[oldest]
      loaded[oldest] = loaded[loaded.length - 1]
      loaded.pop()
      block.columns = undefined
      this.#account(x, -block.memory)
    }
  }

  #blockOf(row: number): Block {
    const last = this.#last
    if (last !== undefined && row >= last.first && row < last.first + last.count) return last
    let low = 0
    let high = this.#blocks.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#blocks[middle].first <= row) low = middle
      else high = middle - 1
    }
    this.#last = this.#blocks[low]
    return this.#last
  }
}

export function waitFor(x: Execution, rows: KeptRows): Step {
  x.blocker = rows
  return WAIT
}

/** Returns kept rows from the first on. It has batches if they were appended as vectors. */
export abstract class KeptReader extends Operator {
  /** By column: its register, or -1 if it is not read. */
  readonly registers: readonly number[]
  readonly #arena = new Arena()
  #at = 0

  constructor(registers: readonly number[]) {
    super()
    this.registers = registers
  }
  /** Returns the rows once they include this one, or else END, WAIT or YIELD. */
  protected abstract reach(x: Execution, row: number): KeptRows | Step
  produces(): readonly number[] {
    return this.registers.filter((r) => r >= 0)
  }
  require(): void {}
  open(): void {
    this.#at = 0
  }
  next(x: Execution): Step {
    if (x.tick()) return YIELD
    const rows = this.reach(x, this.#at)
    if (typeof rows !== 'object') return rows
    if (!rows.load(x, this.#at, this.registers)) return waitFor(x, rows)
    this.#at++
    return ROW
  }
  override nextBatch(x: Execution): Step {
    const hasReturned = this.batch !== undefined
    this.batch = undefined
    this.#arena.advance()
    if (hasReturned && x.spent) return YIELD
    const rows = this.reach(x, this.#at)
    if (typeof rows !== 'object') return rows
    this.batch = rows.batchAt(x, this.#at, batchRows(x, this.rowGoal, this.#at), this.registers, this.#arena)
    if (this.batch === undefined) return waitFor(x, rows)
    this.#at += this.batch.count
    return ROW
  }
  close(): void {
    if (this.batch !== undefined) this.#arena.release()
    this.batch = undefined
  }
}

export class KeptScan extends KeptReader {
  readonly kept: KeptRows

  constructor(kept: KeptRows, registers: readonly number[]) {
    super(registers)
    this.kept = kept
  }
  override get hasBatches(): boolean {
    return this.kept.hasVectors
  }
  protected reach(_x: Execution, row: number): KeptRows | Step {
    return row < this.kept.count ? this.kept : END
  }
  describe(): NodeDescription {
    return { name: 'Kept Rows' }
  }
}
