/**
 * Where sorts and hashes put rows that do not fit their memory: temporary files of one statement, read back in order.
 *
 *   run file   [u32 length │ row as JSON-free cells …]*      written in large blocks, read in blocks of 256 KiB
 *
 * Cells go through their type's binary form. Files are removed when the statement ends and at start-up.
 */
import { type ByteWriter, OutOfLine, ValueSlice } from '../../encoding/index.ts'
import type { Slab } from '../../storage/index.ts'
import type { Type, Value } from '../types/type.ts'
import { isPlainText } from './vector/stored-text.ts'
import type { Vector } from './vector/vector.ts'

export type { SpillSpace } from '../../transaction/index.ts'

/** An out-of-line value that an UPDATE carries. The writer finds it again in the stored row. */
const carried = new OutOfLine(0, 0)
const carriedLength = 0xfffffffe

/** Returns the length of the cell's bytes, which follow this word. It is negative if the cell has none. */
export const cellLength = (view: DataView, at: number): number => view.getInt32(at)

/** Returns the position of a cell in the row that begins at `start`. */
export function cellAt(view: DataView, start: number, column: number): number {
  let at = start + 4
  for (let i = 0; i < column; i++) at += 4 + Math.max(0, cellLength(view, at))
  return at
}

const isSameForm = (a: Type, b: Type): boolean => a === b || (isPlainText(a) && isPlainText(b))

/** Rows of fixed types to bytes and back. */
export class RowSerializer {
  readonly types: readonly Type[]

  readonly #isLocal: boolean

  /** @param isLocal the rows stay on this node, so they may have its newest format */
  constructor(types: readonly Type[], isLocal = false) {
    this.types = types
    this.#isLocal = isLocal
  }

  write(values: readonly Value[], out: ByteWriter): void {
    const at = out.length
    out.u32(0)
    for (let i = 0; i < values.length; i++) this.writeCell(values[i], i, out)
    out.u32At(at, out.length - at - 4)
  }

  /** As `write`, for one row of vectors. A local row takes stored bytes as they are. */
  writeRow(columns: readonly Vector[], row: number, out: ByteWriter): void {
    const at = out.length
    out.u32(0)
    for (let i = 0; i < columns.length; i++) {
      const { bytes, nulls } = columns[i]
      if (bytes === undefined || nulls?.[row] || !this.takesBytes(columns[i], i))
        this.writeCell(columns[i].valueAt(row), i, out)
      else {
        out.u32(bytes.ends[row] - bytes.starts[row])
        out.words(bytes.slabs[row], bytes.starts[row], bytes.ends[row])
      }
    }
    out.u32At(at, out.length - at - 4)
  }

  /** Whether the vector's stored bytes can stand for the column's cells. */
  takesBytes({ bytes }: Vector, column: number): boolean {
    return bytes !== undefined && this.#isLocal && isSameForm(bytes.type, this.types[column])
  }

  writeCell(value: Value, column: number, out: ByteWriter): void {
    if (value === null || value === undefined || value instanceof OutOfLine)
      return out.u32(value instanceof OutOfLine ? carriedLength : 0xffffffff)
    const cell = out.length
    out.u32(0)
    if (value instanceof ValueSlice) value.copyTo(out)
    else if (this.#isLocal) this.types[column].store(value, out)
    else this.types[column].encode(value, out)
    out.u32At(cell, out.length - cell - 4)
  }

  /** @param at from `cellAt` */
  readCell({ bytes, view }: Slab, at: number, column: number): Value {
    const length = view.getUint32(at)
    if (length >= carriedLength) return length === carriedLength ? carried : null
    return this.types[column].decode(bytes, at + 4, at + 4 + length)
  }

  /** Reads the row at `start` into registers, and returns where it ends. */
  readInto(bytes: Uint8Array, view: DataView, start: number, r: Value[], registers: readonly number[]): number {
    const { types } = this
    let at = start + 4
    for (let i = 0; i < types.length; i++) {
      const length = view.getUint32(at)
      at += 4
      if (length === 0xffffffff) r[registers[i]] = null
      else if (length === carriedLength) r[registers[i]] = carried
      else r[registers[i]] = types[i].decode(bytes, at, (at += length))
    }
    return at
  }

  /** The row whose length word stands at `start`; `end` of it in `next`. */
  read(bytes: Uint8Array, view: DataView, start: number): Value[] {
    let at = start + 4
    return this.types.map((_, column) => {
      const value = this.readCell({ bytes, view }, at, column)
      at += 4 + Math.max(0, cellLength(view, at))
      return value
    })
  }
}
