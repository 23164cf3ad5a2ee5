/**
 * Rows that others refer to: they may be changed while somebody adds a row that refers to them, as in PostgreSQL, whose
 * answers these are. But they may not go, also when the node that kept their locks is gone.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { simCluster } from '../../src/testing/index.ts'
import { startMember, startTestServer } from '../clients/server.ts'

const places = [
  ['a node of its own', () => startTestServer('parent_rows')],
  ['the node of a cluster', startMember],
] as const

const schema = `
  create table customer (id int primary key, code int unique, orders int not null default 0);
  insert into customer values (1, 10), (2, 20);
  create table purchase (id int generated always as identity, customer int references customer);
  create table note (id int generated always as identity, code int references customer (code))`

const concurrent = '40001 could not serialize access due to concurrent update'
const purchase = 'insert into purchase (customer) values (1)'
const count = 'update customer set orders = orders + 10 where id = 1'

/** What the first transaction does before and after another one adds 1 to the customer's orders; what it says; orders. */
const cases: readonly (readonly [string, string, string, string, number])[] = [
  ['read committed', purchase, '', 'COMMIT', 1],
  ['read committed', 'insert into note (code) values (10)', '', 'COMMIT', 1],
  ['read committed', purchase, count, 'COMMIT', 11],
  ['read committed', 'select from customer for key share', count, 'COMMIT', 11],
  ['read committed', purchase, 'select from customer where id = 1 for share', 'COMMIT', 1],
  ['read committed', 'insert into customer values (1) on conflict do nothing', '', 'COMMIT', 1],
  [
    'read committed',
    purchase,
    'insert into customer values (1) on conflict (id) do update set orders = 5',
    'COMMIT',
    5,
  ],
  ['repeatable read', purchase, '', 'COMMIT', 1],
  ['repeatable read', purchase, count, concurrent, 1],
  ['serializable', purchase, '', 'COMMIT', 1],
  ['serializable', 'insert into note (code) values (10)', '', 'COMMIT', 1],
  ['serializable', purchase, count, concurrent, 1],
]

for (const [where, start] of places)
  test(`a row changes while rows that refer to it are added, at ${where}`, async (t) => {
    const server = await start()
    t.after(() => server.close())
    const [first, second] = [new pg.Client(server.url), new pg.Client(server.url)]
    await Promise.all([first.connect(), second.connect()])
    await first.query(schema)
    for (const [isolation, before, after, outcome, orders] of cases) {
      await second.query('update customer set orders = 0')
      await first.query(`begin isolation level ${isolation}`)
      await first.query('select from purchase')
      await first.query(before)
      await second.query('update customer set orders = orders + 1 where id = 1')
      let said: string
      try {
        if (after !== '') await first.query(after)
        said = (await first.query('commit')).command
      } catch (error) {
        said = `${(error as pg.DatabaseError).code} ${(error as pg.DatabaseError).message}`
        await first.query('rollback')
      }
      const { rows } = await second.query('select orders from customer where id = 1')
      assert.deepEqual([said, rows[0].orders], [outcome, orders], `${isolation}: ${before}; ${after}`)
    }
    await Promise.all([first.end(), second.end()])
  })

test('a row that goes after its lock was lost takes nobody along who refers to it', async () => {
  const outcomes = new Set<string>()
  for (const [seed, parent] of [
    [1, 'customer = 1'],
    [2, 'customer = 1'],
    [3, 'code = 10'],
  ] as const) {
    await using cluster = await simCluster({ nodes: 3, seed, callTimeout: '60s' })
    const [table, column] = parent.startsWith('code') ? ['note', 'code'] : ['purchase', 'customer']
    await cluster.connect(1).script(schema)
    const leader = await cluster.leaderOf('customer')
    const [here, there] = cluster.nodes.filter((n) => n !== leader)
    const tx = await cluster.connect(here).begin()
    await tx.query(`insert into ${table} (${column}) values (${parent.split(' = ')[1]})`)
    // The leaseholder takes a silent gateway for dead, and releases its locks.
    cluster.pause(here)
    const deleted = await cluster
      .connect(there)
      .query('delete from customer where id = 1')
      .then(
        () => 'deleted',
        () => 'kept',
      )
    cluster.resume(here)
    const added = await tx.commit().then(
      () => 'added',
      () => 'refused',
    )
    outcomes.add(`${deleted} ${added}`)
    const orphans = `select count(*)::int as n from ${table} where ${column} not in (select ${column === 'code' ? 'code' : 'id'} from customer)`
    const { rows } = await cluster.connect(there).query<{ n: number }>(orphans)
    assert.deepEqual(rows, [{ n: 0 }], `seed ${seed}: ${deleted}, ${added}`)
  }
  assert.ok(outcomes.has('deleted refused'), [...outcomes].join())
})

test('a stronger lock does not hide that the one before was lost', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 4, callTimeout: '60s' })
  await cluster.connect(1).script(schema)
  const leader = await cluster.leaderOf('customer')
  const [here, there] = cluster.nodes.filter((n) => n !== leader)
  const tx = await cluster.connect(here).begin()
  await tx.query('insert into note (code) values (10)')
  cluster.pause(here)
  await cluster.connect(there).query('update customer set code = 99 where id = 1')
  cluster.resume(here)
  await assert.rejects(async () => {
    await tx.query('update customer set orders = orders + 1 where id = 1')
    await tx.commit()
  }, /could not serialize/)
  const { rows } = await cluster.connect(there).query('select code from note')
  assert.deepEqual(rows, [])
})
