/** Functions that take long for each row leave others their turn between rows, wherever they stand in a statement. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { startTestServer, type TestServer } from '../clients/server.ts'

let server: TestServer
let busy: pg.Client
let other: pg.Client
before(async () => {
  server = await startTestServer('slow_functions')
  busy = new pg.Client(server.url)
  other = new pg.Client(server.url)
  await busy.connect()
  await other.connect()
  await busy.query(`create table page as select i as id,
    (select string_agg(md5((g * i)::text), ' ') from generate_series(1, 400) g) as body from generate_series(1, 400) i`)
})
after(async () => {
  await busy.end()
  await other.end()
  await server.close()
})

for (const sql of [
  "select count(*) from page where to_tsvector('english', body) @@ 'cat'",
  "select sum(length(to_tsvector('simple', body))) from page",
  "select length(to_tsvector('english', body)) from (select body from page order by id desc) p",
  "create index on page using gin (to_tsvector('english', body))",
]) {
  test(sql, async () => {
    let running = true
    const done = busy.query(sql).finally(() => {
      running = false
    })
    let answers = 0
    for (; running; answers++) await other.query('select 1')
    await done
    assert.ok(answers > 5, `${answers} answers meanwhile`)
  })
}

test("users' functions that do not end by themselves time out, and the session goes on", async () => {
  await busy.query(`
    create function spin() returns int language plpgsql as 'begin loop end loop; end';
    create function counting() returns bigint language sql as 'select count(*) from generate_series(1, 1e15::bigint)';
    create function twice(n int) returns int language sql as 'select case n when 0 then 0 else twice(n - 1) + twice(n - 1) end';
    create function again(n int) returns int language plpgsql as
      'begin return case n when 0 then 0 else again(n - 1) + again(n - 1) end; end';
    create table checked (n int check (n > spin()));
    create function stuck(n int) returns int immutable language plpgsql as 'begin loop end loop; end';
    create function stuck(a int, b int) returns int language plpgsql as 'begin loop end loop; end';
    create aggregate stepping(int) (sfunc = stuck, stype = int);
    create aggregate finishing(int) (sfunc = int4pl, stype = int, finalfunc = stuck);
    create table indexed (n int); create index on indexed (stuck(n));
    create table divided (n int) partition by list (stuck(n));
    create domain stuck_int as int check (stuck(value) > 0); create type holder as (n stuck_int);
    prepare echo (int) as select $1`)
  for (const sql of [
    'select spin()',
    'select counting()',
    'select twice(50)',
    'select again(50)',
    'insert into checked values (1)',
    'insert into indexed values (1)',
    'insert into divided values (1)',
    'select stepping(1)',
    'select stepping(1) over ()',
    'select finishing(1)',
    'create index on page (stuck(id))',
    'alter table page add check (stuck(id) > 0)',
    'alter table page add n int default stuck(1)',
    'alter table page alter id type int using stuck(id)',
    'create table part partition of divided for values in (stuck(1))',
    'execute echo (stuck(1))',
    "select '(1)'::holder",
    `select json_populate_record(null::holder, '{"n": 1}')`,
    'do $$ declare n stuck_int; begin select 1 into n; end $$',
  ])
    await assert.rejects(busy.query(`set local statement_timeout = 30; ${sql}`), { code: '57014' }, sql)
  assert.deepEqual((await busy.query('select twice(2) + again(2) as n')).rows, [{ n: 0 }])
})

test('checks of foreign keys time out, at the end of a statement and at its commit', async () => {
  // SERIALIZABLE has no batches, so without an index each parent costs a scan of the children: a billion rows in all.
  const serializable = 'set transaction isolation level serializable'
  await busy.query(`create table parent (id int primary key); insert into parent select * from generate_series(0, 10000);
    create table child (parent int); insert into child select 0 from generate_series(1, 100000);
    alter table child add foreign key (parent) references parent deferrable not valid`)
  const deleting = 'delete from parent where id > 0'
  await assert.rejects(busy.query(`${serializable}; set local statement_timeout = 500; ${deleting}`), { code: '57014' })
  await busy.query(`begin; ${serializable}; set constraints all deferred; ${deleting}`)
  await assert.rejects(busy.query('set local statement_timeout = 30; commit'), { code: '57014' })
})

test("parameters pass their domain's checks: those that wait, and NOT NULL", async () => {
  await busy.query(`create function nap(n int) returns int language plpgsql as 'begin perform pg_sleep(0.001); return n; end';
    create domain napped as int check (nap(value) > 0); create domain given as int not null;
    create table napping (n napped, g given)`)
  const insert = 'insert into napping values ($1, $2) returning *'
  assert.deepEqual((await busy.query(insert, [1, 2])).rows, [{ n: 1, g: 2 }])
  await assert.rejects(busy.query(insert, [0, 2]), { code: '23514' })
  await assert.rejects(busy.query(insert, [1, null]), { code: '23502' })
})

test('rows that come from memory let a statement time out', async () => {
  const levels = Array.from({ length: 20 }, (_, i) => i)
  const nested = levels.reduce(
    (q, i) => `(select sum(${q}) from generate_series(g${i + 1}, g${i + 1} + 4) g${i})`,
    'random()',
  )
  for (const sql of [
    `select ${nested} from generate_series(1, 2) g20`,
    'select count((select count((select max(proname || a.proname || b.proname) from pg_proc)) from pg_proc b)) from pg_proc a',
  ])
    await assert.rejects(busy.query(`set local statement_timeout = 20; ${sql}`), { code: '57014' })
})
