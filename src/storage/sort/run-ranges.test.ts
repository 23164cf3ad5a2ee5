import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../base/index.ts'
import { ByteWriter, WriteSetReader } from '../../encoding/index.ts'
import { writeSetOf } from '../lsm/sstable/table-segment.ts'
import { deletionTag, partsJob, repeatsJob } from './range-jobs.ts'
import { RunRanges } from './run-ranges.ts'
import { SortedRun } from './sorted-run.ts'

const keyOf = (n: number): Buffer => Buffer.from([0, 0, 0x40, 0, n >> 8, n])

function recordsOf(numbers: readonly number[], value: number | undefined): Uint8Array {
  const out = new ByteWriter()
  for (const n of numbers) {
    out.u16(6)
    out.u32(value === undefined ? 0 : 1)
    out.u32(value === undefined ? deletionTag : 0)
    out.raw(keyOf(n))
    if (value !== undefined) out.u8(value)
  }
  return out.copy()
}

test('ranges of any size yield each key once and in order, and the first run hides the others', async (t) => {
  setKnobs({ sortedRunBlockBytes: 100 })
  t.after(() => setKnobs())
  const all = Array.from({ length: 600 }, (_, n) => n)
  const runOf = (n: number): number => (n < 100 ? 0 : ((n * n) % 3) + (n > 500 ? 2 : 0))
  const runs = [0, 1, 2, 3].map((number) => {
    const run = new SortedRun()
    run.extend(
      recordsOf(
        all.filter((n) => runOf(n) === number),
        number,
      ),
    )
    return run
  })
  for (const [bytes, format] of [
    [1, undefined],
    [700, { codec: 'lz4', blockBytes: 256 }],
    [1e6, undefined],
  ] as const) {
    const ranges = new RunRanges(runs, async () => {})
    const found: [number, number][] = []
    for (let start = await ranges.firstKey(); start !== undefined; start = await ranges.firstKey()) {
      const end = ranges.endAfter(start, bytes)
      const deleted = all.filter(
        (n) => n % 7 === 0 && keyOf(n).compare(start) >= 0 && !(end && keyOf(n).compare(end) >= 0),
      )
      const range = await ranges.take(end, recordsOf(deleted, undefined))
      for (const { low, high, writes } of partsJob({ ...range, partBytes: 200, format }, () => {}).parts) {
        const from = found.length
        for (const set = new WriteSetReader(writeSetOf(writes)); set.next();)
          found.push([256 * set.bytes[set.keyEnd - 2] + set.bytes[set.keyEnd - 1], set.bytes[set.valueStart] ?? -1])
        assert.deepEqual([Buffer.from(low), Buffer.from(high)], [keyOf(found[from][0]), keyOf(found.at(-1)![0])])
      }
    }
    assert.deepEqual(
      found,
      all.map((n) => [n, n % 7 === 0 ? -1 : runOf(n)]),
    )
  }
})

test('a large range is copied in small steps', async () => {
  const run = new SortedRun()
  const numbers = Array.from({ length: 60_000 }, (_, n) => n)
  run.extend(recordsOf(numbers, 1))
  let pauses = 0
  const { records } = await new RunRanges([run], async () => pauses++).take(undefined)
  assert.deepEqual(Buffer.from(records), Buffer.from(recordsOf(numbers, 1)))
  assert.ok(records.length / pauses <= 128 * 1024, `${pauses} pauses in ${records.length} bytes`)
})

test('a range reuses the memory of an earlier one', async (t) => {
  setKnobs({ sortedRunBlockBytes: 100 })
  t.after(() => setKnobs())
  const run = new SortedRun()
  run.extend(recordsOf([...Array(6000).keys()], 1))
  const ranges = new RunRanges([run], async () => {})
  const buffers = new Set<ArrayBufferLike>()
  for (let start = await ranges.firstKey(); start !== undefined; start = await ranges.firstKey()) {
    const range = await ranges.take(ranges.endAfter(start, 1000))
    buffers.add(range.records.buffer)
    ranges.recycle(partsJob({ ...range, partBytes: 200, format: undefined }, () => {}).records)
  }
  assert.ok(buffers.size <= 2, `${buffers.size} buffers`)
})

test('a range without repeats is not sorted, and one with repeats reports the lowest', async () => {
  let pauses = 0
  const search = async (...lists: number[][]) => {
    const runs = lists.map((numbers, value) => {
      const [run, records] = [new SortedRun(), recordsOf(numbers, value)]
      // The tag: all six bytes of the key are unique, except in key 0.
      for (const [i, n] of numbers.entries()) records[17 * i + 9] = n === 0 ? 0 : 6
      run.extend(records)
      return run
    })
    const range = await new RunRanges(runs, async () => {}).take(undefined)
    const { first, last, isRepeated, count } = repeatsJob(range, () => void pauses++)
    return [first.prefix.at(-1), last.prefix.at(-1), last.value[0], isRepeated, count]
  }
  assert.deepEqual(await search([5, 9], [2, 7], [3, 11], [4]), [2, 11, 2, false, 7])
  assert.equal(pauses, 1)
  assert.deepEqual(await search([0, 0, 8], [0, 3]), [undefined, 8, 0, false, 5])
  assert.deepEqual(await search([1, 9, 20], [6, 20], [4, 6]), [1, 6, 2, true, 7])
})
