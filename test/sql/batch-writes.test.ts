/** The batch writer and index builds from vectors: they leave the row writer's bytes and errors, and decode almost nothing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, knobs, setKnobs, WAIT } from '../../src/base/index.ts'
import { Execution } from '../../src/sql/execute/execution.ts'
import { EntryWriter } from '../../src/sql/execute/modify/index-writer.ts'
import { RowWriter } from '../../src/sql/execute/modify/row-writer.ts'
import { RowDecoder } from '../../src/sql/execute/scan/decoder.ts'
import { TextType } from '../../src/sql/types/string/text.ts'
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
  minBulkInsertRows: 2,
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

/** Returns the live entries of the table and of each index, without their storage ids. */
async function storedEntries({ admin, database: { store } }: Server): Promise<string[][]> {
  const storages = await admin.rows(`select relfilenode from pg_class
    where oid = 't'::regclass or oid in (select indexrelid from pg_index where indrelid = 't'::regclass and not indisprimary) order by relname`)
  const all: string[][] = []
  for (const [storage] of storages) {
    const keys: string[] = []
    const cursor = store.engine.cursor({ start: storageEnd(storage - 1), end: storageEnd(storage) }, store.visible)
    for (let step = cursor.next(); step !== END; step = cursor.next()) {
      if (step === WAIT) await cursor.ready()
      const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, count } = cursor.batch
      const hex = (i: number, start: number, end: number) =>
        Buffer.from(slabs[slab[i]].bytes.subarray(start, end)).toString('hex')
      for (let i = 0; step !== WAIT && i < count; i++)
        keys.push(`${hex(i, keyStart[i] + 4, keyEnd[i])} ${hex(i, valueStart[i], valueEnd[i])}`)
    }
    cursor.close()
    all.push(keys)
  }
  return all
}

/** Runs the steps with batches and without, and compares their counts, errors and stored bytes. Returns the outcomes. */
async function compare(
  s: Server,
  steps: readonly (string | [sql: string, usesBatches: boolean])[],
): Promise<unknown[]> {
  const run = async (batchExecution: boolean) => {
    setKnobs({ ...knobs, batchExecution })
    const found: { outcome: unknown; stored: string[][] }[] = []
    for (const step of steps) {
      const [sql, usesBatches] = typeof step === 'string' ? [step, true] : step
      let outcome: unknown
      const batches = await reached('batchWrites', async () => {
        outcome = await s.admin.query(sql).then(
          (results) => [results].flat().map(({ rowCount, rows }) => (rows.length > 0 ? rows : rowCount)),
          ({ code, message, detail }) => `${code} ${message} ${detail}`,
        )
      })
      assert.equal(batches > 0, batchExecution && usesBatches, `${sql}: ${outcome}`)
      found.push({ outcome, stored: await storedEntries(s) })
    }
    await s.admin.query('drop table t cascade')
    return found
  }
  const [batched, single] = [await run(true), await run(false)]
  for (const [i, step] of steps.entries()) assert.deepEqual(batched[i], single[i], String(step))
  return batched.map(({ outcome }) => outcome)
}

const large = `(select string_agg(md5(g::text), '') from generate_series(1, 3000) g)`
const failures = (outcomes: unknown[]): string[] =>
  outcomes.flatMap((one) => (typeof one === 'string' ? one.slice(0, 5) : []))

test('deletions and index builds leave the entries of the row writer', async () => {
  await using s = await server(small)
  const outcomes = await compare(s, [
    `${table(1200)}; alter table t add extra int default 4; update t set i = i where id % 100 > 4; create index on t (extra)`,
    [`update t set body = ${large} where id % 170 = 0`, false],
    [indexes, false],
    'delete from t where id % 3 = 0 and id < 700',
    'begin; update t set i = 5, z = null where id % 9 = 1; savepoint s; delete from t; rollback to s; delete from t where id % 4 <> 2; commit',
    'with gone as (delete from t where id < 300) delete from t where id < 600',
    'delete from t',
  ])
  assert.deepEqual(failures(outcomes), [])
})

test('a batch is divided among table partitions, each of which tests its rows', async () => {
  await using s = await server(small)
  const parts = 'select tableoid::regclass::text, count(*), sum(n), sum(id) from t group by 1 order by 1'
  const outcomes = await compare(s, [
    `create table t (id serial, k int, n int) partition by list (k);
      create table t0 partition of t for values in (0); create table rest partition of t default;
      create table t1 partition of t for values in (1, 2) partition by range (n);
      create table low partition of t1 for values from (0) to (500); create table high partition of t1 for values from (500) to (2000);
      insert into t (k, n) select g % 4, g from generate_series(1, 900) g; ${parts}`,
    'insert into t (k, n) select 1, g from generate_series(1500, 2100) g',
    'insert into t0 (k, n) select g / 700, g from generate_series(1, 900) g',
    `update t set id = -id where n % 3 = 0 returning tableoid::regclass::text, id; ${parts}`,
    'update low set n = n + 100',
    ['update t set k = 3 - k', false],
    'merge into t using generate_series(1, 900) g on n = g when matched and g % 2 = 0 then update set id = 0 when matched and g % 3 = 0 then delete',
    `delete from t where n % 2 = 0; ${parts}`,
  ])
  assert.deepEqual(failures(outcomes), ['23514', '23514', '23514'])
})

test('a MERGE that inserts a batch finds its duplicate keys', async () => {
  await using s = await server(small)
  const outcomes = await compare(s, [
    'create table t (id int primary key, n int); insert into t select g, g from generate_series(1, 900) g',
    'merge into t using generate_series(801, 1700) g on n = -g when not matched then insert values (g, 0)',
  ])
  assert.deepEqual(failures(outcomes), ['23505'])
})

const wide = `create table t (id int primary key, k text not null, u int unique, m numeric, p numeric(12, 2), f float8, r float4, b bool, o oid,
    big int8, at timestamptz, d date, j jsonb, a int[], e mood, c char(3), v varchar(5), body text, check (u <> -7));
  create index on t (k desc, p) include (j); create index on t (lower(k), (100 / (id % 1000))) where id % 1000 > 0 and b;
  create index on t (e, c, f); create index on t using gin (a); create index on t using hash (v)`
const source = `create type mood as enum ('sad', 'ok');
  create table source as select g id, 'K' || g % 50 || repeat('é', g % 90) k, nullif(g, g / 4 * 4) u,
    ${pick('0,-0.5,NaN,1e30,Infinity,12345.678', 'numeric', 200)} m, (g * 10000.01 - 5e6)::numeric(12, 2) p,
    ${pick('-0,1.5,Infinity,NaN', 'float8', 150)} f, ${pick('0.1,-3', 'float4', 1)} r, ${pick('t,f', 'bool', 1)} b,
    ${pick('0,4294967295', 'oid', 1)} o, ${pick('-4294967297,-1,9007199254740991,9223372036854775807', 'int8', 170)} big,
    ${pick('-infinity,1970-01-01Z,2030-01-01Z,infinity', 'timestamptz', 130)} at, ${pick('-infinity,1999-12-31,infinity', 'date', 140)} d,
    ${pick('1.50,true,"[1]",null', 'jsonb', 160)} j, array[g % 3, g % 5] a, ${pick('sad,ok', 'mood', 1)} e, (g % 11)::char(3) c,
    (g % 7)::varchar(5) v, case when g % 290 = 0 then ${large} else repeat('x', g % 300) end body
  from generate_series(1, 900) g; analyze source`
const columns = 'k, u, m, p, f, r, b, o, big, at, d, j, a, e, c, v, body'

for (const [name, pace] of Object.entries({
  'long batches': {},
  'batches of two': { firstRowsPerClockCheck: 2, rowsPerClockCheck: 2, contendedSliceMicros: 50, minWriteBatchRows: 2 },
}))
  test(`inserts, updates, upserts and merges leave the bytes and errors of the row writer, in ${name}`, async () => {
    await using s = await server({ ...small, ...pace })
    await s.admin.query(source)
    const upsert = `insert into t select id + 500, ${columns.replace('u,', 'u + 500,')} from source`
    const outcomes = await compare(s, [
      `${wide}; insert into t select * from source where id % 2 = 0`,
      'insert into t select * from source where id % 2 = 1 order by k, id',
      `insert into t select id + 1000, ${columns} from source`,
      `insert into t select 1000 + id % 800, ${columns.replace('u,', 'null,')} from source`,
      `insert into t (id, k, u) select id + 1000, nullif(k, k || repeat('-', (id <> 600)::int)), case id when 500 then -7 end from source`,
      `insert into t (id, k) select id + 1000, case when id <> 400 then k end || 1 / (500 - id) from source`,
      `insert into t (id, k) select id + 1000, case id when 290 then body else k end from source`,
      'update t set p = -p, b = not b, a = a || 9, j = to_jsonb(f), v = null where id % 3 > 0',
      `update t set body = repeat(body, 100), m = m + 1, big = id::int8 * -4000000000 where id % 50 < 2`,
      'update t set u = case when id % 9 = 0 then -id else u end, k = upper(k)',
      'update t set u = case when id > 700 then 1 else u end',
      'update t set k = case when id <> 333 then k end, f = 1 / (id - 334)',
      "begin; alter table t drop r, add extra text default 'x'; alter table t add r float4; update t set r = id / 3.0; update t set extra = k; commit",
      'update t set r = s.r, at = s.at from source s where s.u = t.id',
      'update t set r = 7 from generate_series(1, 1200) g where t.id = g % 600',
      `${upsert.replace('t select', `t (id, ${columns}) select`)} on conflict (id) do update set p = t.p + excluded.p, body = excluded.body, b = t.id % 2 = 0 where excluded.id % 5 > 0`,
      `insert into t (id, k, u) select id * 2, k, id from source on conflict do nothing`,
      `insert into t (id, k) select id % 800, k from source on conflict (id) do update set k = 'twice'`,
      `insert into t (id, k) select id + 5000 - id / 800 * 100, k from source on conflict (id) do update set k = 'twice'`,
      `insert into t (id, k) select id, case when id <> 700 then k end from source on conflict (id) do update set f = 1`,
      `merge into t using source s on t.id = s.id * 3 when matched and s.id % 4 = 0 then delete when matched and s.b then do nothing
        when matched then update set p = s.p, k = t.k || 'm' when not matched and s.id % 7 > 0 then insert (id, k, a) values (s.id * 3, s.k, s.a)`,
      `merge into t using source s on t.id = s.id % 800 when matched then update set f = 2`,
      `delete from t using source s where t.id = s.id and s.v = '3'`,
      'create table copy as select * from t; alter table copy add primary key (k, id); drop table t; alter table copy rename to t',
      'alter table t drop constraint copy_pkey; alter table t add primary key (k)',
    ])
    const expected = '23505 23505 23514 23502 54000 23505 23502 21000 21000 23502 21000 23505'
    assert.equal(failures(outcomes).join(' '), expected)
  })

const rich = `drop table if exists log, parent; drop role if exists app; create role app; create table log (n serial, what text);
  create table parent (id int primary key); insert into parent select generate_series(0, 9);
  create table t (id serial primary key, email text not null unique, n int check (n <> -7), p int references parent,
    twice int generated always as (2 * n) stored, half int generated always as (n / 2) virtual, seq int generated by default as identity);
  create index on t (twice); create index on t (seq); grant all on t, log, log_n_seq, t_id_seq to app;
  create or replace function note() returns trigger language plpgsql as $$ begin
    insert into log (what) values (concat_ws(' ', tg_when, tg_op, tg_level, old, new)); return null; end $$;
  create or replace function summed() returns trigger language plpgsql as $$ begin
    insert into log (what) select sum(twice) from changed; return null; end $$`
const series = (from: number, to: number): string => `from generate_series(${from}, ${to}) g`
const drawn = 'select last_value from t_id_seq union all select last_value from t_seq_seq'

for (const minWriteBatchRows of [256, 3])
  test(`batches of ${minWriteBatchRows} serve sequences, generated columns, RETURNING, AFTER triggers and policies`, async () => {
    await using s = await server({ ...small, minWriteBatchRows, firstCollectedRows: Math.min(32, minWriteBatchRows) })
    const insert = 'insert into t (email, n, p) select'
    const upsert = (rows: string): string =>
      `${insert} 'e' || g, g, g % 10 ${rows} on conflict (email) do update set n = t.n + excluded.twice where t.id % 5 > 0`
    const outcomes = await compare(s, [
      `${rich}; ${insert} 'e' || g, g, g % 10 ${series(1, 400)} returning *, tableoid::regclass, old.id; analyze t`,
      `${insert} 'e' || 600 - g, g, 1 ${series(1, 400)}`,
      `${insert} 'f' || g, 90 - g, 1 ${series(1, 400)}`,
      `${insert} 'f' || g, 1 / (g - 120), 1 ${series(1, 400)}`,
      `alter table t alter id set default nullif(nextval('t_id_seq'), 900); ${insert} 'f' || g, g, 1 ${series(1, 400)}`,
      [drawn, false],
      `create trigger a after insert or update or delete on t for each row execute function note();
        create trigger b after update of n on t for each row when (new.twice % 3 = 0) execute function note();
        create trigger c before insert or update on t execute function note();
        create trigger d after update on t referencing new table changed execute function summed();
        ${insert} 'g' || g, g, 2 ${series(1, 100)} returning id, (select count(*) from log)`,
      `update t set n = n + g ${series(1, 300)} where id = g returning g, email, old.twice, new.twice, half`,
      `${upsert(series(301, 500))} returning id, xmax = 0, old.n, twice`,
      upsert(`from (select g % 150 g ${series(1, 160)}) s`),
      `${insert} 'e' || g * 3, g, 3 ${series(1, 300)} on conflict do nothing returning id`,
      `merge into t using (select g ${series(1, 300)}) s on email = 'e' || g * 4 when matched and g % 2 = 0 then delete
        when matched then update set n = g when not matched then insert (email, n) values ('m' || g, g)
        returning merge_action(), g, t.id, old.n, new.twice`,
      'delete from t where id % 7 = 0 returning email, new.id, old.half',
      'update t set p = p + 1',
      `alter table t enable row level security; grant select on parent to app;
        create policy own on t using (p < 8) with check (twice < 100000 and p in (select id from parent where id < 8));
        set role app; ${insert} 'h' || g, g, g % 8 ${series(1, 300)}; update t set n = n + 1; reset role`,
      `set local role app; ${insert} 'i' || g, g, g / 30 ${series(1, 300)}`,
      'set local role app; update t set n = n + 1; update t set p = case id when 390 then 8 else p end',
      `set local role app; ${insert} 'h' || g, 1, 1 ${series(1, 300)} on conflict (email) do update set n = 3`,
      [`${drawn} union all select hashtext(string_agg(what, ',' order by n)) from log`, false],
    ])
    assert.equal(failures(outcomes).join(' '), '23505 23514 22012 23502 21000 23503 42501 42501')
    assert.deepEqual(outcomes[5], [[{ last_value: '900' }, { last_value: '899' }]])
  })

test('only the rows of a BEFORE trigger or of a function with effects leave the batch', async (t) => {
  await using s = await server(small)
  await s.admin.query(`create table t (id uuid primary key default gen_random_uuid(), n int unique, at timestamptz default clock_timestamp());
    create function same() returns trigger language plpgsql as 'begin return new; end';
    create trigger same before update on t for each row execute function same()`)
  const single = t.mock.method(RowWriter.prototype, 'keyOf').mock
  await s.admin.query(`insert into t (n) select g ${series(1, 300)} returning id`)
  await s.admin.query(`insert into t (n) select g ${series(201, 500)} on conflict (n) do nothing`)
  assert.equal(single.callCount(), 0)
  assert.equal(await s.admin.one('select count(distinct id)::int from t'), 500)
  assert.equal(await reached('batchWrites', () => s.admin.query('update t set at = null')), 0)
  await s.admin.query(`drop trigger same on t; set app.last = 0`)
  const chained = `update t set n = -1 - current_setting('app.last')::int returning set_config('app.last', (-n)::text, true)`
  assert.equal((await s.admin.query(chained)).rowCount, 500)
})

function copyIn(client: Server['admin'], sql: string, text: string): Promise<void> {
  return new Promise((resolve, reject) =>
    client.query({
      submit: (connection: any) => connection.query(sql),
      handleCopyInResponse(connection: any) {
        connection.sendCopyFromChunk(Buffer.from(text))
        connection.endCopyFrom()
      },
      handleError: reject,
      handleCommandComplete() {},
      handleReadyForQuery: () => resolve(),
    }),
  )
}

test('COPY leaves the bytes, errors and trigger calls of the row writer', async (t) => {
  await using s = await server({ ...small, prefetchWindowRows: 70 })
  const lines = (from: number, to: number, odd: Record<number, string> = {}): string =>
    Array.from({ length: to - from + 1 }, (_, i) => from + i)
      .map((g) => `${odd[g] ?? `e${g}\t${g}\t${g % 10}\t${g % 7 === 0 ? 'é' : g % 5 === 0 ? '\\N' : 'b'.repeat(g)}`}\n`)
      .join('')
  const single = t.mock.method(RowWriter.prototype, 'insert').mock
  const run = async (batchExecution: boolean): Promise<unknown[]> => {
    setKnobs({ ...knobs, batchExecution })
    await s.admin.query(`${rich}; alter table t add body text;
      create trigger a after insert on t for each row when (new.n % 50 = 0) execute function note()`)
    single.resetCalls()
    const found: unknown[] = []
    const copy = (text: string): Promise<unknown> =>
      copyIn(s.admin, 'copy t (email, n, p, body) from stdin', text).catch(({ code, where, detail }) => [
        code,
        where,
        detail,
      ])
    found.push(await copy(lines(1, 200)))
    await s.admin.query('drop trigger a on t')
    found.push(await copy(lines(201, 400)), await storedEntries(s), await s.admin.rows('table log'))
    found.push(await copy(lines(401, 600, { 450: 'e3\t1\t1\tx', 452: 'f\tbad\t1\tx' })))
    found.push(await copy(lines(401, 600, { 450: 'e449\t1\t1\tx' })))
    found.push(await copy(lines(401, 600, { 450: 'f\t1\t11\tx' })))
    await s.admin.query("select setval('t_id_seq', 1000), setval('t_seq_seq', 1000)")
    found.push(await copy(lines(401, 600, { 450: 'f\t-7\t1\tx' })), await s.admin.rows(drawn))
    await s.admin.query('drop table t')
    return found
  }
  const batched = await run(true)
  assert.equal(single.callCount(), 2 + 4, 'the duplicates and the rows of the log')
  assert.deepEqual(batched, await run(false))
  const errors = batched.slice(4, 8) as string[][]
  assert.equal(errors.map(([code]) => code).join(' '), '23505 23505 23503 23514')
  assert.deepEqual([errors[0][1], batched[8]], ['COPY t, line 50', [['1050'], ['1050']]])
})

test('a default of COPY that reads its table only at times sees all earlier rows', async () => {
  await using s = await server(small)
  await s.admin.query(`create table t (id int primary key, seen int8); create sequence n;
    create function counted() returns int8 language plpgsql as $$ begin
      if nextval('n') < 40 then return null; end if; return (select count(*) from t); end $$;
    alter table t alter seen set default counted()`)
  await copyIn(s.admin, 'copy t (id) from stdin', Array.from({ length: 50 }, (_, i) => `${i}\n`).join(''))
  assert.equal(await s.admin.one('select count(*)::int from t where seen = id'), 11)
})

test('batches queue the checks and actions of foreign keys', async () => {
  await using s = await server(small)
  const outcomes = await compare(s, [
    `drop table if exists p; create table p (id int primary key, code text unique); insert into p select g, 'c' || g from generate_series(1, 200) g;
      create table t (id int primary key, p int references p on delete cascade, code text references p (code) on update set null on delete set null);
      insert into t select g, 1 + g % 200, 'c' || 1 + g % 150 from generate_series(1, 600) g`,
    'insert into t select g, g - 600 from generate_series(601, 900) g',
    'update t set p = p + 1',
    'update t set p = 201 - p',
    `update p set code = case when id % 2 = 0 then code else code || 'x' end`,
    'delete from p where id % 3 = 0; select count(*)::int rows, count(code)::int codes from t',
  ])
  assert.deepEqual(failures(outcomes), ['23503', '23503'])
  assert.equal((outcomes.at(-1) as { rows: number }[][])[1][0].rows, 402)
})

test('a cascade gives its rows to the batch writer', async (t) => {
  await using s = await server(small)
  const single = t.mock.method(RowWriter.prototype, 'delete').mock
  await s.admin.query(`create table p (id int primary key); insert into p select generate_series(0, 199); ${table(3000)}; ${indexes};
    alter table t add p int references p on delete cascade; update t set p = id * 7 % 200; create index on t (p)`)
  await s.admin.query('checkpoint')
  await s.admin.query('begin; update t set i = 1 where id % 11 = 0; delete from p where id % 3 > 0; commit')
  assert.equal(single.callCount(), 0)
  const left = await s.admin.one('select count(*)::int from generate_series(1, 3000) id where id * 7 % 200 % 3 = 0')
  for (const keys of await storedEntries(s)) assert.equal(keys.length, left)
})

test('an insert does not read ahead of a CTE that writes, or of a sequence', async () => {
  await using s = await server(small)
  await s.admin.query(
    'create table t (id int primary key); insert into t select generate_series(1, 12); analyze t; create sequence n',
  )
  assert.equal(await s.admin.one('with d as (delete from t returning id) insert into t select id + 1 from d'), '23505')
  const numbered = `select nextval('n') n from generate_series(1, 500)`
  assert.equal(await s.admin.one(`insert into t select 15 - n from (${numbered}) s`), '23505')
  assert.equal(await s.admin.one('select last_value::int from n'), 3)
})

test('copies and updates pass unread text on without decoding it', async (t) => {
  await using s = await server(small)
  await s.admin.query(
    `create table a (id int, n int, body text); insert into a select g, g, md5(g::text) from generate_series(1, 3000) g; analyze a`,
  )
  const decoded = t.mock.method(TextType.prototype, 'decode').mock
  const encoded = t.mock.method(TextType.prototype, 'encode').mock
  await s.admin.query(`create table b as select * from a; alter table b add primary key (id); create index on b (body);
    update b set n = n + 1; insert into b select id + 3000, n, body from a;
    insert into b select * from a on conflict (id) do update set n = b.n + excluded.n`)
  assert.ok(decoded.callCount() + encoded.callCount() < 30, `${decoded.callCount()} and ${encoded.callCount()}`)
  assert.equal(
    await s.admin.one('select sum(n)::int from b where body = md5((1 + (id - 1) % 3000)::text)'),
    3 * 4_501_500 + 3000,
  )
})

test('batches stay long where the writer checks the clock after each row', async (t) => {
  await using s = await server()
  const spent = Object.getOwnPropertyDescriptor(Execution.prototype, 'spent')!.get!
  t.mock.getter(Execution.prototype, 'spent', function (this: Execution) {
    const [pace, isSpent] = [this.pace, spent.call(this)]
    this.pace = Math.max(1, pace >> 1)
    return isSpent
  })
  await s.admin.query(`create table t (id int primary key, n int, tags int[]); create index on t using gin (tags);
    insert into t select g, 0, array[g] from generate_series(1, 5000) g; analyze t`)
  for (const sql of [
    'update t set n = 1',
    'create table u as table t',
    'alter table u add primary key (id)',
    'create table v as select id, sum(n) from t group by id',
  ]) {
    const batches = await reached('batchWrites', () => s.admin.query(sql))
    assert.ok(batches > 0 && batches < 5000 / 32, `${sql}: ${batches} batches`)
  }
})

test('a large DELETE and an index build decode few rows, and index changes are sorted from the start', async (t) => {
  await using s = await server({ ...small, largeCommitBytes: 100_000 })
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

test('a batch stops at a locked row, and sees what its holder has committed', async () => {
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
  for (const keys of (await storedEntries(s)).slice(1)) assert.equal(keys.filter(Boolean).length, 2)
})

test('an update, an upsert and a merge wait in row order, and build on what the holder has committed', async (t) => {
  await using s = await server(small)
  const [holder, watcher] = [await s.connect(), await s.connect()]
  const rows = 'generate_series(1, 600) g'
  const single = t.mock.method(RowWriter.prototype, 'update').mock
  for (const sql of [
    'update t set n = n + 1',
    `insert into t select g, 1 from ${rows} on conflict (id) do update set n = t.n + 1`,
    `merge into t using ${rows} on id = g when matched then update set n = n + 1`,
  ]) {
    await s.admin.query(
      `create table t (id int primary key, n int); create index on t (n); insert into t select g, 0 from ${rows}; analyze t`,
    )
    await holder.query('begin; update t set n = 10 where id in (300, 301, 310)')
    single.resetCalls()
    const writing = s.admin.query(sql)
    await until(
      'the wait',
      60_000,
      async () => (await watcher.one('select count(*)::int from pg_locks where not granted')) > 0,
    )
    assert.equal(await watcher.one('select min(id) from (select id from t for update skip locked) free'), 302, sql)
    await holder.query('commit')
    await writing
    assert.equal(single.callCount(), 3, `only the changed rows leave the batch: ${sql}`)
    assert.deepEqual(await watcher.rows('select n, count(*)::int from t where n >= 0 group by n order by n'), [
      [1, 597],
      [11, 3],
    ])
    assert.equal((await storedEntries(s))[1].length, 600)
    await s.admin.query('drop table t')
  }
})

test('a deletion marks the listed rows of an expression index without computing their documents', async (t) => {
  await using s = await server({ ...small, minListedRows: 1 })
  const document = `(setweight(to_tsvector('english', coalesce(title, '')), 'A') || to_tsvector('english', body))`
  await s.admin.query(`create table t (id int primary key, title text, body text);
    insert into t select g, nullif('cats', repeat('cats', g % 2)), case when g % 10 > 0 then 'dogs' end ${series(1, 200)};
    create index on t using gin (${document}); set enable_seqscan = off`)
  const [, built] = await storedEntries(s)
  const computed = t.mock.method(EntryWriter.prototype as any, 'columnValue').mock
  await s.admin.query('delete from t where id + 0 > 100')
  assert.equal(computed.callCount(), 10)
  assert.equal((await storedEntries(s))[1].length, built.length + 90)
  assert.equal(await s.admin.one(`select count(*)::int from t where ${document} @@ 'dog'`), 90)
})

test('a deletion heeds children and triggers', async () => {
  await using s = await server(small)
  await s.admin.query(`create table p (id int primary key); insert into p select generate_series(1, 300);
    create table c (p int references p); insert into c values (200)`)
  assert.equal(await s.admin.one('delete from p'), '23503')
  await s.admin.query(`drop table c; create function keep() returns trigger language plpgsql as 'begin return nullif(old, row(200)::p); end';
    create trigger keep before delete on p for each row execute function keep()`)
  assert.equal((await s.admin.query('delete from p')).rowCount, 299)
})
