/**
 * Rebuilds one tuple of a column block. Each list of column kinds gets a generated routine, in which all offsets are constants.
 * Widths differ between blocks, so a value is read as a masked word, without a branch.
 */
import { knobs } from '../../../base/index.ts'
import { columnWidths, copyBytes, RowLayout, writeShortNumeric } from '../../../encoding/index.ts'
import type { Slab, StoredKind } from '../../engine.ts'
import { columnEncodings, descriptorBytes, descriptors, field, powersOfTen } from './column-format.ts'

/** The bytes of a column block. Those from `heapAt` on are in `heap`, which begins there. */
export interface BlockBytes {
  readonly head: Slab
  readonly heapAt: number
  readonly heap: Slab | undefined
}

/** Writes a row's tuple at `start`, without its layout id and stamp, and returns its end. */
export type TupleWriter = (block: BlockBytes, row: number, to: Slab, start: number) => number

/** Format: a copy may read and write this many bytes beyond its end. */
export const copySlackBytes = 8
/** Estimate: up to this length, copying words is faster than a native call. */
const maxWordCopyBytes = 128

const writers = new Map<string, TupleWriter>()

export function copyString(from: Slab, start: number, length: number, to: Slab, at: number): void {
  if (length > maxWordCopyBytes) {
    copyBytes(from.bytes, start, start + length, to.bytes, at)
    return
  }
  const source = from.view
  const target = to.view
  for (let i = 0; i < length; i += 8) target.setBigInt64(at + i, source.getBigInt64(start + i, true), true)
}

/** Code for the unsigned integer of 0 to 4 bytes at an index of an array. */
function wordCode(array: string, width: string, index: string): string {
  return `(view.getInt32(${array} + ${width} * ${index}, true) & ~(-1 << 4 * ${width} << 4 * ${width}))`
}

/** Code that sets `value`, after `head` has been read. @param isWide the column may have 8 bytes a value */
function numberCode(descriptor: string, isWide: boolean): string {
  const narrow = `view.getFloat64(${descriptor} + ${field.min}, true) + (${wordCode('array', 'width', 'row')} >>> 0)`
  return `width = (head >> ${8 * field.width}) & 255; array = view.getInt32(${descriptor} + ${field.valuesAt}, true)
    value = ${isWide ? 'width === 8 ? view.getFloat64(array + 8 * row, true) : ' : ''}${narrow}`
}

/** Copies a row's string from the column with this descriptor, and returns its end. */
export function writeString(block: BlockBytes, descriptor: number, row: number, to: Slab, at: number): number {
  const { view } = block.head
  let code = row
  if (view.getUint8(descriptor + field.encoding) === columnEncodings.dictionary) {
    const width = view.getUint8(descriptor + field.width)
    code = view.getUint16(view.getInt32(descriptor + field.valuesAt, true) + width * row, true) & ~(-1 << (8 * width))
  }
  const bounds = view.getInt32(descriptor + field.boundsAt, true)
  let from = 0
  let length = 0
  if (view.getUint8(descriptor + field.boundsWidth) === 2) {
    const both = view.getInt32(bounds + 2 * code, true)
    from = both & 0xffff
    length = (both >>> 16) - from
  } else {
    from = view.getInt32(bounds + 4 * code, true)
    length = view.getInt32(bounds + 4 * code + 4, true) - from
  }
  const strings = view.getInt32(descriptor + field.stringsAt, true)
  if (strings < block.heapAt) copyString(block.head, strings + from, length, to, at)
  else copyString(block.heap!, strings - block.heapAt + from, length, to, at)
  return at + length
}

/** Code that stores `value` in a fixed-width slot. */
function storeCode(kind: StoredKind, slot: string): string {
  const scaled = `value / powersOfTen[head >>> ${8 * field.scale}]`
  if (kind === 'f32') return `out.setFloat32(${slot}, ${scaled})`
  if (kind === 'f64') return `out.setFloat64(${slot}, ${scaled})`
  if (kind === 'bool') return `out.setUint8(${slot}, value)`
  if (kind === 'i16') return `out.setInt16(${slot}, value)`
  if (kind !== 'i64' && kind !== 'timestamp') return `out.setInt32(${slot}, value)`
  return `out.setInt32(${slot}, Math.floor(value / 2 ** 32)); out.setInt32(${slot} + 4, value)`
}

function columnCode(kind: StoredKind, position: number, layout: RowLayout): string {
  const descriptor = String(descriptors.columns + position * descriptorBytes)
  const offset = layout.offsets[position]
  const isNull = `(array = view.getInt32(${descriptor} + ${field.nullsAt}, true)) !== 0 && view.getUint8(array + row) !== 0`
  const setNull = `to.bytes[start + ${2 + (position >> 3)}] |= ${1 << (position & 7)}`
  const isStrings = `((head = view.getInt32(${descriptor}, true)) & ${255 << (8 * field.encoding)}) !== 0`
  if (kind !== 'bytes' && kind !== 'numeric') {
    const slot = `start + ${offset}`
    return `if (${isNull}) { ${setNull}; value = head = 0; ${storeCode(kind, slot)} }
      else if (${isStrings}) { writeString(block, ${descriptor}, row, to, end); to.bytes.copyWithin(${slot}, end, end + ${columnWidths[kind]}) }
      else { ${numberCode(descriptor, columnWidths[kind] === 8 || kind === 'f32')}; ${storeCode(kind, slot)} }`
  }
  const string = `end = writeString(block, ${descriptor}, row, to, end)`
  const numeric = `if (${isStrings}) ${string}
    else { ${numberCode(descriptor, true)}; end = writeShortNumeric(out, end, value, head >>> ${8 * field.scale}) }`
  return `if (${isNull}) ${setNull}
    else ${kind === 'bytes' ? string : numeric}
    out.setInt32(start + ${layout.endsStart + 4 * offset}, end - start - ${layout.variableStart})`
}

export function layoutOfKinds(id: number, kinds: readonly StoredKind[]): RowLayout {
  return new RowLayout(
    id,
    kinds.map((kind) => (kind === 'numeric' ? 'bytes' : kind)),
    [],
  )
}

export function tupleWriter(kinds: readonly StoredKind[]): TupleWriter {
  const name = kinds.join()
  let writer = writers.get(name)
  if (writer !== undefined) return writer
  const layout = layoutOfKinds(0, kinds)
  const bitmap = Array.from({ length: layout.bitmapEnd - 2 }, (_, at) => `out.setUint8(start + ${2 + at}, 0)`)
  const code = `return function writeTuple(block, row, to, start) {
    const view = block.head.view, out = to.view
    let end = start + ${layout.variableStart}, head = 0, width = 0, array = 0, value = 0
    ${[...bitmap, ...kinds.map((kind, position) => columnCode(kind, position, layout))].join('\n')}
    return end
  }`
  writer = new Function('writeString', 'writeShortNumeric', 'powersOfTen', code)(
    writeString,
    writeShortNumeric,
    powersOfTen,
  ) as TupleWriter
  if (writers.size >= knobs.maxTupleWriters) writers.clear()
  writers.set(name, writer)
  return writer
}
