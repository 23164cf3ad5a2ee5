/** Rows that reach the client only when all are there: of a statement that may restart, or of a write that is fetched in parts. */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { KeptRows } from '../../execute/operators/row-store.ts'
import type { Field, RowSink } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'

const valuesOf = (registers: readonly Value[], fields: readonly Field[]): Value[] =>
  fields.map(({ slot }) => registers[slot])

export class HeldRows {
  readonly #x: Execution
  readonly #fields: readonly Field[]
  readonly #rows: Value[][] = []
  #bytes = 0
  /** The rows after `#rows` of a write that may still restart. They spill to disk, if there is one. */
  #overflow: KeptRows | undefined
  #delivered = 0

  constructor(x: Execution, fields: readonly Field[]) {
    this.#x = x
    this.#fields = fields
  }

  /** ROW or WAIT. END once the rows are too many, and have to leave, overflow or be computed again. */
  add(registers: readonly Value[], keepsAll: boolean, locksRows: boolean): Step {
    if (this.#overflow !== undefined) {
      this.#overflow.push(this.#x, valuesOf(registers, this.#fields))
      return this.#overflow.overflows(this.#x) ? this.#wait() : ROW
    }
    const row: Value[] = []
    for (const { slot } of this.#fields) row[slot] = registers[slot]
    this.#rows.push(row)
    if (keepsAll || locksRows) this.#x.grow(48 + 16 * row.length)
    if (keepsAll) return ROW
    this.#bytes += 48
    for (const { slot } of this.#fields) this.#bytes += valueBytes(row[slot])
    return this.#bytes < (locksRows ? knobs.heldLockedBytes : knobs.heldResultBytes) ? ROW : END
  }

  beginOverflow(): void {
    this.#overflow = new KeptRows(this.#fields.map(({ type }) => type))
  }

  /** ROW, or WAIT while rows are being spilled. */
  admit(): Step {
    return this.#overflow?.waiting ? this.#wait() : ROW
  }

  /** Sends all rows at once. They must not have overflowed. */
  flush(sink: RowSink): void {
    for (const row of this.#rows) sink.row(row)
  }

  /** As `Portal.run`. */
  deliver(sink: RowSink, maxRows: number): Step {
    for (let count = 1; this.#delivered < this.#rows.length; count++) {
      const room = sink.row(this.#rows[this.#delivered++])
      if (count === maxRows) return ROW
      if (!room) return YIELD
    }
    return this.#overflow === undefined ? END : this.#deliverOverflow(sink, this.#overflow)
  }

  #deliverOverflow(sink: RowSink, overflow: KeptRows): Step {
    const x = this.#x
    const registers: Value[] = []
    while (this.#delivered < this.#rows.length + overflow.count) {
      const row = overflow.find(x, this.#delivered - this.#rows.length)
      if (row === undefined) return this.#wait()
      for (let i = 0; i < row.length; i++) registers[this.#fields[i].slot] = row[i]
      this.#delivered++
      if (!sink.row(registers) || (this.#delivered % x.pace === 0 && x.spent)) return YIELD
    }
    return END
  }

  #wait(): Step {
    this.#x.session.blocker = this.#overflow
    return WAIT
  }

  close(): void {
    this.#overflow?.close(this.#x)
  }
}
