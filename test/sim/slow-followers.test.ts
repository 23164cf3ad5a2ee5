/** A follower whose acknowledgements take several ticks still supports the lease. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

test('the leaseholder reads without waiting while it replicates over slow links', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).script('create table written (n int); create table read (n int)')
  const leader = await cluster.leaderOf('read')
  const [writer, reader] = [cluster.connect(leader), cluster.connect(leader)]
  cluster.delay('40ms')
  await cluster.advance('2s')
  const end = cluster.now + 10_000
  const writing = (async () => {
    while (cluster.now < end) await writer.query('insert into written values (1)')
  })()
  let longest = 0
  while (cluster.now < end) {
    const began = cluster.now
    await reader.query('table read')
    longest = Math.max(longest, cluster.now - began)
    await cluster.advance('7ms')
  }
  await writing
  assert.ok(longest < 1, `a read took ${longest} ms`)
})
