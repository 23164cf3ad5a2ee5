/** Sessions at different nodes share sequences, definitions, notifications and locks, as those of one server do. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { storeOf } from '../replicas/replicas.ts'
import { accounts, column, send, session, sessions, start } from './sessions.ts'

test('nodes draw distinct sequence values, one for each row', async (t) => {
  const cluster = await start(t, 'create sequence ticket')
  const drawn: unknown[] = []
  for (const client of await sessions(cluster, 1, 2, 3, 2))
    drawn.push(...(await column(client, "select nextval('ticket') from generate_series(1, 500)")))
  assert.equal(drawn.length, 2000)
  assert.equal(new Set(drawn).size, 2000)
})

test("another node learns the last of a transaction's changes to a table", async (t) => {
  const cluster = await start(t, '')
  const [migrator, reader] = await sessions(cluster, 1, 2)
  await migrator.query('begin; create table t (a int); alter table t add b int; alter table t rename a to c; commit')
  assert.equal((await reader.query('table t')).fields.map(({ name }) => name).join(), 'c,b')
})

test('a notification reaches the listeners of every node', async (t) => {
  const cluster = await start(t, '')
  const heard: number[] = []
  for (const node of cluster.nodes)
    await (await session(cluster, node)).on('notification', () => heard.push(node)).query('listen news')
  await (await session(cluster, 2)).query('notify news')
  await cluster.advance('200ms')
  assert.deepEqual(heard.sort(), [1, 2, 3])
})

for (const [name, first, second, outcome] of [
  ['an advisory lock', 'select pg_advisory_xact_lock(7)', 'select pg_advisory_xact_lock(7)', 'ok'],
  ["a new child's parent", 'insert into card values (1, 5)', 'delete from account where id = 5', '23503'],
  ['a new key', ...Array(2).fill('insert into card values (1) on conflict do nothing'), 'ok'],
  ['a booked period', "insert into stay values ('[1,5)')", "insert into stay values ('[4,9)')", '23P01'],
])
  test(`a session at another node waits for ${name}`, async (t) => {
    const cluster = await start(
      t,
      `${accounts}; create table card (id int primary key, account int references account);
      create table stay (days int4range, exclude using gist (days with &&))`,
    )
    const [holder, other] = await sessions(cluster, 2, 3)
    await holder.query(`begin; ${first}`)
    const waiter = send(other, second)
    await cluster.advance('5s')
    assert.equal(waiter.state, 'waiting')
    await holder.query('commit')
    assert.equal(await waiter.ended, outcome)
  })

test('a writer that has waited follows a row to its new key', async (t) => {
  const cluster = await start(t, accounts)
  const [mover, writer] = await sessions(cluster, 2, 3)
  await mover.query('begin; update account set id = 99 where id = 1')
  const update = writer.query('update account set balance = 0')
  await cluster.advance('100ms')
  await mover.query('commit')
  assert.equal((await update).rowCount, 30)
})

test('a row lock ends although its release was lost', async (t) => {
  const cluster = await start(t, accounts)
  const [holder, writer] = await sessions(cluster, 2, 3)
  await holder.query('begin; select from account where id = 1 for update')
  const { mock } = t.mock.method(storeOf(cluster, 1).leaseholder.locks, 'release', () => {})
  await holder.query('rollback')
  await cluster.until(() => mock.callCount() > 0)
  mock.restore()
  const update = send(writer, 'update account set balance = 0 where id = 1')
  await cluster.advance('10s')
  assert.equal(update.state, 'ok')
})

test("a graph search reads at its statement's snapshot", async (t) => {
  const [source, target] = ['payer', 'payee'].map((name) => ({ label: 'Account', column: name }))
  const graph = { vertices: { Account: { table: 'account' } }, edges: { PAID: { table: 'paid', source, target } } }
  const cluster = await start(
    t,
    `${accounts}; create table paid (payer int, payee int, primary key (payer, payee)); insert into paid values (1, 2);
    select lattice_create_graph('payments', '${JSON.stringify(graph)}')`,
  )
  const [reader, writer] = await sessions(cluster, 2, 3)
  const search = "graph_query('payments', $$ MATCH ({id: 1})-[*1..5]->(b) RETURN DISTINCT b.id $$)"
  const reached = column(
    reader,
    `with late as materialized (select pg_sleep(3) from paid) select (select count(*)::int from ${search}) from late`,
  )
  await cluster.advance('2s')
  await writer.query('insert into paid values (2, 3)')
  assert.deepEqual(await reached, [1])
})
