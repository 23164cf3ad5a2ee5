/**
 * Growable arrays of numbers. A small one is a plain array, which is cheap to create. A large one is a typed array,
 * which lies outside the JavaScript heap. Callers fill them without gaps.
 */
export type IntColumn = number[] | Int32Array
export type FloatColumn = number[] | Float64Array

const maxPlainLength = 8192

/** Returns the column, or a larger copy, with space for `length` numbers. */
export function growInts(column: IntColumn, length: number): IntColumn {
  if (length <= maxPlainLength || length <= column.length) return column
  const grown = new Int32Array(2 * length)
  grown.set(column)
  return grown
}

export function growFloats(column: FloatColumn, length: number): FloatColumn {
  if (length <= maxPlainLength || length <= column.length) return column
  const grown = new Float64Array(2 * length)
  grown.set(column)
  return grown
}
