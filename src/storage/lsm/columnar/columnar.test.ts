/** Round trips of the number codecs and of whole columnar blocks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { ByteWriter, type ColumnKind, RowLayout } from '../../../encoding/index.ts'
import { deletionBit, type Run, sameKeyBit } from '../run.ts'
import { BlockBuilder, blockEntries } from '../sstable/block.ts'
import { openOutline, openRows } from './columnar-block.ts'
import { encodeColumnar } from './columnar-encoder.ts'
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

test('numbers keep their bits', () => {
  const most = Number.MAX_SAFE_INTEGER
  const extremes = [0, -0, most, -most, 2 ** 49, 2 ** 25, 5e-324, Number.MAX_VALUE, 1 / 0, -1 / 0, 0.1 + 0.2, -0.01]
  for (const a of extremes) for (const b of extremes) roundTrip([a, b, b, a, 1])
  for (let bits = 0; bits < 54; bits++) roundTrip(series((i) => (i % 3 === 0 ? 2 ** bits - 1 : i % 2)))
  const kinds = [fc.double({ noNaN: true }), fc.maxSafeInteger(), fc.integer(), fc.integer().map((n) => n / 1000)]
  for (const kind of kinds) fc.assert(fc.property(fc.array(kind, { minLength: 1 }), (all) => void roundTrip(all)))
  fc.assert(fc.property(fc.array(fc.float({ noNaN: true }), { minLength: 1 }), (all) => void roundTrip(all, true)))
})

const int8 = fc.oneof(fc.integer(), fc.constantFrom(-(2n ** 63n), 2n ** 63n - 1n, 2n ** 53n, 2 ** 53 - 1))
const valuesOf: Record<ColumnKind, fc.Arbitrary<unknown>> = {
  bool: fc.boolean(),
  i16: fc.integer({ min: -32768, max: 32767 }),
  i32: fc.integer(),
  u32: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  i64: int8,
  f32: fc.float(),
  f64: fc.oneof(fc.double(), fc.constantFrom(Number.NaN, -0, 1.25)),
  date: fc.oneof(fc.integer(), fc.constantFrom(1 / 0, -1 / 0)),
  timestamp: fc.oneof(int8, fc.constantFrom(1 / 0, -1 / 0)),
  bytes: fc.oneof(fc.constantFrom('', 'a'), fc.string({ unit: 'grapheme' })),
}
const text = { encode: (value: string, out: ByteWriter) => void out.utf8(value), decode: () => '' }

interface Entry {
  readonly tail: Uint8Array
  readonly mark: number
  readonly row: readonly unknown[]
}

/** The first column is the time. */
function blockOf(kinds: readonly ColumnKind[], entries: readonly Entry[], damage = (_tuple: Uint8Array) => {}): Run {
  const layout = new RowLayout(
    0,
    kinds,
    kinds.map(() => text),
  )
  const builder = new BlockBuilder()
  for (const [i, { tail, mark, row }] of entries.entries()) {
    const [key, tuple] = [new ByteWriter(), new ByteWriter()]
    const time = (i - 9) * 1e9
    key.raw(Uint8Array.of(0, 0, 64, 0, 1))
    key.i64(time)
    key.buffer[5] ^= 0x80
    key.raw(tail)
    if (mark !== deletionBit) layout.write([time, ...row], tuple)
    if (i === 0) damage(tuple.buffer)
    builder.addApart(key.bytes, tuple.bytes, key.length | mark, 1.8e15 + (i % 3))
  }
  return blockEntries(builder.finish())
}

const blocks = fc
  .tuple(
    fc.array(fc.constantFrom(...(Object.keys(valuesOf) as ColumnKind[])), { maxLength: 10 }),
    fc.nat(16),
    fc.nat(1),
  )
  .chain(([kinds, minLength, spread]) => {
    const entry = fc.record({
      tail: fc.uint8Array({ minLength, maxLength: minLength + spread }),
      mark: fc.constantFrom(0, 0, 0, 0, 0, sameKeyBit, deletionBit),
      row: fc.tuple(...kinds.map((kind) => fc.option(valuesOf[kind]))),
    })
    return fc.tuple(
      fc.constant<ColumnKind[]>(['timestamp', ...kinds]),
      fc.array(entry, { minLength: 16, maxLength: 40 }),
    )
  })

test('a columnar block expands to the same bytes, whatever its values, NULLs, keys and versions', () => {
  fc.assert(
    fc.property(blocks, ([kinds, entries]) => {
      const rows = blockOf(kinds, entries)
      const columnar = Uint8Array.from(encodeColumnar(rows, [kinds])!)
      assert.notEqual(openOutline(columnar).columnar, undefined)
      assert.deepEqual(Buffer.from(openRows(columnar).bytes), Buffer.from(rows.bytes))
    }),
  )
})

test('a malformed tuple is kept exactly, or leaves the block in rows', () => {
  const kinds: ColumnKind[] = ['timestamp', 'i32', 'bytes', 'f64', 'bytes']
  const entries = Array.from({ length: 20 }, () => ({ tail: new Uint8Array(8), mark: 0, row: [null, 'ab', 1.5, 'c'] }))
  let refused = 0
  for (let bit = 0; bit < 8 * 34; bit++) {
    const rows = blockOf(kinds, entries, (tuple) => {
      tuple[bit >> 3] ^= 1 << (bit & 7)
    })
    const columnar = encodeColumnar(rows, [kinds])
    if (columnar === undefined) refused++
    else assert.deepEqual(Buffer.from(openRows(Uint8Array.from(columnar)).bytes), Buffer.from(rows.bytes), `bit ${bit}`)
  }
  assert.ok(refused > 0 && refused < 8 * 34)
})
