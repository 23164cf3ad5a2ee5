/** Column blocks as scans read them. Values are addressable by position, and the arrays are views of the cached block. */
import type { Slab } from './engine.ts'

/** By layout id: the positions of the columns that a scan reads. */
export type ColumnsRead = readonly (readonly number[] | undefined)[]

/** Row tuples of one layout, stored by column. None of them has an out-of-line value. */
export interface ColumnBlock {
  readonly layout: number
  /** No row's key and tuple together have more bytes. */
  readonly longestEntry: number
  /** The size of the block's keys and values as rows, and the number of its rows. */
  readonly rowBytes: number
  readonly tupleCount: number
  /** Returns the column at a position of the layout. */
  column(position: number): NumberColumn | StringColumn
  /** Returns one value with fewer cache misses than its column takes, or null for NULL. The result is valid until the next call on any block. */
  cell(position: number, row: number): Cell | null
  /** Rebuilds a row's tuple, byte for byte. The result is valid until the next call on any block. */
  tuple(row: number): Tuple
}

/** A number and a scale as in a `NumberColumn`, or else bytes as in a `StringColumn`. */
export interface Cell extends Tuple {
  readonly isNumber: boolean
  readonly number: number
  readonly scale: number
}

export interface Tuple {
  readonly slab: Slab
  readonly start: number
  readonly end: number
}

/**
 * Row r holds `base + values[r]`, which is finite and exact. Divided by 10^scale it is a float's value, before rounding to
 * float4. It is the coefficient of a numeric, and the value itself of other types.
 */
export interface NumberColumn {
  readonly isNumbers: true
  /** 1 for NULL, by row. Undefined without NULLs. A NULL's value lies between `min` and `max`. */
  readonly nulls: Uint8Array | undefined
  /** Undefined if all rows hold `base`. */
  readonly values: Uint8Array | Uint16Array | Uint32Array | Float64Array | undefined
  readonly base: number
  readonly scale: number
  /** The bounds of `base + values[r]`. */
  readonly min: number
  readonly max: number
}

/**
 * The bytes that the tuples have for a column: a variable-width one, or a fixed-width one with a value that is no finite, exact double.
 * String s is `slab.bytes` from `offset + bounds[s]` to `offset + bounds[s + 1]`.
 */
export interface StringColumn {
  readonly isNumbers: false
  readonly nulls: Uint8Array | undefined
  /** Each row's string. Undefined if row r has string r. */
  readonly codes: Uint8Array | Uint16Array | undefined
  readonly size: number
  readonly slab: Slab
  readonly offset: number
  readonly bounds: Uint16Array | Uint32Array
}
