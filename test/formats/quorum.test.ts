/** Stored quorum tables open whole: records, counters, tombstones, indexes, hints and the catalog copy. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimCluster } from '../../src/testing/sim-cluster.ts'
import { type Files, fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

const before = { rows: '11 12 13 14 15 21 22 23 24 25', indexed: '11 21', hits: 16 }
const after = { rows: '11 15 21 22 23 24 25', indexed: '11 21 25', hits: 116 }

/** Starts one node without the others, and reads its replica. */
async function readAlone(cluster: SimCluster, node: number): Promise<unknown> {
  for (const alive of cluster.alive) await cluster.crash(alive)
  await cluster.restart(node)
  await cluster.advance('2s')
  const db = cluster.connect(node)
  await db.query(`set lattice.consistency = 'one'`)
  const keys = `select string_agg(sensor::text || at, ' ' order by sensor, at) from reading`
  const indexed = `${keys} where v = 'v1'`
  assert.match(JSON.stringify((await db.query(`explain ${indexed}`)).rows), /Quorum Index Scan/)
  return (await db.query(`select (${keys}) as rows, (${indexed}) as indexed, n as hits from hit`)).rows[0]
}

for (const name of fixtureNames('quorum'))
  test(`${name}: quorum tables`, async () => {
    const disks = loadFixture<Record<string, Files>>(name, 'quorum')
    await using cluster = new SimCluster({
      onWorld: (world) => {
        world.nowMicros = 3_600_000_000
        const create = world.disk.bind(world)
        world.disk = (host) => {
          const disk = create(host)
          writeSimDisk(disk, disks[disk.name])
          return disk
        }
      },
    })
    assert.deepEqual(await readAlone(cluster, 3), before)
    assert.deepEqual(await readAlone(cluster, 1), after)
    const db = cluster.connect(1)
    if (name !== 'f3f60ba8')
      assert.deepEqual(
        (await db.query('table visit union all select id, v from note', [], { consistency: 'one' })).rows,
        [
          { id: 1, v: 'seeded' },
          { id: 1, v: 'guarded' },
        ],
      )
    const backlog = () => db.sql`select node, hints from lattice_hints`
    assert.deepEqual(await backlog(), [{ node: 3, hints: 3 }])
    await Promise.all([2, 3].map((node) => cluster.restart(node)))
    await cluster.until(async () => (await backlog()).length === 0)
    await db.query(`update hit set n = n + 1 where page = '/'`, [], { consistency: 'all' })
    assert.deepEqual(await readAlone(cluster, 3), { ...after, hits: 117 })
  })
