/** Contended rows at a gateway: autocommit updates, and the locks of the transactions that hold them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Client } from '../../src/client/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { countTrips } from '../sql/gateway/count-trips.ts'

const gateway = 3
const add = 'update t set n = n + $1, changed = now() where k = $2 and n < 1000 returning n, k, note'

/** An unprivileged client at the gateway. */
let app: Client

async function start(ddl = '') {
  const cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script(`create table t (k int primary key, n int not null check (n >= 0), gone int,
      changed timestamptz, note text, doc jsonb);
    insert into t values (1, 0, 0, null, 'one', '{"a": [1]}');
    alter table t drop gone, add later numeric(4, 1) default 1.5;
    create role app; grant all on t to app; ${ddl}`)
  await cluster.advance('1s')
  app = cluster.connect(gateway)
  await app.query('set role app')
  await behind(cluster, 'n = n', [0, 1])
  return cluster
}

/** Runs `add` at the gateway while a transaction at the leaseholder changes the row. */
async function behind(cluster: SimCluster, change: string, values = [1, 1], holdMs = 20) {
  const tx = await cluster.connect(1).begin()
  await tx.query(`update t set ${change}`)
  const result = app.query(add, values)
  result.catch(() => {})
  await cluster.advance(holdMs)
  await tx.commit()
  return await result
}

test('concurrent increments through all nodes each return a number of their own', async () => {
  await using cluster = await start()
  const count = async (node: number) => {
    const numbers: number[] = []
    for (let i = 0; i < 50; i++)
      numbers.push((await (node === gateway ? app : cluster.connect(node)).query(add, [1, 1])).rows[0].n as number)
    return numbers
  }
  const numbers = (await Promise.all([1, 2, 3].map(count))).flat().sort((a, b) => a - b)
  assert.deepEqual(
    numbers,
    Array.from({ length: 150 }, (_, i) => i + 1),
  )
})

test('the newest version must match the condition and the constraints', async () => {
  await using cluster = await start()
  assert.equal((await behind(cluster, 'n = 1000')).rowCount, 0)
  await app.query('update t set n = 5')
  await assert.rejects(behind(cluster, 'n = 0', [-1, 1]), { sqlstate: '23514' })
  await assert.rejects(behind(cluster, 'n = 999', [2147483647, 1]), { sqlstate: '22003' })
  assert.deepEqual(await cluster.connect(2).sql`select n from t`, [{ n: 999 }])
})

test('a policy is checked on the newest version', async () => {
  await using cluster = await start('alter table t enable row level security; create policy p on t using (n < 5)')
  assert.equal((await behind(cluster, 'n = 5')).rowCount, 0)
})

test('a long wait for the lock obeys lock_timeout', async () => {
  await using cluster = await start()
  await app.query("set lock_timeout = '200ms'")
  await assert.rejects(behind(cluster, 'n = 5', [1, 1], 1000), { sqlstate: '55P03' })
  assert.deepEqual((await behind(cluster, 'n = 6', [1, 1], 150)).rows, [{ n: 7, k: 1, note: 'one' }])
})

const entries = `create table entry (id serial primary key, k int references t, note text unique);
  create table event (id uuid primary key default gen_random_uuid()); grant all on entry, event, entry_id_seq to app`

/** Begins a transaction at the gateway that locks the row, after a wait if `isHot`. */
async function lockRow(cluster: SimCluster, isHot: boolean) {
  await app.query('insert into entry default values')
  await app.query('select from entry')
  await cluster.advance('200ms')
  const tx = await app.begin()
  const rival = await cluster.connect(1).begin()
  if (isHot) await rival.query('update t set n = n + 1')
  const locked = tx.query('select from t where k = 1 for update')
  await cluster.advance('20ms')
  await rival.commit()
  await locked
  await cluster.advance('5ms')
  return tx
}

test('a transaction that holds a hot row inserts generated keys without a round trip', async () => {
  await using cluster = await start(entries)
  for (const isHot of [true, false]) {
    const tx = await lockRow(cluster, isHot)
    const trips = await countTrips(cluster, async () => {
      await tx.query('update t set n = n + 1 where k = 1')
      await tx.query('insert into entry (k) values (1)')
      await tx.query('insert into event default values')
    })
    assert.equal(trips, isHot ? 0 : 2)
    await tx.commit()
  }
  assert.deepEqual(await cluster.connect(2).sql`select count(*)::int from entry, event where k = 1`, [{ count: 4 }])
})

test('a generated key that is taken is refused at once, and so is another unique value', async () => {
  await using cluster = await start(entries)
  await cluster.connect(1).query("insert into entry values (2, 1, 'taken')")
  for (const note of ['free', 'taken']) {
    const tx = await lockRow(cluster, true)
    await assert.rejects(tx.query('insert into entry (note) values ($1)', [note]), { sqlstate: '23505' })
    await tx.rollback()
  }
})

test('a generated key that another transaction inserts first fails the commit', async () => {
  await using cluster = await start(entries)
  const tx = await lockRow(cluster, true)
  const [{ id }] = (await tx.query("insert into entry (note) values ('second') returning id")).rows
  await cluster.connect(1).query("insert into entry values ($1, null, 'first')", [id])
  await assert.rejects(tx.commit(), { sqlstate: '23505' })
  assert.deepEqual(await cluster.connect(2).sql`select note from entry where id = ${id}`, [{ note: 'first' }])
})

test('a generated key that another transaction has locked commits once', async () => {
  await using cluster = await start(entries)
  const tx = await lockRow(cluster, true)
  const rival = await cluster.connect(1).begin()
  await rival.query("insert into entry values (2, null, 'second')")
  await tx.query("insert into entry (note) values ('first')")
  const waits = assert.rejects(tx.commit(), { sqlstate: '23505' })
  await cluster.advance('1s')
  await rival.commit()
  await waits
  assert.deepEqual(await cluster.connect(2).sql`select note from entry where id = 2`, [{ note: 'second' }])
})

const audit = `create table history (id serial primary key, k int, padding text); grant all on history, history_id_seq to app;
  insert into t (k, n) select generate_series(2, 600), 0;
  create function remember() returns trigger language plpgsql as
    $$ begin insert into history (k, padding) values (new.k, repeat('x', new.n)); return null; end $$;
  create trigger remember after update on t for each row execute function remember()`

for (const [name, padding] of [
  ['small', 1],
  ['large', 3000],
] as const)
  test(`an audit trigger soon stops requesting a lock for each row, and the ${name} commit checks the keys`, async () => {
    await using cluster = await start(audit)
    await app.query('delete from history')
    await app.query('select from history')
    await cluster.advance('200ms')
    for (const collides of [false, true]) {
      const tx = await app.begin()
      const { run } = [...cluster.opened(gateway).opened.store.active].find((one) => one.owner.id !== 0)!
      await tx.query('update t set n = $1', [padding])
      assert.ok(run.requests < 50, `${run.requests} requests`)
      const [{ id }] = (await tx.query('select max(id) - 100 as id from history')).rows
      if (collides) await cluster.connect(1).query('insert into history values ($1, 0)', [id])
      await (collides ? assert.rejects(tx.commit(), { sqlstate: '23505' }) : tx.commit())
    }
    assert.deepEqual(await cluster.connect(2).sql`select count(*)::int from history`, [{ count: 601 }])
  })
