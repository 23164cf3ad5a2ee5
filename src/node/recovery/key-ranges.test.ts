/** The choice among survivors that disagree about splits. Keys are the first keys of storage ids. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chooseRanges } from './key-ranges.ts'
import type { Survivor } from './survivor.ts'

type Replica = [id: number, start: number, end: number | undefined, generation: number, term: number, applied: number]

const key = (storage: number): Uint8Array => Uint8Array.of(0, 0, 0, storage)

/** Returns each range as "start: survivor/partition". */
function choose(survivors: Record<string, Replica[]>, attached: readonly string[] = []): string[] {
  const all = Object.entries(survivors).map(([directory, held]) => {
    const replicas = held.map(([id, start, end, generation, term, applied]) => ({
      partition: { id, start: key(start), end: end && key(end), generation },
      window: { term: () => term },
      applied,
      state: { attachment: id === 2 && attached.includes(directory) ? { carrier: 1, index: 10 } : undefined },
    }))
    return { directory, replicas } as unknown as Survivor
  })
  return chooseRanges(all).map(
    ({ start, source }) =>
      `${start[3]}: ${source ? `${source.survivor.directory}/${source.replica.partition.id}` : 'lost'}`,
  )
}

const right: Replica = [2, 5, undefined, 2, 5, 10]

test('the survivor that applied a split wins', () => {
  assert.deepEqual(choose({ a: [[1, 1, undefined, 1, 6, 20]], b: [[1, 1, 5, 2, 6, 21], right] }), ['1: b/1', '5: b/2'])
})

test('a parent from before a split supplies only the part that has no newer replica', () => {
  assert.deepEqual(choose({ a: [[1, 1, undefined, 1, 6, 20]], b: [right] }), ['1: a/1', '5: b/2'])
})

test('a split in an uncommitted tail yields to a later term', () => {
  assert.deepEqual(choose({ a: [[1, 1, undefined, 1, 7, 21]], b: [[1, 1, 5, 2, 6, 25], right] }), ['1: a/1'])
})

test('ranges without a replica are reported', () => {
  assert.deepEqual(
    choose({
      a: [
        [1, 1, 3, 3, 6, 20],
        [3, 5, 8, 3, 6, 20],
      ],
    }),
    ['1: a/1', '3: lost', '5: a/3', '8: lost'],
  )
})

test('an attached partition comes from the survivor of its carrier', () => {
  const a: Replica[] = [[1, 1, 5, 2, 6, 30], right]
  const b: Replica[] = [
    [1, 1, 5, 2, 6, 21],
    [2, 5, undefined, 2, 7, 11],
  ]
  assert.deepEqual(choose({ a, b }, ['a', 'b']), ['1: a/1', '5: a/2'])
  assert.deepEqual(choose({ a, b }, ['a']), ['1: a/1', '5: b/2'])
})
