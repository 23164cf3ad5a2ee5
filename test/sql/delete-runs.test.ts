/** Deletions and index builds that work on stored rows: they leave the general path's keys, and decode almost nothing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, setKnobs, WAIT } from '../../src/base/index.ts'
import { RowWriter } from '../../src/sql/execute/modify/row-writer.ts'
import { RowDecoder } from '../../src/sql/execute/scan/decoder.ts'
import { KeyTable } from '../../src/transaction/buffer/key-table.ts'
import { storageEnd } from '../../src/transaction/index.ts'
import { until } from '../wait.ts'
import { reached, server } from './resources/server.ts'

type Server = Awaited<ReturnType<typeof server>>

const small = {
  largeCommitBytes: 4096,
  minSortedChangeBytes: 256,
  explicitRowLocks: 16,
  minBatchedRows: 0,
  batchRowsScale: 0,
}
const pick = (values: string, type: string, step: number): string =>
  `('{${values},NULL}'::${type}[])[g / ${step} % ${values.split(',').length + 1} + 1]`
const table = (rows: number): string => `
  create table t (id int, tag text, s int2, i int, b int8, d date, z timestamptz, v varchar(9), u uuid, n int, body text, primary key (id, tag));
  insert into t select g, repeat('k', g / 50 % 3), ${pick('-32768,-1,0,32767', 'int2', 1)}, ${pick('-2147483648,-1,0,7,2147483647', 'int', 1)},
    ${pick('-9223372036854775808,-1,9007199254740993,9223372036854775807', 'int8', 2)},
    ${pick('-infinity,1999-12-31,2000-01-01,infinity', 'date', 3)}, ${pick('-infinity,1970-01-01Z,200000-01-01Z,infinity', 'timestamptz', 7)},
    ${pick('"",a,ab,é😀', 'text', 5)}, md5(g::text)::uuid, nullif(g, g / 3 * 3), 'b' from generate_series(1, ${rows}) g`
const indexes = `create index on t (s, i desc); create index on t (b desc nulls last, d nulls first); create index on t (z);
  create index on t (v desc, tag); create unique index on t (u); create unique index on t (n);
  create unique index on t (n, id) nulls not distinct; alter table t add unique (id) deferrable`

/** Returns the live keys of the table and of each index, without their storage ids. */
async function storedKeys({ admin, database: { store } }: Server): Promise<string[][]> {
  const storages = await admin.rows(`select relfilenode from pg_class
    where oid = 't'::regclass or oid in (select indexrelid from pg_index where indrelid = 't'::regclass and not indisprimary) order by relname`)
  const all: string[][] = []
  for (const [storage] of storages) {
    const keys: string[] = []
    const cursor = store.engine.cursor({ start: storageEnd(storage - 1), end: storageEnd(storage) }, store.visible)
    for (let step = cursor.next(); step !== END; step = cursor.next()) {
      if (step === WAIT) await cursor.ready()
      const { slabs, slab, keyStart, keyEnd, count } = cursor.batch
      for (let i = 0; step !== WAIT && i < count; i++)
        keys.push(Buffer.from(slabs[slab[i]].bytes.subarray(keyStart[i] + 4, keyEnd[i])).toString('hex'))
    }
    cursor.close()
    all.push(keys)
  }
  return all
}

test('runs and stored keys leave the keys of the general path', async () => {
  await using s = await server(small)
  const steps = [
    `${table(1200)}; alter table t add extra int default 4; update t set i = i where id % 100 > 4; create index on t (extra)`,
    `update t set body = (select string_agg(md5(g::text), '') from generate_series(1, 3000) g) where id % 170 = 0`,
    indexes,
    'delete from t where id % 3 = 0 and id < 700',
    'begin; update t set i = 5, z = null where id % 9 = 1; savepoint s; delete from t; rollback to s; delete from t where id % 4 <> 2; commit',
    'with gone as (delete from t where id < 300) delete from t where id < 600',
    'delete from t',
  ]
  const outcomes = async (isFast: boolean) => {
    setKnobs({ ...small, storedKeys: isFast, deleteRuns: isFast })
    const found: unknown[] = []
    for (const sql of steps) {
      const runs = await reached('deleteRuns', async () => {
        found.push([await s.admin.query(sql)].flat().map(({ rowCount }) => rowCount))
      })
      assert.equal(runs > 0, isFast && sql.includes('delete'), sql)
      found.push(await storedKeys(s))
    }
    await s.admin.query('drop table t')
    return found
  }
  assert.deepEqual(await outcomes(true), await outcomes(false))
})

test('a large DELETE and an index build decode few rows, and index changes are sorted from the start', async (t) => {
  // A run ends at each check of the clock. With short slices, a slow machine would check more often.
  await using s = await server({ ...small, largeCommitBytes: 100_000, contendedSliceMicros: 1e9 })
  const rows = 8000
  await s.admin.query(`${table(rows)}; analyze t`)
  const computed = t.mock.method(RowWriter.prototype, 'writeEntryKey').mock
  await s.admin.query('create index on t (z); create unique index on t (u)')
  assert.equal(computed.callCount(), 0)
  const decoded = t.mock.method(RowDecoder.prototype, 'decode').mock
  const interned = t.mock.method(KeyTable.prototype, 'intern').mock
  assert.equal((await s.admin.query('delete from t where id % 10 <> 0')).rowCount, 0.9 * rows)
  assert.ok(decoded.callCount() < rows / 5, `${decoded.callCount()} rows were decoded`)
  // The row and its lock.
  assert.ok(interned.callCount() < 2 * 0.9 * rows + 200, `${interned.callCount()} insertions`)
})

test('a run stops at a locked row, and sees what its holder has committed', async () => {
  await using s = await server(small)
  await s.admin.query(`${table(600)}; ${indexes}; update t set i = 1`)
  const [holder, watcher] = [await s.connect(), await s.connect()]
  await holder.query('begin; update t set i = 2 where id in (300, 400); update t set z = null where id = 500')
  const deleting = s.admin.query('delete from t where i = 1')
  await until(
    'the wait',
    60_000,
    async () => (await watcher.one('select count(*)::int from pg_locks where not granted')) > 0,
  )
  assert.equal(await watcher.one('select min(id) from (select id from t for update skip locked) free'), 301)
  await holder.query('commit')
  assert.equal((await deleting).rowCount, 598)
  assert.deepEqual(await watcher.rows('select id from t order by id'), [[300], [400]])
  for (const keys of (await storedKeys(s)).slice(1)) assert.equal(keys.filter(Boolean).length, 2)
})

test('rows with children or triggers are deleted one by one', async () => {
  await using s = await server(small)
  await s.admin.query(`create table p (id int primary key); insert into p select generate_series(1, 300);
    create table c (p int references p); insert into c values (200)`)
  assert.equal(await s.admin.one('delete from p'), '23503')
  await s.admin.query(`drop table c; create function keep() returns trigger language plpgsql as 'begin return nullif(old, row(200)::p); end';
    create trigger keep before delete on p for each row execute function keep()`)
  assert.equal((await s.admin.query('delete from p')).rowCount, 299)
})
