/**
 * The part of a sort that exceeds its memory: runs of serialized rows (../spill.ts), merged while they are read. Text and UUIDs
 * stay bytes on their way to disk, in the merge and in its batches.
 */
import { knobs, MemoryAccount, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { compareAt, ExternalSorter, keyWord, type RunCursor, RunMerge, type Slab } from '../../../storage/index.ts'
import { sortFormOf } from '../../types/abbreviation.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { cellAt, cellLength, RowSerializer } from '../spill.ts'
import { Arena } from '../vector/arena.ts'
import { Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import type { RowStore } from '../vector/column-store.ts'
import { batchRows } from '../vector/rows.ts'
import { touched } from '../vector/string-table.ts'
import { constantVector, newValues, type StoredBytes, Vector, valueVector } from '../vector/vector.ts'
import { type CellOrder, cellOrder, type SortKey } from './sort-order.ts'

interface MergeKey {
  readonly column: number
  readonly order: CellOrder
  /** If the stored bytes are in the key's order: 1, or -1 for a descending key. Otherwise 0. */
  readonly bytesSign: number
  /** By run: its current row's value, once that has been decoded. */
  readonly values: (Value | undefined)[]
}

/** Whether the type's stored bytes order it. */
const isOrderedBytes = (type: Type): boolean => sortFormOf(type) === 'text'

export class SortRuns extends BatchOperator {
  readonly #registers: readonly number[]
  readonly #sorter: ExternalSorter
  readonly #serializer: RowSerializer
  readonly #keys: readonly MergeKey[]
  readonly #out = new ByteWriter()
  readonly #arena = new Arena()
  /** The rows of the current run that are written, and those that the merge has returned. */
  #written = 0
  #returned = 0
  #merge: RunMerge | undefined

  /** @param types by register */
  constructor(
    { tx: { store }, session }: Execution,
    registers: readonly number[],
    types: readonly Type[],
    keys: readonly SortKey[],
  ) {
    super()
    this.#registers = registers
    this.needed = new Set(registers)
    // The rows have exceeded work_mem, so none stays in memory.
    const memory = new MemoryAccount(0)
    this.#sorter = new ExternalSorter(
      { io: store.io, spill: session.spill, memory, budget: store.budget },
      knobs.spilledSortBufferBytes,
    )
    this.#serializer = new RowSerializer(types, true)
    this.#keys = keys.map((key) => {
      const column = registers.indexOf(key.register)
      const isBytes = isOrderedBytes(key.type) && isOrderedBytes(types[column])
      return { column, order: cellOrder(key), bytesSign: isBytes ? (key.descending ? -1 : 1) : 0, values: [] }
    })
  }

  get bytes(): number {
    return this.#sorter.bytes
  }

  /** Writes sorted rows as a run. Returns ROW when it is done; after WAIT or YIELD, call it again. */
  write(x: Execution, rows: RowStore, order: ArrayLike<number>): Step {
    const out = this.#out
    const arena = this.#arena
    while (this.#written < rows.count) {
      if (x.spent) return YIELD
      // Short loops over a column overlap the cache misses of its scattered rows.
      arena.release()
      const count = Math.min(x.pace, rows.count - this.#written)
      const positions = arena.integers()
      for (let i = 0; i < count; i++) positions[i] = order[this.#written + i]
      const columns = rows.columns.map((column) => column.take(positions, count, arena))
      for (const { bytes } of columns) if (bytes !== undefined) prefetch(bytes, count)
      for (let i = 0; i < count; i++, this.#written++) {
        const { backlog } = this.#sorter
        if (backlog !== undefined) return wait(x, backlog)
        out.reset()
        this.#serializer.writeRow(columns, i, out)
        this.#sorter.append(out.buffer, out.length)
      }
    }
    this.#written = 0
    this.#sorter.endRun()
    return ROW
  }

  produces(): readonly number[] {
    return this.#registers
  }
  require(): void {}
  open(): void {}

  nextBatch(x: Execution): Step {
    const hasReturned = this.batch !== undefined
    this.batch = undefined
    const arena = this.#arena
    arena.advance()
    if (hasReturned && x.spent) return YIELD
    const { pending, runs } = this.#sorter
    if (pending !== undefined) return wait(x, pending)
    const merge = (this.#merge ??= new RunMerge(runs, false, {
      prepare: (record) => this.#prepare(record),
      compare: (a, b) => this.#compare(a, b),
    }))
    const [slabs, starts]: [Slab[], Int32Array] = [[], arena.integers()]
    const most = batchRows(x, this.rowGoal, this.#returned)
    let step: Step = ROW
    for (let bytes = 0; slabs.length < most && bytes < knobs.maxBatchValueBytes && (step = merge.current()) === ROW;) {
      const { slab, keyEnd, valueEnd } = merge.record
      starts[slabs.push(slab) - 1] = keyEnd
      bytes += valueEnd - keyEnd
      merge.advance()
    }
    if (step === WAIT) x.blocker = merge
    if (slabs.length === 0) return step
    this.#returned += slabs.length
    this.batch = new RunBatch(slabs, starts, this.#serializer, this.#registers, x.r, arena)
    return ROW
  }

  /** A record's word orders it by the first bytes of its first key. */
  #prepare(record: RunCursor): void {
    const keys = this.#keys
    for (let k = 0; k < keys.length; k++) keys[k].values[record.rank] = undefined
    if (keys.length === 0 || keys[0].bytesSign === 0) return
    const { column, bytesSign, order } = keys[0]
    const { view } = record.slab
    const at = cellAt(view, record.keyEnd, column)
    const length = cellLength(view, at)
    record.word = length < 0 ? order(null, '') * 2 ** 29 : bytesSign * (keyWord(view, at + 4, length, 0) >>> 4)
  }

  #compare(a: RunCursor, b: RunCursor): number {
    for (const key of this.#keys) {
      const order = key.bytesSign === 0 ? undefined : compareCells(a, b, key.column)
      const difference =
        order === undefined ? key.order(this.#valueOf(a, key), this.#valueOf(b, key)) : key.bytesSign * order
      if (difference !== 0) return difference
    }
    return 0
  }

  #valueOf({ slab, keyEnd, rank }: RunCursor, { column, values }: MergeKey): Value {
    if (values[rank] === undefined)
      values[rank] = this.#serializer.readCell(slab, cellAt(slab.view, keyEnd, column), column)
    return values[rank]
  }

  close(): void {
    this.dropBatch()
    this.#arena.release()
    this.#sorter.close()
  }
  describe(): NodeDescription {
    return { name: 'Sorted Runs' }
  }
}

function prefetch({ slabs, starts }: StoredBytes, count: number): void {
  let sum = 0
  for (let i = 0; i < count; i++) sum ^= slabs[i].bytes[starts[i]]
  touched[0] = sum
}

/** Returns undefined if either has no bytes. */
function compareCells(a: RunCursor, b: RunCursor, column: number): number | undefined {
  const [left, right] = [a.slab.view, b.slab.view]
  const [leftAt, rightAt] = [cellAt(left, a.keyEnd, column), cellAt(right, b.keyEnd, column)]
  const [leftLength, rightLength] = [cellLength(left, leftAt), cellLength(right, rightAt)]
  if (leftLength < 0 || rightLength < 0) return undefined
  return compareAt(left, leftAt + 4, leftLength, right, rightAt + 4, rightLength)
}

/** Serialized rows. A column is decoded when it is first read. */
class RunBatch extends Batch {
  readonly #slabs: Slab[]
  readonly #starts: Int32Array
  readonly #serializer: RowSerializer
  readonly #registers: readonly number[]
  readonly #outer: readonly Value[]

  constructor(
    slabs: Slab[],
    starts: Int32Array,
    serializer: RowSerializer,
    registers: readonly number[],
    outer: readonly Value[],
    arena: Arena,
  ) {
    super(slabs.length, arena)
    this.#slabs = slabs
    this.#starts = starts
    this.#serializer = serializer
    this.#registers = registers
    this.#outer = outer
  }

  protected load(register: number): Vector {
    const { count, arena } = this
    const slabs = this.#slabs
    const column = this.#registers.indexOf(register)
    if (column < 0) return constantVector(this.#outer[register] ?? null, count)
    const type = this.#serializer.types[column]
    const [starts, ends] = [arena.integers(), arena.integers()]
    let isStored = isOrderedBytes(type)
    for (let i = 0; i < count; i++) {
      starts[i] = cellAt(slabs[i].view, this.#starts[i], column) + 4
      ends[i] = starts[i] + cellLength(slabs[i].view, starts[i] - 4)
      isStored &&= ends[i] >= starts[i]
    }
    if (isStored) return Object.assign(new Vector(count), { bytes: { type, slabs, starts, ends } })
    const values = newValues(count)
    for (let i = 0; i < count; i++) values[i] = this.#serializer.readCell(slabs[i], starts[i] - 4, column)
    return valueVector(values)
  }
}

function wait(x: Execution, work: Promise<void>): Step {
  x.blocker = { ready: () => work }
  return WAIT
}
