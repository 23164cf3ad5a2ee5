/**
 * Whatever bytes a client sends as a binary value are refused with a proper error, or are a value like any other: it can be
 * stored, read, shown, dumped and restored, and be a key. SEED and ROUNDS choose other and more mutations.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { SimRandom } from '../../testing/index.ts'
import { builtinType, builtinTypeNamed, builtinTypes, compositeType, enumType } from './registry.ts'
import { plainContext, type Type, type TypeContext } from './type.ts'

const seed = Number(process.env.SEED ?? 1)
const rounds = Number(process.env.ROUNDS ?? 60)
const context = plainContext({
  transactionMicros: 1,
  names: { lookup: (_kind, text) => Number(text) || 1, display: (_kind, oid) => String(oid) },
  types: { type: builtinType },
} as TypeContext)

const types = [
  ...builtinTypes.values(),
  enumType({ oid: 20000, name: 'mood', array: 20001 }, [{ oid: 1, order: 1, label: 't' }]),
  compositeType({ oid: 20002, name: 'pair', array: 20003, relation: 20004 }, () => [
    { name: 'a', type: builtinType(23), typmod: -1 },
    { name: 'b', type: builtinType(25), typmod: -1 },
  ]),
]

/** Each type begins with those that it can read. */
const texts =
  String.raw`t;101;1 2;-12345.678;é;\x00ff;(1,2);[1,5];{[1,3),[5,7)};0/1F;1 year 2 days 03:00;2020-02-03 04:05:06+02
[2020-01-01,2021-01-01);{[2020-01-01,2021-01-01),[2022-01-01,)};10.1.0.0/16;1::/64;08:00:2b:01:02:03;a=>b,c=>NULL;3:9:4,7
a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11;{"a": [1.5, "x", null]};$.a[*] ? (@ > 1);a:1,2B b c:3;a:*B & !(b <2> c)`.split(
    /[;\n]/,
  )
const arrays = texts.map((text) => `{{${JSON.stringify(text)}},{NULL}}`)

function written(write: (out: ByteWriter) => void): Buffer {
  const out = new ByteWriter(16)
  write(out)
  return out.bytes
}

function unlessRefused<T>(read: () => T): T[] {
  try {
    return [read()]
  } catch (error) {
    if (error instanceof DbError && !error.sqlstate.startsWith('XX')) return []
    throw error
  }
}

function mutated(sound: Buffer, random: SimRandom): Buffer {
  const bytes = [...sound]
  for (let n = random.below(2); n >= 0; n--) {
    const put = random.pick([[], [0], [1], [0x7f], [0x80], [0xff], [random.below(256)], [0x7f, 0xff, 0xff, 0xff]])
    bytes.splice(random.below(bytes.length + 1), random.chance(0.8) ? put.length : random.pick([0, 1, 99]), ...put)
  }
  return Buffer.from(bytes)
}

function check(type: Type, bytes: Buffer): void {
  for (const value of unlessRefused(() => type.decode(bytes, 0, bytes.length, context))) {
    const shown = type.format(value, context)
    assert.ok(shown.isWellFormed() && !shown.includes('\0'), 'it is shown as text')
    const stored = written((out) => type.encode(value, out))
    assert.equal(type.format(type.decode(stored, 0, stored.length), context), shown)
    assert.equal(type.format(type.parse(shown, -1, context), context), shown)
    if (!type.ordered) continue
    const key = written((out) => type.encodeKey(value, out))
    assert.equal(type.skipKey(key, 0), key.length)
  }
}

test(`mutated binary values of all types (SEED=${seed})`, () => {
  const random = new SimRandom(seed)
  const failures: string[] = []
  for (const type of types) {
    const sound = (type.name.startsWith('_') ? arrays : texts).flatMap((text) =>
      unlessRefused(() => written((out) => type.encode(type.parse(text, -1, context), out))),
    )
    for (let round = sound.length === 0 ? 3 : rounds; round > 0; round--) {
      const bytes = mutated(sound.length === 0 ? Buffer.alloc(12) : random.pick(sound), random)
      try {
        check(type, bytes)
      } catch (error) {
        failures.push(`${type.name} ${bytes.toString('hex')}: ${String(error).replace(/\s+/g, ' ').slice(0, 200)}`)
        break
      }
    }
  }
  assert.equal(failures.length, 0, failures.join('\n'))
})

test('a tsquery that is too deep to be shown is not taken', () => {
  const type = builtinType(builtinTypeNamed('tsquery')!)
  for (const depth of [3000, 8000, 30_000]) {
    const bytes = Buffer.from(`00000000${'0202'.repeat(depth)}${'0100006100'.repeat(depth + 1)}`, 'hex')
    bytes.writeUInt32BE(2 * depth + 1)
    check(type, bytes)
    const parsed = type.parse(`${'a&'.repeat(depth)}a`, -1, context)
    for (const stored of unlessRefused(() => written((out) => type.encode(parsed, out))))
      type.format(type.decode(stored, 0, stored.length), context)
  }
})
