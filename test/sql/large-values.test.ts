/** Values above 8 KiB are stored out of line. Each value here is a function of a tag in its row, so a wrong one shows. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { maxTimestamp, storageOfKey } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { LargeValueReader } from '../../src/sql/execute/large-values.ts'
import { type Engine, visitAll } from '../../src/storage/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { Overlay, rowsEnd, StandaloneStore, storageEnd } from '../../src/transaction/index.ts'
import { gateway, splitAround } from './gateway/placement.ts'

/** Tags that 3 divides give short values. */
const textOf = (tag: number) => `${tag},`.repeat(tag % 3 === 0 ? 1 : 5000)
const schema = `create function txt(tag int) returns text immutable language sql
    return repeat(tag || ',', case tag % 3 when 0 then 1 else 5000 end);
  create function doc(tag int) returns jsonb immutable language sql return jsonb_build_object('tag', tag, 'pad', txt(tag));
  create table owner (id int primary key); insert into owner select generate_series(0, 3);
  create table t (id int primary key, n int default 0, owner int references owner on delete cascade on update cascade,
    a int, body text, b int, data jsonb);
  create index on t (n) include (body);`
const wrong = 'select id from t where body is distinct from txt(a) or data is distinct from doc(b)'
const row = (id: unknown, tag: unknown) => `${id}, 0, (${id}) % 4, ${tag}, txt(${tag}), ${tag} + 1, doc(${tag} + 1)`

const statements: ((id: number, tag: number) => string)[] = [
  (id, tag) => `insert into t values (${row(id, tag)}) on conflict do nothing`,
  (id, tag) => `insert into t select ${row('g', `g + ${tag}`)} from generate_series(${id}, 9) g on conflict do nothing`,
  (id, tag) => `insert into t values (${row(id, tag)}) on conflict (id) do update set a = ${tag}, body = excluded.body`,
  (id) => `update t set n = n + 1 where id = ${id}`,
  (id) => `update t set n = n + 1 where id > ${id}`,
  (id) => `update t set n = o.id from owner o where o.id = t.owner and t.id < ${id} returning data`,
  (id, tag) => `update t set a = ${tag}, body = txt(${tag}) where id = ${id}`,
  (id, tag) => `update t set b = ${tag}, data = doc(${tag}) where n = ${id % 2}`,
  (id) => `update t set a = null, body = null where id = ${id}`,
  (id) => `update t set a = b, body = data ->> 'pad' where id = ${id}`,
  (id, tag) => `update t set id = ${tag % 10} where id = ${id} and not exists (select from t where id = ${tag % 10})`,
  (id) => `delete from t where id = ${id}`,
  (id) => `delete from t where length(body) > 100 and id > ${id}`,
  (id) => `delete from owner where id = ${id % 4}; insert into owner values (${id % 4})`,
  (id, tag) => `begin; savepoint s; update t set a = ${tag}, body = txt(${tag}) where id = ${id}; rollback to s;
    update t set n = 1 where id = ${id}; commit`,
  (id, tag) => `begin; update t set b = ${tag}, data = doc(${tag}) where id = ${id};
    update t set n = 0 where id = ${id}; update t set owner = 1 where id = ${id} returning body, data; commit`,
  (id, tag) => `merge into t using (values (${id})) v(id) on t.id = v.id when matched and n > 0 then delete
    when matched then update set n = 1 when not matched then insert values (${row(id, tag)})`,
]

async function exercise(db: Client, storedValues: (storage: number) => Promise<number>, seed: number, count: number) {
  await using changes = db.changes('t')
  await changes.started
  const step = fc.tuple(fc.nat(statements.length - 1), fc.nat(9), fc.nat(99))
  for (const [kind, id, tag] of await fc.sample(step, { seed, numRuns: count, unbiased: true })) {
    const sql = statements[kind](id, tag)
    await db.script(sql)
    assert.deepEqual((await db.query(wrong)).rows, [], `seed ${seed}: wrong value after ${sql}`)
    const [{ storage, large }] = (
      await db.query<any>(`select pg_relation_filenode('t')::int as storage,
        (count(*) filter (where a % 3 > 0) + count(*) filter (where b % 3 > 0))::int as large from t`)
    ).rows
    assert.equal(await storedValues(storage), large, `seed ${seed}: values left over after ${sql}`)
  }
  await db.query(`insert into t values (${row(100, 1)})`)
  for await (const change of changes) {
    for (const version of [change.old, change.new] as any[]) {
      if (version === undefined) continue
      assert.equal(version.body, version.a === null ? null : textOf(version.a))
      assert.deepEqual(version.data, { tag: version.b, pad: textOf(version.b) })
    }
    if (change.new?.id === 100) break
  }
}

async function valuesIn(engine: Engine, storage: number) {
  let keys = 0
  await visitAll(engine.cursor({ start: rowsEnd(storage), end: storageEnd(storage) }, maxTimestamp), () => void keys++)
  return keys
}

test('values follow their rows, and none is left over', async (t) => {
  const assembled = t.mock.method(LargeValueReader.prototype, 'assemble')
  const begun = t.mock.method(StandaloneStore.prototype, 'begin')
  await using db = await open(':memory:')
  await db.script(schema)
  await exercise(db, (storage) => valuesIn((begun.mock.calls[0].this as any).engine, storage), 1, 200)
  assert.ok(assembled.mock.callCount() > 200)
})

test('through a non-leaseholder, with the rows and their values in different partitions', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(gateway)
  await db.script(schema)
  await splitAround(cluster, [['t'], ['t', 5], ['t', 1000]])
  await exercise(
    db,
    (storage) =>
      cluster.advance('200ms').then(() => valuesIn((cluster.opened(1).database as any).store.engine, storage)),
    2,
    70,
  )
  const { rows } = await db.query<any>("select count(*)::int as n from t where body like '1,1,%' and id >= 100")
  assert.equal(rows[0].n, 1)
})

test('a statement reads and writes only the large values that it uses', async (t) => {
  await using db = await open(':memory:')
  await db.script(
    `${schema} drop index t_n_body_idx; insert into t select ${row('g', '3 * g + 1')} from generate_series(1, 20) g`,
  )
  const [{ storage }] = (await db.query<any>("select pg_relation_filenode('t')::int as storage")).rows
  const reads = t.mock.method(Overlay.prototype, 'find').mock
  const writes = t.mock.method(Overlay.prototype, 'write').mock
  const countsOf = async (sql: string) => {
    for (const mock of [reads, writes]) mock.resetCalls()
    await db.script(sql)
    const isValue = ({ arguments: [key] }: any) => storageOfKey(key) === storage && key[4] === 0xff
    return [reads, writes].map(({ calls }) => calls.filter(isValue).length)
  }
  assert.deepEqual(await countsOf('select sum(n), max(a) from t'), [0, 0])
  assert.deepEqual(await countsOf('update t set n = n + 1'), [0, 0])
  assert.deepEqual(await countsOf('select body from t where a = 4'), [1, 0])
  assert.deepEqual(await countsOf('select * from t limit 1'), [2, 0])
  assert.deepEqual(await countsOf("update t set body = body || '.' where id = 1"), [1, 2])
  await db.script(`create function touch() returns trigger language plpgsql as 'begin new.n = 7; return new; end';
    create trigger touch before update on t for each row execute function touch()`)
  assert.deepEqual(await countsOf('update t set a = a where id = 2'), [2, 0])
})

test('schema changes keep the values', async () => {
  await using db = await open(':memory:')
  await db.script(`${schema} insert into t select ${row('g', 'g')} from generate_series(1, 30) g`)
  for (const sql of [
    'alter table t add column extra text default txt(1); update t set n = 2 where id < 9',
    'alter table t drop column extra; update t set n = 3 where id < 20',
    'create index by_digest on t (md5(body)); create index on t using gin (data jsonb_path_ops)',
    "create index concurrently on t ((data ->> 'tag'))",
    'alter table t add constraint sound check (body = txt(a)) not valid',
    'alter table t validate constraint sound',
    'alter table t alter column n type bigint; analyze t',
    'create table heir (first text) inherits (t); insert into heir select *, txt(2) from t; update t set n = 4',
    'alter table t drop constraint t_pkey',
    'update t set n = 5; delete from t where id = 30; vacuum t',
  ]) {
    await db.script(sql)
    assert.deepEqual((await db.query(wrong)).rows, [], sql)
  }
  const found = await db.query<any>('select id from only t where md5(body) = md5(txt(7)) and data @> \'{"tag": 8}\'')
  assert.deepEqual(found.rows, [{ id: 7 }])
  await assert.rejects(db.query('update t set a = 0 where id = 1'), { code: 'check_violation' })
})

test('a writer that waited for a row sees its new value', async () => {
  await using db = await open(':memory:')
  await db.script(`${schema} insert into t values (${row(1, 1)})`)
  await using first = await db.begin()
  await first.query('update t set a = 2, body = txt(2), b = 3, data = doc(3) where id = 1')
  const second = db.query<any>('update t set n = 1 where id = 1 returning body')
  await db.query('select from t')
  await first.commit()
  assert.equal((await second).rows[0].body, textOf(2))
  assert.deepEqual((await db.query(wrong)).rows, [])
})

test('INCLUDE columns are read from the index', async (t) => {
  await using db = await open(':memory:')
  await db.script(`create table i (id int primary key, k int, u int, price numeric, note text);
    insert into i select g, g % 100, g, g / 4.0, nullif(g, 107) from generate_series(1, 2000) g`)
  await db.script('create index on i (k) include (price, note); create unique index on i (u) include (note); analyze i')
  await db.script(`update i set price = 1.50 where id = 7; update i set note = repeat('long', 3000) where id = 207;
    insert into i values (2001, 7, 2001, 0, 'new')`)
  const [{ storage }] = (await db.query<any>("select pg_relation_filenode('i')::int as storage")).rows
  const reads = t.mock.method(Overlay.prototype, 'find').mock
  const fetched = () => reads.calls.filter(({ arguments: [key] }) => storageOfKey(key) === storage && key[4] < 9).length
  const query = (k: string) => db.query(`select id, price, note from i where ${k} = 7 order by id`)
  const { rows } = await query('k')
  assert.equal(fetched(), 1, 'only the row whose note is too long for the index')
  assert.deepEqual((await db.query('select note from i where u = 2001')).rows, [{ note: 'new' }])
  assert.equal(fetched(), 1)
  assert.deepEqual(rows, (await query('k + 0')).rows)
  await assert.rejects(db.query('insert into i (id, u) values (0, 7)'), { code: 'unique_violation' })
  await db.script(`create table c (u int references i (u)); insert into c values (7);
    insert into i (id, u) values (0, 7) on conflict (u) do update set note = 'upserted'`)
  assert.deepEqual((await db.query('select note from i where u = 7')).rows, [{ note: 'upserted' }])
})
