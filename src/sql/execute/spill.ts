/**
 * Where sorts and hashes put rows that do not fit their memory: temporary files of one statement, read back in order.
 *
 *   run file   [u32 length │ row as JSON-free cells …]*      written in large blocks, read in blocks of 256 KiB
 *
 * Cells go through their type's binary form. Files are removed when the statement ends and at start-up.
 */
import { type ByteWriter, OutOfLine } from '../../encoding/index.ts'
import type { Type, Value } from '../types/type.ts'

export type { SpillSpace } from '../../transaction/index.ts'

/** An out-of-line value that an UPDATE carries. The writer finds it again in the stored row. */
const carried = new OutOfLine(0, 0)
const carriedLength = 0xfffffffe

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
    for (let i = 0; i < values.length; i++) {
      const v = values[i]
      if (v === null || v === undefined || v instanceof OutOfLine) {
        out.u32(v instanceof OutOfLine ? carriedLength : 0xffffffff)
        continue
      }
      const cell = out.length
      out.u32(0)
      if (this.#isLocal) this.types[i].store(v, out)
      else this.types[i].encode(v, out)
      out.u32At(cell, out.length - cell - 4)
    }
    out.u32At(at, out.length - at - 4)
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
    return this.types.map((type) => {
      const length = view.getUint32(at)
      at += 4
      if (length === 0xffffffff) return null
      if (length === carriedLength) return carried
      const value = type.decode(bytes, at, at + length)
      at += length
      return value
    })
  }
}
