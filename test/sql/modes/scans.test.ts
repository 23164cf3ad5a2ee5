/** Whole scans of quorum and local tables return what a consensus table does, without decoding whole records. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { RowCodec } from '../../../src/modes/quorum/row-codec.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { Prefetcher } from '../../../src/transaction/prefetcher.ts'

const options = {
  consensus: '',
  quorum: "with (replication = 'quorum')",
  local: `with (replication = 'local', "merge.n" = 'lww')`,
}

test('the columns of each mode', async (t) => {
  await using db = await open(':memory:')
  for (const [table, option] of Object.entries(options))
    await db.script(`create table ${table}_t (id int primary key, doc jsonb, "a""},{" text, nn int8, n int, f float8) ${option};
      insert into ${table}_t select g, jsonb_build_object('n', array['}', '"', '\\']), nullif(repeat('\\"ä},', g % 3), ''),
        -g * 4000000000000007, g % 7 - 3, g / 8.0 from generate_series(1, 2100) g;
      update ${table}_t set nn = null, n = 99 where id % 700 = 0; delete from ${table}_t where id % 600 = 0`)
  const rows = async (sql: string, table: string) => (await db.query(sql.replace('#', `${table}_t`))).rows
  for (const sql of [
    'select * from # order by id',
    'select n, count(nn), sum(f) from # where id % 2 = 0 group by n order by n',
  ])
    for (const table of ['quorum', 'local'])
      assert.deepEqual(await rows(sql, table), await rows(sql, 'consensus'), table)
  const [decoded, parsed] = [t.mock.method(RowCodec.prototype, 'decode').mock, t.mock.method(JSON, 'parse').mock]
  for (const table of ['quorum', 'local']) await rows('select sum(n) from #', table)
  assert.ok(decoded.callCount() + parsed.callCount() < 20, `${decoded.callCount()} and ${parsed.callCount()} records`)
})

test('a lateral join behind a read barrier makes no dry runs', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).script(`create table t (id int primary key); insert into t select generate_series(1, 3000)`)
  for (const node of [1, 2, 3]) await cluster.connect(node).query('analyze t')
  const started = t.mock.method(Prefetcher.prototype, 'start').mock
  const sql = 'select count(b.id)::int n from t a, lateral (select id from t where id > a.id order by id limit 1) b'
  for (const node of [1, 2, 3]) assert.deepEqual((await cluster.connect(node).query(sql)).rows, [{ n: 2999 }])
  assert.equal(started.callCount(), 0)
})
