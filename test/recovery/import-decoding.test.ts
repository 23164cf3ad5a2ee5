/** An import by a role that may not create event triggers, which decodes with test_decoding. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { knobs, probeCounts, setKnobs } from '../../src/base/index.ts'
import type { DatabaseImportOptions } from '../../src/cli/import/database-command.ts'
import { releaseTest } from '../scale.ts'
import { until } from '../wait.ts'
import { startServers } from './import-pairs.ts'
import { needsPostgres, needsPostgres18, rowsAt } from './postgres-source.ts'

const finish = { verify: true, cutOver: true }
const running = /Changes keep flowing.*\nstatus 0$/
const complete = /The import is complete.*\nstatus 0$/

for (const version of [15, 18] as const)
  describe(`from PostgreSQL ${version}`, version === 15 ? needsPostgres : needsPostgres18, () => {
    let servers: Awaited<ReturnType<typeof startServers>>
    const usual = { ...knobs }
    /** CI runs these with one version. */
    const [on15, on18] = version === 15 ? [test, releaseTest] : [releaseTest, test]
    before(async () => {
      setKnobs({ ...usual, subscriptionPollMs: 30, subscriptionStatusMs: 30, heldCommitBytes: 2000 })
      servers = await startServers(version)
      await rowsAt(servers.source.url(), 'create role mover login replication in role postgres')
    })
    after(async () => {
      await servers.stop()
      setKnobs(usual)
    })

    async function start(name: string, schema: string, sourceOptions?: string) {
      const pair = await servers.pair(name, schema, sourceOptions)
      const lattice = (options?: Partial<DatabaseImportOptions>) => pair.lattice(options, 'mover')
      const started = await lattice()
      assert.match(started, running)
      assert.doesNotMatch(started, /warning/)
      probeCounts.clear()
      const whileAway = async (...scripts: string[]): Promise<void> => {
        await pair.ours('alter subscription lattice_import disable')
        for (const script of scripts) await pair.theirs(script)
        await pair.ours('alter subscription lattice_import enable')
      }
      return { ...pair, lattice, whileAway }
    }

    const keyed = (names: Iterable<string>): string =>
      Array.from(
        names,
        (name) => `create table ${name} (id int primary key, n int); insert into ${name} values (1, 1), (2, 2)`,
      ).join(';')

    test('every kind of name, value and replica identity arrives without a second copy', async () => {
      const odd = `"a.b: INSERT:"."t, ""é"" "`
      const { theirs, ours, lattice } = await start(
        'shapes',
        `create schema "a.b: INSERT:"; create type "x]:' " as enum ('null', ' new-tuple: ');
        create table ${odd} ("k[text]:" text primary key, "old-key:" "x]:' "[], "user" bool, b varbit, f float8, m money, "null" text, big text);
        create table whole (a int, b text, c json, d int generated always as (a + 1) stored); alter table whole replica identity full;
        create table bare (); alter table bare replica identity full;
        create table wide (a int not null, b text not null, c int, v int generated always as (c) ${version === 18 ? 'virtual' : 'stored'});
        create unique index wide_key on wide (b, a) include (c); alter table wide replica identity using index wide_key;
        ${keyed('pq')}; create materialized view seen as select 1 as n; create unique index on seen (n)`,
      )
      const long = "(select string_agg(md5(g::text), '''') from generate_series(1, 300) g)"
      await theirs(`insert into ${odd} values (e'''\\\\ \\n😀', '{"null"," new-tuple: ",NULL}', true, '101', 'NaN', -1.5, 'null', ${long}),
          ('', null, false, '', '-0', null, 'unchanged-toast-datum', ''''), ('gone', '{}', null, null, 1e-300, 0, null, null);
        update ${odd} set "user" = not "user"; update ${odd} set "k[text]:" = 'true' where b = '101'; delete from ${odd} where b is null;
        insert into whole values (null, null, null), (null, null, null), (1, ${long}, '{ }'), (2, null, '1'), (2, null, '1');
        delete from whole where ctid in ('(0,1)', '(0,4)'); update whole set a = coalesce(a, 7) + 1;
        insert into bare default values; insert into wide values (1, 'a', 1), (2, 'a', 2), (3, 'a', 3);
        update wide set c = 5; update wide set a = 9 where a = 1; delete from wide where a = 2;
        select pg_logical_emit_message(true, 'app', '\\x00ff'::bytea); refresh materialized view concurrently seen;
        truncate p, q restart identity; insert into p values (1, 1); alter table q add extra int; commit; alter table q drop extra`)
      assert.match(await lattice(finish), complete)
      assert.deepEqual(await ours('select a, c from wide order by 1'), [
        [3, 5],
        [9, 5],
      ])
      assert.equal(probeCounts.has('staleCopy'), false)
    })

    on15('text arrives from a source in another encoding', async () => {
      const { theirs, ours, lattice } = await start(
        'eastern',
        'create table "ść" ("ż" text primary key)',
        "template template0 encoding 'LATIN2'",
      )
      await theirs(`insert into "ść" values ('Łódź'), ('a')`)
      assert.match(await lattice(), running)
      const [[committed]] = await ours('select last_commit::text from lattice_subscriptions')
      assert.deepEqual(await theirs(`select '${committed}' between pg_postmaster_start_time() and now()`), [[true]])
      assert.deepEqual(await ours('select "ż" from "ść" order by 1'), [['a'], ['Łódź']])
    })

    on18('no write fails after a table loses its replica identity, while the target is away', async () => {
      const losses = {
        a: 'drop constraint a_pkey',
        b: 'replica identity nothing',
        c: 'drop constraint c_pkey, add primary key (id) deferrable',
        d: 'drop id',
        e: version === 18 ? 'add v int generated always as (1) virtual, replica identity full' : 'drop id',
      }
      const { theirs, ours, lattice, whileAway } = await start('away', keyed([...Object.keys(losses), 'kept']))
      await whileAway(
        ...Object.entries(losses).map(
          ([name, loss]) =>
            `alter table ${name} ${loss}; update ${name} set n = n + 1; delete from ${name} where n = 2`,
        ),
        'update kept set n = 9',
      )
      assert.match(await lattice(), /table public.a is not replicated: it has no key/)
      await theirs('drop table b, c, d, e; alter table a add primary key (id)')
      await ours('drop table b, c, d, e')
      assert.match(await lattice({ ...finish, recopy: ['a'] }), complete)
      assert.deepEqual(await ours('table a'), [[2, 3]])
    })

    on15('a table whose name or key changed for a while is copied again', async () => {
      const { theirs, ours, lattice, whileAway } = await start(
        'undone',
        `${keyed('abcdef')}; alter table e replica identity full`,
      )
      const without = (table: string, write: string, identity = 'default'): string =>
        `alter table ${table} replica identity nothing; ${write}; alter table ${table} replica identity ${identity}`
      await theirs('alter table a rename to z; update z set n = 5; alter table z rename to a')
      assert.match(await lattice(), running)
      assert.deepEqual(await ours('select n from a'), [[5], [5]])
      await whileAway(
        'alter table b drop constraint b_pkey; update b set id = 3 - id; alter table b add primary key (id)',
        without('c', 'update c set id = 7 where id = 1'),
        without('d', 'delete from d where id = 1'),
        without('e', 'update e set id = 7 where id = 1', 'full'),
      )
      assert.match(await lattice({ verify: true }), running)
      assert.equal(probeCounts.get('staleCopy'), 5)
      await theirs('update f set n = 8; alter table f rename to g')
      assert.match(await lattice(), /table public.g was created or changed/)
      await ours('alter table f rename to g')
      assert.match(await lattice(finish), complete)
    })

    on18('small and large transactions around a copy apply once', async () => {
      const { theirs, ours, lattice } = await start('around', keyed('ab'))
      const insert = (from: number, to: number): Promise<unknown> =>
        theirs(
          `insert into a select generate_series(${from}, ${to}); insert into b select generate_series(${from}, ${to})`,
        )
      await ours('alter subscription lattice_import disable')
      await insert(10, 11)
      await insert(100, 300)
      // The hold lies just ahead, so the stream stops at once after the copy.
      const [[next]] = await ours('select (applied_lsn + 1)::text from lattice_subscriptions')
      await ours(
        `alter subscription lattice_import set (apply_until = '${next}', recopy = 'a'); alter subscription lattice_import enable`,
      )
      await until(
        'the copy',
        60_000,
        async () => (await ours('select state from lattice_subscriptions'))[0][0] === 'held',
      )
      assert.deepEqual(await ours('select (select count(*)::int from a), count(*)::int from b'), [[205, 2]])
      await insert(400, 600)
      assert.match(await lattice(finish), complete)
      assert.ok(probeCounts.has('commitReread'))
      assert.equal(probeCounts.has('staleCopy'), false)
    })
  })
