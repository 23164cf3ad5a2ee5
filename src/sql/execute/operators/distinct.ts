/** DISTINCT: by hashing, or over sorted input. */
import { ROW, type Step } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { firstRows, KeyTable } from '../vector/key-table.ts'
import { BatchReader } from '../vector/rows.ts'
import { sortedRest } from './hash-overflow.ts'
import { SortedInput } from './sorted-input.ts'

/** A key's part that no other sequence of parts can look like. */
export function keyPart(value: Value, type: Type): string {
  if (value === null || value === undefined) return 'n'
  const key = type.key(value)
  return typeof key === 'string' ? `s${key.length}:${key}` : `v${String(key)};`
}

export interface DistinctColumn {
  readonly register: number
  readonly type: Type
  /** For EXPLAIN. */
  readonly text: string
}

/** Returns each row that its hash table has not seen. Once that fills its memory, further new rows are sorted. */
export class HashDistinct extends BatchOperator {
  readonly input: Operator
  readonly columns: readonly DistinctColumn[]
  readonly #types: readonly Type[]
  readonly #typeOfRegister: (register: number) => Type | undefined
  readonly #hasEffects: () => boolean
  #reader!: BatchReader
  #seen: KeyTable | undefined
  #bytes = 0
  #limit = 0
  #rest: BatchReader | undefined

  /** @param hasEffects whether the statement has calls or locks whose order a user can see */
  constructor(
    input: Operator,
    columns: readonly DistinctColumn[],
    typeOfRegister: (register: number) => Type | undefined,
    hasEffects: () => boolean,
  ) {
    super()
    this.input = input
    this.columns = columns
    this.#types = columns.map((c) => c.type)
    this.#typeOfRegister = typeOfRegister
    this.#hasEffects = hasEffects
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = new Set([...this.needed, ...needed, ...this.columns.map((c) => c.register)])
    this.input.require(this.needed)
    this.#reader = new BatchReader(this.input, this.needed, this.#hasEffects)
  }
  open(x: Execution): void {
    this.#release(x)
    this.#seen = KeyTable.take(this.columns.length)
    this.#limit = x.session.cachedSettings.hashMemory
    this.#reader.open(x)
  }
  nextBatch(x: Execution): Step {
    if (this.#bytes > this.#limit) this.#overflow(x)
    if (this.#rest !== undefined) {
      const step = this.#rest.nextBatch(x)
      this.batch = this.#rest.batch
      return step
    }
    const next = this.#nextNew(x, true)
    if (typeof next !== 'object') return next
    const more = this.#seen!.size - this.#bytes
    this.#bytes += more
    x.grow(more)
    this.batch = next
    return ROW
  }
  /** @param adds otherwise the rows may repeat each other */
  #nextNew(x: Execution, adds: boolean): Batch | Step {
    const seen = this.#seen!
    for (;;) {
      const step = this.#reader.nextBatch(x)
      if (step !== ROW) return step
      const batch = this.#reader.batch!
      const { count, arena } = batch
      const keys = this.columns.map((c) => batch.column(c.register))
      const known = seen.count
      const rows = adds
        ? firstRows(seen.insert(keys, this.#types, count, arena), count, known, arena)
        : seen.find(keys, this.#types, count, arena)
      let found = seen.count - known
      if (!adds) for (let i = 0; i < count; i++) if (rows[i] < 0) rows[found++] = i
      if (found > 0) return batch.select(rows, found)
    }
  }
  #overflow(x: Execution): void {
    const produced = this.produced()
    const sorted = sortedRest(x, {
      keys: this.columns.filter((c) => produced.has(c.register)),
      registers: [...produced].filter((register) => this.needed.has(register)),
      typeOfRegister: this.#typeOfRegister,
      next: (y) => this.#nextNew(y, false),
    })
    this.#limit = Number.POSITIVE_INFINITY
    if (sorted === undefined) return
    const unique = new Unique(sorted, this.columns, () => false)
    unique.require(this.needed)
    this.#rest = new BatchReader(unique, this.needed, () => false)
    this.#rest.open(x)
  }
  close(x: Execution): void {
    this.#rest?.close(x)
    this.#reader.close(x)
    this.#release(x)
  }
  #release(x: Execution): void {
    this.dropBatch()
    this.#seen?.release()
    this.#rest = this.#seen = undefined
    x.shrink(this.#bytes)
    this.#bytes = 0
  }
  describe(): NodeDescription {
    return {
      name: 'HashAggregate',
      details: [['Group Key', this.columns.map((c) => c.text)]],
      properties: { 'Node Type': 'Aggregate', Strategy: 'Hashed', 'Partial Mode': 'Simple' },
    }
  }
}

/** DISTINCT and DISTINCT ON over input sorted by the columns: the first row of each run. */
export class Unique extends SortedInput {
  nextBatch(x: Execution): Step {
    for (;;) {
      const step = this.reader.nextBatch(x)
      if (step !== ROW) return step
      const batch = this.reader.batch!
      const rows = this.equalKeys(batch)
      let count = 0
      for (let i = 0; i < batch.count; i++) if (rows[i] < this.keys.length) rows[count++] = i
      if (count === 0) continue
      this.batch = batch.select(rows, count)
      return ROW
    }
  }
  describe(): NodeDescription {
    return { name: 'Unique' }
  }
}
