/** Writes SSTables that were joined from segments, and a log with more: `node test/formats/segments-fixture.ts next`. */
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'

const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 1, seed: 1, onWorld })
const rows = "select g, timestamptz '2001-01-01Z' + g * interval '1 sec', repeat('x', 400) from generate_series"
for (const statement of [
  'create table plain (id int primary key, ts timestamptz, body text)',
  "create table series (id int, ts timestamptz, body text) with (time_column = 'ts')",
  `insert into plain ${rows}(1, 4000) g`,
  `insert into series ${rows}(1, 4000) g`,
  'checkpoint',
  `insert into plain ${rows}(4001, 8000) g`,
])
  await cluster.connect(1).query(statement)
await cluster.crash(1)
saveFixture(process.argv[2], 'segments', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
