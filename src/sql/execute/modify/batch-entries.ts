/** The entries that the rows of a batch have in an ordered index. A batch here has the columns in its writer's registers. */
import { knobs } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { ascending } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import { newValues, valueVector } from '../vector/vector.ts'
import type { CompiledIndex, RowWriter } from './row-writer.ts'
import { KeyVectors } from './vector-encoding.ts'

const noValues: Value[] = []

/** Returns a function that boxes some columns of a row, by attribute number − 1. The others are NULL. */
export function boxing({ options }: RowWriter, rows: Batch, columns: readonly number[]): (row: number) => Value[] {
  const vectors = columns.map((n) => rows.column(options.registers[n - 1]))
  return (row) => {
    if (columns.length === 0) return noValues
    const values = newValues(options.registers.length)
    for (let k = 0; k < columns.length; k++) values[columns[k] - 1] = vectors[k].valueAt(row)
    return values
  }
}

/** Whether an index's columns and predicate can be computed for a batch. */
export function hasVectors({ vectors, inputs }: CompiledIndex): boolean {
  return knobs.batchExecution && vectors !== undefined && inputs.every((n) => n > 0)
}

export class BatchEntries {
  readonly index: CompiledIndex
  /** Returns a row's INCLUDE columns, as `RowWriter.entryValue` takes them. */
  readonly included: (row: number) => Value[]
  /** By row: its position in `#keys`, or -1 if the predicate leaves it out. */
  readonly #places: Int32Array = ascending
  readonly #keys: KeyVectors

  /** Throws the error of any row's expression. @param index it `hasVectors` */
  constructor(x: Execution, writer: RowWriter, index: CompiledIndex, rows: Batch) {
    const { columns, predicate } = index.vectors!
    const { arena } = rows
    let indexed = rows
    if (predicate !== undefined) {
      const kept = arena.integers()
      indexed = rows.select(kept, trueRows(evaluate(x, rows, predicate), kept, arena))
      this.#places = arena.integers().fill(-1, 0, rows.count)
      for (let i = 0; i < indexed.count; i++) this.#places[kept[i]] = i
    }
    const vectors = columns.map((column) => (indexed.count === 0 ? valueVector([]) : evaluate(x, indexed, column)))
    this.index = index
    this.included = boxing(writer, rows, index.access.info.include)
    this.#keys = new KeyVectors(index.access.codec, vectors)
  }

  /** As `RowWriter.writeEntryKey`, but the caller checks the key's length. */
  write(row: number, rowKey: Uint8Array, keyStart: number, keyEnd: number, out: ByteWriter): number {
    const place = this.#places[row]
    if (place < 0) return -1
    const { unique, deferrable, nullsNotDistinct } = this.index.access.info
    const hasNull = this.#keys.write(place, out)
    const compared = (unique || deferrable) && (!hasNull || nullsNotDistinct) ? out.length : 0
    if (!unique || compared === 0) out.range(rowKey, keyStart + 4, keyEnd)
    return compared
  }
}
