/** Writes joint commits, of which one is settled, in an SSTable and in the log: `node test/formats/installed-fixture.ts next`. */
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'

const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 3, seed: 1, onWorld })
const db = cluster.connect(3)
await db.script('create table t (k int primary key, v int); insert into t select i, 0 from generate_series(1, 20) i')
await cluster.splitAt('t', 10)
for (const at of [0, 1]) await cluster.transferPartition(at, 1)
await cluster.advance('2s')
await db.query('update t set v = 9 where k in (1, 11)')
await cluster.advance('300ms')
cluster.opened(1).opened.store.leaseholder.settlement.add = () => {}
await db.query('update t set v = 7 where k in (1, 11)')
await db.query('update t set v = 1 where k in (1, 11)')
await cluster.advance('20ms')
for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
await db.query('update t set v = 2 where k in (2, 12)')
for (const node of cluster.nodes) await cluster.crash(node)
saveFixture(process.argv[2], 'installed', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
