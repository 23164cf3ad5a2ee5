/** Index builds, rewrites, validations and refreshes at a gateway take round trips for partitions, and not for rows. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { countTrips } from './count-trips.ts'
import { gateway, splitAround } from './placement.ts'

const statements = [
  'create index on t (v)',
  'create unique index on t (id, v)',
  'create index on t using gin (tags)',
  'alter table t add check (v >= 0)',
  'alter table t alter v set not null',
  'alter table t add foreign key (v) references t',
  'alter table t alter v type bigint',
  'create table copy as select * from t',
  'refresh materialized view totals',
  'refresh materialized view concurrently totals',
]

async function tripsFor(rows: number): Promise<number[]> {
  await using cluster = await simCluster({
    nodes: 3,
    seed: 1,
    callTimeout: '10m',
    localities: Array(3).fill('region=one'),
  })
  const db = cluster.connect(gateway)
  for (const name of ['auto_split', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
  await db.script(`create table t (id int primary key, v int, tags int[]);
    insert into t select g, g, array[g % 7] from generate_series(1, ${rows}) g;
    create materialized view totals as select id, tags from t; create unique index on totals (id); analyze`)
  await splitAround(cluster, [['t', rows / 2]])
  const trips: number[] = []
  for (const sql of statements) {
    await using tx = await db.begin()
    await cluster.advance('200ms')
    trips.push(await countTrips(cluster, () => tx.query(sql)))
  }
  return trips
}

test('four times the rows take at most one more round trip', async (t) => {
  setKnobs({ remotePageEntries: 200 })
  t.after(() => setKnobs())
  const [few, many] = [await tripsFor(4000), await tripsFor(16_000)]
  assert.deepEqual(
    statements.flatMap((sql, i) => (many[i] > few[i] + 1 ? `${sql}: ${few[i]}, then ${many[i]}` : [])),
    [],
  )
})

test('an index build at a follower sees rows that are newer than its snapshot', async (t) => {
  setKnobs({ remotePageEntries: 50 })
  t.after(() => setKnobs())
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const [db, other] = [cluster.connect(gateway), cluster.connect(1)]
  await db.script(
    'create table t (id int primary key, v int); insert into t select g, g from generate_series(1, 500) g',
  )
  await using tx = await db.begin({ isolation: 'repeatable read' })
  await tx.query('select 1')
  await other.query('insert into t values (501, 1)')
  await assert.rejects(tx.query('create unique index on t (v)'), { sqlstate: '23505' })
})
