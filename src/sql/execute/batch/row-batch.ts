/**
 * A batch of rows on their way through hash joins. It holds positions only, and no column is decoded before it is
 * needed (late materialization: Abadi et al., 2007).
 *
 *   rows         3   3   7   9     positions in the scan's batch
 *   matches[0]  12  40  12  -1     rows of the lowest join's hash table; -1 stands for NULLs
 *   matches[1]   0   0   5   2     the same for the next join
 */

import { DbError, END, ROW, type Step } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import { ValueSlice } from '../../types/value-slice.ts'
import type { Eval, Execution } from '../execution.ts'
import type { JoinTable } from '../join/join-table.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import type { BatchedScan } from '../scan/scan.ts'
import type { UuidMap } from '../uuid-map.ts'

/** An operator's rows in batches. A consumer uses either these or the operator's `next`, but may switch between batches. */
export interface BatchSource {
  readonly scan: BatchedScan
  /** The joins that add columns, the lowest first. */
  readonly joins: readonly BuildSide[]
  /** Valid until the next call of `next`. */
  readonly batch: RowBatch
  /** Call after the operator's `open`. Returns ROW if this execution has batches, END if not, WAIT or YIELD. */
  start(x: Execution): Step
  /** After ROW, the batch has at least one row. */
  next(x: Execution): Step
}

export interface BuildSide {
  readonly table: JoinTable | undefined
  /** The registers of the first values of each row in the table. */
  readonly rightRegisters: readonly number[]
  /** All registers of the side, as far as the planner has assigned them. */
  buildRegisters(): readonly number[]
}

/** Row `i` of a batch has the value `values[matches[i] * width + slot]`. */
export interface JoinedVector {
  readonly matches: Int32Array
  readonly values: readonly Value[]
  readonly width: number
  readonly slot: number
}

const storedUuid = new ValueSlice()

export class RowBatch {
  count = 0
  readonly scan: BatchedScan
  readonly rows = new Int32Array(batchCapacity)
  readonly matches: readonly Int32Array[]
  /** An error of the row after the last one. It is raised only if a consumer gets that far. */
  #failure: DbError | undefined
  readonly #joins: readonly BuildSide[]
  /** The scan's row that is in the registers. */
  #loaded = -1

  constructor({ scan, joins }: Pick<BatchSource, 'scan' | 'joins'>) {
    this.scan = scan
    this.#joins = joins
    this.matches = joins.map(() => new Int32Array(batchCapacity))
  }

  /** Starts an execution. */
  reset(): void {
    this.#failure = undefined
    this.clear()
  }

  /** Starts the next batch. Throws the error that ended the last one. */
  clear(): void {
    if (this.#failure !== undefined) throw this.#failure
    this.count = 0
    this.#loaded = -1
  }

  /** Puts row `i` into the registers. @param decoder of the scan's columns, if only some are needed */
  load(x: Execution, i: number, decoder?: RowDecoder): void {
    if (this.rows[i] !== this.#loaded) this.scan.load(x, (this.#loaded = this.rows[i]), decoder)
    for (let level = 0; level < this.#joins.length; level++) {
      const { table, rightRegisters } = this.#joins[level]
      const match = this.matches[level][i]
      if (match >= 0) table!.load(match, x.r, rightRegisters)
      else for (const register of rightRegisters) x.r[register] = null
    }
  }

  /** Returns undefined if the register is not one of a join. */
  joined(register: number): JoinedVector | undefined {
    for (const [level, { table, rightRegisters }] of this.#joins.entries()) {
      const slot = rightRegisters.indexOf(register)
      if (slot >= 0) return { matches: this.matches[level], values: table!.values, width: table!.width, slot }
    }
    return undefined
  }

  /** Whether `gather` can decode the register. It cannot for a pseudo column. */
  has(register: number): boolean {
    return this.scan.decoder!.registers.includes(register) || this.joined(register) !== undefined
  }

  /** The size of the scanned rows, as stored. */
  storedBytes(): number {
    const { valueStart, valueEnd } = this.scan.batch
    let bytes = 0
    for (let i = 0; i < this.count; i++) bytes += valueEnd[this.rows[i]] - valueStart[this.rows[i]]
    return bytes
  }

  /** Decodes one column of all rows. */
  gather(register: number, out: Value[]): void {
    const { count, rows } = this
    const joined = this.joined(register)
    if (joined !== undefined) {
      const { matches, values, width, slot } = joined
      for (let i = 0; i < count; i++) out[i] = matches[i] < 0 ? null : values[matches[i] * width + slot]
      return
    }
    const { access, columns, registers } = this.scan.decoder!
    const column = columns[registers.indexOf(register)]
    const { slabs, slab, valueStart } = this.scan.batch
    const { id, kinds, offsets } = access.current
    const position = access.positions[column - 1]
    const isInt4 = kinds[position] === 'i32'
    const offset = offsets[position]
    const nullByte = 2 + (position >> 3)
    const nullBit = 1 << (position & 7)
    for (let i = 0; i < count; i++) {
      const { bytes, view } = slabs[slab[rows[i]]]
      const start = valueStart[rows[i]]
      const isQuick = isInt4 && view.getUint16(start) === id && (bytes[start + nullByte] & nullBit) === 0
      out[i] = isQuick ? view.getInt32(start + offset) : access.read(column, bytes, view, start)
    }
  }

  /** Returns the attribute number of a scanned register. */
  columnOf(register: number): number {
    const { columns, registers } = this.scan.decoder!
    return columns[registers.indexOf(register)]
  }

  /** Returns a scanned UUID of row `i`. A slice is valid until the next call. */
  uuidAt(column: number, i: number): ValueSlice | string | null {
    const { access } = this.scan.options
    const { slabs, slab, valueStart } = this.scan.batch
    const { bytes, view } = slabs[slab[this.rows[i]]]
    const start = valueStart[this.rows[i]]
    const id = view.getUint16(start)
    // The id of a row with out-of-line values is beyond the layouts.
    const position = id < access.layouts.length ? access.positionsOf[id][column - 1] : -1
    if (position < 0 || bytes[start + 2 + (position >> 3)] & (1 << (position & 7)))
      return access.read(column, bytes, view, start)
    const { endsStart, offsets, variableStart } = access.layouts[id]
    storedUuid.bytes = bytes
    storedUuid.end = start + variableStart + view.getUint32(start + endsStart + 4 * offsets[position])
    storedUuid.start = storedUuid.end - 16
    return storedUuid
  }

  /** Looks up a scanned UUID column of all rows, where it is stored. NULL gives -1. */
  findUuids(register: number, map: UuidMap, out: Int32Array): void {
    const column = this.columnOf(register)
    for (let i = 0; i < this.count; i++) {
      const key = this.uuidAt(column, i)
      out[i] = key === null ? -1 : typeof key === 'string' ? map.get(key) : map.find(key.bytes, key.start)
    }
  }

  /** Keeps the rows that a `BatchFilter` has selected. `test` decides about those that it has marked. */
  keep(x: Execution, selected: Int32Array, count: number, test: Eval | undefined): void {
    const { rows, matches } = this
    let kept = 0
    for (let k = 0; k < count; k++) {
      const i = selected[k] < 0 ? ~selected[k] : selected[k]
      if (selected[k] < 0 && test !== undefined) {
        const step = this.#test(x, i, test)
        if (step === undefined) break
        if (step === END) continue
      }
      rows[kept] = rows[i]
      for (let level = 0; level < matches.length; level++) matches[level][kept] = matches[level][i]
      kept++
    }
    this.count = kept
    this.#loaded = -1
  }

  /** Returns undefined after an error. */
  #test(x: Execution, i: number, test: Eval): Step | undefined {
    try {
      this.load(x, i)
      return test(x) === true ? ROW : END
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#failure = error
      return undefined
    }
  }
}

/** The rows of a scan whose whole condition can be tested in batches. */
export class ScanBatches implements BatchSource {
  readonly scan: BatchedScan
  readonly joins = []
  #batch: RowBatch | undefined

  constructor(scan: BatchedScan) {
    this.scan = scan
  }

  get batch(): RowBatch {
    return (this.#batch ??= new RowBatch(this))
  }

  start(): Step {
    this.batch.reset()
    return this.scan.selects || this.scan.options.batch!.tests.length === 0 ? ROW : END
  }

  next(x: Execution): Step {
    const { batch, scan } = this
    const { batch: filter, filter: test } = scan.options
    do {
      batch.clear()
      const step = scan.fill(x)
      if (step !== ROW) return step
      batch.count = scan.batch.count
      for (let i = 0; i < batch.count; i++) batch.rows[i] = i
      if (scan.selects) batch.keep(x, filter!.rows, filter!.select(scan.batch, x.types), test)
    } while (batch.count === 0)
    return ROW
  }
}
