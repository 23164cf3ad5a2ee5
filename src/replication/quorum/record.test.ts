import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimRandom } from '../../testing/index.ts'
import {
  assignment,
  deletion,
  guarded,
  increment,
  insertion,
  renewal,
  replacement,
  seed as seedOf,
  stamped,
  update,
} from './mutation.ts'
import {
  cellOf,
  cellPart,
  counterBytes,
  counterValue,
  decodeRecord,
  encodeRecord,
  mergeEncoded,
  newestAt,
  newestOf,
  noBytes,
  noRecord,
  type RowRecord,
  shardPart,
} from './record.ts'
import { isLiveAt, replayed } from './replay.ts'
import { aboveFloor, purge } from './tombstones.ts'

const seed = process.env.RECORD_SEED ?? '1'
const value = (n: number) => Uint8Array.of(1, n)
const shard = (timestamp: number, writer: number, version: number, total: number): RowRecord => ({
  ...noRecord,
  parts: [
    {
      kind: shardPart,
      column: 3,
      timestamp,
      writer,
      until: timestamp + 2,
      version,
      value: counterBytes(BigInt(total)),
    },
  ],
})

/** Returns writes with distinct stamps, many of which share a timestamp. */
function randomWrites(random: SimRandom): Uint8Array[] {
  return Array.from({ length: 1 + random.below(8) }, (_, writer) => {
    const timestamp = 1 + random.below(5)
    const cell = { kind: cellPart, column: random.below(2), timestamp, writer, until: timestamp, version: 0 }
    return random.pick<RowRecord[]>([
      [{ ...noRecord, timestamp, writer, cells: value(writer), expires: random.pick([0, 9]) }],
      [{ ...noRecord, timestamp, writer }],
      [{ ...noRecord, parts: [{ ...cell, value: value(writer) }] }],
      [shard(timestamp, writer, 1, 1), shard(timestamp, writer, 2, 5)],
    ])
  })
    .flat()
    .map(encodeRecord)
}

/** Merges the writes, some of them twice, in a random order and grouping. */
function mergeRandomly(random: SimRandom, writes: Uint8Array[], merge: typeof mergeEncoded): Uint8Array {
  const rest = [...writes, ...writes.filter(() => random.chance(0.3))]
  const take = () => rest.splice(random.below(rest.length), 1)[0]
  while (rest.length > 1) rest.push(merge(take(), take()))
  return rest[0]
}

/** Merges writes with the timestamps 1, 2, …, and purges now and then. */
function purgingReplica(random: SimRandom, writes: readonly Uint8Array[]): Uint8Array {
  return writes.reduce((stored, write, i) => {
    const merged = mergeEncoded(stored, write)
    return random.chance(0.3) ? encodeRecord(purge(decodeRecord(merged), random.below(i + 2))) : merged
  }, noBytes)
}

function checkConvergence(merge: typeof mergeEncoded): void {
  const random = new SimRandom(seed)
  for (let round = 0; round < 3000; round++) {
    const writes = randomWrites(random)
    const merged = mergeRandomly(random, writes, merge)
    assert.deepEqual(merged, mergeRandomly(random, writes, merge))
    const view = new DataView(merged.buffer, merged.byteOffset)
    assert.equal(newestAt(merged, view, 0, merged.length), newestOf(decodeRecord(merged)))
  }
}

test(`records merge to the same bytes in any order (RECORD_SEED=${seed})`, () => checkConvergence(mergeEncoded))

test('a planted merge that ignores the writer is noticed', () => {
  const timestampOf = (bytes: Uint8Array) => decodeRecord(bytes).timestamp
  const planted: typeof mergeEncoded = (a, b) =>
    timestampOf(a) > 0 && timestampOf(a) === timestampOf(b) ? a : mergeEncoded(a, b)
  assert.throws(() => checkConvergence(planted), assert.AssertionError)
})

test('an update does not revive a deleted row, and the floor rejects writes older than a purged tombstone', () => {
  const inserted = { ...noRecord, timestamp: 1, writer: 1, cells: value(1) }
  const cell = { kind: cellPart, column: 1, timestamp: 3, writer: 1, until: 3, version: 0, value: value(2) }
  const writes = [inserted, { ...noRecord, timestamp: 2, writer: 1 }, { ...noRecord, parts: [cell] }]
  const merged = decodeRecord(writes.map(encodeRecord).reduce(mergeEncoded))
  assert.equal(merged.cells, undefined)
  assert.deepEqual(encodeRecord(purge(merged, 1)), encodeRecord(merged))
  assert.deepEqual(encodeRecord(purge(merged, 3)), noBytes)
  assert.deepEqual(encodeRecord(aboveFloor(inserted, 3)), noBytes)
})

test('replicas that have folded different shards of a counter merge to the exact total', () => {
  const writes = [
    { ...noRecord, timestamp: 1, cells: noBytes },
    shard(2, 1, 1, 5),
    shard(3, 2, 1, 7),
    shard(9, 1, 1, 11),
  ]
  const whole = decodeRecord(writes.map(encodeRecord).reduce(mergeEncoded))
  const stages = [0, 4, 5, 11].map((floor) => encodeRecord(purge(whole, floor)))
  for (const a of stages) {
    for (const b of stages) {
      const { parts } = decodeRecord(mergeEncoded(a, b))
      assert.equal(
        parts.reduce((sum, part) => sum + counterValue(part), 0n),
        23n,
      )
    }
  }
})

test(`upserts and renewals have their serial result, whatever each replica has purged (RECORD_SEED=${seed})`, () => {
  const random = new SimRandom(seed)
  for (let round = 0; round < 3000; round++) {
    let row: { v: number; n: number; expires: number } | undefined
    const end = random.between(2, 10)
    const writes: Uint8Array[] = []
    for (let timestamp = 1; ; timestamp++) {
      if (row?.expires && row.expires <= timestamp) row = undefined
      if (timestamp === end) break
      const [kind, ttl] = [random.pick(['insert', 'delete', 'upsert', 'upsert', 'renew'] as const), random.below(4)]
      const [cells, expires] = [Uint8Array.of(1, 2, timestamp), ttl && timestamp + ttl]
      const mutation = {
        insert: insertion(noBytes, cells, ttl),
        delete: deletion(noBytes),
        upsert: update(noBytes, [
          seedOf(cells, ttl),
          assignment(1, Uint8Array.of(100 + timestamp)),
          increment(2, 1n, 0, 0),
        ]),
        renew: update(noBytes, [renewal(ttl)]),
      }[kind]
      writes.push(encodeRecord(stamped(mutation, { timestamp, writer: 1 })))
      if (kind === 'delete') row = undefined
      else if (kind === 'renew') row &&= { ...row, expires }
      else
        row = kind === 'upsert' && row ? { ...row, v: 100 + timestamp, n: row.n + 1 } : { v: timestamp, n: 0, expires }
    }
    const [a, b] = [purgingReplica(random, writes), purgingReplica(random, writes)]
    for (const bytes of [a, mergeEncoded(a, b), mergeRandomly(random, writes, mergeEncoded)]) {
      const read = replayed(decodeRecord(bytes))
      const n = read.parts.reduce((sum, part) => sum + (part.column === 2 ? Number(counterValue(part)) : 0), 0)
      assert.deepEqual(isLiveAt(read, end) ? { v: cellOf(read, 1)![0], n, expires: read.expires } : undefined, row)
    }
    assert.deepEqual(encodeRecord(purge(decodeRecord(a), end)), encodeRecord(purge(decodeRecord(b), end)))
  }
})

test(`guarded writes reach only their owner's row, whatever each replica has purged (RECORD_SEED=${seed})`, () => {
  const random = new SimRandom(seed)
  for (let round = 0; round < 1500; round++) {
    let row: { owner: number; v: number; n: number } | undefined
    const writes = Array.from({ length: random.between(1, 10) }, (_, i) => {
      const [kind, owner, v] = [
        random.pick(['insert', 'delete', 'replace', 'update', 'upsert'] as const),
        random.below(2),
        i + 1,
      ]
      const cells = Uint8Array.of(3, 2, owner, 1, 2, v)
      const changes = [assignment(1, Uint8Array.of(v)), increment(2, 1n, 0, 0)]
      const mutation = {
        insert: insertion(noBytes, cells, 0),
        delete: deletion(noBytes),
        replace: replacement(noBytes, cells, 0),
        update: update(noBytes, changes),
        upsert: update(noBytes, [seedOf(cells, 0), ...changes]),
      }[kind]
      if (kind === 'insert' || (row?.owner === owner && (kind === 'delete' || kind === 'replace'))) row = undefined
      if (row?.owner === owner) row = { owner, v, n: row.n + 1 }
      else if (kind !== 'delete' && kind !== 'update') row ??= { owner, v, n: 0 }
      return encodeRecord(
        stamped(kind === 'insert' ? mutation : guarded(mutation, cells.subarray(0, 3), 0), { timestamp: v, writer: 1 }),
      )
    })
    const [a, b] = [purgingReplica(random, writes), purgingReplica(random, writes)]
    for (const bytes of [a, mergeEncoded(a, b), mergeRandomly(random, writes, mergeEncoded)]) {
      const read = replayed(decodeRecord(bytes))
      const n = read.parts.reduce((sum, part) => sum + (part.column === 2 ? Number(counterValue(part)) : 0), 0)
      assert.deepEqual(read.cells && { owner: cellOf(read, 3)![0], v: cellOf(read, 1)![0], n }, row)
    }
    assert.deepEqual(encodeRecord(purge(decodeRecord(a), 99)), encodeRecord(purge(decodeRecord(b), 99)))
  }
})
