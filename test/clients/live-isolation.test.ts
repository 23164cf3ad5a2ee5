/** A live query that waits or is slow delays only itself, and holds up no migration. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Client, LiveOptions } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'

const schema = `create table a (id int primary key); create table b (id int primary key);
  create function of_a() returns int8 stable language plpgsql as 'begin return (select count(*) from a); end';
  create function slow(n int8, seconds float8) returns int8 stable language plpgsql
    as 'begin perform pg_sleep(n * seconds); return n; end'`

/** Keeps the query's only value. */
function follow(db: Client, text: string, settings?: LiveOptions['settings']) {
  const state = { value: undefined as unknown, isStale: false }
  const read = async (): Promise<void> => {
    for await (const { rows } of db.live(text, [], { settings, onStale: (isStale) => (state.isStale = isStale) }))
      [state.value] = Object.values(rows[0])
  }
  read().catch((error) => (state.value = error))
  return state
}

for (const nodes of [1, 3])
  test(`queries behind a lock hold no other, and report that they are stale: ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 1 })
    const [admin, db] = [cluster.connect(1), cluster.connect(nodes)]
    await admin.script(schema)
    const both = Array.from({ length: 100 }, (_, id) => follow(db, 'select count(*) + of_a() from b', { 'app.id': id }))
    const other = follow(db, 'select count(distinct id) from b', { 'app.id': 0 })
    await cluster.advance('5s')
    const migration = await admin.begin()
    await migration.query('alter table a add x int')
    const late = follow(db, 'select count(*) from a')
    await db.query('insert into b values (1)')
    await cluster.advance('3s')
    assert.deepEqual([other, late.value], [{ value: 1, isStale: false }, undefined])
    for (const state of both) assert.deepEqual(state, { value: 0, isStale: true })
    await migration.script("set local lock_timeout = '500ms'; alter table b add x int; insert into a values (1)")
    await migration.commit()
    await cluster.advance('5s')
    for (const state of both) assert.deepEqual(state, { value: 2, isStale: false })
    assert.equal(late.value, 1)
  })

test('slow queries delay no other, and obey statement_timeout', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`${schema}; set statement_timeout = '15s'`)
  const slow = Array.from({ length: 20 }, (_, id) => follow(db, 'select slow(count(*), 10) from a', { 'app.id': id }))
  const fast = follow(db, 'select count(distinct id) from a', { 'app.id': 0 })
  await cluster.advance('1s')
  for (const count of [1, 2]) {
    await db.sql`insert into a values (${count})`
    await cluster.advance('500ms')
    assert.deepEqual([fast.value, slow[0].value], [count, 0])
  }
  await cluster.advance('60s')
  assert.match(String(slow[0].value), /statement timeout/)
})

test("an identity's queries show each commit together, also while commits overtake their runs", async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(schema)
  const states = ['select count(*) from a', 'select slow(count(distinct id), 0.003) from b'].map((text) =>
    follow(db, text),
  )
  await cluster.advance('1s')
  for (let i = 1; i <= 60; i++) {
    if (i <= 20) await db.script(`insert into a values (${i}); insert into b values (${i})`)
    await cluster.advance('7ms')
    assert.equal(states[0].value, states[1].value)
  }
  assert.equal(states[0].value, 20)
})

test('a query is stale while its node is down', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const state = follow(cluster.connect(), 'select 1')
  await cluster.advance('1s')
  await cluster.crash(1)
  await cluster.advance('10s')
  assert.deepEqual(state, { value: 1, isStale: true })
  await cluster.restart(1)
  await cluster.advance('10s')
  assert.deepEqual(state, { value: 1, isStale: false })
})

test('an unavailable partition delays only the queries that read it', async () => {
  const localities = ['near', 'near', 'near', 'far'].map((region, i) => `region=${region},zone=z${i}`)
  await using cluster = await simCluster({ nodes: 4, seed: 1, localities })
  const db = cluster.connect(2)
  await db.script(`create table a (id int) with (regions = 'near');
    create table p (region text, id int) partition by list (region);
    create table p_near partition of p for values in ('near') with (regions = 'near');
    create table p_far partition of p for values in ('far') with (regions = 'far', replicas = 1)`)
  await cluster.advance('30s')
  const states = ['a', "p where region = 'near'", 'p_far'].map((from) => follow(db, `select count(*) from ${from}`))
  const shown = () => states.map(({ value, isStale }) => (isStale ? `${value}, stale` : value))
  await cluster.advance('2s')
  await cluster.kill(4)
  await cluster.advance('7s')
  for (let count = 1; count <= 6; count++) {
    await db.script("insert into a values (1); insert into p values ('near', 1)")
    await cluster.advance('200ms')
    assert.equal(shown()[0], count)
    await cluster.advance('2s')
    assert.deepEqual(shown(), [count, count, '0, stale'])
  }
  await cluster.restart(4)
  for (let count = 1; count <= 20; count++) {
    await db.query("insert into p values ('far', 1)")
    await cluster.advance('300ms')
  }
  assert.deepEqual(shown(), [6, 6, 20])
})

for (const nodes of [1, 3])
  test(`a table that is rewritten before a function reaches it never seems empty: ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 1 })
    const db = cluster.connect(nodes)
    await db.script(`${schema}; insert into a values (1), (2)`)
    await using live = db.live('select slow(count(*), 1) as b, of_a() + 0 * count(*) as a from b')
    await live.next()
    for (const [i, ddl] of [
      'alter table a alter id type text',
      'truncate a; insert into a values (3), (4)',
    ].entries()) {
      await db.query(`insert into b values (${i})`)
      await cluster.advance('300ms')
      await db.script(ddl)
      assert.deepEqual((await live.next()).value.rows, [{ b: i + 1, a: 2 }], ddl)
    }
  })

test('a commit shows at once after its lease has joined that of a quiet table', async () => {
  await using cluster = await simCluster({ seed: 1 })
  const db = cluster.connect(3)
  await db.script(schema)
  await cluster.splitAt('b', 0)
  const [state, last] = [follow(db, 'select count(*) from b'), (await cluster.partitionsOf()).length - 1]
  for (let count = 1; count <= 12; count++) {
    if (count % 3 === 1) await cluster.transferPartition(last, 1 + (count % 2))
    await db.query(`insert into b values (${count})`)
    await cluster.advance('150ms')
    assert.equal(state.value, count)
  }
})
