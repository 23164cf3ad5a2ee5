/** A k-way merge of inputs that are sorted alike and write the same registers: table partitions, or branches of UNION ALL. */
import { END, heapPop, heapPush, heapReplaceTop, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Prefetcher } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { firstReads } from '../prefetch.ts'
import { type RowOrder, rowOrder, type SortKey } from './sort-order.ts'

/** The next row of an input. */
interface Head {
  readonly position: number
  readonly row: Value[]
  readonly order: RowOrder
}

const isBefore = (a: Head, b: Head): boolean => (a.order(a.row, b.row) || a.position - b.position) < 0

export class MergeAppend extends Operator {
  readonly #all: readonly Operator[]
  readonly #keys: readonly SortKey[]
  readonly #choose: ((x: Execution) => readonly Operator[]) | undefined
  #registers: readonly number[] = []
  #order!: RowOrder
  /** Undefined until the first row is asked for. */
  #parts: readonly Operator[] | undefined = undefined
  #prefetcher: Prefetcher<Execution> | undefined = undefined
  /** The parts that have been opened, and those whose first step is done. */
  #opened = 0
  #started = 0
  #heap: Head[] = []
  /** The heap's top has been returned, so its input must advance. */
  #isTopUsed = false

  /** @param choose returns the inputs that an execution reads. It may suspend. */
  constructor(parts: readonly Operator[], keys: readonly SortKey[], choose?: (x: Execution) => readonly Operator[]) {
    super()
    this.#all = parts
    this.#keys = keys
    this.#choose = choose
  }
  produces(): readonly number[] {
    return this.#all[0].produces()
  }
  override inputs(): readonly Operator[] {
    return this.#all
  }
  require(needed: ReadonlySet<number>): void {
    const keys = this.#keys.map(({ register }) => register)
    const all = new Set([...keys, ...this.#registers, ...needed])
    for (const part of this.#all) part.require(all)
    this.#registers = [...all].filter((register) => keys.includes(register) || this.produced().has(register))
    this.#order = rowOrder(
      this.#keys,
      keys.map((register) => this.#registers.indexOf(register)),
    )
  }
  open(x: Execution): void {
    this.close(x)
  }
  next(x: Execution): Step {
    const parts = (this.#parts ??= this.#start(x))
    const heap = this.#heap
    for (; this.#started < parts.length; this.#started++) {
      const position = this.#started
      if (this.#opened === position) {
        const ready = this.#prefetcher?.before(x, position) ?? ROW
        if (ready !== ROW) return ready
        parts[this.#opened++].open(x)
      }
      const step = parts[position].next(x)
      if (step === ROW) heapPush(heap, this.#save(x, { position, row: [], order: this.#order }), isBefore)
      else if (step !== END) return step
    }
    if (this.#isTopUsed) {
      const step = parts[heap[0].position].next(x)
      if (step === ROW) heapReplaceTop(heap, this.#save(x, heap[0]), isBefore, undefined)
      else if (step === END) heapPop(heap, isBefore)
      else return step
      this.#isTopUsed = false
    }
    if (heap.length === 0) return END
    if (x.tick()) return YIELD
    for (const [i, register] of this.#registers.entries()) x.r[register] = heap[0].row[i]
    this.#isTopUsed = true
    return ROW
  }
  #start(x: Execution): readonly Operator[] {
    const parts = this.#choose?.(x) ?? this.#all
    this.#prefetcher = x.tx.prefetcher({ locking: false, dryRun: (y, i) => firstReads(y, parts[i]) })
    this.#prefetcher?.start(parts.length)
    return parts
  }
  #save({ r }: Execution, head: Head): Head {
    for (const [i, register] of this.#registers.entries()) head.row[i] = r[register] ?? null
    return head
  }
  close(x: Execution): void {
    this.#prefetcher?.finish()
    for (let i = 0; i < this.#opened; i++) this.#parts![i].close(x)
    this.#parts = this.#prefetcher = undefined
    this.#opened = this.#started = 0
    this.#heap = []
    this.#isTopUsed = false
  }
  describe(): NodeDescription {
    return { name: 'Merge Append', details: [['Sort Key', this.#keys.map(({ text }) => text)]] }
  }
}
