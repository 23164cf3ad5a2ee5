/**
 * The key layout of a spatial index: a linear loose quadtree with one entry per row.
 *
 *   storage id │ level u8 │ Z-order code of the lower left corner, 13 bytes │ width f32 │ height f32 │ row key suffix
 *
 * Coordinates are scaled to a grid of 2^52 × 2^52 cells, and clamped to it. The level bounds the size of the entry's box:
 * at most 4^level cells on each side. Points have level 0, without width and height. NULL and empty values have the last
 * level, and only a row key suffix. The value of an entry is the row key suffix.
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import type { Box } from '../../types/spatial/geometry.ts'

const origin = 2 ** 51
const lastCell = 2 ** 52 - 1
const halfBits = 2 ** 26
export const unplacedLevel = 27
export const levelOffset = 4
const codeOffset = levelOffset + 1
export const codeEnd = codeOffset + 13

/** A box in whole grid cells, inclusive. */
export type Cells = Box
export type MutableBox = { -readonly [Edge in keyof Box]: number }

export function cellsOf({ minX, minY, maxX, maxY }: Box, scale: number): Cells {
  const cell = (value: number): number => Math.max(0, Math.min(lastCell, Math.floor(value * scale) + origin))
  return { minX: cell(minX), minY: cell(minY), maxX: cell(maxX), maxY: cell(maxY) }
}

/** Sets `out` to the area that the cells stand for. Cells on the grid's edge reach to infinity. */
export function areaOf({ minX, minY, maxX, maxY }: Cells, scale: number, out: MutableBox): Box {
  out.minX = minX === 0 ? -Infinity : (minX - origin) / scale
  out.minY = minY === 0 ? -Infinity : (minY - origin) / scale
  out.maxX = maxX >= lastCell ? Infinity : (maxX + 1 - origin) / scale
  out.maxY = maxY >= lastCell ? Infinity : (maxY + 1 - origin) / scale
  return out
}

/** Returns the largest width and height of a level's entries. */
export function reachOf(level: number): number {
  return level === 0 ? 0 : 4 ** level
}

/** Moves the 4 bits of a nibble to the even positions of a byte. */
const spread = Uint8Array.from({ length: 16 }, (_, n) => (n & 1) | ((n & 2) << 1) | ((n & 4) << 2) | ((n & 8) << 3))

/** Packs the 16 even bits of a word. */
function evenBits(word: number): number {
  let bits = word & 0x5555_5555
  bits = (bits | (bits >> 1)) & 0x3333_3333
  bits = (bits | (bits >> 2)) & 0x0f0f_0f0f
  bits = (bits | (bits >> 4)) & 0x00ff_00ff
  return (bits | (bits >> 8)) & 0xffff
}

/** Writes the key of a cell, which precedes the entries whose corner it is. */
export function writeCell(storage: number, level: number, x: number, y: number, out: ByteWriter): void {
  out.reset()
  out.u32(storage)
  out.u8(level)
  for (let unit = 2 ** 48; unit >= 1; unit /= 16)
    out.u8((spread[Math.floor(x / unit) & 15] << 1) | spread[Math.floor(y / unit) & 15])
}

function roundedUp(size: number): number {
  return Math.fround(size) >= size ? Math.fround(size) : Math.fround(size * (1 + 2 ** -22))
}

/** Writes an entry's key up to the row key suffix. */
export function writeEntry(storage: number, cells: Cells | undefined, out: ByteWriter): void {
  if (cells === undefined) {
    out.reset()
    out.u32(storage)
    out.u8(unplacedLevel)
    return
  }
  const width = roundedUp(cells.maxX - cells.minX)
  const height = roundedUp(cells.maxY - cells.minY)
  let level = 0
  while (reachOf(level) < Math.max(width, height)) level++
  writeCell(storage, level, cells.minX, cells.minY, out)
  if (level === 0) return
  out.f32(width)
  out.f32(height)
}

/** Decodes the cells of the entry whose key begins at `start`. */
export function readEntry(bytes: Uint8Array, view: DataView, start: number, out: MutableBox): void {
  const at = start + codeOffset
  const high = view.getInt32(at)
  const middle = view.getInt32(at + 4)
  const low = view.getInt32(at + 8)
  const last = bytes[at + 12]
  const x =
    evenBits(high >> 1) * 2 ** 36 + evenBits(middle >> 1) * 2 ** 20 + evenBits(low >> 1) * 16 + evenBits(last >> 1)
  const y = evenBits(high) * 2 ** 36 + evenBits(middle) * 2 ** 20 + evenBits(low) * 16 + evenBits(last)
  const hasSize = bytes[start + levelOffset] > 0
  out.minX = x
  out.minY = y
  out.maxX = hasSize ? x + view.getFloat32(start + codeEnd) : x
  out.maxY = hasSize ? y + view.getFloat32(start + codeEnd + 4) : y
}

/** Splits a range of cells at the coarsest quadtree boundary within it. */
function halves(min: number, max: number): [number, number][] {
  if (min === max) return [[min, max]]
  const high = Math.floor(min / halfBits) ^ Math.floor(max / halfBits)
  const bit = high === 0 ? 31 - Math.clz32((min % halfBits) ^ (max % halfBits)) : 57 - Math.clz32(high)
  const middle = max - (max % 2 ** bit)
  return [
    [min, middle - 1],
    [middle, max],
  ]
}

/** Splits a box into up to four, each of which spans a much shorter range of Z-order codes. */
export function quarters(cells: Cells): Cells[] {
  const parts: Cells[] = []
  const rows = halves(cells.minY, cells.maxY)
  for (const [minX, maxX] of halves(cells.minX, cells.maxX))
    for (const [minY, maxY] of rows) parts.push({ minX, minY, maxX, maxY })
  return parts
}
