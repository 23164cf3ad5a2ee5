/** A whole cluster as one peer: through any node, with split tables and failovers. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sim, simCluster } from '../../../src/testing/index.ts'
import { scaled } from '../../scale.ts'
import { rowsOf } from '../quorum/rows.ts'

const schema = 'create table stock (id int primary key, count int) with (replication = stream, conflict = keep_both)'

test(
  'a cluster and a single node converge across splits and failovers, and apply whole transactions',
  sim({ nodes: 3, seeds: 2, broker: true, peerName: 'office' }, async (office) => {
    await using shop = await simCluster({ nodes: 1, broker: true, peerName: 'shop', beside: office })
    const till = rowsOf(shop.connect(1))
    const anyNode = (text: string) => rowsOf(office.connect(office.random.pick(office.alive)))(text)
    await till(schema)
    await anyNode(schema)
    await office.splitAt('stock', 1000)
    await office.transferPartition(1, 2)
    const pair = (id: number) => `insert into stock values (${id}, 1), (${1000 + id}, -1)`
    const rounds = scaled(3, 6)
    for (let round = 0; round < rounds; round++) {
      for (let i = 0; i < 5; i++) {
        await anyNode(pair(10 * round + i))
        await till(pair(500 + 10 * round + i))
        for (const rows of [till, anyNode])
          assert.deepEqual(await rows('select coalesce(sum(count), 0)::int from stock'), ['0'])
      }
      const victim = office.random.pick(office.alive)
      await office.crash(victim)
      await office.advance('4s')
      await anyNode(`update stock set count = count where id = ${10 * round}`)
      await office.restart(victim)
    }
    const count = 'select count(*)::int from stock'
    await office.until(async () => `${await till(count)} ${await anyNode(count)}` === `${20 * rounds} ${20 * rounds}`)

    office.broker.stop()
    await till('update stock set count = 5 where id = 1001')
    await anyNode('update stock set count = 6 where id = 1001')
    office.broker.start()
    await office.until(async () => (await anyNode('select * from lattice_conflicts')).length === 2)
    for (const node of office.nodes) {
      const rows = rowsOf(office.connect(node))
      await office.until(
        async () => String(await rows('select name || state from lattice_peers')) === 'officeonline,shoponline',
      )
      await till(`insert into stock values (${5000 + node}, 0)`)
      const { rowCount } = await office
        .connect(node)
        .query('select * from stock where id >= 5000', [], { consistency: 'all' })
      assert.equal(rowCount, node)
      await office.until(async () =>
        /Replicas Asked: 1 of 2/.test(String(await rows('explain (consistency) table stock'))),
      )
    }
    await anyNode("select lattice_resolve_conflict(relid, key, version) from lattice_conflicts where peer = 'shop'")
    const [token] = await anyNode('select lattice_stream_position()')
    await till(`select lattice_stream_wait('${token}')`)
    assert.deepEqual(await till('select count from stock where id = 1001'), ['5'])
    assert.deepEqual(await anyNode('select lattice_stream_check()::int'), ['0'])
  }),
)

test(
  "the table's owner migrates a cluster through any node, after another peer",
  sim({ nodes: 3, seeds: 1, broker: true, peerName: 'office' }, async (office) => {
    await using shop = await simCluster({ nodes: 1, broker: true, peerName: 'shop', beside: office })
    const [till, gateway] = [shop.connect(1), office.connect(3)]
    for (const db of [till, gateway]) await db.script(`create role app; ${schema}; alter table stock owner to app`)
    await office.splitAt('stock', 150)
    office.broker.stop()
    await till.query('insert into stock select i, 1 from generate_series(1, 300) i')
    await gateway.query('insert into stock values (7, 1), (400, 1)')
    office.broker.start()
    const shows = (sql: string, rows: string) =>
      office.until(async () => `${await rowsOf(till)(sql)} ${await rowsOf(gateway)(sql)}` === `${rows} ${rows}`)
    await shows('select count(*)::int from stock', '301')
    const backfill =
      "alter table stock add status text; create index on stock (status); update stock set status = 'open'"
    for (const db of [till, gateway]) await db.script('grant create on schema public to app; set role app')
    await till.script(backfill)
    await till.query("update stock set status = 'paid', count = 2 where id % 7 = 0")
    await shows('select sum(count)::int from stock', '343')
    await gateway.script(backfill)
    for (const db of [gateway, till]) await db.query('alter table stock alter count type int using count * 100')
    await office.advance('10s')
    await shows("select sum(count)::int from stock where status = 'paid'", '8400')
    await shows("select sum(count)::int from stock where status = 'open'", '25900')
  }),
)

test(
  'a label is renamed while another node writes the table',
  sim({ nodes: 3, seeds: 1, broker: true }, async (office) => {
    const [writer, migrator] = [office.connect(2), office.connect(3)]
    await writer.script(`create type mood as enum ('label0');
      create table diary (id int primary key, mood mood default 'label0') with (replication = stream)`)
    let [written, isDone] = [0, false]
    async function write() {
      while (!isDone) await writer.query(`insert into diary values (${++written})`)
    }
    async function rename() {
      for (let i = 0; i < 5; i++)
        await migrator.script(
          `begin; alter type mood rename value 'label${i}' to 'label${i + 1}'; select pg_sleep(0.05); commit`,
        )
    }
    await Promise.all([write(), rename().finally(() => (isDone = true))])
    assert.deepEqual(await rowsOf(migrator)("select count(*)::int from diary where mood = 'label5'"), [`${written}`])
  }),
)
