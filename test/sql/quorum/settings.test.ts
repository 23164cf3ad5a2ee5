/** The node settings of quorum tables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkConfig } from '../../../src/node/index.ts'
import { simCluster } from '../../../src/testing/index.ts'

const table = (replicas: number): string =>
  `create table q (id int primary key, v text) with (replication = quorum, replicas = ${replicas})`

test("capacity sets a node's share of the ring", async () => {
  await using cluster = await simCluster({ capacities: [1, 2, 1] })
  const db = cluster.connect(1)
  await db.query(table(1))
  await cluster.advance('10s')
  const ring = await db.sql`select capacity, round(ranges / 256.0)::int as quarters from lattice_ring order by node`
  assert.deepEqual(
    ring,
    [1, 2, 1].map((share) => ({ capacity: share, quarters: share })),
  )
})

test('a full hint store warns and drops hints, and the replicas still converge', async () => {
  await using cluster = await simCluster({ hintBytes: 2_000 })
  const db = cluster.connect(1)
  await db.query(table(3))
  await cluster.advance('2s')
  await cluster.crash(3)
  await cluster.advance('5s')
  for (let id = 0; id < 50; id++) await db.query(`insert into q values ($1, repeat('x', 200))`, [id])
  const [{ hints, bytes }] = await db.sql`select hints, bytes from lattice_hints where node = 3`
  assert.ok(hints > 0 && hints < 10 && bytes <= 2_000, `${hints} hints of ${bytes} bytes`)
  const warnings = cluster.log.filter(({ event }) => event === 'hint-store-full')
  assert.deepEqual(
    warnings.map(({ node, level }) => [node, level]),
    [[1, 'warn']],
  )
  await cluster.restart(3)
  await cluster.advance('20s')
  for (const node of [1, 2]) await cluster.crash(node)
  await cluster.advance('5s')
  assert.equal((await cluster.connect(3).query('table q', [], { consistency: 'one' })).rowCount, 50)
})

test('streamBytesPerSecond slows the move to a new node', async () => {
  const moveMs = async (streamBytesPerSecond: number | undefined): Promise<number> => {
    await using cluster = await simCluster({ nodes: 1, streamBytesPerSecond })
    const db = cluster.connect(1)
    await db.script(table(2))
    await db.query(`insert into q select g, repeat('x', 1000) from generate_series(1, 200) g`)
    const began = cluster.now
    await cluster.add()
    await cluster.until(async () => (await db.sql`select from lattice_ring where ranges = 1024`).length === 2, '60s')
    return cluster.now - began
  }
  assert.ok((await moveMs(undefined)) < 10_000)
  assert.ok((await moveMs(10_000)) > 15_000)
})

test('the settings take units and reject bad values', async () => {
  const { capacity, hintBytes, streamBytesPerSecond } = checkConfig({ data: 'd', hintBytes: '1KiB' }, 'the test')
  assert.deepEqual([capacity, hintBytes, streamBytesPerSecond], [1, 1024, 64 << 20])
  for (const bad of [
    { capacity: 0 },
    { capacity: Number.NaN },
    { hintBytes: 'much' },
    { streamBytesPerSecond: '0MiB' },
  ])
    assert.throws(() => checkConfig({ data: 'd', ...bad }, 'the test'), { detail: new RegExp(`^${Object.keys(bad)}:`) })
  for (const bad of [{ capacities: [0] }, { hintBytes: -1 }, { streamBytesPerSecond: Number.NaN }])
    await assert.rejects(simCluster(bad), { code: 'invalid_parameter_value' })
})
