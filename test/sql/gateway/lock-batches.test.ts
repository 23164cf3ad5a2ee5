/** Large writes in a cluster lock their rows in batches, and wait, recheck and fail as they do row by row. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { probeCounts, setKnobs } from '../../../src/base/index.ts'
import type { Client } from '../../../src/client/index.ts'
import { QuorumSession } from '../../../src/modes/quorum/quorum-session.ts'
import { RowWriter } from '../../../src/sql/execute/modify/row-writer.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { RowLocks } from '../../../src/transaction/partitions/locks/row-locks.ts'
import { countTrips } from './count-trips.ts'
import { gateway, splitAround } from './placement.ts'

const rows = 5000

/** Nodes 1 and 2 each lead half of the table. */
async function start(t: TestContext): Promise<[SimCluster, Client, Client]> {
  const cluster = await simCluster({ nodes: 3, seed: 2, callTimeout: '10m', localities: Array(3).fill('region=one') })
  t.after(() => cluster[Symbol.asyncDispose]())
  const db = cluster.connect(gateway)
  for (const name of ['auto_split', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
  await db.script(`create table t (id int primary key, n int, code int unique);
    insert into t select g, 0, g from generate_series(1, ${rows}) g; analyze t`)
  await splitAround(cluster, [['t', rows / 2]])
  return [cluster, db, cluster.connect(1)]
}

async function one(db: Pick<Client, 'query'>, sql: string): Promise<unknown> {
  return Object.values((await db.query(sql)).rows[0])[0]
}

const unlocked = 'select count(*)::int from (select from t for update skip locked) s'

test('each kind of write takes a round trip for a full batch, and hardly any row goes to the row writer', async (t) => {
  const [cluster, db] = await start(t)
  const single = t.mock.method(RowLocks.prototype, 'lockNow').mock
  const written = (['put', 'update', 'delete'] as const).map((name) => t.mock.method(RowWriter.prototype, name).mock)
  for (const [sql, count, batches] of [
    ['update t set n = 1', rows, 5],
    ['update t set n = 2 where id % 10 = 0', rows / 10, 1],
    [`insert into t select -g, 0, -g from generate_series(1, ${rows}) g`, rows, 5],
    ['insert into t select * from t where id > 0 on conflict (id) do update set n = 3', rows, 5],
    ['insert into t select * from t where id > 0 on conflict do nothing', 0, 5],
    ['delete from t where id % 2 = 0', rows / 2, 3],
  ] as const) {
    await using tx = await db.begin()
    const trips = await countTrips(cluster, async () => assert.equal((await tx.query(sql)).rowCount, count))
    assert.ok(trips <= batches + 2, `${trips} round trips: ${sql}`)
  }
  assert.ok(single.callCount() < 30, `${single.callCount()} single locks`)
  for (const mock of written) assert.ok(mock.callCount() < 30, `${mock.callCount()} single rows`)
})

test('COPY locks a batch with a round trip, and names the line of a duplicate', async (t) => {
  const [cluster, db] = await start(t)
  const written = (['put', 'append'] as const).map((name) => t.mock.method(RowWriter.prototype, name).mock)
  const copy = (idOf: (i: number) => number) =>
    db.copyIn('copy t from stdin', [Array.from({ length: rows }, (_, i) => `${idOf(i)}\t0\t${idOf(i)}\n`).join('')])
  for (const idOf of [(i: number) => -1 - ((i * 7) % rows), (i: number) => rows + 1 + i]) {
    const trips = await countTrips(cluster, () => copy(idOf))
    assert.ok(trips <= 20, `${trips} round trips`)
  }
  for (const mock of written) assert.ok(mock.callCount() < 30, `${mock.callCount()} single rows`)
  await assert.rejects(
    copy((i) => (i === 3000 ? 17 : 3 * rows + i)),
    { sqlstate: '23505', where: /line 3001/ },
  )
  assert.equal(await one(db, unlocked), 3 * rows)
})

test('COPY writes each row of a local or quorum table once', async (t) => {
  const [, db] = await start(t)
  const { mock: added } = t.mock.method(QuorumSession.prototype, 'add')
  for (const mode of ['local', 'quorum']) {
    await db.query(
      `create table ${mode}_rows (id text primary key default ulid(), n int) with (replication = '${mode}')`,
    )
    await db.copyIn(`copy ${mode}_rows (n) from stdin`, ['1\n'.repeat(100)])
    assert.equal(await one(db, `select sum(n)::int from ${mode}_rows`), 100)
  }
  assert.equal(added.callCount(), 100)
})

test('writes under an inverted index lock none of its entries, and see those of a row that changed meanwhile', async (t) => {
  const [cluster, db, other] = await start(t)
  await db.script('alter table t add tags int[]; update t set tags = array[id % 7]; create index on t using gin (tags)')
  const single = t.mock.method(RowLocks.prototype, 'lockNow').mock
  for (const sql of ["update t set tags = '{7}' where id % 2 = 0", 'delete from t where id % 3 = 0']) {
    const trips = await countTrips(cluster, () => db.query(sql))
    assert.ok(
      trips <= 12 && single.callCount() < 30,
      `${trips} round trips, ${single.callCount()} single locks: ${sql}`,
    )
  }
  await using holder = await other.begin()
  await holder.query("update t set tags = '{8}' where id in (1, 4001)")
  const updated = db.query("update t set tags = '{9}'")
  await cluster.advance('1s')
  await holder.commit()
  const { rowCount } = await updated
  await db.query('set enable_seqscan = off')
  const found = (tags: string) => one(db, `select count(*)::int from t where tags && '{${tags}}'`)
  assert.deepEqual([await found('1,7,8'), await found('9')], [0, rowCount])
})

test('generated values and secondary arbiters are written in batches, and each value is drawn once', async (t) => {
  const [cluster, db] = await start(t)
  await db.script(`create table s (id serial primary key, ref uuid default gen_random_uuid(), n int);
    create table u (id uuid primary key default gen_random_uuid(), serial serial, n int unique, hits int default 0)`)
  const written = (['put', 'update'] as const).map((name) => t.mock.method(RowWriter.prototype, name).mock)
  for (const sql of [
    'insert into s (n) select id from t',
    'insert into s select 1000000, null, 0 from t limit 1; insert into s (n) select id from t',
    'insert into u (n) select id * 2 from t',
    'insert into u (n) select id from t on conflict (n) do update set hits = u.hits + 1',
  ]) {
    const trips = await countTrips(cluster, () => db.script(sql))
    assert.ok(trips <= 30, `${trips} round trips: ${sql}`)
  }
  for (const mock of written) assert.ok(mock.callCount() < 30, `${mock.callCount()} single rows`)
  const drawn = 'select array[max(id), count(distinct ref), sum((id - n) % 5000)]::int[] from s where n > 0'
  assert.deepEqual(await one(db, drawn), [2 * rows, 2 * rows, 0])
  const upserted = 'select array[count(*), sum(hits), max(serial)]::int[] from u'
  assert.deepEqual(await one(db, upserted), [1.5 * rows, rows / 2, 2 * rows - 1])
  const returned = await db.query("insert into s (n) select id from t returning id - currval('s_id_seq') as ahead")
  assert.ok(returned.rows.every(({ ahead }) => Number(ahead) === 0))
})

test('an upsert on a secondary arbiter rechecks the rows whose entries have changed since its snapshot', async (t) => {
  const [cluster, db, other] = await start(t)
  await using holder = await other.begin()
  await holder.script(`update t set code = 0 where id = 100; update t set code = 100, n = 10 where id = 4000;
    delete from t where id = 200; insert into t values (9000, 20, 5001)`)
  const upserted = db.query(`insert into t select -g, 0, g from generate_series(1, ${rows + 1}) g
    on conflict (code) do update set n = t.n + 1`)
  await cluster.advance('1s')
  await holder.commit()
  assert.equal((await upserted).rowCount, rows + 1)
  const changed = "select string_agg(concat_ws(' ', id, n, code), ', ' order by id) from t where n <> 1"
  assert.equal(await one(db, changed), '-4000 0 4000, -200 0 200, 100 0 0, 4000 11 100, 9000 21 5001')
})

test('rows that the batch writer declines or never sees are prefetched too', async (t) => {
  const [cluster, db] = await start(t)
  await using tx = await db.begin()
  assert.ok((await countTrips(cluster, () => tx.query('update t set code = -code'))) <= 7)
  await tx.rollback()
  await db.script(`create function nothing() returns trigger language plpgsql as 'begin return new; end';
    create trigger nothing before update on t for each row execute function nothing()`)
  probeCounts.clear()
  assert.ok((await countTrips(cluster, () => db.query('update t set n = 1'))) <= 10)
  assert.deepEqual([probeCounts.get('lockBatch'), probeCounts.get('dryRunPrefetch')], [5, 1])
})

test('a waiting update holds no later row, and rechecks the changed ones', async (t) => {
  const [cluster, db, other] = await start(t)
  await using holder = await other.begin()
  await holder.query('update t set n = 10 where id in (2400, 4000)')
  const updated = db.query('update t set n = n + 1')
  await cluster.advance('1s')
  await holder.query('savepoint s')
  assert.equal(await one(holder, unlocked), rows - 2399)
  await holder.query('rollback to s')
  // Its batch reaches into the second partition.
  await holder.query('update t set n = 20 where id = 2600')
  await holder.commit()
  await updated
  assert.equal(await one(db, 'select sum(n)::int from t'), rows + 40)
})

test('an update of rows that have all changed, or whose leases move, still takes a round trip for each batch', async (t) => {
  const [cluster, db, other] = await start(t)
  for (const [gatewayOf, writer] of [
    [db, other],
    [other, db],
  ]) {
    await cluster.transferLeader('t', 1)
    await using holder = await writer.begin()
    await holder.query('update t set n = n + 1')
    const updated = gatewayOf.query('update t set n = n + 1')
    await cluster.advance('1s')
    await cluster.transferLeader('t', 2)
    const trips = await countTrips(cluster, () => Promise.all([holder.commit(), updated]))
    assert.ok(trips <= 20, `${trips} round trips`)
  }
  assert.equal(await one(db, 'select sum(n)::int from t'), 4 * rows)
})

test('a failed or cancelled statement, and a skipped row, leave no lock behind', async (t) => {
  const [cluster, db, other] = await start(t)
  await using tx = await db.begin()
  await tx.query('savepoint s')
  using _delay = cluster.delay(10)
  for (const [sql, sqlstate] of [
    ['update t set n = 1 / (id - 2500)', '22012'],
    [`insert into t select -g, 0, g - 1500 from generate_series(1, ${rows}) g where g <> 1500`, '23505'],
    ...[5, 25, 45, 65].map((ms) => [`set local statement_timeout = ${ms}; update t set n = 1`, '57014']),
  ]) {
    await assert.rejects(tx.script(sql), { sqlstate }, sql)
    await tx.query('rollback to s')
    await cluster.advance('100ms')
    assert.equal(await one(other, unlocked), rows)
  }
  await tx.query('insert into t select * from t on conflict do nothing')
  await cluster.advance('100ms')
  assert.equal(await one(other, unlocked), rows)
  await other.query("set lock_timeout = '1s'")
  await other.query('insert into t select -g, 0, -g from generate_series(1, 1499) g')
})

test('REPEATABLE READ fails at a changed row, and concurrent inserts of the same keys wait, in tiny batches too', async (t) => {
  const [cluster, db, other] = await start(t)
  t.after(() => setKnobs())
  for (const size of [1024, 3]) {
    setKnobs({ prefetchWindowRows: size, batchSliceReads: size, fetchBytes: 64 * size })
    await using reader = await db.begin({ isolation: 'repeatable read' })
    await reader.query('select from t limit 1')
    await other.query('update t set n = n + 1 where id = 300')
    await assert.rejects(reader.query('update t set n = 0'), { sqlstate: '40001' })
    await reader.rollback()

    await using first = await other.begin()
    await first.query('insert into t values (-700, 5, -1)')
    const upsert = db.query(`insert into t select -g, 1, -g - 1 from generate_series(1, 1200) g
      on conflict (id) do update set n = t.n + 1`)
    await cluster.advance('5s')
    await first.commit()
    await upsert
    assert.equal(await one(db, 'with d as (delete from t where id < 0 returning n) select sum(n)::int from d'), 1205)
  }
})

test('an upsert reads its unchanged rows from the gateway’s replica', async (t) => {
  const [cluster, db, other] = await start(t)
  const shipped = t.mock.method(RowLocks.prototype, 'grantWith').mock
  await using holder = await other.begin()
  await holder.query('update t set n = 10 where id = 3000')
  await db.query('select count(*) from t')
  await cluster.advance('100ms')
  const upsert = db.query(`insert into t select g, 1, -g from generate_series(1, ${rows + 100}) g
    on conflict (id) do update set n = t.n + 2`)
  await cluster.advance('200ms')
  await holder.commit()
  await upsert
  assert.equal(await one(db, 'select sum(n)::int from t'), 2 * rows + 110)
  assert.ok(shipped.callCount() < 1100, `${shipped.callCount()} versions`)
})

test('a row that was waited for can be locked more strongly afterwards', async (t) => {
  const [cluster, db, other] = await start(t)
  await using holder = await other.begin()
  await holder.query('update t set n = 1 where id = 700')
  const merged = db.query(`merge into t using generate_series(1, ${rows}) g on id = g
    when matched and n = 1 then delete when matched then update set n = 2`)
  await cluster.advance('1s')
  await holder.commit()
  await merged
  assert.equal(await one(db, 'select sum(n)::int from t'), 2 * (rows - 1))
})

test('a statement that follows a cancelled one keeps the locks that both have asked for', async (t) => {
  const [cluster, db] = await start(t)
  using _delay = cluster.delay(10)
  for (const ms of [5, 25, 45]) {
    await using tx = await db.begin()
    await tx.query('savepoint s')
    await assert.rejects(tx.script(`set local statement_timeout = ${ms}; update t set n = 1`), { sqlstate: '57014' })
    await tx.query('rollback to s')
    await tx.query('update t set n = n + 1 where id % 1024 = 100')
    await tx.commit()
  }
  assert.equal(await one(db, 'select sum(n)::int from t'), 15)
})
