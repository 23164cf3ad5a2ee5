/**
 * Up to 1,024 rows, as operators exchange them. A column becomes a vector only when somebody reads it, and then only for
 * the rows that are left (late materialization: Abadi et al., 2007).
 */
import type { Value } from '../../types/type.ts'
import { type Arena, ascending } from './arena.ts'
import { constantVector, takeIntegers, type Vector } from './vector.ts'

interface Loaded {
  readonly register: number
  readonly vector: Vector
  readonly next: Loaded | undefined
}

export abstract class Batch {
  // V8 defines the fields of a class with many subclasses far more slowly than it assigns them.
  declare readonly count: number
  declare readonly arena: Arena
  /** The columns that have been loaded, newest first. */
  declare private loaded: Loaded | undefined

  constructor(count: number, arena: Arena) {
    this.count = count
    this.arena = arena
    this.loaded = undefined
  }

  /** A register of an outer query is a constant. */
  column(register: number): Vector {
    let vector = this.cached(register)
    if (vector === undefined) {
      vector = this.load(register)
      this.loaded = { register, vector, next: this.loaded }
    }
    return vector
  }

  cached(register: number): Vector | undefined {
    let loaded = this.loaded
    while (loaded !== undefined && loaded.register !== register) loaded = loaded.next
    return loaded?.vector
  }

  protected abstract load(register: number): Vector

  /** Returns a batch that loads only these rows, or undefined if that saves nothing. */
  narrow(_rows: Int32Array, _count: number, _arena: Arena): Batch | undefined {
    return undefined
  }

  /** @param rows ascending and distinct, and unchanged while the result is in use */
  select(rows: Int32Array, count: number): Batch {
    return count === this.count ? this : new Selection(this, rows, count, this.arena)
  }

  slice(from: number, to: number): Batch {
    return to - from === this.count ? this : this.select(from === 0 ? ascending : ascending.subarray(from), to - from)
  }

  /** Returns the rows with further columns. */
  with(registers: readonly number[], vectors: readonly Vector[]): Batch {
    return new Extension(this, registers, vectors)
  }
}

/** Rows of another batch, which may repeat. */
export class Selection extends Batch {
  readonly #source: Batch
  readonly #rows: Int32Array
  /** Null if the source has none. */
  #narrowed: Batch | null | undefined = undefined

  constructor(source: Batch, rows: Int32Array, count: number, arena: Arena) {
    super(count, arena)
    this.#source = source
    this.#rows = rows
  }

  protected load(register: number): Vector {
    const { count, arena } = this
    const source = this.#source
    const known = source.cached(register)
    if (known === undefined && count <= source.count) {
      this.#narrowed ??= source.narrow(this.#rows, count, arena) ?? null
      if (this.#narrowed !== null) return this.#narrowed.column(register)
    }
    return (known ?? source.column(register)).take(this.#rows, count, arena)
  }

  /** A slice of a slice must not lengthen the way to the source. */
  override slice(from: number, to: number): Batch {
    return to - from === this.count
      ? this
      : new Selection(this.#source, this.#rows.subarray(from), to - from, this.arena)
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    return new Selection(this.#source, takeIntegers(this.#rows, rows, count, arena), count, arena)
  }
}

class Extension extends Batch {
  readonly #source: Batch
  readonly #registers: readonly number[]
  readonly #vectors: readonly Vector[]

  constructor(source: Batch, registers: readonly number[], vectors: readonly Vector[]) {
    super(source.count, source.arena)
    this.#source = source
    this.#registers = registers
    this.#vectors = vectors
  }

  override cached(register: number): Vector | undefined {
    const at = this.#registers.indexOf(register)
    return at < 0 ? this.#source.cached(register) : this.#vectors[at]
  }

  override column(register: number): Vector {
    return this.load(register)
  }

  protected load(register: number): Vector {
    const at = this.#registers.indexOf(register)
    return at < 0 ? this.#source.column(register) : this.#vectors[at]
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    const vectors = this.#vectors.map((vector) => vector.take(rows, count, arena))
    return new Extension(new Selection(this.#source, rows, count, arena), this.#registers, vectors)
  }
}

const none: readonly never[] = []

/** Rows that have only the given columns. */
export class BareBatch extends Batch {
  readonly #outer: readonly Value[]
  readonly #registers: readonly number[]
  readonly #vectors: readonly Vector[]

  /** @param outer the execution's registers */
  constructor(
    count: number,
    arena: Arena,
    outer: readonly Value[],
    registers: readonly number[] = none,
    vectors: readonly Vector[] = none,
  ) {
    super(count, arena)
    this.#outer = outer
    this.#registers = registers
    this.#vectors = vectors
  }

  override cached(register: number): Vector | undefined {
    const at = this.#registers.indexOf(register)
    return at < 0 ? super.cached(register) : this.#vectors[at]
  }

  protected load(register: number): Vector {
    return constantVector(this.#outer[register] ?? null, this.count)
  }
}

/** Gives the columns of a batch other registers. */
export class RenamedBatch extends Batch {
  readonly #source: Batch
  readonly #from: readonly number[]
  readonly #to: readonly number[]

  constructor(source: Batch, from: readonly number[], to: readonly number[]) {
    super(source.count, source.arena)
    this.#source = source
    this.#from = from
    this.#to = to
  }

  protected load(register: number): Vector {
    const at = this.#to.indexOf(register)
    return this.#source.column(at < 0 ? register : this.#from[at])
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    return new RenamedBatch(new Selection(this.#source, rows, count, arena), this.#from, this.#to)
  }
}
