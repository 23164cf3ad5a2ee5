/** Peers that join, leave, fall behind or lose data, and brokers that misbehave. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { storageSpan } from '../../../src/sql/execute/tables.ts'
import { transact } from '../../../src/transaction/index.ts'
import { scenario, stock } from './peers.ts'

const all = 'select * from stock order by 1'
const total = 'select count(*), sum(count) from stock'
const fill = (from: number, to: number) => `insert into stock select i, i from generate_series(${from}, ${to}) i`
const names = 'select name, state from lattice_peers order by 1'

test(
  'a new peer takes a checkpoint when the broker has nothing, and shows each state',
  scenario(async (world) => {
    const [a] = await world.peers('a')
    await a.rows(`${fill(1, 5000)}; delete from stock where count > 4000`)
    await world.sleep(15_000)
    world.broker.purge()
    const b = await world.start('b')
    await b.rows(`${stock}; insert into stock values ('own', 0)`)
    await world.expect([a, b], total, ['4001 8002000'])
    await world.expect(b, names, ['a online', 'b online'])
    assert.deepEqual(world.states(b).slice(-3), ['checkpoint sync', 'catch-up', 'online'])
    assert.deepEqual(world.states(b).slice(0, 2), ['offline', 'recovery'])
  }),
)

test(
  "a peer behind the broker's retention syncs from the origin's log, or from a checkpoint once that is trimmed",
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', stock, { publishLogBytes: 20_000 })
    for (const [rows, state] of [
      [100, 'log sync'],
      [3000, 'checkpoint sync'],
    ] as const) {
      b.crash()
      await a.rows(`delete from stock; ${fill(1, rows)}`)
      await world.sleep(3_000)
      world.broker.purge()
      await b.start()
      await world.expect(b, total, await a.rows(total))
      await world.expect(b, names, ['a online', 'b online'])
      assert.deepEqual(
        world.states(b).filter((one) => one.endsWith('sync')),
        [state],
      )
    }
  }),
)

test(
  'a table that is created late gets its rows from the broker while the other peer is away',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    const notes = 'create table notes (id int primary key) with (replication = stream)'
    await a.rows(`${notes}; insert into notes values (1), (2)`)
    await world.expect(b, "select stream_name from lattice_stream_tables where state = 'missing'", [
      'lattice.public.notes',
    ])
    a.crash()
    await b.rows(notes)
    await world.expect(b, 'select * from notes', ['1', '2'])
    await a.start()
    await b.rows('insert into notes values (3)')
    await b.rows(`drop table notes; ${notes}`)
    await world.expect([a, b], 'select * from notes', ['1', '2', '3'])
  }),
)

test(
  'a peer restored from a backup gets back its own later writes, and keeps its new ones',
  scenario(async (world) => {
    const peers = await world.peers('abc')
    const [a] = peers
    await a.rows("insert into stock values ('old', 1), ('gone', 1)")
    a.crash()
    const backup = a.backUp()
    await a.start()
    await a.rows("insert into stock values ('later', 2); delete from stock where sku = 'gone'")
    await world.expect(peers, all, ['later 2', 'old 1'])
    await world.sleep(30_000)
    for (const writes of [false, true]) {
      a.crash()
      a.replaceDisk(backup)
      world.broker.purge()
      await world.apart(async () => {
        await a.start()
        if (writes) await a.rows("insert into stock values ('new', 3)")
      })
      await world.expect(peers, all, writes ? ['later 2', 'new 3', 'old 1'] : ['later 2', 'old 1'])
    }
  }),
)

test(
  'a transaction larger than the message limit applies atomically, across a crash of the receiver',
  scenario(async (world) => {
    world.broker.maxMessageBytes = 10_000
    const [a, b] = await world.peers(
      'ab',
      'create table t (id int primary key, body text) with (replication = stream)',
      {
        publishBytesPerSecond: 300_000,
      },
    )
    await a.rows("insert into t select i, repeat('x', 50000) from generate_series(1, 40) i")
    await world.sleep(2_000)
    b.crash()
    await b.start()
    const seen = new Set<string>()
    await world.until(async () => seen.add((await b.rows('select count(*) from t'))[0]).has('40'), 30_000, 5)
    assert.deepEqual([...seen], ['0', '40'])
    assert.ok(world.world.nowMicros > 6e6, 'the rate limit holds')
    await assert.rejects(a.rows("insert into t values (0, repeat('x', 17000000))"), { sqlstate: '54000' })
  }),
)

test(
  'a checksum finds and repairs rows that were lost, changed or added below SQL',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', stock, { checksumSeconds: 60 })
    await a.rows(fill(1, 1000))
    await world.expect(b, total, ['1000 500500'])
    const { store } = b.opened!.opened
    const damage = async () => {
      const rows: [Uint8Array, Uint8Array][] = []
      await store.scan(storageSpan(b.descriptor('stock').storage), (key, value) => rows.push([key, value]))
      await transact(store, (tx) => {
        tx.delete(rows[10][0])
        tx.put(
          rows[600][0],
          rows[600][1].with(-1, rows[600][1].at(-1)!).map((byte, i, row) => (i === row.indexOf(0x02, 3) ? 3 : byte)),
        )
        tx.put(Uint8Array.of(...rows[900][0].subarray(0, -3), 0x7a, ...rows[900][0].subarray(-3)), rows[0][1])
      })
      assert.notDeepEqual(await b.rows(all), await a.rows(all))
    }
    await world.sleep(20_000)
    await damage()
    assert.deepEqual(await a.rows('select lattice_stream_check()'), ['0'])
    assert.deepEqual(await b.rows('select lattice_stream_check()'), ['3'])
    assert.deepEqual(await b.rows(all), await a.rows(all))
    await damage()
    await world.expect([a, b], total, ['1000 500500'], 120_000)
  }),
)

test(
  'peers leave, rejoin and are removed, and a wiped peer replaces its old identity',
  scenario(async (world) => {
    const [a, b, c] = await world.peers('abc')
    await c.rows("insert into stock values ('tea', 1)")
    assert.deepEqual(await c.rows('select lattice_stream_leave()'), ['true'])
    await world.expect([a, b], names, ['a online', 'b online'])
    await a.rows('delete from stock')
    assert.ok(await world.until(async () => (await a.versionKeys('stock')) === 0, 60_000))
    assert.deepEqual(await c.rows(all), ['tea 1'])
    world.broker.purge()
    await c.rows('select lattice_stream_join()')
    await world.expect(c, all, [])

    await assert.rejects(a.rows("select lattice_stream_remove('b')"), { sqlstate: '55006' })
    b.crash()
    await world.expect(a, names, ['a online', 'b offline', 'c online'])
    assert.deepEqual(await a.rows("select lattice_stream_remove('b')"), ['true'])
    c.crash()
    c.replaceDisk()
    await c.start()
    await world.expect([a, c], names, ['a online', 'c online'])
  }),
)

test(
  'a copy of a running peer is detected and yields, and its writes spread once it is alone',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    a.crash()
    const backup = a.backUp()
    await a.start()
    await world.sleep(2_000)
    const copy = await world.start('a', {}, backup)
    await copy.rows("insert into stock values ('copy', 1)")
    await a.rows("insert into stock values ('original', 1)")
    await world.expect(copy, 'select state from lattice_peers where self', ['duplicate'])
    assert.match(
      (await a.rows('select state, problem from lattice_peers where self'))[0],
      /^online another live peer has this identity/,
    )
    await world.sleep(30_000)
    assert.deepEqual(await b.rows(all), ['original 1'])
    a.crash()
    await world.expect([b, copy], all, ['copy 1', 'original 1'], 60_000)
  }),
)

test(
  'foreign and corrupt messages are quarantined, and replication goes on',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    await a.rows("insert into stock values ('tea', 1)")
    await world.expect(b, all, ['tea 1'])
    const [{ bytes }] = world.broker.messages('changes')
    world.broker.inject('changes', Buffer.from('{"hello": "a message of some other application"}'))
    world.broker.inject('changes', Uint8Array.from(bytes).with(-1, 0xff))
    world.broker.inject('control', Uint8Array.from(bytes).with(3, 200))
    await a.rows('update stock set count = 2')
    await world.expect(b, all, ['tea 2'])
    await world.expect(b, 'select topic, reason from lattice_quarantine order by 1, 2', [
      'changes checksum mismatch',
      'changes not a LatticeDB message',
      'control the message has format 200, not format 1',
    ])
  }),
)

test(
  'writes go on under back-pressure and without a broker, and the log stays bounded',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', stock, { publishLogBytes: 5_000 })
    world.broker.block()
    for (let i = 0; i < 20; i++) await a.rows(fill(100 * i + 1, 100 * i + 100))
    await world.expect(a, 'select state, problem from lattice_peers where self', [
      'offline the broker does not respond',
    ])
    assert.ok(a.opened!.streams.status()!.logBytes <= 5_000)
    a.crash()
    a.disconnected = true
    await a.start()
    await a.rows('delete from stock where count > 1000')
    await world.expect(a, 'select problem from lattice_peers where self', ['no broker is configured'])
    a.crash()
    a.disconnected = false
    world.broker.unblock()
    await a.start()
    await world.expect(b, total, ['1000 500500'])
  }),
)

test(
  'rows restored from a dump yield to the versions of other peers',
  scenario(async (world) => {
    const [a] = await world.peers('a')
    await a.rows("insert into stock values ('tea', 2)")
    const b = await world.start('b')
    await world.apart(async () => {
      await b.rows(`set check_function_bodies = off;
        create table stock (sku text not null, count int) with (replication = stream, primary_key = sku)`)
      await b.rows("insert into stock values ('tea', 1), ('jam', 1)")
      await b.rows('alter table only stock add constraint stock_pkey primary key (sku)')
    })
    await world.expect([a, b], all, ['jam 1', 'tea 2'])
    await world.expect([a, b], 'select * from lattice_conflicts', [])
    await b.rows('update stock set count = 3')
    await world.expect(a, all, ['jam 3', 'tea 3'])
  }),
)

test(
  'a message after a lost one waits for it',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    await a.rows("insert into stock values ('first', 1)")
    await world.expect(b, 'select count(*) from stock', ['1'])
    world.broker.loss = 1
    await a.rows("insert into stock values ('lost', 1)")
    await world.sleep(200)
    world.broker.loss = 0
    await a.rows("insert into stock values ('next', 1)")
    await world.expect(b, "select count(*) from stock where sku = 'next'", ['1'])
    assert.deepEqual(await b.rows('select sku from stock order by 1'), ['first', 'lost', 'next'])
  }),
)

test(
  'a message that arrives twice is applied once',
  scenario(async (world) => {
    const [a, b] = await world.peers('ab')
    await b.rows(`create table applied (sku text);
      create function note() returns trigger language plpgsql as 'begin insert into applied values (new.sku); return new; end';
      create trigger note after insert or update on stock for each row execute function note();
      alter table stock enable replica trigger note`)
    world.broker.duplicate = 1
    // Both copies then arrive in one batch.
    b.crash()
    for (let sku = 0; sku < 5; sku++) {
      await a.rows(`insert into stock values (${sku}, 1)`)
      await world.sleep(1000)
    }
    await b.start()
    await world.expect(b, 'select count(*) from stock', ['5'])
    assert.deepEqual(await b.rows('select count(*) from applied'), ['5'])
  }),
)
