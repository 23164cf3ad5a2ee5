/** Writes the tuples of one table, and the values that they keep out of line (../large-values.ts reads them). */

import { assert, knobs, largeAllocationBytes, type Reservations, ROW, requireMemory } from '../../../base/index.ts'
import {
  ByteWriter,
  columnStart,
  layoutMask,
  OutOfLine,
  outOfLineValues,
  replaceValues,
  valueKey,
} from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { isDry } from '../speculation.ts'
import type { TableAccess } from '../tables.ts'
import { stampFor } from '../version-columns.ts'
import { latest } from './row-locks.ts'
import type { Writing } from './row-writer.ts'
import type { TupleVectors } from './vector-encoding.ts'

/** The format that a table method's rows have. Those that leave the cluster keep format 1. */
export type RowFormat = 1 | 2

/** A row's out-of-line values, by attribute number. */
export type LargeValues = ReadonlyMap<number, OutOfLine>

export interface ReleasedValues {
  /** The values that the row's next version shares. */
  readonly kept: LargeValues
  /** For a change record: the values that the transaction had not written, kept or not. */
  readonly stored: { readonly key: Uint8Array; readonly values: LargeValues }
}

/** Estimate: the copies of a row that exist at once, in the write set, the log, the memtable and a flush. */
const rowCopies = 8

export class RowEncoder {
  readonly #access: TableAccess
  readonly #format: RowFormat
  readonly #isRecorded: boolean
  readonly #row = new ByteWriter(256)
  readonly #packed: Value[] = []
  /** The values that the last `encode` moved out of the tuple, by slot. They are views of the row's buffer. */
  readonly #moved = new Map<number, Uint8Array>()
  /** The tuple of the last `encode`. */
  bytes: Uint8Array = this.#row.buffer
  length = 0
  /** Of the session whose row is being encoded. */
  #memory: Reservations | undefined

  constructor(access: TableAccess, format: RowFormat, isRecorded = false) {
    this.#isRecorded = isRecorded
    this.#access = access
    this.#format = format
    this.#row.admit = (bytes) => requireMemory(this.#memory!, rowCopies * bytes)
  }

  /** Whether rows and index entries may be written in format 2. */
  get usesFormat2(): boolean {
    return this.#format === 2
  }

  /** Encodes a row. After its tuple is written, call `putMoved`. @param kept values that stay where they are */
  encode(x: Execution, values: readonly Value[], keyLength: number, kept?: LargeValues): void {
    const { current, descriptor } = this.#access
    const columns = descriptor.layouts[current.id]
    const packed = this.#packed
    for (let i = 0; i < columns.length; i++) packed[i] = kept?.has(columns[i]) ? null : values[columns[i] - 1]
    this.#begin(x)
    current.write(packed, this.#row, this.usesFormat2)
    this.#finish(x, keyLength, kept)
  }

  /** As `encode`, for a row of a batch. */
  encodeVectors(x: Execution, tuples: TupleVectors, row: number, keyLength: number): void {
    this.#begin(x)
    tuples.write(row, this.#row)
    this.#finish(x, keyLength, undefined)
  }

  #begin(x: Execution): void {
    this.#memory = x.session.memory
    this.#row.reset()
  }

  /** Adds the stamp, and moves long values out of the tuple. */
  #finish(x: Execution, keyLength: number, kept: LargeValues | undefined): void {
    const row = this.#row
    const stamp = stampFor(x, this.#access)
    if (stamp !== 0) row.u32(stamp)
    this.#memory = undefined
    this.bytes = row.buffer
    this.length = row.length
    if (this.#moved.size > 0) this.#moved.clear()
    if (row.length <= knobs.maxInlineValueBytes && kept === undefined) return
    const { buffer } = row
    // A cached plan keeps no large buffer.
    if (buffer.length > largeAllocationBytes) {
      row.buffer = Buffer.allocUnsafeSlow(256)
      this.#packed.fill(null)
    }
    const { current, descriptor, tableLayout } = this.#access
    const { usesFormat2 } = this
    const replacements = new Map<number, OutOfLine>()
    // Rows that a method orders or drops by a column of its own are read by that method alone.
    const moves = usesFormat2 && descriptor.relkind === 'r' && tableLayout === undefined && keyLength + 3 <= maxKeyBytes
    for (const [position, number] of descriptor.layouts[current.id].entries()) {
      if (current.kinds[position] !== 'bytes') continue
      const start = columnStart(current, buffer, 0, current.offsets[position])
      const end = columnStart(current, buffer, 0, current.offsets[position] + 1)
      if (kept?.has(number)) replacements.set(position, kept.get(number)!)
      else if (moves && end - start > knobs.maxInlineValueBytes) {
        replacements.set(position, new OutOfLine(number, end - start))
        this.#moved.set(number, buffer.subarray(start, end))
      }
    }
    if (replacements.size === 0) return
    this.bytes = replaceValues(current, buffer, 0, replacements, 0, stamp)
    this.length = this.bytes.length
  }

  get hasMoved(): boolean {
    return this.#moved.size > 0
  }

  putMoved(x: Execution, key: Uint8Array): void {
    if (!this.hasMoved) return
    for (const [slot, bytes] of this.#moved) x.tx.put(valueKey(key, slot), bytes)
    this.#moved.clear()
  }

  /**
   * Deletes the out-of-line values of a locked row, except those that its next version shares.
   * @param isUnchanged asks about an attribute number
   */
  *release(x: Execution, key: Uint8Array, isUnchanged?: (column: number) => boolean): Writing<ReleasedValues> {
    const access = this.#access
    const kept = new Map<number, OutOfLine>()
    const stored = { key, values: new Map<number, OutOfLine>() }
    if ((yield* latest(x, key)) !== ROW) {
      assert(isDry(x), 'a locked row exists')
      return { kept, stored }
    }
    const { slab, valueStart } = x.tx.found
    const layout = access.layout(slab.view.getUint16(valueStart) & layoutMask)
    for (const [position, value] of outOfLineValues(layout, slab.bytes, valueStart)) {
      const column = access.descriptor.layouts[layout.id][position]
      if (this.#isRecorded && x.tx.overlay.find(valueKey(key, value.slot)) < 0) stored.values.set(column, value)
      if (access.positions[column - 1] >= 0 && isUnchanged?.(column)) kept.set(column, value)
      else x.tx.delete(valueKey(key, value.slot))
    }
    return { kept, stored }
  }
}
