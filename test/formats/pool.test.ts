/** Merges, identifier reserves, placement parameters, system settings and fences open whole, an hour after a power cut. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimCluster } from '../../src/testing/sim-cluster.ts'
import { type Files, fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('pool'))
  test(`${name}: the pool`, async () => {
    const disks = loadFixture<Record<string, Files>>(name, 'pool')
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
    await assert.rejects(cluster.restart(3), /replaced its cluster b+ with cluster c+/)
    await Promise.all([1, 2].map((node) => cluster.restart(node)))
    const db = cluster.connect(2)
    await db.query('insert into t select generate_series(31, 40)')
    assert.deepEqual(await db.sql`select count(distinct made)::int, sum(id)::int from t`, [{ count: 40, sum: 820 }])
    assert.equal((await cluster.partitionsOf('t')).length, 2)
    assert.deepEqual(
      await db.sql`select current_setting('statement_timeout') as timeout, reloptions from pg_class where relname = 't'`,
      [{ timeout: '45s', reloptions: ['replicas=3'] }],
    )
    await cluster.advance('3s')
    const { identifiers, supply, membership } = cluster.opened(1).opened
    assert.deepEqual([identifiers.deposit, identifiers.size <= 50_000, supply.reserve > 4e9], [undefined, true, true])
    assert.match(JSON.stringify(membership.info('replaced clusters')), /a{32}/)
  })
