/**
 * Rows of cells as bytes; equal rows have equal bytes, so that their hashes say whether two places agree.
 *
 *   row       format u8 1 │ time │ alive u8 │ columns │ (column text │ cell)…           by column, ascending
 *   time      timestamp, 8 bytes big-endian │ origin text
 *   register  1 │ time │ value block
 *   counter   2 │ epoch time │ origins │ (origin text │ plus │ minus)…                  by origin
 *   set       3 │ epoch time │ elements │ (element text │ origins │ (origin text │ added 8 │ removed 8)…)…
 *
 * Counts and lengths are varints, texts UTF-8 behind their length, plus and minus are big-endian behind their length.
 *
 * Not here: what cells mean (cells.ts, cell-row.ts).
 */

import { DbError, formats } from '../../base/index.ts'
import type { ByteReader } from '../../encoding/byte-reader.ts'
import { ByteOutput } from './byte-output.ts'
import type { CellRow } from './cell-row.ts'
import type { CellTime, Count, Presence, RowCell } from './cells.ts'
import { syncReader } from './sync-reader.ts'

const format = formats.mergedRow.current
const registerTag = 1
const counterTag = 2
const setTag = 3
/** A counter of 2^512 has counted for longer than there is time. */
const maxCountBytes = 64

export function encodeCellRow({ life, cells }: CellRow, out = new ByteOutput()): Uint8Array {
  out.u8(format)
  writeTime(out, life.at)
  out.u8(life.alive ? 1 : 0)
  writeMap(out, cells, writeCell)
  return out.bytes
}

/** Registers are views of the bytes. Errors: incompatible_format, protocol_violation (malformed). */
export function decodeCellRow(bytes: Uint8Array): CellRow {
  const input = syncReader(bytes)
  const found = input.u8()
  if (found !== format) {
    throw new DbError('incompatible_format', `the row has format ${found}, not ${format}`, {
      hint: 'Use the release of LatticeDB that wrote it.',
    })
  }
  const at = readTime(input)
  const alive = input.u8()
  if (alive > 1) throw new DbError('protocol_violation', `invalid row liveness ${alive}`, order)
  const life = { at, alive: alive === 1 }
  const cells = readMap(input, 10, () => readCell(input))
  input.end()
  return { life, cells }
}

/** Origins and column names recur in every row, and comparing one is cheaper than decoding it. It holds at most 8 KiB. */
const recentNames = new Array<string>(64).fill('')
const maxRecentLength = 127

function readName(input: ByteReader): string {
  const { bytes, at } = input
  const length = bytes[at]
  if (!(length <= maxRecentLength && length < input.left)) return input.text()
  const slot = (7 * length + 3 * bytes[at + length] + bytes[at + (length >> 1)]) % recentNames.length
  const recent = recentNames[slot]
  let same = 0
  if (recent.length === length) while (same < length && recent.charCodeAt(same) === bytes[at + 1 + same]) same++
  if (recent.length === length && same === length) {
    input.at += 1 + length
    return recent
  }
  const name = input.text()
  // Only ASCII has a character for each byte.
  if (name.length === length) recentNames[slot] = name
  return name
}

function writeTime(out: ByteOutput, { timestamp, origin }: CellTime): void {
  out.safe(timestamp)
  out.text(origin)
}
function readTime(input: ByteReader): CellTime {
  return { timestamp: input.safe(), origin: readName(input) }
}

function writeMap<V>(out: ByteOutput, map: ReadonlyMap<string, V>, write: (out: ByteOutput, value: V) => void): void {
  out.varint(map.size)
  for (const [key, value] of [...map].sort(([a], [b]) => (a < b ? -1 : 1))) {
    out.text(key)
    write(out, value)
  }
}
function readMap<V>(input: ByteReader, least: number, read: () => V): Map<string, V> {
  const out = new Map<string, V>()
  let last: string | undefined
  for (let left = input.count(least); left > 0; left--) {
    const key = readName(input)
    // Equal rows have equal bytes only when there is one way to write them.
    if (last !== undefined && key <= last) throw new DbError('protocol_violation', 'malformed row', order)
    last = key
    out.set(key, read())
  }
  return out
}
const order = { hint: 'Check that no proxy alters the body.' }

function writeCell(out: ByteOutput, cell: RowCell): void {
  switch (cell.kind) {
    case 'register':
      out.u8(registerTag)
      writeTime(out, cell.at)
      out.block(cell.value)
      return
    case 'counter':
      out.u8(counterTag)
      writeTime(out, cell.epoch)
      writeMap(out, cell.counts, writeCount)
      return
    case 'set':
      out.u8(setTag)
      writeTime(out, cell.epoch)
      writeMap(out, cell.elements, (o, presences) => writeMap(o, presences, writePresence))
  }
}

function readCell(input: ByteReader): RowCell {
  const tag = input.u8()
  if (tag === registerTag) return { kind: 'register', at: readTime(input), value: input.block() }
  if (tag === counterTag) {
    const epoch = readTime(input)
    return { kind: 'counter', epoch, counts: readMap(input, 3, () => readCount(input)) }
  }
  if (tag !== setTag) throw new DbError('protocol_violation', `unknown cell kind ${tag}`, order)
  const epoch = readTime(input)
  const elements = readMap(input, 2, () => readMap(input, 17, () => readPresence(input)))
  return { kind: 'set', epoch, elements }
}

function writeCount(out: ByteOutput, { plus, minus }: Count): void {
  writeBig(out, plus)
  writeBig(out, minus)
}
function readCount(input: ByteReader): Count {
  return { plus: readBig(input), minus: readBig(input) }
}

function writePresence(out: ByteOutput, { added, removed }: Presence): void {
  out.safe(added)
  out.safe(removed)
}
function readPresence(input: ByteReader): Presence {
  return { added: input.safe(), removed: input.safe() }
}

function writeBig(out: ByteOutput, value: bigint): void {
  const bytes: number[] = []
  for (let rest = value; rest > 0n; rest >>= 8n) bytes.push(Number(rest & 0xffn))
  out.block(Uint8Array.from(bytes.reverse()))
}
function readBig(input: ByteReader): bigint {
  const bytes = input.block()
  if (bytes.length > maxCountBytes || bytes[0] === 0) {
    throw new DbError('protocol_violation', 'malformed counter', order)
  }
  let value = 0n
  for (const byte of bytes) value = (value << 8n) | BigInt(byte)
  return value
}
