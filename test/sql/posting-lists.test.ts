/** Inverted indexes with posting lists find what a scan finds, whatever has happened to the listed rows. Replay with SEED=n. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import type { Client } from '../../src/client/index.ts'
import { storageSpan } from '../../src/sql/execute/tables.ts'
import { simCluster } from '../../src/testing/index.ts'
import { Draw } from './differential/random.ts'
import { gateway, splitAround } from './gateway/placement.ts'
import { reached, server } from './resources/server.ts'

const seed = Number(process.env.SEED ?? 1)
const small = { minListedRows: 1, postingChunkBytes: 24, maxChunkBatch: 4, postingSliceItems: 50 }
const rows = 240
const words = ['a', 'ab', 'abc', 'b', 'c', 'rare']

/** Half of the keys share more bytes than a posting's short form can state. */
const keyOf = (n: string | number): string => `repeat('k', ${n} % 2 * 20) || ${n}`
const schema = `create table t (key text primary key, n int, tags int[], body text, doc jsonb);
  insert into t select ${keyOf('g')}, g, case when g % 11 > 0 then array[g % 2, 2 + g % 5] end,
    (array['a b', 'ab c', 'abc', 'a c', ''])[1 + g % 5] || case when g % 97 = 0 then ' rare' else '' end,
    jsonb_build_object('k', g % 3) from generate_series(1, ${rows}) g;
  create index on t using gin (tags, doc); create index on t using gin (to_tsvector('simple', body)) where n % 4 > 0`

function change(draw: Draw): string {
  const some = `n % ${5 + draw.below(30)} = ${draw.below(5)}`
  const tags = draw.of(['null', "'{}'", `'{${draw.below(7)},${draw.below(7)}}'`])
  return draw.of([
    `update t set tags = ${tags} where ${some}`,
    `update t set tags = tags || ${draw.below(7)}, body = body || ' ${draw.of(words)}' where ${some}`,
    `update t set tags = tags[2:], doc = doc || '{}', body = '${draw.of(words)}' where ${some}`,
    `update t set n = n + 1 where ${some}`,
    `update t set key = key || 'x${draw.below(1e6)}' where ${some}`,
    `delete from t where ${some}`,
    `insert into t select ${keyOf('g')}, g, ${tags}, '${draw.of(words)}', '{"k": 1}' from generate_series(${1 + draw.below(5)}, ${rows}, 7) g
      on conflict (key) do ${draw.of(['nothing', 'update set tags = excluded.tags'])}`,
  ])
}

function condition(draw: Draw): string {
  const word = (): string => draw.of(['', '', '!']) + draw.of(words) + draw.of(['', '', ':*'])
  return draw.of([
    `tags ${draw.of(['@>', '&&'])} '{${draw.times(1, 2, () => draw.below(7))}}'`,
    `doc @> '{"k": ${draw.below(3)}}'`,
    `n % 4 > 0 and to_tsvector('simple', body) @@ '${word()} ${draw.of(['&', '|'])} ${word()}'`,
  ])
}

async function check(db: { query(sql: string): Promise<{ rows: unknown[] }> }, steps: number): Promise<void> {
  const draw = new Draw(seed)
  await db.query('set enable_seqscan = off')
  for (let step = 0; step < steps; step++) {
    const sql = step === 0 ? 'select' : change(draw)
    await db.query(sql)
    for (const where of draw.times(4, 4, () => condition(draw))) {
      const query = (test: string): string => `select key from t where ${test} order by key || ''`
      assert.match(JSON.stringify((await db.query(`explain ${query(where)}`)).rows), /_idx/)
      const expected = (await db.query(query(`case when ${where} then true end`))).rows
      assert.deepEqual((await db.query(query(where))).rows, expected, `SEED=${seed}: ${where} after ${sql}`)
    }
  }
}

test('searches follow changes to listed rows', async () => {
  await using s = await server(small)
  await s.admin.query('create role app login; grant create on schema public to app')
  const app = await s.connect('app')
  assert.equal(await reached('postingLists', () => app.query(schema)), 2)
  await check(app, 30)
  await app.query('begin; reindex table t')
  await check(app, 15)
  await app.query('commit; truncate t')
  await check(app, 15)
})

test('searches follow changes at a gateway, with split tables and indexes', async (t) => {
  setKnobs(small)
  t.after(() => setKnobs())
  await using cluster = await simCluster({ nodes: 3, seed, callTimeout: '10m' })
  const db: Client = cluster.connect(gateway)
  assert.equal(await reached('postingLists', () => db.script(schema)), 2)
  await splitAround(cluster, [['t', '5'], ['t_tags_doc_idx']])
  await db.transaction((tx) => check(tx, 8))
  await check(db, 12)
})

test('writers of listed rows with the same tokens do not conflict, and old snapshots keep their rows', async () => {
  await using s = await server(small)
  await s.admin.query(schema)
  const [a, b] = [await s.connect(), await s.connect()]
  const count = "set enable_seqscan = off; select count(*)::int from t where tags @> '{0}'"
  await s.admin.query('begin isolation level repeatable read')
  const before = await s.admin.one(count)
  await a.query("begin isolation level serializable; delete from t where key = '2'")
  await b.query("begin isolation level serializable; update t set tags = '{1}' where key = '4'")
  await a.query('commit')
  await b.query('commit')
  assert.deepEqual([await s.admin.one(count), await a.one(count)], [before, before - 2])
})

test('a build writes a few bytes for each posting, and rows that were never listed leave no marks', async () => {
  await using s = await server()
  const written = async (sql: string): Promise<number> => {
    await s.admin.query(`begin; ${sql}`)
    const bytes = Math.max(...[...s.database.store.active].map(({ overlay }) => overlay.bytes))
    await s.admin.query('commit')
    return bytes
  }
  const load = (from: number, to: number): string =>
    `insert into t select g, array[g % 3, 3 + g % 5, 8 + g % 7] from generate_series(${from}, ${to}) g`
  await s.admin.query(`create table t (id int primary key, tags int[]); ${load(1, 5000)}`)
  const built = await written('create index on t using gin (tags)')
  assert.ok(built < 2.6 * 4 * 5000, `${built} bytes`)
  const deleted = await written('delete from t where id <= 1000')
  assert.ok(deleted < 25 * 1000, `${deleted} bytes`)

  const { storage } = [
    ...s.database
      .catalog(Number(await s.admin.one("select oid from pg_database where datname = 'lattice'")))
      .relations(),
  ].find(({ name }) => name === 't_tags_idx')!
  const liveKeys = async (): Promise<number> => {
    let count = 0
    await s.database.store.scan(storageSpan(storage), () => void count++)
    return count
  }
  const keys = await liveKeys()
  await s.admin.query(`${load(6000, 6100)}; update t set tags = '{9}' where id > 6050; delete from t where id >= 6000`)
  assert.equal(await liveKeys(), keys)
})
