/** The work of short transactions, as counts: searches, lock entries, log records, plans, promises, allocations, copies, writes and messages. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, mock, test } from 'node:test'
import { promiseHooks } from 'node:v8'
import { DbError } from '../../src/base/index.ts'
import { type Client, open, type Transaction } from '../../src/client/index.ts'
import { QuorumSession } from '../../src/modes/quorum/quorum-session.ts'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
import { Group } from '../../src/storage/commit-log/group.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { BlockCache } from '../../src/storage/lsm/sstable/block-cache.ts'
import { simCluster } from '../../src/testing/index.ts'
import { SimSocket } from '../../src/testing/sim-network.ts'
import { RowLockTable } from '../../src/transaction/row-lock-table.ts'
import { countTrips } from './gateway/count-trips.ts'
import { gateway } from './gateway/placement.ts'
import { allocatedBytes, copiesOf } from './memory-work.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-short-'))
let db: Client

const schema = `create table district (id int primary key, next_order int);
  create table stock (item int primary key, quantity int);
  create table orders (district int, id int, customer int, primary key (district, id));
  create index on orders (district, customer, id);
  create table order_line (district int, id int, line int, item int, primary key (district, id, line));
  insert into district values (1, 1), (2, 1);
  insert into stock select i, 50 from generate_series(1, 5000) i`

before(async () => {
  db = await open(directory)
  // New statistics, or the slow-query log's analysis, would have statements planned again.
  await db.query('alter system set autovacuum = off')
  await db.query('set lattice.slow_query_threshold = -1')
  await db.script(schema)
})

after(async () => {
  await db.close()
  rmSync(directory, { recursive: true })
})

async function workOf(run: () => Promise<unknown>) {
  const spies = {
    searches: mock.method(LsmEngine.prototype, 'get'),
    lockEntries: mock.method(RowLockTable.prototype as any, 'countEntry'),
    logRecords: mock.method(Group.prototype, 'entry'),
    plans: mock.method(PlanBuilder.prototype, 'complete'),
  }
  try {
    await run()
    return Object.fromEntries(Object.entries(spies).map(([name, spy]) => [name, spy.mock.callCount()]))
  } finally {
    for (const spy of Object.values(spies)) spy.mock.restore()
  }
}

/** The writing statements of TPC-C's new order with ten lines, up to its commit. */
async function newOrder(tx: Transaction, district: number): Promise<void> {
  const items = Array.from({ length: 10 }, (_, i) => 100 * i + district)
  const { rows } = await tx.query('select next_order from district where id = $1 for update', [district])
  const id = rows[0].next_order
  await tx.query('update district set next_order = $2 + 1 where id = $1', [district, id])
  await tx.query('insert into orders values ($1, $2, 7)', [district, id])
  await tx.query('select quantity from stock where item = any ($1) for update', [items])
  for (const item of items) await tx.query('update stock set quantity = quantity - 1 where item = $1', [item])
  const lines = items.map((_, i) => `($1, $2, ${i}, $${i + 3})`)
  await tx.query(`insert into order_line values ${lines}`, [district, id, ...items])
}

test('a new order on one node', async () => {
  const overlapping = async () => {
    await using first = await db.begin()
    await newOrder(first, 1)
    const second = await workOf(() => db.transaction((tx) => newOrder(tx, 2)))
    return [second, await workOf(() => first.commit())]
  }
  for (let i = 0; i < 8; i++) await overlapping()
  const [whole, commit] = await overlapping()
  // Each of the 11 changed rows is read twice, and each of the 11 new keys is looked up.
  assert.deepEqual(whole, { searches: 33, lockEntries: 0, logRecords: 1, plans: 0 })
  // Its tables have changed since it took its 22 locks, but its rows have not.
  assert.deepEqual(commit, { searches: 0, lockEntries: 0, logRecords: 1, plans: 0 })
})

test('a new order at a gateway', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, localities: Array(3).fill('region=one') })
  const client = cluster.connect(gateway)
  await client.query('alter system set lattice.auto_rebalance = off')
  await client.script(schema)
  const run = () => client.transaction((tx) => newOrder(tx, 1))
  await run()
  await cluster.advance('200ms')
  // One for each of the four statements that lock new keys, and two for the commit.
  assert.equal(await countTrips(cluster, run), 6)
  await cluster.advance('200ms')
  const { mock: writes } = t.mock.method(SimSocket.prototype, 'write')
  await run()
  assert.ok(writes.callCount() <= 14, `${writes.callCount()} socket writes`)
  writes.restore()
  // Of the three nodes together.
  const [bytes, copies] = [await allocatedBytes(run), await copiesOf(run)]
  assert.ok(bytes < 6 << 20 && copies > 0 && copies <= 240, `${bytes} bytes and ${copies} copies`)
})

test('an embedded insert in a transaction', async () => {
  await db.query('create table item (id int primary key, note text)')
  let id = 0
  const insert = async () => {
    for (let i = 0; i < 100; i++) await db.query("insert into item values ($1, 'note')", [id++])
  }
  await db.query('begin')
  await insert()
  assert.deepEqual(await workOf(insert), { searches: 100, lockEntries: 0, logRecords: 0, plans: 0 })
  let promises = 0
  const stop = promiseHooks.onInit(() => void promises++)
  await insert()
  stop()
  await db.query('commit')
  // Four async functions, and a promise for each await because of the hook.
  assert.ok(promises < 900, `${promises} promises`)
})

test("a trigger's statement", async () => {
  await db.script(`create table audit (id int primary key);
    create function audit() returns trigger language plpgsql as 'begin insert into audit values (new.item); return null; end';
    create trigger audit after update on stock for each row execute function audit()`)
  const update = (from: number) => db.query('update stock set quantity = 0 where item between $1 and $1 + 99', [from])
  for (let i = 0; i < 8; i++) await update(2000 + 100 * i)
  assert.deepEqual(await workOf(() => update(3000)), { searches: 100, lockEntries: 0, logRecords: 1, plans: 0 })
})

test('a temporary table needs neither locks nor searches for its rows', async () => {
  const scratch = (rows: number) =>
    workOf(() =>
      db.script(`create temp table scratch as select * from stock where item <= ${rows};
        update scratch set quantity = 1; drop table scratch`),
    )
  await scratch(10)
  const [few, many] = [await scratch(100), await scratch(1000)]
  assert.deepEqual([many.searches, many.lockEntries], [few.searches, 0])
})

test('the rows of a temporary table that its transaction drops or truncates are not logged', async (t) => {
  const { mock: entries } = t.mock.method(LsmEngine.prototype, 'apply')
  const loggedBytes = async (sql: string) => {
    entries.resetCalls()
    await db.script(sql)
    return entries.calls.reduce((sum, call) => sum + call.arguments[0].length, 0)
  }
  const fill = 'insert into scratch select g, md5(g::text) from generate_series(1, 2000) g'
  const create = 'create temp table scratch (id int primary key, body text unique)'
  assert.ok((await loggedBytes(`${create}; ${fill}; drop table scratch`)) < 10_000)
  await db.query(create)
  assert.ok((await loggedBytes(`${fill}; truncate scratch`)) < 10_000)
  assert.ok((await loggedBytes(`begin; ${fill}; savepoint s; drop table scratch; rollback to s; commit`)) > 100_000)
  await db.script('update scratch set id = -id; alter table scratch alter id type bigint')
  assert.deepEqual((await db.query("select count(*)::int from scratch where id < 0 and body > ''")).rows, [
    { count: 2000 },
  ])
  await db.query('drop table scratch')
})

test('a session that uses only ordinary tables leaves the other modes alone', async (t) => {
  const { mock: ends } = t.mock.method(QuorumSession.prototype, 'end')
  await using own = await open(':memory:')
  await own.script('create table plain (id int primary key)')
  await own.query('insert into plain values (1)')
  assert.equal(ends.callCount(), 0)
  await own.script("create table other (id int primary key) with (replication = 'quorum')")
  await own.script(
    'begin; insert into plain values (2); savepoint s; insert into other values (1); rollback to s; commit',
  )
  await own.query('insert into other values (2)')
  assert.deepEqual((await own.query('table other')).rows, [{ id: 2 }])
})

test('validations and rewrites leave the block cache as it is', async (t) => {
  await db.script(
    `create table wide as select g as id, md5(g::text) as body from generate_series(1, 60000) g; checkpoint`,
  )
  const { mock: added } = t.mock.method(BlockCache.prototype, 'add')
  await db.script('alter table wide add check (id > 0); alter table wide add primary key (id)')
  const byDdl = added.callCount()
  await db.query('checkpoint')
  await db.query('select max(body) from wide')
  assert.ok(4 * byDdl < added.callCount() - byDdl, `${byDdl} of ${added.callCount()} blocks`)
})

test("an exception block keeps its plans after the transaction's DDL", async () => {
  const blocks = async (count: number) => {
    await using tx = await db.begin()
    await tx.query('create table added (id int)')
    return await workOf(() =>
      tx.query(`do $$ begin for i in 1..${count} loop
        begin insert into stock values (i, 0); exception when unique_violation then null; end;
      end loop; end $$`),
    )
  }
  const [few, many] = [await blocks(20), await blocks(200)]
  assert.deepEqual(many, { searches: 200, lockEntries: 0, logRecords: 0, plans: few.plans })
})

test('a condition inside a routine has no stack trace until it reaches the client', async (t) => {
  const traces: boolean[] = []
  const { get } = Object.getOwnPropertyDescriptor(DbError.prototype, 'sqlstate')!
  t.mock.getter(DbError.prototype, 'sqlstate', function (this: DbError) {
    traces.push(this.stack!.includes('\n    at '))
    return get!.call(this)
  })
  await db.query('do $$ begin insert into stock values (1, 0); exception when others then null; end $$')
  assert.deepEqual(new Set(traces), new Set([false]))
  await assert.rejects(db.query('do $$ begin insert into stock values (1, 0); end $$'), { stack: /short-transactions/ })
  // The routine waits, and other code runs meanwhile.
  const sleeping = db.query('do $$ begin perform pg_sleep(0.01); end $$')
  await db.query('select 1')
  assert.match(new DbError('unique_violation', 'outside').stack!, /short-transactions/)
  await sleeping
})

test('the allocations, copies and log writes of short work', async (t) => {
  await db.script(`drop trigger if exists audit on stock;
    create table note (id int primary key, body text);
    create table noted (id int primary key);
    create function noted() returns trigger language plpgsql as 'begin insert into noted values (new.id); return null; end';
    create table watched (id int primary key);
    create trigger noted after insert on watched for each row execute function noted()`)
  let id = 0
  const hundred = (text: string) => () =>
    db.transaction(async (tx) => {
      for (let i = 0; i < 100; i++) await tx.query(text, [id++])
    })
  const scratch = 'create temp table scratch as select * from stock where item <= 100; update scratch set quantity = 1'
  // The limits of KiB, copies and writes. Those of KiB are twice what V8's interpreter takes.
  const cases = [
    ['a new order', () => db.transaction((tx) => newOrder(tx, 2)), 1500, 150, 1],
    ['100 inserts', hundred("insert into note values ($1, 'body')"), 4000, 600, 1],
    ['100 inserts with a trigger', hundred('insert into watched values ($1)'), 9000, 1200, 1],
    ['a temporary table of 100 rows', () => db.script(`${scratch}; drop table scratch`), 2500, 750, 3],
  ] as const
  for (const [name, run, maxKiB, maxCopies, maxWrites] of cases) {
    const [bytes, copies] = [await allocatedBytes(run), await copiesOf(run)]
    assert.ok(bytes < maxKiB << 10 && copies > 0 && copies <= maxCopies, `${name}: ${bytes} bytes and ${copies} copies`)
    const { mock: writes } = t.mock.method(Group.prototype, 'seal')
    await run()
    assert.ok(writes.callCount() <= maxWrites, `${name}: ${writes.callCount()} writes of the log`)
    writes.restore()
  }
})
