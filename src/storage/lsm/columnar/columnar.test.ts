/** Round trips of the number codecs and of whole column blocks. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import * as fc from 'fast-check'
import {
  ByteWriter,
  type ColumnKind,
  isShortNumeric,
  RowLayout,
  readCoefficient,
  readShortNumeric,
  writeShortNumeric,
} from '../../../encoding/index.ts'
import type { StoredKind } from '../../engine.ts'
import { decodeStored, encodeStored } from '../codec.ts'
import { deletionBit, type Run, sameKeyBit } from '../run.ts'
import { BlockBuilder, blockEntries } from '../sstable/block.ts'
import { openDecoded, openForScan } from '../sstable/open-block.ts'
import { encodeColumns } from './column-encoder.ts'
import { maxBlockRows } from './column-format.ts'
import { decodeNumbers, encodeNumbers, maxColumnarEntries, numberCodecs } from './number-codec.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

function roundTrip(values: readonly number[], single = false) {
  const out = new ByteWriter()
  encodeNumbers(Float64Array.from(values), values.length, single, out)
  const bytes = out.length
  out.u32(0)
  const decoded = new Float64Array(values.length)
  decodeNumbers(new DataView(out.copy().buffer), 0, values.length, single, decoded)
  assert.deepEqual([...decoded], [...values])
  return { codec: out.buffer[0], bytes }
}

const series = (value: (i: number) => number) => Array.from({ length: maxColumnarEntries }, (_, i) => value(i))

test('each kind of series gets its codec', () => {
  assert.deepEqual(roundTrip(series(() => 7)), { codec: numberCodecs.packed, bytes: 11 })
  assert.deepEqual(roundTrip(series((i) => 8e14 + 1e6 * i)), { codec: numberCodecs.delta, bytes: 16 })
  assert.deepEqual(roundTrip(series((i) => 5 * i * i)), { codec: numberCodecs.deltaOfDelta, bytes: 14 })
  assert.deepEqual(roundTrip(series((i) => ((i * i * 7919) % 997) / 100)), { codec: numberCodecs.packed, bytes: 5131 })
  assert.equal(
    roundTrip(
      series((i) => Math.fround(((i * i * 7919) % 997) / 10)),
      true,
    ).codec,
    numberCodecs.packed,
  )
  const plateaus = roundTrip(series((i) => Math.sqrt(2 + (i >> 6))))
  assert.equal(plateaus.codec, numberCodecs.xor)
  assert.ok(plateaus.bytes < 1.2 * maxColumnarEntries)
})

test('numbers keep their bits', async () => {
  const most = Number.MAX_SAFE_INTEGER
  const extremes = [0, -0, most, -most, 2 ** 49, 2 ** 25, 5e-324, Number.MAX_VALUE, 1 / 0, -1 / 0, 0.1 + 0.2, -0.01]
  for (const a of extremes) for (const b of extremes) roundTrip([a, b, b, a, 1])
  for (let bits = 0; bits < 54; bits++) roundTrip(series((i) => (i % 3 === 0 ? 2 ** bits - 1 : i % 2)))
  const kinds = [fc.double({ noNaN: true }), fc.maxSafeInteger(), fc.integer(), fc.integer().map((n) => n / 1000)]
  for (const kind of kinds) await fc.assert(fc.property(fc.array(kind, { minLength: 1 }), (all) => void roundTrip(all)))
  await fc.assert(
    fc.property(fc.array(fc.float({ noNaN: true }), { minLength: 1 }), (all) => void roundTrip(all, true)),
  )
})

const int8 = fc.oneof(fc.integer(), fc.constantFrom(-(2n ** 63n), 2n ** 63n - 1n, 2n ** 53n, 2 ** 53 - 1))
const utf8 = (text: fc.Arbitrary<string>) => text.map((one) => Buffer.from(one))

function numeric(coefficient: number, scale: number): Uint8Array {
  const bytes = new Uint8Array(16)
  return bytes.subarray(0, writeShortNumeric(new DataView(bytes.buffer), 0, coefficient, scale))
}

const coefficients = fc.oneof(fc.integer(), fc.constantFrom(0, 1e4, -1e8, 1e8 + 1, 1e12 - 1, 1 - 1e12))
/** By kind: sets of values that lead to different encodings. */
const valuesOf: Record<StoredKind, fc.Arbitrary<unknown>[]> = {
  bool: [fc.boolean()],
  i16: [fc.integer({ min: -32768, max: 32767 })],
  i32: [fc.integer(), fc.integer({ min: -128, max: 128 }), fc.constant(-7)],
  u32: [fc.integer({ min: 0, max: 2 ** 32 - 1 })],
  i64: [int8, fc.maxSafeInteger(), fc.integer().map((n) => n - 2 ** 52)],
  f32: [fc.float(), fc.nat(99_999).map((n) => n / 100)],
  f64: [
    fc.double(),
    fc.constantFrom(Number.NaN, -0, 1.25),
    fc.double({ min: 1, max: 1e300, noNaN: true }),
    fc.integer().map((n) => n / 1000),
  ],
  date: [fc.integer(), fc.constantFrom(1 / 0, -1 / 0, 5)],
  timestamp: [int8, fc.maxSafeInteger(), fc.constantFrom(1 / 0, -1 / 0, 5)],
  bytes: [
    utf8(fc.constantFrom('', 'a', 'b'.repeat(40_000))),
    utf8(fc.string({ unit: 'grapheme' })),
    utf8(fc.constant('x')),
  ],
  numeric: [
    ...[0, 2, 4, 7].map((scale) => coefficients.map((coefficient) => numeric(coefficient, scale))),
    fc.tuple(coefficients, fc.nat(20)).map(([coefficient, scale]) => numeric(coefficient, scale)),
    fc.uint8Array({ maxLength: 12 }),
  ],
}
const asStored = {
  encode: (value: Uint8Array, out: ByteWriter) => out.raw(value),
  decode: (bytes: Uint8Array, start: number, end: number) => Buffer.from(bytes.subarray(start, end)),
}

interface Entry {
  readonly tail: Uint8Array
  readonly mark: number
  readonly stamp?: number
  readonly layout?: number
  readonly row: readonly unknown[]
}

function layoutOf(kinds: readonly StoredKind[], id = 0): RowLayout {
  return new RowLayout(
    id,
    kinds.map((kind): ColumnKind => (kind === 'numeric' ? 'bytes' : kind)),
    kinds.map(() => asStored),
  )
}

/** The first column is the time. */
function blockOf(kinds: readonly StoredKind[], entries: readonly Entry[], damage = (_tuple: Uint8Array) => {}): Run {
  const builder = new BlockBuilder()
  for (const [i, { tail, mark, stamp, layout, row }] of entries.entries()) {
    const [key, tuple] = [new ByteWriter(), new ByteWriter()]
    const time = (i - 9) * 1e9
    key.raw(Uint8Array.of(0, 0, 64, 0, 1))
    key.i64(time)
    key.buffer[5] ^= 0x80
    key.raw(tail)
    if (mark !== deletionBit) layoutOf(kinds, layout).write([time, ...row], tuple)
    if (mark !== deletionBit && stamp) tuple.u32(stamp)
    if (i === 0) damage(tuple.buffer)
    builder.addApart(key.bytes, tuple.bytes, key.length | mark, 1.8e15 + (i % 3) * tail.length)
  }
  return blockEntries(builder.finish())
}

/** Encodes the rows, and checks that every entry comes back. */
function byColumn(rows: Run, kinds: readonly StoredKind[], isTimeSeries: boolean): Run {
  const stored = Uint8Array.from(encodeColumns(rows, { layouts: [kinds, kinds], isTimeSeries }))
  const section = encodeStored(stored, rows.count % 3 === 0 ? 'none' : 'lz4')
  const open = () =>
    (rows.count % 2 === 0 ? openForScan : openDecoded)(decodeStored(section.stored, section.codec, stored.length))
  const run = open()
  assert.equal(run.count, rows.count)
  for (let i = 0; i < rows.count; i++) {
    const { slab, start, end } = run.columns!.entry(i)
    assert.deepEqual([run.info[i], run.timestamp[i]], [rows.info[i], rows.timestamp[i]])
    assert.ok(
      Buffer.from(slab.bytes.subarray(start, end)).equals(rows.bytes.subarray(rows.start[i], rows.valueEnd[i])),
      `entry ${i}`,
    )
  }
  return open()
}

const columns = fc
  .constantFrom(...(Object.keys(valuesOf) as StoredKind[]))
  .chain((kind) =>
    fc.record({ kind: fc.constant(kind), set: fc.nat(valuesOf[kind].length - 1), hasNulls: fc.boolean() }),
  )
const blocks = fc
  .tuple(fc.array(columns, { maxLength: 10 }), fc.nat(16), fc.nat(1), fc.boolean())
  .chain(([columns, minLength, spread, isMixed]) => {
    const cellOf = ({ kind, set, hasNulls }: (typeof columns)[number]) =>
      hasNulls ? fc.option(valuesOf[kind][set]) : valuesOf[kind][set]
    const entry = fc.record({
      tail: fc.uint8Array({ minLength, maxLength: minLength + spread }),
      mark: isMixed ? fc.constantFrom(0, 0, 0, 0, 0, sameKeyBit, deletionBit) : fc.constant(0),
      stamp: isMixed ? fc.constantFrom(0, 1, 2 ** 32 - 1) : fc.constant(0),
      layout: isMixed ? fc.constantFrom(0, 0, 0, 1, 2, 0x8000) : fc.constant(0),
      row: fc.tuple(...columns.map(cellOf)),
    })
    return fc.tuple(
      fc.constant<StoredKind[]>(['timestamp', ...columns.map(({ kind }) => kind)]),
      fc.array(entry, { minLength: 1, maxLength: 40, size: 'max' }),
      fc.boolean(),
    )
  })

/** Checks a column's value against the tuple's. */
function checkValue(run: Run, row: number, kinds: readonly StoredKind[], position: number): void {
  const column = run.columns!.column(position)
  const { slab, start } = run.columns!.tuple(row)
  const layout = layoutOf(kinds)
  const expected = layout.read(position, slab.bytes, slab.view, start)
  assert.equal(column.nulls?.[row] === 1, expected === null)
  const kind = kinds[position]
  if (column.isNumbers) {
    const value = column.base + (column.values?.[row] ?? 0)
    assert.ok(Number.isFinite(value) && column.min <= value && value <= column.max)
    if (expected === null) return
    if (kind === 'numeric') assert.equal(value, readCoefficient(expected, 0, column.scale))
    else
      assert.equal(
        kind === 'f32' ? Math.fround(value / 10 ** column.scale) : value / 10 ** column.scale,
        Number(expected),
      )
  } else if (expected !== null) {
    const code = column.codes?.[row] ?? row
    assert.ok(code < column.size)
    const bytes = column.slab.bytes.subarray(
      column.offset + column.bounds[code],
      column.offset + column.bounds[code + 1],
    )
    const slot = start + layout.offsets[position]
    assert.ok(
      Buffer.from(bytes).equals(
        layout.kinds[position] === 'bytes' ? expected : slab.bytes.subarray(slot, slot + bytes.length),
      ),
    )
  }
}

test('a column block gives back the same bytes and values, whatever its NULLs, keys, layouts, stamps and versions', async () => {
  await fc.assert(
    fc.property(blocks, ([kinds, entries, isTimeSeries]) => {
      const run = byColumn(blockOf(kinds, entries), kinds, isTimeSeries)
      const { columnCount, exceptions, layout } = run.columns!
      for (let position = 0; position < columnCount; position += 2) run.columns!.column(position)
      for (const [row, entry] of entries.entries()) {
        if (entry.mark === deletionBit) continue
        assert.equal(exceptions?.[row] === 1, entry.layout !== layout || columnCount === 0)
        if (exceptions?.[row] !== 1) for (const position of kinds.keys()) checkValue(run, row, kinds, position)
      }
    }),
    { numRuns: 400 },
  )
})

test('a full block keeps its last string and its last key', () => {
  const kinds: StoredKind[] = ['timestamp', 'bytes']
  const entries = Array.from({ length: maxBlockRows }, (_, i) => ({
    tail: Buffer.from(`${i}`),
    mark: 0,
    row: [Buffer.from(`value ${i}`)],
  }))
  for (const isTimeSeries of [false, true]) byColumn(blockOf(kinds, entries), kinds, isTimeSeries)
})

test('values take the fewest bytes that address them by position', () => {
  const kinds: StoredKind[] = ['timestamp', 'i64', 'i32', 'numeric', 'f64', 'f64', 'bytes', 'bytes']
  const entries = Array.from({ length: 1024 }, (_, i) => ({
    tail: new Uint8Array(0),
    mark: 0,
    row: [
      2 ** 40 + i,
      7,
      numeric(i % 100, 2),
      i / 10,
      Math.sqrt(i),
      Buffer.from(`kind ${i % 300}`),
      Buffer.from(`${i}`),
    ],
  }))
  const [plain, packed] = [false, true].map(
    (isTimeSeries) => byColumn(blockOf(kinds, entries), kinds, isTimeSeries).columns!,
  )
  for (const block of [plain, packed]) {
    const arrays = kinds
      .map((_, position) => block.column(position))
      .map((one) => (one.isNumbers ? one.values : one.codes))
    assert.deepEqual(
      arrays.map((array) => array?.BYTES_PER_ELEMENT ?? 0),
      [8, 2, 0, 1, 2, 8, 2, 0],
    )
  }
  assert.ok(packed.stored.length < 0.6 * plain.stored.length)
})

test('a scan decompresses the large strings of a block only if it reads them', () => {
  const kinds: StoredKind[] = ['timestamp', 'bytes', 'bytes']
  const rowOf = (i: number) => [Buffer.from(`kind ${i % 3}`), Buffer.from(`${i} `.repeat(30))]
  const rows = blockOf(
    kinds,
    Array.from({ length: 300 }, (_, i) => ({ tail: new Uint8Array(0), mark: 0, row: rowOf(i) })),
  )
  const raw = encodeColumns(rows, { layouts: [kinds], isTimeSeries: false })
  const { codec, stored } = encodeStored(raw, 'lz4')
  const block = decodeStored(stored, codec, raw.length)
  const heap = mock.fn(block.heap!)
  const run = openForScan({ ...block, heap })
  for (const position of [0, 1]) run.columns!.column(position)
  assert.equal(heap.mock.callCount(), 0)
  for (const position of [2, 1, 0]) checkValue(run, 299, kinds, position)
  assert.equal(heap.mock.callCount(), 1)
  assert.ok(stored.length < raw.length / 2)
})

test('a numeric is taken as an integer only if that restores its bytes', async () => {
  const group = fc.constantFrom(0, 1, 10, 9999, 10_000)
  const stored = fc.tuple(
    fc.integer({ min: -3, max: 4 }),
    fc.constantFrom(0, 0x4000, 0xc000),
    fc.nat(9),
    fc.array(group, { maxLength: 5 }),
  )
  let taken = 0
  await fc.assert(
    fc.property(stored, ([weight, sign, scale, groups]) => {
      const out = new ByteWriter()
      for (const word of [groups.length, weight & 0xffff, sign, scale, ...groups]) out.u16(word)
      const coefficient = readShortNumeric(out.buffer, 0, out.length, scale)
      if (Number.isNaN(coefficient)) return
      taken++
      assert.ok(isShortNumeric(coefficient, scale))
      assert.deepEqual(numeric(coefficient, scale), out.copy())
    }),
    { numRuns: 5000 },
  )
  assert.ok(taken > 100)
})

test('a malformed tuple is kept exactly, and costs only itself', () => {
  const kinds: StoredKind[] = ['timestamp', 'i32', 'bytes', 'f64', 'numeric']
  const row = [null, Buffer.from('ab'), 1.5, numeric(1250, 2)]
  const entries = Array.from({ length: 20 }, () => ({ tail: new Uint8Array(8), mark: 0, row }))
  let exceptions = 0
  for (let bit = 0; bit < 8 * 45; bit++) {
    const rows = blockOf(kinds, entries, (tuple) => {
      tuple[bit >> 3] ^= 1 << (bit & 7)
    })
    const { tupleCount } = byColumn(rows, kinds, bit % 2 === 0).columns!
    assert.ok(tupleCount >= 19, `bit ${bit}`)
    exceptions += 20 - tupleCount
  }
  assert.ok(exceptions > 0 && exceptions < 8 * 45)
})
