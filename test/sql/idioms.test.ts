/** Idioms of PostgreSQL applications that need several sessions or the protocol, and those that are refused. */
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import pg from 'pg'
import { startGateway } from '../clients/cluster-server.ts'
import { startTestServer } from '../clients/server.ts'
import { column, send } from '../sim/transactions/sessions.ts'

const servers = { standalone: () => startTestServer('idioms'), follower: () => startGateway('follower', 1) }

for (const [name, start] of Object.entries(servers))
  describe(name, async () => {
    const server = await start()
    const [a, b] = [new pg.Client(server.url), new pg.Client(server.url)]
    await Promise.all([a.connect(), b.connect()])
    await b.query("set lock_timeout = '20s'")
    after(() => Promise.all([a.end(), b.end()]).then(() => server.close()))

    test('ROLLBACK TO returns a row lock to its earlier mode', async () => {
      await a.query(`create table shop (id int primary key, n int); create table sale (shop int references shop);
        insert into shop select generate_series(1, 3000), 0`)
      for (const change of [
        'savepoint s; update shop set n = 1 where id = 1; rollback to s',
        'savepoint s; select from shop for share; select from shop for update; rollback to s',
        "do $$ begin update shop set n = 1 where id = 1; raise 'undo'; exception when others then null; end $$",
      ]) {
        await a.query(`begin; insert into sale values (1); ${change}`)
        await b.query('update shop set n = n + 10 where id = 1')
        assert.equal(await send(b, 'select from shop where id = 1 for update nowait').ended, '55P03')
        await a.query(
          'update shop set n = n + 1 where id = 1; savepoint t; select from shop where id = 1 for update; rollback to t',
        )
        await b.query('insert into sale values (1)')
        assert.equal(await send(b, 'select from shop where id = 1 for share nowait').ended, '55P03')
        await a.query('commit')
      }
      assert.deepEqual(await column(b, 'select n from shop where id = 1'), [33])
      await a.query('begin; insert into sale values (2); savepoint s; update shop set n = 1 where id = 2')
      const waiting = b.query('update shop set n = 2 where id = 2')
      await a.query('rollback to s')
      await waiting
      await a.query('commit')
    })

    test('the horizon of a snapshot stays below an open transaction', async () => {
      await a.query('create table outbox (n int, tx xid8 default pg_current_xact_id())')
      await b.query('begin; insert into outbox values (1)')
      await a.query('insert into outbox values (2)')
      const ready = 'select n from outbox where tx < pg_snapshot_xmin(pg_current_snapshot()) order by tx'
      assert.deepEqual(await column(a, ready), [])
      await b.query('commit')
      assert.deepEqual(await column(a, ready), [1, 2])
    })

    test('an exported snapshot shows the same rows in another session', async () => {
      await a.query('create table item as select 1 as n')
      await a.query('begin isolation level repeatable read')
      const [name] = await column(a, 'select pg_export_snapshot()')
      await b.query('insert into item values (2)')
      await b.query(`begin isolation level repeatable read; set transaction snapshot '${name}'`)
      for (const client of [b, a]) {
        assert.deepEqual(await column(client, 'table item'), [1])
        await client.query('commit')
      }
    })

    test('quorum and local tables have a size, which their database includes', async () => {
      for (const mode of ['quorum', 'local']) {
        await a.query(
          `create table in_${mode} (${mode === 'local' ? '' : 'key text primary key, '}body text) with (replication = '${mode}')`,
        )
        const sizes = `select unnest(array[pg_total_relation_size('in_${mode}'), pg_database_size(current_database())])::int`
        const before = (await column(a, sizes)) as number[]
        await a.query(`insert into in_${mode} (${mode === 'local' ? '' : 'key, '}body)
          select ${mode === 'local' ? '' : 'g, '}(select string_agg(md5(g || ' ' || j), '') from generate_series(1, 30) j) from generate_series(1, 300) g`)
        await a.query('checkpoint')
        const after = (await column(a, sizes)) as number[]
        assert.ok(after[0] > before[0] + 100_000 && after[1] >= after[0], `${mode}: ${before} to ${after}`)
      }
    })

    test("ranges of ctid up to the table's size cover each row once", async () => {
      await a.query(`create table heap as select generate_series(1, ${name === 'standalone' ? 66_000 : 9}) n`)
      await a.query('delete from heap where n <= (select max(n) - 5 from heap)')
      await a.query('vacuum heap')
      const covered = `select count(*)::int from heap, generate_series(1, pg_relation_size('heap') / current_setting('block_size')::int) p
        where ctid >= format('(%s,0)', p - 1)::tid and ctid < format('(%s,0)', p)::tid`
      assert.deepEqual(await column(a, covered), [5])
    })

    test('a value that is not known is refused', async () => {
      await a.query('create table job (id int)')
      for (const sql of ['select xmax from job', 'delete from job where xmax = 0 returning xmax'])
        assert.equal(await send(a, sql).ended, '0A000', sql)
    })

    test('a column of the control file is true, or NULL with a warning', async (t) => {
      const warn = t.mock.fn()
      a.on('notice', warn)
      assert.deepEqual(await column(a, 'select (pg_control_init()).database_block_size'), [16_384])
      assert.equal(warn.mock.callCount(), 0)
      assert.deepEqual(await column(a, 'select * from pg_control_checkpoint()'), [null])
      assert.equal(warn.mock.callCount(), 1)
      assert.deepEqual(await column(a, 'select system_identifier is null from pg_control_system()'), [
        name === 'standalone',
      ])
    })

    test('WHERE CURRENT OF fails if the row has moved to another key', async () => {
      await a.query('create table seat (id int primary key, n int); insert into seat values (1, 0), (2, 0)')
      const open = 'begin; declare c cursor for select * from seat order by id; fetch c'
      await a.query(`${open}; update seat set n = 1 where current of c; update seat set id = 9 where current of c`)
      assert.equal(await send(a, 'delete from seat where current of c').ended, '0A000')
      await a.query(`rollback; ${open}`)
      await b.query('update seat set id = id - 1')
      assert.equal(await send(a, 'delete from seat where current of c').ended, '40001')
      await a.query('rollback')
    })

    test("a statement's filter sees the setting that its trigger has changed", async () => {
      await a.query(`create table task (id int primary key, n int); insert into task select generate_series(1, 50);
        create function stop() returns trigger language plpgsql as $$ begin
          perform set_config('app.stop', (new.id >= 5)::text, true); return new; end $$;
        create trigger t before update on task for each row execute function stop(); set app.stop = false`)
      const { rowCount } = await a.query("update task set n = 1 where id < 0 or not current_setting('app.stop')::bool")
      assert.equal(rowCount, 5)
    })

    test('a setting or a pattern that would be ignored is refused', async () => {
      await a.query(String.raw`create function in_sql() returns text language sql as $$ select 'a\n' $$;
        create function in_plpgsql() returns text language plpgsql as $$ begin return 'a\n'; end $$`)
      for (const [setting, query] of [
        ["lc_monetary = 'de_DE'", "select '1.234'::money"],
        ["lc_monetary = 'de_DE'", "select to_char(1, '9L')"],
        ["lc_numeric = 'de_DE'", "select to_number('1,5', '99D9')"],
        ["lc_time = 'de_DE'", "select to_char(now(), 'TMMonth')"],
        ['standard_conforming_strings = off', 'select in_sql()'],
        ['standard_conforming_strings = off', 'select in_plpgsql()'],
      ]) {
        await a.query(query)
        await a.query(`set ${setting}; select to_char(1, '9.9'), to_char(now(), 'Month')`)
        assert.equal(await send(a, query).ended, '0A000', query)
        await a.query('reset all')
      }
      await a.query(
        "set array_nulls = true; set timezone_abbreviations = 'Default'; set lc_monetary = 'en_US.UTF-8'; select 1::money",
      )
      for (const sql of [
        'set array_nulls = off',
        'set transform_null_equals = on',
        "set timezone_abbreviations = 'India'",
        String.raw`select 'b' ~ '(a*)?b\1'`,
      ])
        assert.equal(await send(a, sql).ended, '0A000', sql)
    })

    test("the server's address and another database's size are real", async () => {
      await a.query('create table filler as select generate_series(1, 1000)')
      const other = new pg.Client(server.url.replace(/\w+$/, 'postgres'))
      await other.connect()
      const sql = `select host(inet_server_addr()), inet_server_port() as port, pg_database_size('${server.database}') > 4000 as sized`
      const { rows } = await other.query(sql).finally(() => other.end())
      assert.deepEqual(rows, [{ host: server.host, port: server.port, sized: true }])
    })

    test("a cached plan follows the database's owner and a table that was created again", async () => {
      const owner = (role: string) => a.query(`alter database ${server.database} owner to ${role}`)
      const listed = "select count(*)::int from pg_class where oid = any ('{ledger}'::regclass[])"
      await a.query('create role ann; create table ledger (n int); grant select on ledger to pg_database_owner')
      await owner('ann')
      await b.query('set role ann')
      for (let i = 0; i < 3; i++) for (const sql of ['table ledger', listed]) await b.query(sql)
      await owner(server.user)
      assert.equal(await send(b, 'table ledger').ended, '42501')
      await a.query('drop table ledger; create table ledger (n int)')
      assert.deepEqual(await column(b, listed), [1])
      await b.query('reset role')
    })

    test('binary COPY sends its header with the first row, or with the trailer', async () => {
      const sizes: number[] = []
      a.connection.on('copyData', ({ chunk }) => sizes.push(chunk.length))
      await a.query(
        'copy (values (1), (2)) to stdout (format binary); copy (select 1 limit 0) to stdout (format binary)',
      )
      assert.deepEqual(sizes, [29, 10, 2, 21])
    })
  })
