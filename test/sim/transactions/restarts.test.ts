/** A statement that runs again has its effects once, and an insert without a lock meets a duplicate as any other does. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { until } from '../../wait.ts'
import { accounts, column, sessions, start } from './sessions.ts'

const effects = `${accounts}; create sequence ticket; create table card as select generate_series(0, 3) as id;
  create function effects(k int) returns int language plpgsql as $$ declare numbers refcursor = 'numbers'; n int; begin
    fetch numbers into n;
    raise notice 'row %', n;
    perform pg_advisory_lock(k), set_config('app.calls', current_setting('app.calls') || '+', false);
    if k = 0 then
      assert pg_advisory_unlock(99) and currval('ticket') = 1;
      create temporary table scratch ();
    end if;
    return nextval('ticket');
  end $$`
const join = 'update account a set balance = effects(a.id) from card c where c.id = a.id'

for (const text of [join, `do $$ begin ${join}; end $$`])
  test(`a restart repeats no effect: ${text}`, async (t) => {
    const cluster = await start(t, effects)
    const [app, rival] = await sessions(cluster, 2, 3)
    const notices: unknown[] = []
    app.on('notice', ({ message }) => notices.push(message))
    await app.query("set app.calls = ''; select pg_advisory_lock(99), nextval('ticket')")
    await app.query('declare numbers cursor with hold for select generate_series(0, 9)')
    await rival.query('begin; update account set balance = 0 where id = 2')
    const update = app.query(text)
    await cluster.advance('1s')
    assert.deepEqual(notices, ['row 0', 'row 1'])
    await rival.query('commit')
    await update
    assert.deepEqual(notices, ['row 0', 'row 1', 'row 2', 'row 3'])
    assert.deepEqual(await column(app, 'select balance from account where id < 4 order by id'), [2, 3, 4, 5])
    assert.deepEqual(await column(app, 'show app.calls'), ['++++'])
    assert.deepEqual(await column(app, 'select pg_advisory_unlock(k) from unnest(array[0, 0, 3, 3]) k'), [
      true,
      false,
      true,
      false,
    ])
    assert.deepEqual(await column(rival, 'select pg_try_advisory_lock(k) from unnest(array[0, 1]) k'), [true, false])
  })

test('a restart repeats no notice whose text changes', async (t) => {
  const cluster = await start(
    t,
    `${effects}; create function loud(k int) returns int language plpgsql as $$ begin
      raise notice 'time %: %', k, clock_timestamp();
      raise warning using message = format('count %s: %s', k, (select count(*) from card)), detail = random();
      execute format('do $x$ begin raise notice ''nested %%: %%'', %s, %s; end $x$', k, random());
      return k;
    end $$`,
  )
  const [app, rival] = await sessions(cluster, 2, 3)
  const notices: string[] = []
  app.on('notice', ({ message }) => notices.push(message!.split(':')[0]))
  await rival.query('begin; update account set balance = 0 where id = 2; insert into card values (99)')
  const update = app.query('update account a set balance = loud(a.id) from card c where c.id = a.id')
  await cluster.advance('1s')
  assert.equal(notices.length, 6)
  await rival.query('commit')
  await update
  assert.deepEqual(
    notices,
    [0, 1, 2, 3].flatMap((k) => [`time ${k}`, `count ${k}`, `nested ${k}`]),
  )
})

test('a migration waits for object ids', async (t) => {
  const [app] = await sessions(await start(t, ''), 2)
  const labels = (count: number) => Array.from({ length: count }, (_, i) => `'l${i}'`)
  await app.query(`begin; create type wide as enum (${labels(2500)})`)
  await app.query(`do $$ begin for i in 1..8 loop
    execute format($f$create type e%s as enum (${labels(600)}); create table t%1$s as select 1$f$, i); end loop; end $$`)
  await app.query('commit')
  assert.deepEqual(await column(app, 'select count(distinct oid)::int from pg_enum'), [7300])
  assert.deepEqual(await column(app, 'table t8'), [1])
})

test('an autocommit statement that is retried skips no sequence value', async (t) => {
  const cluster = await start(t, effects)
  const [app, rival] = await sessions(cluster, 2, 3)
  await app.query("set default_transaction_isolation = 'repeatable read'")
  await rival.query('begin; update account set balance = 0 where id = 2')
  const update = column(app, "update account set balance = nextval('ticket') where id < 4 returning balance")
  await cluster.advance('1s')
  await rival.query('commit')
  assert.deepEqual(await update, [1, 2, 3, 4])
})

const sizes = {
  small: {},
  large: { largeCommitBytes: 4096 },
  spilled: { largeCommitBytes: 4096, spilledWritesBytes: 65_536 },
}

for (const where of ['standalone', 'cluster'])
  for (const [size, knobs] of Object.entries(sizes))
    test(`a ${size} bulk insert beside other writers of its keys (${where})`, async (t) => {
      const cluster = await start(t, '', knobs, where === 'cluster' ? 3 : 1)
      await using directory = await mkdtempDisposable(`${tmpdir()}/lattice-`)
      await using loader = where === 'cluster' ? cluster.connect(2) : await open(directory.path)
      await using rival = where === 'cluster' ? cluster.connect(3) : await open(directory.path)
      await loader.query('create table item (id int primary key, source text)')
      const load = async () => {
        await loader.query('truncate item')
        const tx = await loader.begin()
        await tx.query("insert into item select i, 'bulk' from generate_series(1, 6000) i")
        return tx
      }
      const sources = async () =>
        (await rival.sql`select source from item where id in (5000, 7000) order by id`).map((row) => row.source)
      const duplicate = { sqlstate: '23505', constraint: 'item_pkey', table: 'item' }

      let tx = await load()
      await rival.query("insert into item values (5000, 'rival')")
      await tx.query("update item set source = 'bulk again' where id = 5000")
      await assert.rejects(tx.commit(), duplicate)
      assert.deepEqual(await sources(), ['rival'])

      tx = await load()
      await rival.script("insert into item values (5000, 'rival'), (7000, 'rival')")
      await rival.query('delete from item where id = 5000')
      await tx.query("update item set source = 'updated' where id = 7000")
      await tx.commit()
      assert.deepEqual(await sources(), ['bulk', 'updated'])

      for (const end of ['commit', 'rollback']) {
        tx = await load()
        const upsert = await rival.begin()
        await upsert.query("insert into item values (5000, 'rival') on conflict do nothing")
        const loaded = end === 'commit' ? assert.rejects(tx.commit(), duplicate) : tx.commit()
        const waits = async () => (await upsert.query('select from pg_locks where not granted')).rowCount > 0
        await (where === 'cluster' ? cluster.advance('1s') : until('the commit waits', 60_000, waits))
        await upsert[end]()
        await loaded
        assert.deepEqual(await sources(), [end === 'commit' ? 'rival' : 'bulk'])
      }
    })
