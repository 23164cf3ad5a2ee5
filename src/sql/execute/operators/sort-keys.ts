/** Passes over the abbreviated keys of a sort that spare its merge most comparisons. They yield when the slice is used up. */
import { knobs } from '../../../base/index.ts'
import type { Abbreviate } from '../../types/abbreviation.ts'
import type { Value } from '../../types/type.ts'
import { collatedAbbreviator } from './collated-abbreviation.ts'

export interface Slice {
  readonly spent: boolean
}

export interface KeyAbbreviation {
  /** In the key's direction. NULL is infinite. */
  readonly abbreviate: Abbreviate
  /** See `abbreviatesIntegers`. */
  readonly isInteger: boolean
  /** Set for collated text, whose `abbreviate` only places NULL. `directed` makes another one from an estimate. */
  readonly collation?:
    | { readonly compare: (a: string, b: string) => number; directed(own: Abbreviate): Abbreviate }
    | undefined
}

interface Extent {
  least: number
  most: number
  /** Equal abbreviations mean equal values. */
  isExact: boolean
}

function abbreviateRows(
  out: Float64Array,
  from: number,
  abbreviate: Abbreviate,
  cell: (row: number) => Value,
  extent: Extent,
): void {
  let { least, most, isExact } = extent
  for (let row = from, end = Math.min(out.length, from + knobs.sortKeysPerClockCheck); row < end; row++) {
    const value = cell(row)
    const key = (out[row] = abbreviate(value))
    if (value !== null && !Number.isSafeInteger(key)) isExact = false
    if (key < least && key !== Number.NEGATIVE_INFINITY) least = key
    if (key > most && key !== Number.POSITIVE_INFINITY) most = key
  }
  Object.assign(extent, { least, most, isExact })
}

/**
 * Abbreviates several keys as one number. Each integer key takes the digits that its range needs. The first key that is
 * not exact, or does not fit, is scaled to the digits that are left. Returns whether the result is only an estimate.
 */
export function* packKeys(
  packed: Float64Array,
  scratch: Float64Array,
  keys: readonly KeyAbbreviation[],
  cell: (row: number, key: number) => Value,
  slice: Slice,
): Generator<void, boolean, void> {
  let room = 2 ** 52
  for (const [k, key] of keys.entries()) {
    const extent = { least: Number.POSITIVE_INFINITY, most: Number.NEGATIVE_INFINITY, isExact: key.isInteger }
    const cellOf = (row: number): Value => cell(row, k)
    const collation = packed.length < knobs.minCollatedKeyRows ? undefined : key.collation
    const estimate = collation && (yield* collatedAbbreviator(packed.length, cellOf, collation.compare, slice))
    const abbreviate = estimate === undefined ? key.abbreviate : collation!.directed(estimate)
    for (let from = 0; from < packed.length; from += knobs.sortKeysPerClockCheck) {
      abbreviateRows(scratch, from, abbreviate, cellOf, extent)
      if (slice.spent) yield
    }
    const { least, most } = extent.least > extent.most ? { least: 0, most: 0 } : extent
    // Two more for the infinite keys.
    const fits = extent.isExact && most - least + 3 <= room
    if (k === 0 && !fits) {
      packed.set(scratch)
      return estimate !== undefined
    }
    const size = fits ? most - least + 3 : Math.floor(room)
    const scale = fits || least === most ? 1 : (size - 3) / (most - least)
    if (!Number.isFinite(scale) || scale <= 0) break
    appendDigits(packed, scratch, size, least, scale)
    room /= size
    if (!fits || room < 16) return estimate !== undefined
  }
  return false
}

function appendDigits(packed: Float64Array, keys: Float64Array, size: number, least: number, scale: number): void {
  for (let row = 0; row < packed.length; row++)
    packed[row] = packed[row] * size + Math.min(size - 1, Math.max(0, 1 + Math.floor((keys[row] - least) * scale)))
}

const digitBits = 11
const digits = 1 << digitBits
const passes = 3

/** Rows in some order, each with its key. */
export interface KeyedRows {
  readonly keys: Float64Array
  readonly order: Int32Array
}

/**
 * A stable radix sort by each key's place between the least and the greatest, to 33 bits. Returns `rows` or `spare`,
 * whichever then has the rows.
 */
export function* presort(rows: KeyedRows, spare: KeyedRows, slice: Slice): Generator<void, KeyedRows, void> {
  const { least, most, descents } = survey(rows.keys)
  const last = Math.min(
    2 ** (digitBits * passes) - 1,
    Number.isInteger(most - least) ? Math.max(most - least, digits - 1) : 2 ** 53,
  )
  const scale = last / (most - least)
  if (descents === 0 || !Number.isFinite(scale) || scale <= 0) return rows
  let [from, to] = [rows, spare]
  for (let unit = 1; unit <= last; unit *= digits) {
    const digit = { least, scale, last, inverse: 1 / unit }
    const starts = new Int32Array(digits + 1)
    countDigits(from.keys, digit, starts)
    for (let at = 0; at < from.keys.length; at += 16 * knobs.sortKeysPerClockCheck) {
      if (slice.spent) yield
      distribute(from, to, at, digit, starts)
    }
    ;[from, to] = [to, from]
  }
  return from
}

function survey(keys: Float64Array): { least: number; most: number; descents: number } {
  let [least, most, descents] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, 0]
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i]
    if (key < least && key !== Number.NEGATIVE_INFINITY) least = key
    if (key > most && key !== Number.POSITIVE_INFINITY) most = key
    if (i > 0 && key < keys[i - 1]) descents++
  }
  return { least, most, descents }
}

interface Digit {
  readonly least: number
  readonly scale: number
  readonly last: number
  /** A power of two. */
  readonly inverse: number
}

function digitOf(key: number, { least, scale, last, inverse }: Digit): number {
  const place = (key - least) * scale
  return ((place < 0 ? 0 : place > last ? last : place) * inverse) & (digits - 1)
}

function countDigits(keys: Float64Array, digit: Digit, starts: Int32Array): void {
  for (let i = 0; i < keys.length; i++) starts[digitOf(keys[i], digit) + 1]++
  for (let i = 1; i <= digits; i++) starts[i] += starts[i - 1]
}

function distribute(from: KeyedRows, to: KeyedRows, start: number, digit: Digit, starts: Int32Array): void {
  const { keys, order } = from
  for (let i = start, end = Math.min(keys.length, start + 16 * knobs.sortKeysPerClockCheck); i < end; i++) {
    const at = starts[digitOf(keys[i], digit)]++
    to.keys[at] = keys[i]
    to.order[at] = order[i]
  }
}
