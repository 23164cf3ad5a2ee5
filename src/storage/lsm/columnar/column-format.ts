/** The offsets and codes of a column block. docs/formats/sstable.md, "Column block", specifies them. */
import type { StoredKind } from '../../engine.ts'
import { columnKinds } from './fixed-values.ts'

/** Format: the most entries of a column block. */
export const maxBlockRows = 4096

export const header = {
  entries: 6,
  layout: 8,
  columns: 10,
  tuples: 12,
  headBytes: 14,
  keyFields: 15,
  newest: 16,
  storedBytes: 24,
  unpackedBytes: 28,
  keyBytes: 32,
  rowBytes: 36,
  longestEntry: 40,
  keysAt: 44,
  flags: 48,
  heapAt: 52,
} as const

export const flags = { marks: 1, timestamps: 2, tails: 4 } as const

/** Within a column's descriptor. Numbers have `min` and `max`, and strings the fields that overlap them. */
export const field = {
  kind: 0,
  encoding: 1,
  width: 2,
  scale: 3,
  nullsAt: 4,
  valuesAt: 8,
  packedAt: 12,
  min: 16,
  max: 24,
  boundsAt: 16,
  stringsAt: 20,
  size: 24,
  boundsWidth: 26,
} as const

/** Format: the size of a column's descriptor. */
export const descriptorBytes = 32

/** The offsets of the descriptors. Those of the layout's columns come last. */
export const descriptors = { stamps: 56, exceptions: 88, tails: 120, columns: 152 } as const

export const columnEncodings = { numbers: 0, strings: 1, dictionary: 2 } as const

/** The order is stored. */
export const storedKinds: readonly StoredKind[] = [...columnKinds, 'numeric']

export const powersOfTen = Float64Array.from({ length: 16 }, (_, i) => 10 ** i)

export function alignTo(offset: number, width: number): number {
  return (offset + width - 1) & -width
}

/** Returns the offset of a block's heap, which holds the strings of its large columns, or 0. */
export function heapOffset(raw: Uint8Array): number {
  const at = header.heapAt
  return isColumnBlock(raw) ? raw[at] | (raw[at + 1] << 8) | (raw[at + 2] << 16) | (raw[at + 3] << 24) : 0
}

/** A row block begins with its entry count, and a legacy columnar block has its own in the next two bytes. */
export function isColumnBlock(raw: Uint8Array, at = 0): boolean {
  return (raw[at] | raw[at + 1] | raw[at + 2] | raw[at + 3] | raw[at + 4] | raw[at + 5]) === 0
}
