/** Writes a shared log with an attached and a detached partition: `node test/formats/shared-log-fixture.ts next`. */
import { setKnobs } from '../../src/base/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'

setKnobs({ sharedLogCommits: 1 })
const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 3, seed: 1, onWorld })
const db = cluster.connect(3)
await db.script('create table t (k int primary key, v int); insert into t select i, 0 from generate_series(1, 20) i')
for (const key of [10, 12]) await cluster.splitAt('t', key)
for (const at of [0, 1, 2]) await cluster.transferPartition(at, 1)
await cluster.advance('2s')
for (const v of [9, 1]) {
  await db.query('update t set v = $1 where k in (1, 11, 12)', [v])
  await cluster.advance('300ms')
}
for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
await db.query('update t set v = 2 where k in (2, 12)')
const { host } = cluster.opened(1).opened.store
host.sharedLogs.separate([...host.replicas.values()].find(({ partition }) => partition.end === undefined)!)
await cluster.advance('20ms')
for (const node of cluster.nodes) await cluster.crash(node)
saveFixture(process.argv[2], 'shared-log', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
