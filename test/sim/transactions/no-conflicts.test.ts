/** Schedules in which PostgreSQL raises no serialization failure. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

const repeatable = 'begin isolation level repeatable read; select 1'

test('a snapshot is read without the indexes that were built after it', async (t) => {
  const count = 'select count(*)::int from account where balance = 100'
  const cluster = await start(
    t,
    `${accounts}; create function in_sql() returns int language sql as '${count}';
    create function in_plpgsql() returns int language plpgsql as 'begin return (${count}); end'`,
    { heavyReadCost: 0 },
  )
  await spread(cluster)
  const [reader, admin] = await sessions(cluster, 2, 3)
  await reader.query(`set enable_seqscan = off; prepare counted as ${count}`)
  const check = async () => {
    for (const text of [count, 'execute counted', 'select in_sql()', 'select in_plpgsql()'])
      assert.deepEqual(await column(reader, text), [30], text)
  }
  for (const ddl of ['create index by_balance on account (balance)', 'reindex table account']) {
    await check()
    await reader.query(repeatable)
    await admin.query(ddl)
    await check()
    await reader.query('commit')
    assert.match(String(await column(reader, 'explain execute counted')), /by_balance/)
  }
  const [snapshot] = await column(admin, 'select pg_current_wal_lsn()')
  await admin.query('reindex table account')
  await check()
  const imports = `begin isolation level repeatable read; set transaction snapshot '${snapshot}'`
  await reader.query(imports)
  await check()
  await reader.query('commit')
  await admin.query('truncate account')
  await reader.query(imports)
  assert.equal(await send(reader, count).ended, '40001')
})

test('a table that was truncated or rewritten after the snapshot is empty', async (t) => {
  const [reader, admin] = await sessions(await start(t, accounts), 2, 3)
  for (const ddl of [
    'alter table account alter balance type bigint',
    'alter table account alter balance type bigint using balance + 1',
    'alter table account add luck float default random()',
    'truncate account; insert into account values (1)',
    'delete from account; alter table account alter balance type float',
  ]) {
    await reader.query(repeatable)
    await admin.query(ddl)
    assert.deepEqual(await column(reader, 'select id from account where id = 1'), [], ddl)
    await reader.query('insert into account values (99)')
    assert.deepEqual(await column(reader, 'select id from account'), [99])
    await reader.query('rollback')
  }
})

test('DDL beside an open writer aborts neither', async (t) => {
  const cluster = await start(
    t,
    `${accounts}; create index plain on account (balance); create sequence q; create type mood as enum ('a');
    create domain amount as int; alter table account add m mood, add a amount, add n serial, add constraint c check (id >= 0) not valid;
    create function noop() returns trigger language plpgsql as 'begin return new; end'`,
  )
  const [writer, admin] = await sessions(cluster, 2, 3)
  await admin.query('reset role; create role clerk; create role boss superuser; grant boss to app')
  const failures: string[] = []
  for (const ddl of [
    'grant select on account to public',
    'grant select on all tables in schema public to public',
    'grant update (balance) on account to clerk',
    'revoke select on account from public',
    'grant usage on all sequences in schema public to clerk',
    'alter role clerk rename to teller',
    'drop owned by teller',
    "comment on table account is 'x'; comment on column account.id is 'x'; comment on index plain is 'x'",
    'analyze account',
    'vacuum account',
    'create statistics s on id, balance from account',
    'drop statistics s',
    'alter table account validate constraint c',
    'create index concurrently online on account (balance)',
    'reindex index concurrently online',
    'drop index concurrently online',
    'alter index plain rename to simple',
    'alter index simple set (fillfactor = 50)',
    'alter table account alter balance set statistics 10, set (fillfactor = 50)',
    'alter sequence q owned by account.id',
    "alter type mood add value 'b'",
    'alter domain amount add check (value > 0)',
    'create publication p for table account',
    'create view v as table account',
    'create table heir () inherits (account)',
    'drop table heir',
    'create table child (id int references account)',
    'drop table child',
    'create trigger noop before insert on account for each row execute function noop()',
    'drop function noop cascade',
    'create policy p on account using (true)',
    'create rule r as on delete to account do instead nothing',
  ]) {
    await writer.query('begin; update account set n = default where id = 1')
    const change = send(admin, ddl)
    await cluster.advance('1s')
    if (/^(grant|revoke|comment|analyze)/.test(ddl)) assert.equal(change.state, 'ok', ddl)
    const states = [await send(writer, 'update account set balance = 1 where id = 2; commit').ended, await change.ended]
    if (String(states) !== 'ok,ok') failures.push(`${ddl}: ${states}`)
  }
  assert.deepEqual(failures, [])
})

test('GRANT and ALTER TABLE wait for each other, and both commit', async (t) => {
  const cluster = await start(t, accounts)
  const [first, second] = await sessions(cluster, 2, 3)
  for (const [one, other] of [
    ['alter table account add a int', 'grant select on account to public'],
    ['grant insert on account to public', 'alter table account add b int'],
  ]) {
    await first.query(`begin; ${one}`)
    const waiting = send(second, `begin; ${other}; commit`)
    await cluster.advance('1s')
    await first.query('commit')
    assert.equal(await waiting.ended, 'ok')
  }
  assert.match(String(await column(first, "select relacl from pg_class where relname = 'account'")), /,=ar\//)
  await first.query('select a, b from account')
})

test('work that was undone does not conflict at commit', async (t) => {
  const schema = `${accounts}; create table log (n int);
    create table seat (id int primary key, n int unique deferrable initially deferred); insert into seat values (1, 1), (2, 2)`
  const [app, rival] = await sessions(await start(t, schema), 2, 3)
  for (const [undone, change] of [
    ['update account set balance = 1; rollback to p', 'alter table account add a int'],
    ['create index on account (balance); rollback to p', 'delete from account'],
    [
      'insert into seat values (3, 1); delete from seat where id = 3; set constraints all immediate',
      'delete from seat',
    ],
    ['insert into seat values (4, 4); set constraints all immediate; rollback to p', 'insert into seat values (5, 4)'],
  ]) {
    await app.query(`begin; insert into log values (1); savepoint p; ${undone}`)
    await rival.query(change)
    assert.equal(await send(app, 'commit').ended, 'ok', undone)
  }
})

test('a deferrable key stays unique when its lock is lost', async (t) => {
  const cluster = await start(t, 'create table seat (id int primary key, n int unique deferrable)')
  const [app, rival] = await sessions(cluster, 2, 3)
  await app.query('begin; insert into seat values (1, 7)')
  cluster.pause(2)
  await rival.query('insert into seat values (2, 7)')
  cluster.resume(2)
  assert.equal(await send(app, 'commit').ended, '40001')
})

test('a cascade goes on after a GRANT on the child table', async (t) => {
  const cluster = await start(
    t,
    `${accounts}; create table card (id int references account on delete cascade on update cascade);
    insert into card values (1), (2), (3), (4)`,
  )
  const [app, rival] = await sessions(cluster, 2, 3)
  for (const text of ['delete from account where id < 3', 'update account set id = -id where id < 5']) {
    await rival.query('begin; select from card for update')
    const change = send(app, `begin; ${text}; commit`)
    await cluster.advance('1s')
    await rival.query('grant select on card to public; commit')
    assert.equal(await change.ended, 'ok')
  }
  assert.deepEqual(await column(app, 'select id from card order by id'), [-4, -3])
})

test("a SQL function's statement restarts alone where its caller cannot", async (t) => {
  const cluster = await start(
    t,
    `${accounts}; create table card as select generate_series(0, 3) as id; create table log (n int);
    create function pay(k int) returns setof int language sql as
      'update account a set balance = balance + 1 from card c where c.id = a.id and k = 2 returning a.id';
    create function merged(k int) returns int language sql as
      'merge into account a using card c on c.id = a.id and k = 2 when matched then update set balance = balance + 1; select k';
    create function paying() returns trigger language plpgsql as 'declare n int := merged(2); begin return null; end';
    create trigger paying after insert on log for each row execute function paying()`,
    { heldResultBytes: 1 },
  )
  const [app, rival] = await sessions(cluster, 2, 3)
  for (const [text, rows] of [
    ['select (select count(*)::int from pay(k)) from generate_series(1, 3) k', [0, 4, 0]],
    ['select merged(k) from generate_series(1, 3) k', [1, 2, 3]],
    ['insert into log values (1)', []],
    ['alter table log add paid int default merged(2)', []],
    ['with u as (update account a set balance = balance + 1 from card c where c.id = a.id) select 1', [1]],
  ] as const) {
    await rival.query('update account set balance = 0')
    await rival.query('begin; update account set balance = 10 where id = 2')
    await app.query('begin')
    const result = column(app, text)
    await cluster.advance('1s')
    await rival.query('commit')
    assert.deepEqual(await result, rows, text)
    await app.query('commit')
    assert.deepEqual(await column(app, 'select balance from account where id < 4 order by id'), [1, 1, 11, 1], text)
  }
})

test('a column default that waited for ALTER SEQUENCE skips no value', async (t) => {
  const cluster = await start(t, `${accounts}; create sequence q`)
  const [app, admin] = await sessions(cluster, 2, 3)
  await admin.query('begin; alter sequence q restart 100 increment 2')
  const change = send(app, "alter table account add n int default nextval('q')")
  await cluster.advance('1s')
  assert.equal(change.state, 'waiting')
  await admin.query('commit')
  assert.equal(await change.ended, 'ok')
  assert.deepEqual(await column(app, "select array[min(n), max(n), nextval('q')::int] from account"), [[100, 158, 160]])
})

test('a change with a long result follows a changed primary key', async (t) => {
  const cluster = await start(t, accounts, { heldLockedBytes: 20_000 })
  const [app, rival] = await sessions(cluster, 2, 3)
  await rival.query('begin; update account set id = 30 where id = 29')
  await app.query("begin; set work_mem = '64kB'")
  const result = app.query("update account set balance = id returning id, repeat('x', 9000 + id) as text")
  await cluster.advance('1s')
  await rival.query('commit')
  assert.deepEqual(
    (await result).rows.map(({ id, text }) => [id, text.length]),
    [...Array(29).keys(), 30].map((id) => [id, 9000 + id]),
  )
})

test("a cascade from a trigger's key change follows DDL on the child table", async (t) => {
  const cluster = await start(
    t,
    `${accounts}; create table card (id int references account on update cascade); insert into card values (1);
    create table log (id int);
    create function renumber() returns trigger language plpgsql as 'begin new.id = old.id + 100; return new; end';
    create trigger renumber before update on account for each row execute function renumber();
    create function logged() returns trigger language plpgsql as 'begin insert into log select id from changed; return null; end'`,
  )
  const [app, admin] = await sessions(cluster, 2, 3)
  await app.query('set enable_seqscan = off')
  let id = 1
  // The statement waits for the child's table lock, or for the parent row before it has queued the cascade.
  for (const wait of ['', 'select from account for update']) {
    for (const [ddl, query] of [
      ['create index negated on card ((-id))', 'select id from card where -id = -$1::int'],
      ['reindex table card', 'select id from card where -id = -$1::int'],
      ['alter table card add copy int generated always as (id) stored', 'select id from card where copy = $1'],
      ['alter table card add primary key (id)', 'select id from card where id = $1'],
      [
        'create table pin (id int references card on update cascade); insert into pin select id from card',
        'select id from pin where id = $1',
      ],
      [
        'create trigger logged after update on card referencing new table changed execute function logged()',
        'select id from log where id = $1',
      ],
    ]) {
      await admin.query(`begin; ${wait}; ${ddl}`)
      const change = send(app, `begin; update account set balance = 0 where id = ${id}; commit`)
      await cluster.advance('1s')
      assert.equal(change.state, 'waiting', ddl)
      await admin.query('commit')
      assert.equal(await change.ended, 'ok', ddl)
      id += 100
      assert.deepEqual((await app.query(query, [id])).rows, [{ id }], ddl)
    }
    await admin.query(`drop table pin; drop trigger logged on card; drop index negated;
      alter table card drop copy, drop constraint card_pkey`)
  }
})
