/** Peers run the same migration at different times. test/sql/modes has the generated histories. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scenario } from './peers.ts'

const table = (columns: string): string => `create table t (id int primary key, ${columns}) with (replication = stream)`
const all = 'select * from t order by id'
const [add, fill] = ['alter table t add status text', "update t set status = 'open'"]

for (const scripts of [
  [`${add}; ${fill} where status is null`],
  [`${add}; ${fill}`],
  [add, `${fill} where status is null and id < 9`],
])
  for (const isApart of [false, true])
    test(
      `a later backfill keeps payments and deletions${isApart ? ', offline' : ''}: ${scripts.join(' / ')}`,
      scenario(async (world) => {
        const [a, b] = await world.peers('ab', table('cents int'))
        await a.rows('insert into t values (1, 10), (2, 20), (3, 30)')
        await world.expect(b, 'select count(*) from t', ['3'])
        if (isApart) world.broker.stop()
        for (const sql of [...scripts, "update t set status = 'paid' where id = 1; delete from t where id = 3"])
          await a.rows(sql)
        await world.sleep(1000)
        for (const sql of ['update t set cents = 21 where id = 2', ...scripts]) await b.rows(sql)
        if (isApart) world.broker.start()
        await world.sleep(10_000)
        await world.expect([a, b], all, ['1 10 paid', '2 21 open'])
        await world.expect([a, b], 'select * from lattice_conflicts', [])
      }),
    )

test(
  'a conditional write of one row is no backfill, and conflicts as usual',
  scenario(async (world) => {
    const peers = await world.peers('ab', `${table('cents int')}; ${add}`)
    await peers[0].rows('insert into t values (1)')
    await world.expect(peers, all, ['1 null null'])
    await world.apart(async () => {
      for (const peer of peers) await peer.rows(`update t set status = '${peer.name}' where id = 1 and status is null`)
    })
    await world.expect(peers, "select data->>'status' from lattice_conflicts", ['a', 'b'])
  }),
)

test(
  'a change of type converts conflicting versions, and a new peer joins with the final table',
  scenario(async (world) => {
    const peers = await world.peers('ab', table('price numeric'))
    await world.apart(async () => {
      await peers[0].rows('insert into t values (1, 6.5), (2, 7)')
      await peers[1].rows('insert into t values (1, 8.5)')
    })
    await world.expect(peers, 'select count(*) from lattice_conflicts', ['2'])
    await assert.rejects(peers[0].rows('alter table t alter price type int using 1 / (price - 6.5)'), {
      sqlstate: '0A000',
    })
    for (const peer of peers) await peer.rows('alter table t alter price type int using price * 100')
    peers.push(await world.start('c'))
    await peers[2].rows(table('price int'))
    await world.sleep(10_000)
    await world.expect(peers, all, ['1 850', '2 700'])
    await world.expect(peers, "select data->'price' from lattice_conflicts", ['650', '850'])
  }),
)

test(
  'a conversion within one type applies once, and a new peer takes the history from a dump',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table('price int'))
    const migration = 'alter table t alter price type int using price * 100'
    await a.rows(migration)
    await a.rows('insert into t values (1, 100)')
    await b.rows('insert into t values (2, 2)')
    await world.expect([a, b], 'select state from lattice_stream_tables', ['paused'])
    await b.rows(migration)
    const [history] = await a.rows(
      "select option_value from pg_class, pg_options_to_table(reloptions) where option_name = 'column_history'",
    )
    const c = await world.start('c')
    await c.rows(table('price int').replace('stream', `stream, column_history = '${history}'`))
    await world.expect([a, b, c], all, ['1 100', '2 200'])
    await assert.rejects(c.rows("alter table t set (column_history = '[1]')"), { sqlstate: '22023' })
  }),
)

test(
  'writes beside a rewrite are published',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table('v int, g int generated always as (v * 2) stored'))
    const rewrite = 'alter table t alter g set expression as (v + v)'
    await a.rows('insert into t values (1, 1)')
    await a.rows(`${rewrite}; insert into t values (2, 2); delete from t where id = 1`)
    await world.expect([a, b], all, ['2 2 4'])
    await a.rows(`delete from t; ${rewrite}`)
    await world.expect([a, b], all, [])
  }),
)

test(
  'a column is replaced while another peer still writes it',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table('v int, price int not null'))
    const migration = 'alter table t add cents int; update t set cents = price * 100; alter table t drop price'
    await a.rows('insert into t values (1, 1, 1), (2, 1, 2)')
    await a.rows(migration)
    await a.rows('update t set v = 2 where id = 1')
    await world.expect(b, all, ['1 2 1', '2 1 2'])
    await b.rows('update t set price = 3 where id = 2')
    await b.rows(migration)
    await world.expect([a, b], all, ['1 2 100', '2 1 300'])
  }),
)

test(
  'a key cannot become serial',
  scenario(async (world) => {
    const [a] = await world.peers('a', table('v int'))
    const identity = 'alter table t alter id add generated by default as identity'
    for (const sql of [
      identity,
      `${identity} (increment 10); alter table t alter id set increment 1`,
      `${identity} (increment 10); alter sequence t_id_seq increment 1`,
      "create sequence s owned by t.id; alter table t alter id set default nextval('s')",
    ])
      await assert.rejects(a.rows(sql), { sqlstate: '0A000' }, sql)
    await a.rows(`${identity} (increment 10)`)
  }),
)

test(
  "a trigger's changes are part of the backfill",
  scenario(async (world) => {
    const [a, b] = await world.peers(
      'ab',
      `${table('cents int, edits int')};
      create function count_edit() returns trigger language plpgsql as $$ begin new.edits = old.edits + 1; return new; end $$;
      create trigger edited before update on t for each row execute function count_edit()`,
    )
    await a.rows('insert into t values (1, 10, 0), (2, 20, 0)')
    await world.expect(b, 'select count(*) from t', ['2'])
    await world.apart(async () => {
      await a.rows(`${add}; ${fill}`)
      await a.rows("update t set status = 'paid' where id = 1")
      await b.rows(`${add}; ${fill}`)
    })
    await world.sleep(10_000)
    await world.expect([a, b], all, ['1 10 2 paid', '2 20 1 open'])
  }),
)

test(
  "a row that violates a domain's new constraint pauses the table",
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', `create domain amount as int; ${table('v amount')}`)
    await a.rows('alter domain amount add check (value > 0)')
    await b.rows('insert into t values (1, -5)')
    await world.expect(a, 'select state from lattice_stream_tables', ['paused'])
    await b.rows('update t set v = 5')
    await world.expect(a, all, ['1 5'])
  }),
)

test(
  'a later backfill keeps a cell that was set to the value that it showed',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table('cents int'))
    const migration = `${add} default 'new'; ${fill}`
    await a.rows(migration)
    await b.rows('insert into t select generate_series(1, 4), 0')
    await world.expect(a, 'select count(*) from t', ['4'])
    await a.rows(`begin; update t set status = 'new' where id = 1; update t set status = coalesce(null, status) where id = 2;
      savepoint s; update t set status = 'new' where id = 3; rollback to s;
      insert into t values (4) on conflict (id) do update set status = excluded.status; update t set cents = 1; commit`)
    await world.expect(b, 'select sum(cents) from t', ['4'])
    await b.rows(migration)
    await world.sleep(10_000)
    await world.expect([a, b], all, ['1 1 new', '2 1 open', '3 1 open', '4 1 new'])
  }),
)

test(
  'a row that missed a backfill and a conversion gets its value from a peer that runs them later',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table('cents int, note text'))
    const migrations = [add, `${fill} where status is null`, 'alter table t alter status type int using length(status)']
    const read = 'select cents, status from t'
    for (const sql of migrations) await a.rows(sql)
    await b.rows("insert into t values (1, 10, 'due')")
    await world.expect(a, read, ['10 null'])
    await a.rows('update t set cents = 11')
    await world.expect(b, 'select cents from t', ['11'])
    for (const sql of migrations) await b.rows(sql)
    await world.expect([b, a], read, ['11 4'])
  }),
)
