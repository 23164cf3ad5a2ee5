/** Dry runs, prefetched locks and optimistic runs at a non-leaseholder change nothing that a client can observe. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { FenceCache } from '../../../src/transaction/partitions/commit/fence-cache.ts'
import { GatewayLocks } from '../../../src/transaction/partitions/locks/gateway-locks.ts'
import { batchOperation, lockOperation } from '../../../src/transaction/partitions/routing.ts'
import { gateway, splitAround } from './placement.ts'

async function withRows(): Promise<SimCluster> {
  const cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  await cluster.connect(1).query('alter system set lattice.read_leases = off')
  await cluster.connect(1).script(`create table t (id int primary key, n int);
    insert into t select i, 0 from generate_series(1, 200) i; create sequence s`)
  await splitAround(cluster, [['t', 100]])
  return cluster
}

const column = async (db: { query(sql: string): Promise<{ rows: any[] }> }, sql: string) =>
  (await db.query(sql)).rows.map((row) => Object.values(row)[0])

test('side effects happen once per row, in order, and not past a LIMIT', async () => {
  await using cluster = await withRows()
  const db = cluster.connect(gateway)
  await db.script(`create table u (id int primary key, copy int unique);
    create function next_id() returns int language sql as 'select max(id) + 1 from u'`)
  assert.deepEqual(
    await column(db, "insert into u select nextval('s'), currval('s') from t limit 3 returning copy"),
    [1, 2, 3],
  )
  assert.deepEqual(
    await column(db, 'insert into u select next_id() from generate_series(1, 3) returning id'),
    [4, 5, 6],
  )
  assert.deepEqual(await column(db, 'insert into u values (next_id()), (next_id()) returning id'), [7, 8])
  await assert.rejects(db.query("insert into u values (nextval('s'))"), { detail: 'Key (id)=(4) already exists.' })
  await db.query(
    "select n from (select nextval('s') v from t) a, lateral (select n from t where id = v offset 0) b limit 2",
  )
  assert.deepEqual(await column(db, "select nextval('s')::int"), [7])
  assert.deepEqual(
    await column(db, 'select id from t a where (select 9 / (id - 4) from t where id = a.id) < -3 limit 2'),
    [2, 3],
  )
})

test('SKIP LOCKED locks only the rows that it returns', async () => {
  await using cluster = await withRows()
  await using first = await cluster.connect(gateway).begin()
  await using second = await cluster.connect(gateway).begin()
  const take = (count: number) => `select id from t order by id limit ${count} for update skip locked`
  await first.query(take(97))
  assert.deepEqual(await column(second, take(3)), [98, 99, 100])
  await cluster.advance('50ms')
  assert.deepEqual(await column(cluster.connect(1), take(1)), [101])
})

async function lockInOrder(): Promise<void> {
  await using cluster = await withRows()
  const holder = await cluster.connect(1).begin()
  await holder.query('update t set n = 1 where id = 10')
  const holding = async () => {
    await cluster.advance('30s')
    await holder.query('update t set n = 1 where id = 20')
    await holder.commit()
  }
  await Promise.all([cluster.connect(gateway).query('update t set n = n + 1'), holding()])
  assert.deepEqual(await column(cluster.connect(1), 'select sum(n)::int from t'), [202])
}

test('writers that lock in key order do not deadlock, however long they wait', lockInOrder)

test('planted: prefetched locks that are kept through a wait deadlock', async (t) => {
  t.mock.method(GatewayLocks.prototype, 'releaseEarly', () => {})
  await assert.rejects(lockInOrder, { code: 'deadlock_detected' })
})

test('an autocommit write waits for a row lock, and sees what its own replica lacks', async () => {
  await using cluster = await withRows()
  const holder = await cluster.connect(1).begin()
  await holder.query('select from t where id = 150 for share')
  const written = column(cluster.connect(gateway), 'update t set n = n + 1 where id = 150 returning n')
  await cluster.advance('1s')
  await holder.query('update t set n = 5 where id = 150')
  await holder.commit()
  assert.deepEqual(await written, [6])
  cluster.slow(2, gateway, '100ms')
  await cluster.connect(2).query('delete from t where id = 150')
  assert.deepEqual(await column(cluster.connect(gateway), 'insert into t values (150, 1) returning n'), [1])
})

/** The gateway is cut off while an index is built, and then commits a row that it wrote without that index. */
async function writeAcrossDdl(): Promise<void> {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  await cluster.connect(1).query('create table t (id int primary key, n int)')
  await splitAround(cluster, [['t', 100]])
  await cluster.connect(gateway).query('insert into t values (150, 0)')
  const writer = await cluster.connect(gateway).begin()
  await writer.query('insert into t values (151, 0)')
  {
    using _cut = cluster.partition([gateway], [1])
    await cluster.connect(1).query('create index on t (n)')
  }
  await assert.rejects(writer.commit(), { code: 'serialization_failure' })
}

test('DDL revokes the schema fence that another partition has cached', writeAcrossDdl)

test('planted: a cached fence that stays lets the old write through', async (t) => {
  t.mock.method(FenceCache.prototype, 'revoke', () => {})
  await assert.rejects(writeAcrossDdl, /Missing expected rejection/)
})

test('batches are bounded in bytes, and EXPLAIN ANALYZE counts them', async () => {
  await using cluster = await withRows()
  const db = cluster.connect(gateway)
  await db.script(
    "create table wide (id int primary key, body text); insert into wide select id, repeat('x', 100000) from t",
  )
  const [[plan]]: any[] = await column(
    db,
    'explain (analyze, format json) select (select length(body) from wide where id = t.id) from t',
  )
  assert.equal(plan.Plan['Actual Rows'], 200)
  assert.ok(plan['Remote Bytes'] > 20e6 && plan['Remote Bytes'] < 21e6, JSON.stringify(plan))
  assert.ok(plan['Remote Requests'] >= 7 && plan['Remote Requests'] <= 12, JSON.stringify(plan))
})

test('concurrent sessions get unique sequence values from growing blocks, and one session gets small ones', async () => {
  await using cluster = await withRows()
  const draw = async (sequence: string, sessions: number, each: number) => {
    const values: number[] = []
    const run = async (db = cluster.connect(gateway)) => {
      for (let i = 0; i < each; i++)
        values.push(...((await column(db, `select nextval('${sequence}')::int`)) as number[]))
    }
    await Promise.all(Array.from({ length: sessions }, () => run()))
    assert.equal(new Set(values).size, sessions * each)
    const [next] = await column(cluster.connect(1), `select nextval('${sequence}')::int`)
    return (next as number) - Math.max(...values) - 1
  }
  await cluster.connect(1).script('create sequence alone; create sequence small as int2')
  assert.ok((await draw('s', 8, 35)) > 32)
  assert.ok((await draw('alone', 1, 280)) < 32)
  assert.ok((await draw('small', 8, 35)) < 32)
})

test('a LIMIT bounds what a scan fetches from its first run on', async () => {
  await using cluster = await withRows()
  await cluster.connect(1).script(`create table wide (id int primary key, note text);
    insert into wide select i, repeat('x', 1000) from generate_series(1, 500) i; analyze`)
  for (const where of ['', 'where id >= 5']) {
    const plan = await column(cluster.connect(gateway), `explain analyze select * from wide ${where} limit 20`)
    const bytes = Number(/Remote Bytes: (\d+)/.exec(plan.join())?.[1])
    assert.ok(bytes > 20_000 && bytes < 25_000, plan.join('\n'))
  }
})

test('SKIP LOCKED takes one request however many rows its last run skipped', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster
    .connect(1)
    .script('create table job (id int primary key); insert into job select generate_series(1, 5000)')
  await using holder = await cluster.connect(1).begin()
  await holder.query('select from job where id <= 3000 for update')
  const db = cluster.connect(gateway)
  const claim = 'select id from job where id > $1 order by id limit 1 for update skip locked'
  const { routing } = cluster.opened(gateway).opened.store
  const ask = routing.ask.bind(routing)
  let requests = 0
  routing.ask = (op, ...rest) => {
    if (op === batchOperation || op === lockOperation) requests++
    return ask(op, ...rest)
  }
  for (let run = 0; run < 12; run++) {
    requests = 0
    assert.deepEqual((await db.query(claim, [0])).rows, [{ id: 3001 }])
  }
  assert.equal(requests, 1)
})

test('a dry run leaves a null primary key to the NOT NULL check', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(3)
  await db.query('create extension citext')
  for (const [type, value] of Object.entries({
    citext: 'a',
    numeric: '1',
    interval: '1 day',
    'char(2)': 'a',
    'int[]': '{1}',
    jsonb: '1',
    int: '1',
  })) {
    await db.script(
      `drop table if exists t; create table t (id ${type} primary key, u int unique); insert into t values ('${value}', 1)`,
    )
    for (const sql of [
      'update t set id = null',
      'insert into t values (null, 2), (null, 3)',
      'insert into t table t on conflict (u) do update set id = null',
      'merge into t using (select) s on true when matched then update set id = null',
    ])
      await assert.rejects(db.query(sql), { sqlstate: '23502' }, `${type}: ${sql}`)
  }
})
