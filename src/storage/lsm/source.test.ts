import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END } from '../../base/index.ts'
import { WriteSetBuilder, WriteSetReader } from '../../encoding/index.ts'
import { batchCapacity, SlabBatch } from '../entry-batch.ts'
import { Memtable } from './memtable/memtable.ts'
import { MemtableFeed } from './memtable/memtable-feed.ts'
import { SkipCounter } from './skip-counter.ts'
import { Source } from './source.ts'

test('a scan seeks past the old versions of frequently updated keys', (t) => {
  const versions = 5_000
  /** Each key is written at the multiples of its period. Some are prefixes of the next. */
  const periods = { a: 1, aa: 4_000, ab: 700, b: 1, ba: 2, c: 450, d: 1 }
  const memtable = new Memtable(new SharedArrayBuffer(16 << 20))
  for (let timestamp = 1; timestamp <= versions; timestamp++) {
    const builder = new WriteSetBuilder()
    for (const [key, period] of Object.entries(periods))
      if (timestamp % period === 0) builder.put(Buffer.from(key), Buffer.from('v'))
    const writeSet = builder.finish(timestamp)
    const reader = new WriteSetReader(writeSet)
    memtable.apply(reader, writeSet.length, reader.count)
  }
  for (const at of [1, 9, 700, 3_999, 4_000, versions]) {
    const feed = new MemtableFeed(memtable)
    const next = t.mock.method(feed, 'next')
    const source = new Source(feed, 0, at, false, undefined, new SkipCounter(at))
    const out = new SlabBatch()
    source.seek(new DataView(new ArrayBuffer(8)), 0)
    assert.equal(source.drain(out, batchCapacity, undefined), END)
    const found = Array.from({ length: out.count }, (_, i) => [
      Buffer.from(memtable.bytes.slice(out.keyStart[i], out.keyEnd[i])).toString(),
      out.timestamps[i],
    ])
    const newest = Object.entries(periods).map(([key, period]) => [key, at - (at % period)])
    assert.deepEqual(
      found,
      newest.filter(([, timestamp]) => timestamp !== 0),
    )
    if (at === versions) assert.ok(next.mock.callCount() <= 14, `${next.mock.callCount()} leaves were read in turn`)
  }
})
