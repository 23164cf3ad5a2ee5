/** Stream tables between healthy peers: writes, conflicts, schema changes and consistency levels. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Peer } from '../../sim/stream/peer.ts'
import { scenario, stock } from './peers.ts'

const all = 'select * from stock order by 1'

test(
  'every kind of write reaches the other peers, with indexes and all types',
  scenario(async (world) => {
    const schema = `
      create type mood as enum ('sad', 'glad');
      create table t (
        id int, at timestamptz, name varchar(5) not null check (name <> ''), m mood, tags text[], doc jsonb, raw bytea,
        f float8, n numeric(6, 2), twice int generated always as (id * 2) stored, primary key (id, at)
      ) with (replication = 'stream');
      create index on t (name); create index on t using gin (tags)`
    const [a, b] = await world.peers('ab', schema)
    await a.rows(`set timezone = 'Asia/Tokyo'; set datestyle = 'German'; set extra_float_digits = -3;
      insert into t select i, '2020-01-02 03:04:05+00', 'né' || i, 'glad', array['x', null], '{"a": [1.50]}', '\\x00ff', 1 / 3.0, i
        from generate_series(1, 6) i;
      update t set id = 10 where id = 1;
      delete from t where id = 2;
      merge into t using (values (3)) v (id) on t.id = v.id when matched then update set m = null;
      begin; insert into t (id, at, name) values (20, now(), 'gone'); savepoint s; delete from t; rollback to s; delete from t where id = 20; commit;
      reset all`)
    const query = 'select t::text from t order by id'
    await world.expect(b, query, await a.rows(query))
    assert.deepEqual(await b.rows("set enable_seqscan = off; select id from t where name = 'né1' and tags @> '{x}'"), [
      '10',
    ])
    await b.rows('delete from t where id > 3')
    await world.expect(a, 'select id, twice from t', ['3 6'])
    assert.deepEqual(await a.rows('select * from lattice_conflicts'), [])
  }),
)

test(
  'the last writer wins, the loser is listed, and only concurrent writes conflict',
  scenario(async (world) => {
    const peers = await world.peers('abc')
    const [a, b, c] = peers
    await a.rows("insert into stock values ('tea', 1), ('jam', 1)")
    await world.expect(peers, all, ['jam 1', 'tea 1'])
    await world.apart(async () => {
      await a.rows("update stock set count = 2 where sku = 'tea'; update stock set count = 5 where sku = 'jam'")
      await b.rows("update stock set count = 3 where sku = 'tea'")
      await c.rows("delete from stock where sku = 'jam'")
    })
    await world.expect(peers, all, ['tea 3'])
    const conflicts = "select key, peer, winner, data->'count' from lattice_conflicts where key->>'sku' = 'tea'"
    await world.expect(peers, conflicts, ['{"sku":"tea"} a false 2', '{"sku":"tea"} b true 3'])
    await c.rows("update stock set count = 4 where sku = 'tea'")
    await world.expect(peers, conflicts, [])
    await world.expect(peers, all, ['tea 4'])
  }),
)

test(
  'a causally later write wins although its clock is an hour behind',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    a.crash()
    a.skewMicros = 3600e6
    await a.start()
    await a.rows("insert into stock values ('tea', 1)")
    await world.expect(b, all, ['tea 1'])
    await b.rows('update stock set count = 2')
    await world.expect([a, b], all, ['tea 2'])
  }),
)

test(
  'keep_both holds a conflict through updates until it is resolved',
  scenario(async (world) => {
    const peers = await world.peers('ab', stock.replace('stream', "stream, conflict = 'keep_both'"))
    const [a, b] = peers
    const versions = "select data->'count' from lattice_conflicts"
    await world.apart(async () => {
      await a.rows("insert into stock values ('tea', 1)")
      await b.rows("insert into stock values ('tea', 2)")
    })
    await world.expect(peers, versions, ['1', '2'])
    await a.rows('update stock set count = count + 10')
    await world.expect(peers, versions, ['1', '12'])
    const resolve = 'select lattice_resolve_conflict(relid, key, version) from lattice_conflicts where not winner'
    await b.rows(`begin; ${resolve}; rollback`)
    assert.deepEqual(await b.rows(versions), ['1', '12'])
    await assert.rejects(b.rows(`select lattice_resolve_conflict('stock', '{"sku": "tea"}', 'x')`), {
      sqlstate: '42704',
    })
    await assert.rejects(b.rows(`select lattice_resolve_conflict('stock', '{}', 'x')`), { sqlstate: '22023' })
    assert.deepEqual(await b.rows(resolve), ['true'])
    await world.expect(peers, all, ['tea 1'])
    await world.expect(peers, versions, [])

    await world.apart(async () => {
      await a.rows('update stock set count = 7')
      await b.rows('delete from stock')
    })
    await world.expect(peers, all, ['tea 7'])
    await world.expect(a, 'select count(*) from lattice_conflicts', ['2'])
    await a.rows(resolve)
    await world.expect(peers, all, [])
  }),
)

test(
  'a merge function combines concurrent rows, and the last writer wins if it fails',
  scenario(async (world) => {
    const schema = `${stock}; alter table stock add check (count < 100);
      create function add_up(a stock, b stock) returns stock immutable language sql as 'select a.sku, a.count + b.count';
      alter table stock set (conflict = 'add_up')`
    const peers = await world.peers('abc', schema)
    await world.apart(async () => {
      for (const [i, peer] of peers.entries())
        await peer.rows(`insert into stock values ('tea', ${2 ** i}), ('jam', ${60 + i})`)
    })
    await world.expect(peers, all, ['jam 62', 'tea 7'])
    await peers[0].rows("update stock set count = count + 1 where sku = 'tea'")
    await world.expect(peers, all, ['jam 62', 'tea 8'])
  }),
)

test(
  'tombstones stay while a registered peer is away, and a later insert is no conflict',
  scenario(async (world) => {
    const peers = await world.peers('abc', stock.replace('stream', 'stream, conflict = keep_both'))
    const [a, b, c] = peers
    await a.rows("insert into stock values ('tea', 1), ('jam', 1)")
    await world.expect(peers, all, ['jam 1', 'tea 1'])
    c.crash()
    await b.rows('delete from stock')
    await world.sleep(60_000)
    assert.equal(await a.versionKeys('stock'), 4)
    await c.start()
    assert.ok(await world.until(async () => (await a.versionKeys('stock')) === 0, 60_000, 5))
    await a.rows("insert into stock values ('tea', 2)")
    await world.expect(peers, all, ['tea 2'])
    await world.expect(peers, 'select * from lattice_conflicts', [])
  }),
)

test(
  'a column reaches peers at different times, and no value is lost meanwhile',
  scenario(async (world) => {
    const peers = await world.peers('ab')
    const [a, b] = peers
    await a.rows("alter table stock add price int not null default 9; insert into stock values ('tea', 1, 50)")
    await world.expect(b, all, ['tea 1'])
    await b.rows("update stock set count = 2; insert into stock values ('jam', 3)")
    await world.expect(a, all, ['jam 3 9', 'tea 2 50'])
    await b.rows('alter table stock add price int not null default 9')
    await world.expect(b, all, ['jam 3 9', 'tea 2 50'])
    await b.rows('alter table stock drop count')
    await a.rows("update stock set count = 4, price = 51 where sku = 'tea'")
    await world.expect(b, all, ['jam 9', 'tea 51'])
    for (const peer of peers) assert.deepEqual(await peer.rows('select lattice_stream_check()'), ['0'])
  }),
)

test(
  'a mismatch pauses one table, which resumes once it is fixed',
  scenario(async (world) => {
    const [a, b] = await world.peers(
      'ab',
      `${stock}; create table log (id int primary key) with (replication = stream)`,
    )
    const states = 'select relname, state, problem from lattice_stream_tables order by 1'
    await a.rows('alter table stock alter count type bigint')
    await a.rows("insert into stock values ('tea', 5000000000); insert into log values (1)")
    await world.expect(b, states, [
      'log online null',
      'stock paused column "count" has type integer here and bigint at a peer',
    ])
    assert.deepEqual(await b.rows('select * from log'), ['1'])
    await b.rows('alter table stock alter count type bigint')
    await world.expect(b, all, ['tea 5000000000'])

    await b.rows('alter table stock add constraint positive check (count > 0)')
    await a.rows("insert into stock values ('jam', -1)")
    await a.rows("insert into stock values ('oil', 1); insert into log values (2)")
    await world.expect(b, 'select count(*) from log', ['2'])
    await world.sleep(10_000)
    assert.match((await b.rows(states))[1], /^stock paused .*violates check constraint "positive"/)
    assert.deepEqual(await b.rows(all), ['tea 5000000000'])
    a.crash()
    await b.rows('alter table stock drop constraint positive')
    await world.expect(b, all, ['jam -1', 'oil 1', 'tea 5000000000'])
    await world.expect(b, states, ['log online null', 'stock online null'])
  }),
)

test(
  'consistency levels: local by default, fallback at one, and waits at quorum and all',
  scenario(async (world) => {
    const a = await world.start('a', { publishBytesPerSecond: 1000 })
    await a.rows(stock)
    const [b, c] = [await world.start('b'), await world.start('c')]
    for (const peer of [b, c]) await peer.rows(stock)
    await world.expect([a, b, c], "select count(*) from lattice_peers where state = 'online'", ['3'])
    const delayNextWrite = async (sku: string) => {
      await a.rows(`insert into stock values ('${sku}' || repeat(' ', 3000), 0)`)
      await world.sleep(50)
    }
    const count = (sku: string) => `select count from stock where sku = '${sku}'`

    await delayNextWrite('x')
    await a.rows("insert into stock values ('tea', 1)")
    assert.deepEqual(await b.rows(count('tea')), [])
    assert.deepEqual(await b.rows(`set lattice.consistency = one; ${count('tea')}`), ['1'])
    assert.deepEqual(await b.rows(`${count('tea')} and count > 1`), [])
    assert.deepEqual(await b.rows(count('none')), [])
    assert.deepEqual(await b.rows(`reset lattice.consistency; ${count('tea')}`), [])
    assert.deepEqual((await b.client!.query(count('tea'), [], { consistency: 'all' })).rows, [{ count: 1 }])

    await world.sleep(5_000)
    await delayNextWrite('y')
    const [token] = await a.rows("insert into stock values ('jam', 2); commit; select lattice_stream_position()")
    assert.deepEqual(await c.rows(count('jam')), [])
    assert.deepEqual(await c.rows(`select lattice_stream_wait('${token}'); ${count('jam')}`), ['2'])
    await assert.rejects(c.rows("select lattice_stream_wait('x')"), { sqlstate: '22023' })

    await world.sleep(5_000)
    await delayNextWrite('z')
    await a.client!.query("insert into stock values ('oil', 3)", [], { consistency: 'all' })
    assert.deepEqual(await c.rows(count('oil')), ['3'])

    a.crash()
    await world.sleep(6_000)
    await b.client!.query(count('oil'), [], { consistency: 'quorum' })
    await assert.rejects(b.client!.query(count('oil'), [], { consistency: 'all' }), {
      sqlstate: '08006',
      message: /3 of 3 peers/,
    })
    world.broker.stop()
    await assert.rejects(b.client!.query(count('oil'), [], { consistency: 'quorum' }), { sqlstate: '08006' })
    await b.client!.transaction(async (tx) => {
      await tx.query(count('none'), [], { consistency: 'one' })
      assert.equal((await tx.query(count('oil'))).rowCount, 1)
    })
    await assert.rejects(b.rows("set statement_timeout = 100; select lattice_stream_wait('00000000000f:5')"), {
      sqlstate: '57014',
    })
  }),
)

test(
  'a default level for the whole database does not hold up the applier',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', `${stock}; commit; alter role lattice set lattice.consistency = 'all'`)
    b.crash()
    await b.start()
    await a.rows("insert into stock values ('tea', 1)")
    assert.deepEqual(await b.rows(all), ['tea 1'])
  }),
)

test(
  'a database without a broker purges its tombstones, also after a table was dropped and created again',
  scenario(async (world) => {
    const alone = new Peer(world, 'alone', {})
    alone.disconnected = true
    await alone.start()
    for (const text of [
      stock,
      "insert into stock values ('tea', 1)",
      'select * from lattice_peers',
      'drop table stock',
      stock,
    ])
      await alone.rows(text)
    await alone.rows("insert into stock values ('jam', 1)")
    await alone.rows('delete from stock')
    assert.ok(await world.until(async () => (await alone.versionKeys('stock')) === 0, 30_000))
  }),
)

test(
  'peers agree on the spelling of equal keys',
  scenario(async (world) => {
    const tables = [
      'n (k numeric primary key, v int)',
      'i (k interval primary key)',
      'j (a int, k jsonb, primary key (a, k))',
    ]
    const [a, b] = await world.peers('ab', tables.map((t) => `create table ${t} with (replication = stream)`).join(';'))
    await world.apart(async () => {
      await a.rows("insert into n values (1.0, 0); insert into i values ('1 day'); insert into j values (1, '[2.0]')")
      await a.rows('select pg_sleep(1)')
      await b.rows("insert into n values (1.00, 1); insert into i values ('24 hours'); insert into j values (1, '[2]')")
    })
    await world.expect([a, b], "select concat_ws(' ', n.k, i.k, j.k) from n, i, j", ['1.00 24:00:00 [2]'])
  }),
)

test(
  'renaming a label neither waits for writers nor rewrites the table, and peers exchange the new label',
  scenario(async (world) => {
    const schema = `create type mood as enum ('sad', 'glad');
      create table t (id int primary key, m mood, all_moods mood[]) with (replication = 'stream'); create index on t (m)`
    const [a, b] = await world.peers('ab', schema)
    const rename = "alter type mood rename value 'sad' to 'blue'"
    const rows = 'select id, m, all_moods::text from t order by id'
    await a.rows("insert into t values (1, 'sad', '{sad}')")
    await world.expect(b, rows, ['1 sad {sad}'])
    const storage = "select relfilenode from pg_class where relname = 't'"
    const before = await b.rows(storage)
    const locks = "select mode from pg_locks where relation = 't'::regclass and mode = 'AccessExclusiveLock'"
    await b.rows(`begin; ${rename}`)
    assert.deepEqual(await b.rows(locks), [])
    await b.rows('commit')
    assert.deepEqual(await b.rows(storage), before)
    await a.rows(`begin; insert into t values (2, 'sad', '{glad,sad}'); ${rename}; commit`)
    await b.rows("insert into t values (3, 'blue', null); update t set all_moods = '{}' where id = 1")
    await world.expect([a, b], rows, ['1 blue {}', '2 blue {glad,blue}', '3 blue null'])
  }),
)

test(
  'a collection can be a stream table',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', 'select')
    const [here, there] = [a, b].map((peer) => peer.client!.collection('notes', { replication: 'stream', bson: true }))
    for (const notes of [here, there]) await notes.createIndex({ n: 1 })
    const stored = "select id::text, doc ->> 'n' from notes order by 1"
    await here.insertMany([
      { _id: 1n, n: 1 },
      { _id: 2, n: 2 },
    ])
    await world.expect(b, stored, ['1 1', '2 2'])
    await assert.rejects(there.insertOne({ _id: 1 }), { mongoCode: 11000 })
    for (const _id of [1, 3]) await there.updateOne({ _id }, { $inc: { n: 10 } }, { upsert: true })
    await there.deleteOne({ n: 2 })
    await world.expect(a, stored, ['1 11', '3 10'])
    await assert.rejects(here.createIndex({ m: 1 }, { unique: true }), { sqlstate: '0A000' })
    await assert.rejects(here.createIndex({ at: 1 }, { expireAfterSeconds: 1 }))
    await here.drop()
    assert.deepEqual(await a.rows("select proname from pg_proc where proname like 'collection_id%'"), [])
  }),
)
