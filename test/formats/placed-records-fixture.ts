/** Writes a cluster with a commit record and a fence beside the rows: `node test/formats/placed-records-fixture.ts next`. */
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'

const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 3, seed: 1, onWorld })
const [db, plain] = [cluster.connect(), cluster.connect(1)]
await plain.query('create table token (k int primary key, committed text, refused text)')
await cluster.splitAt('token', 1)
await db.query("insert into token values (1, current_setting('lattice.commit_token')) returning 7, null")
const [{ next }] = await db.sql`select current_setting('lattice.commit_token') as next`
await plain.sql`select lattice_commit_outcome(${next})`
await plain.sql`update token set refused = ${next}`
await cluster.advance('1s')
for (const node of cluster.nodes) await cluster.crash(node)
saveFixture(process.argv[2], 'placed-records', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
