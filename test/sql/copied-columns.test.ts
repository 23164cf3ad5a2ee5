/** An update copies the bytes of the columns that it does not read, and computes only the index entries that it needs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TermWriter } from '../../src/sql/execute/modify/index-writer.ts'
import { builtinType } from '../../src/sql/types/registry.ts'
import { simCluster } from '../../src/testing/index.ts'
import { gateway } from './gateway/placement.ts'
import { server } from './resources/server.ts'

const rows = 2000
const inetOid = 869
const schema = `create table t (id int primary key, n int check (n >= 0), place int unique deferrable, ip inet, gone text,
    note text, tags text[], doc jsonb, price numeric);
  alter table t drop gone;
  insert into t select g, 0, g, '10.0.0.0'::inet + g, nullif(repeat('é', g % 150), 'é'), case when g % 7 > 0 then array['t' || g % 5] end,
    jsonb_build_object('g', g), g / 4.0 from generate_series(1, ${rows}) g;
  create index on t (ip); create index on t using gin (tags)`
const digest = `select md5(string_agg((ip, note, tags, doc, price)::text, '' order by id)) || ' ' || sum(n) as digest from t`
const changes = [
  'update t set n = n + 1',
  'update t set n = n + 1, place = place + 1 where id > 0',
  'insert into t (id) select id from t on conflict (id) do update set n = t.n + 1',
]

test('unread columns are neither decoded nor encoded, and keep their values', async (t) => {
  await using s = await server({ maxUnpackedChecks: 10 })
  await s.admin.query(schema)
  const [before] = (await s.admin.one(digest)).split(' ')
  const decoded = t.mock.method(builtinType(inetOid), 'decode').mock
  for (const sql of [...changes, 'vacuum t', changes[0]]) {
    decoded.resetCalls()
    await s.admin.query(sql)
    // A queued unique check keeps its row.
    if (!sql.includes('place')) assert.equal(decoded.callCount(), 0, sql)
  }
  assert.equal(await s.admin.one(digest), `${before} ${4 * rows}`)
  for (const sql of [
    'update t set n = -1 where id = 2',
    'insert into t values (2) on conflict (id) do update set n = -1',
  ])
    await assert.rejects(s.admin.query(sql), {
      detail: /^Failing row contains \(2, -1, 3, 10\.0\.0\.2, éé, \{t2\}, \{"g": 2\}, 0\.50+\)\.$/,
    })
  await s.admin.query('update t set ip = ip + 5000 where id = 3; set enable_seqscan = off')
  assert.equal(await s.admin.one("select id from t where ip = '10.0.0.3'::inet + 5000"), 3)
  assert.equal(await s.admin.one("select id from t where ip = '10.0.0.3'"), undefined)
})

test('copied columns survive the windows of a gateway', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(gateway)
  await db.script(schema)
  const [before] = String((await db.query(digest)).rows[0].digest).split(' ')
  for (const sql of changes) await db.query(sql)
  assert.equal((await db.query(digest)).rows[0].digest, `${before} ${3 * rows}`)
})

test('a DELETE computes no tokens for the rows in posting lists', async (t) => {
  await using s = await server()
  await s.admin.query(`${schema}; update t set tags = '{t1,new}' where id in (2, 3, 14); set enable_seqscan = off`)
  const computed = t.mock.method(TermWriter.prototype, 'termsOf').mock
  await s.admin.query('delete from t where id % 2 = 0')
  assert.equal(computed.callCount(), 2)
  const count = (condition: string) => s.admin.one(`select count(*)::int from t where ${condition}`)
  for (const tags of ['{t1}', '{new}', '{}'])
    assert.equal(await count(`tags @> '${tags}'`), await count(`case when tags @> '${tags}' then true end`))
})
