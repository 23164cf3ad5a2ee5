/** Writes the fixture of time series: `node test/formats/time-series-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/time-series-fixture.ts NAME')
const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 1, seed: 1, onWorld })
for (const statement of [
  `create table plain as select timestamptz '2001-01-01Z' + i * interval '10 minutes' as ts, 'h' || i % 3 as host, i * i as square,
    (i * 7919 % 101 / 100.0)::float8 as short, sqrt(i) as long, nullif(i % 7, 0) as sparse, (case i when 300 then 'NaN' else '1' end)::float4 as odd
    from generate_series(0, 499) i`,
  "create table numbered with (time_column = 'ts') as table plain",
  "create table keyed (like plain, primary key (host, ts)) with (time_column = 'ts')",
  "insert into keyed select ts, host || repeat('x', square % 4), square, short, long, sparse, odd from plain",
  'delete from keyed where square = 4',
  "create materialized view daily with (continuous, refresh_interval = '1 hour') as select time_bucket('1 day', ts), count(*) from numbered group by 1",
  'checkpoint',
  'select pg_sleep(3)',
  "select lattice_drop_chunks('numbered', '2001-01-02Z')",
  "insert into numbered (ts) values ('2001-01-02 00:01Z')",
])
  await cluster.connect(1).query(statement)
await cluster.crash(1)
saveFixture(name, 'time-series', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
