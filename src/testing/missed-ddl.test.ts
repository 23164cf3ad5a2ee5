/** A statement that begins after DDL was acknowledged goes by it, also at a node that could not be told. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CatalogSync } from '../sql/session/database/catalog-sync.ts'
import { simCluster } from './index.ts'

async function withItems(seed: number) {
  const cluster = await simCluster({ nodes: 3, seed, callTimeout: '90s' })
  await cluster.connect(1).script(`create table items (id int primary key, v int);
    insert into items select i, i from generate_series(1, 300) i;
    create index items_v on items (v);
    create view some_items as select id from items where id = 1;
    create function first() returns int language plpgsql as $$ begin return (select min(id) from items); end $$`)
  const leader = await cluster.leaderOf('items')
  const [here, there] = [1, 2, 3].filter((n) => n !== leader)
  return { cluster, here, there, leader }
}

const cases: readonly (readonly [ddl: string, query: string, rows: readonly object[]])[] = [
  ['drop index items_v; update items set v = 0 where id = 7', 'select id from items where v = 0', [{ id: 7 }]],
  ['create or replace view some_items as select id from items where id = 2', 'table some_items', [{ id: 2 }]],
  ['alter table items drop v', 'select * from items where id = 1', [{ id: 1 }]],
  ['alter table items add w int default 5', 'select w from items where id = 1', [{ w: 5 }]],
  [
    'create or replace function first() returns int language plpgsql as $$ begin return 9; end $$',
    'select first()',
    [{ first: 9 }],
  ],
  ['truncate items', 'select id from items', []],
]

test('reads of a node that comes back', async () => {
  const { cluster, here, there, leader } = await withItems(1)
  await using _cluster = cluster
  for (const [ddl, query, rows] of cases) {
    cluster.partition([here, leader], [there])
    // Until the connection is given up, it would bring the news late.
    await cluster.advance('6s')
    await cluster.connect(here).script(ddl)
    const answer = cluster.connect(there).query(query)
    cluster.heal()
    assert.deepEqual((await answer).rows, rows, ddl)
  }
})

test('a node that is cut off goes by nothing that has been replaced, whoever had granted its lease', async () => {
  for (const leads of [false, true]) {
    const { cluster, here, there, leader } = await withItems(4)
    await using _cluster = cluster
    const define = (n: number) => `create or replace function n() returns int language sql as 'select ${n}'`
    await cluster.connect(here).script(`${define(1)}; create view constant as select n()`)
    await cluster.advance('4s')
    const away = leads ? leader : there
    cluster.partition(
      [away],
      cluster.nodes.filter((n) => n !== away),
    )
    await cluster.connect(here).query(define(2))
    await assert.rejects(cluster.connect(away).query('table constant'), { code: 'connection_failure' })
    assert.deepEqual((await cluster.connect(away).query('select 1 as n')).rows, [{ n: 1 }])
  }
})

test('a node that is gone is waited for until its lease has run out, and then no more', async () => {
  const { cluster, here, there } = await withItems(2)
  await using _cluster = cluster
  const took = async (ddl: string) => {
    const before = cluster.now
    await cluster.connect(here).query(ddl)
    return cluster.now - before
  }
  assert.ok((await took('create table a ()')) < 100)
  await cluster.crash(there)
  assert.ok((await took('create table b ()')) < 3_100)
  await cluster.advance('2s')
  assert.ok((await took('create table c ()')) < 100)
})

test('news of DDL is not laid over a catalog that lacks the DDL before it', async () => {
  const { cluster, here, there, leader } = await withItems(3)
  await using _cluster = cluster
  cluster.partition([here], [there])
  await cluster.advance('6s')
  const made = cluster.connect(here).query("create type mood as enum ('glad')")
  await cluster.advance('30ms')
  await cluster.connect(leader).query("alter table items add m mood default 'glad'")
  assert.deepEqual((await cluster.connect(there).query('select m from items where id = 1')).rows, [{ m: 'glad' }])
  await made
})

test('a gateway that dies between its commit and the news leaves nobody with the former definition', async (t) => {
  const { cluster, here, there } = await withItems(5)
  await using _cluster = cluster
  const publish = t.mock.method(CatalogSync.prototype, 'publish', () => new Promise(() => {}))
  // Several times, since a renewal that happens to come in between would hide it.
  for (let id = 1; id <= 3; id++) {
    publish.mock.resetCalls()
    const lost = assert.rejects(cluster.connect(here).query('truncate items'))
    await cluster.until(() => publish.mock.calls.some(({ arguments: [, , dropped] }) => dropped!.length > 0))
    await cluster.kill(here)
    await lost
    await cluster.restart(here)
    await cluster.connect(here).query('insert into items values ($1, 0)', [id])
    assert.deepEqual((await cluster.connect(there).query('select id from items')).rows, [{ id }])
  }
})
