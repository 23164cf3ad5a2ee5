/** Writes the fixture of quorum tables alone: `node test/formats/quorum-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { simCluster } from '../../src/testing/index.ts'
import type { SimDisk } from '../../src/testing/sim-disk.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/quorum-fixture.ts NAME')
const disks: SimDisk[] = []
await using cluster = await simCluster({
  seed: 1,
  onWorld: (world) => {
    const create = world.disk.bind(world)
    world.disk = (host) => disks[disks.push(create(host)) - 1]
  },
})
const db = cluster.connect(1)
for (const statement of [
  `create table reading (sensor int, at int, v text, primary key (sensor, at))
    with (replication = quorum, clustering_order = 'at desc')`,
  'create index on reading (v)',
  `create table hit (page text primary key, n bigint) with (replication = quorum, "merge.n" = 'counter')`,
  `insert into reading select s, a, 'v' || a from generate_series(1, 2) s, generate_series(1, 5) a`,
  `insert into hit values ('/', 10)`,
  'create table visit (id int primary key, v text) with (replication = quorum, replicas = 1)',
  'alter table visit set (replicas = 3)',
  `insert into visit values (1, 'seeded'), (2, 'seeded') on conflict (id) do update set v = 'raced'`,
  `set lattice.ttl = '1 minute'`,
  `update visit set v = 'expiring' where id = 2`,
  'reset lattice.ttl',
  'create role ann',
  'create table note (id int primary key, who text, v text) with (replication = quorum)',
  'grant all on note to ann',
  'alter table note enable row level security',
  'create policy own on note using (who = current_user)',
  'set role ann',
  `insert into note values (1, 'ann'), (2, 'ann')`,
  `update note set v = 'guarded'`,
  'delete from note where id = 2',
  'reset role',
])
  await db.query(statement)
for (const node of cluster.nodes) await cluster.connect(node).query(`update hit set n = n + ${node} where page = '/'`)
await cluster.advance('5s')
for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
// Node 3 misses the rest, which is in the logs and hints of the others.
await cluster.crash(3)
await cluster.advance('5s')
for (const statement of [
  'delete from reading where sensor = 1 and at between 2 and 4',
  `update reading set v = 'v1' where sensor = 2 and at = 5`,
  `update hit set n = n + 100 where page = '/'`,
])
  await db.query(statement)
await cluster.advance('1s')
for (const node of cluster.alive) await cluster.crash(node)
saveFixture(name, 'quorum', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
