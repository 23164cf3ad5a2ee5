/** Subscriptions and `lattice import` against a real PostgreSQL, with a standalone node in this process. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import pg from 'pg'
import { until } from '../wait.ts'
import { startServers } from './import-pairs.ts'
import { needsPostgres, rowsAt } from './postgres-source.ts'

type Servers = Awaited<ReturnType<typeof startServers>>

describe('moving from PostgreSQL', needsPostgres, () => {
  let { source, urlOf, pair, stop } = {} as Servers
  before(async () => void ({ source, urlOf, pair, stop } = await startServers()))
  after(() => stop())

  test('every kind of change arrives once, and triggers and foreign keys do not act again', async () => {
    const { theirs, ours, lattice, slots } = await pair(
      'kinds',
      `create role app login; create schema "Shop" authorization app; set role app; set search_path = "Shop";
      create type mood as enum ('sad', 'ok');
      create table account (id int generated always as identity primary key, name text unique deferrable initially deferred,
        mood mood, big text, twice int generated always as (id * 2) stored, at timestamptz default now());
      create table entry (account int references account on delete cascade, doc json, x float8);
      alter table entry replica identity full;
      create table part (id int primary key, v numeric(5, 2)) partition by range (id);
      create table low partition of part for values from (0) to (10); create table high partition of part default;
      create table parent (id int primary key); create table heir (primary key (id)) inherits (parent);
      create function log() returns trigger language plpgsql as $$ begin insert into "Shop".entry values (new.id, '{ }', 0.1); return new; end $$;
      create trigger log after insert on account for each row execute function log();
      insert into account (name, big) select 'n' || g, (select string_agg(md5(h::text), '') from generate_series(1, 500) h) from generate_series(1, 5) g;
      insert into heir values (1); create materialized view total as select count(*) from account`,
    )
    assert.match(await lattice(), /new roles: app[\s\S]*6 tables are copied[\s\S]*status 0/)
    await theirs(`set search_path = "Shop"; insert into account (name) values (e'a\\tb'); update account set mood = 'ok';
      update account set name = 'n2' where id = 1; update account set name = 'n1' where id = 2;
      insert into entry select * from entry; delete from entry where ctid = (select min(ctid) from entry);
      update entry set x = 1e-300, doc = null where account = 2; delete from account where id = 3;
      insert into account (name) values ('moved'); delete from entry where account = 7; update account set id = default where id = 7;
      insert into part select g, g from generate_series(0, 299) g; update part set v = v + 1; update part set v = v / 3;
      update part set id = id + 1000 where id % 7 = 0; delete from part where id % 5 = 0;
      insert into parent values (1), (2); delete from only parent where id = 1; truncate only parent; insert into parent values (3)`)
    const report = await lattice({ verify: true, cutOver: true })
    assert.match(report, /account: 6 rows are equal[\s\S]*heir: 1 rows are equal[\s\S]*status 0/)
    assert.deepEqual(await ours(`insert into "Shop".account default values returning id, (table "Shop".total)::int`), [
      [9, 6],
    ])
    assert.equal(await slots(), 0)
  })

  test('a commit during the initial copy is applied once', async () => {
    const { theirs, ours } = await pair('overlap', 'create table t (n int); create publication p for table t')
    await theirs("select pg_create_logical_replication_slot('early', 'pgoutput')")
    await theirs('insert into t values (1)')
    await ours(`create table t (n int); create subscription s
      connection 'host=127.0.0.1 port=${source.port} user=postgres dbname=overlap password = ''hunter2 x''' publication p with (create_slot = false, slot_name = early)`)
    await until('the copy', 30_000, async () => (await ours('table t')).length > 0)
    await theirs('insert into t values (2)')
    await until('the change', 30_000, async () => (await ours('select from t where n = 2')).length > 0)
    assert.deepEqual(await ours('select n from t order by n'), [[1], [2]])

    await ours('alter subscription s disable')
    await theirs('insert into t values (3)')
    await until(
      'another consumer',
      30_000,
      async () => !!(await theirs("select pg_replication_slot_advance('early', pg_current_wal_lsn())")),
    )
    await ours('alter subscription s enable')
    await until('the gap', 20_000, async () =>
      /beyond the applied/.test((await ours('select error from lattice_subscriptions'))[0][0]),
    )
  })

  test('only a superuser names a source, its password stays hidden, and triggers run as the owner', async () => {
    const { theirs, ours, slots } = await pair(
      'guarded',
      'create table t (n int primary key); create publication p for table t',
    )
    await ours(`create role tenant login; grant create on schema public to tenant; set role tenant; create table t (n int primary key, who text);
      create function who() returns trigger language plpgsql as $$ begin new.who = current_user; return new; end $$;
      create trigger who before insert on t for each row execute function who(); alter table t enable always trigger who`)
    await theirs('insert into t values (1)')
    const create = `create subscription guarded connection 'host=127.0.0.1 port=${source.port} user=postgres password=hunter2 dbname=guarded' publication p`
    await assert.rejects(rowsAt(urlOf('guarded', 'tenant'), create), { code: '42501' })
    await assert.rejects(ours(`${create}q`), /publication "pq" does not exist/)
    const session = new pg.Client(urlOf('guarded'))
    await session.connect()
    await session.query(create)
    for (const view of [
      'pg_subscription',
      'pg_stat_activity',
      'lattice_cluster_activity',
      'lattice_jobs',
      'lattice_subscriptions',
    ])
      assert.doesNotMatch(JSON.stringify(await ours(`table ${view}`)), /hunter2/, view)
    await session.end()
    await until('the copy', 30_000, async () => (await ours('table t')).length === 1)
    await theirs('insert into t values (2)')
    await until('the change', 30_000, async () => (await ours('table t')).length === 2)
    assert.deepEqual(await ours('select distinct who from t'), [['tenant']])
    await rowsAt(urlOf('lattice'), 'drop database guarded')
    await until('the removal of the slot', 30_000, async () => (await slots()) === 0)
  })

  test('a copy in pieces honours a row filter through a partitioned table, and LatticeDB can publish it on', async () => {
    const table =
      'create table t (n int primary key, s text) partition by hash (n); create table t0 partition of t for values with (modulus 1, remainder 0); create index on t (s)'
    const { theirs, ours } = await pair(
      'chain',
      `${table}; insert into t select i, repeat('x', 300) from generate_series(1, 3000) i;
      create publication p for table t where (n % 2 = 0) with (publish_via_partition_root)`,
    )
    const last = await pair('chain_end', 'select')
    const has = (side: typeof ours, count: number) =>
      until(`${count} rows`, 30_000, async () => (await side("select from t where s > ''")).length === count)
    await ours(
      `${table}; create publication p for table t0; create subscription chain connection '${source.url('chain')}' publication p`,
    )
    await has(ours, 1500)
    await last.ours(`${table}; create subscription s connection '${urlOf('chain')}' publication p`)
    await has(last.ours, 1500)
    await theirs('delete from t where n <= 10')
    await has(last.ours, 1495)
    await last.ours('drop subscription s')
    await ours('drop subscription chain')
  })

  test('an import that the previous release began can be finished', async () => {
    const { theirs, ours, lattice } = await pair(
      'older',
      'create table t (n int primary key); create table gone (n int primary key)',
    )
    assert.match(await lattice(), /status 0/)
    const [[name]] = await theirs('select pubname from pg_publication')
    await theirs(
      `comment on publication ${name} is '{"public.t": "0", "public.gone": "0"}'; insert into t values (1); drop table gone`,
    )
    assert.match(await lattice({ verify: true }), /gone: only on the target[\s\S]*status 1/)
    await ours('drop table gone')
    assert.match(await lattice({ verify: true, cutOver: true }), /t: 1 rows are equal[\s\S]*is complete/)
  })

  test('obstacles and schema changes name the object and the remedy', async () => {
    const { theirs, ours, lattice, slots } = await pair(
      'obstacles',
      'create table good (id int primary key); create table keyless (n int); create table odd (id int primary key, doc xml)',
    )
    const report = await lattice()
    assert.match(report, /table public.keyless: it has no key.*\n.*REPLICA IDENTITY FULL/)
    assert.match(report, /table public.odd: .*xml.*\n.*--data-only[\s\S]*2 obstacles/)
    assert.deepEqual([await ours("select to_regclass('good')"), await theirs('table pg_publication')], [[[null]], []])
    await theirs('drop table keyless')
    assert.match(await lattice({ skipUnsupported: true }), /skipping table public.odd[\s\S]*status 0/)
    for (const change of ['alter table good add extra text', 'create table later (id int primary key, extra text)']) {
      const table = change.split(' ')[2]
      await theirs(`${change}; insert into ${table} values (1, 'x')`)
      assert.match(
        await lattice({ cutOver: true }),
        new RegExp(`table public.${table} was created or changed[\\s\\S]*same change`),
      )
      await ours(change)
      assert.match(await lattice({ verify: true }), new RegExp(`${table}: 1 rows are equal[\\s\\S]*status 0`))
    }
    await ours("update good set extra = 'y'")
    assert.match(
      await lattice({ verify: true, cutOver: true }),
      /good DIFFERS.*\n.*source: 1\tx\n.*target: 1\ty[\s\S]*status 1/,
    )
    assert.match(await lattice({ abandon: true }), /status 0/)
    assert.equal(await slots(), 0)

    await ours('truncate good, later')
    assert.match(await lattice({ dataOnly: true, skipUnsupported: true }), /2 tables are copied/)
    source.crash()
    assert.match(await lattice({ abandon: true }), /pg_drop_replication_slot\('lattice_import_\w+'\)/)
    source.start()
  })

  test('a source without wal_level = logical is rejected', async () => {
    const { lattice } = await pair('minimal', 'select')
    await rowsAt(urlOf('lattice'), "select lattice_cancel_job(id) from lattice_jobs where state = 'running'")
    await until(
      'no slots',
      30_000,
      async () =>
        (await rowsAt(source.url(), 'select pg_drop_replication_slot(slot_name) from pg_replication_slots')).length ===
        0,
    )
    source.crash()
    source.start('replica')
    assert.match(await lattice(), /wal_level = replica\n.*ALTER SYSTEM SET wal_level = logical/)
  })
})
