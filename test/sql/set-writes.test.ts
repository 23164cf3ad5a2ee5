/** Large UPDATE, DELETE and cascades: their work per row, the state that they leave, and the rows that they block. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { RunMerge } from '../../src/storage/index.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { Memtable } from '../../src/storage/lsm/memtable/memtable.ts'
import { simCluster } from '../../src/testing/index.ts'
import { KeyTable } from '../../src/transaction/buffer/key-table.ts'
import { LockTable } from '../../src/transaction/index.ts'
import { gateway, splitAround } from './gateway/placement.ts'
import { reached, server } from './resources/server.ts'

const small = { largeCommitBytes: 4096, minSortedChangeBytes: 256, maxSortedChangeBatches: 100, explicitRowLocks: 16 }
const schema = (rows: number): string => `create table box (id int primary key); create table other (n int);
  create table part (id int primary key, box int references box on delete cascade, k int, u int unique, note text);
  create index on part (box); create index on part (k) include (note); create index on part ((k % 7)) where k % 2 = 0;
  insert into box select generate_series(0, 99);
  insert into part select g, g % 100, g * 7919 % 1000, g, 'n' || g from generate_series(1, ${rows}) g`

/** Each query reads one index. */
const totals = `select count(*) || ' ' || coalesce(sum(id * 31 + k + u + box + length(note)), 0) as total from part where`
const conditions = ['box >= 0', 'k >= 0', 'u > -1000000', 'k % 7 >= 0 and k % 2 = 0']

async function checkIndexes(one: (sql: string) => Promise<unknown>, after: string): Promise<void> {
  for (const condition of conditions) {
    const expected = await one(`${totals} case when ${condition} then true end`)
    assert.equal(await one(`${totals} ${condition}`), expected, `${condition} after ${after}`)
    assert.equal(await one(`select count(*)::text from part where ${condition}`), String(expected).split(' ')[0])
  }
}

const changes = [
  'begin',
  'update part set k = k + 1 where id % 5 <> 0',
  'update part set k = k - 1, note = note || id where id % 3 = 0',
  'savepoint s',
  'delete from part where id % 2 = 0',
  'rollback to s',
  'delete from part where id % 5 = 0',
  "insert into part select g, 1, g % 1000, g - 5000, 'again' from generate_series(5005, 5500, 5) g",
  'update part set k = 999 - k % 1000',
  'commit',
  'begin',
  'create index fresh on part (k, id)',
  'update part set k = k + 2 where id % 4 = 1',
  'delete from box where id % 3 = 0',
  'commit',
  'update part set id = -id, k = k + 1 where id < 900',
  'delete from part where id % 7 <> 0',
]

test('sorted index changes are read and committed like other writes', async () => {
  await using s = await server(small)
  await s.admin.query(`${schema(1000)}; set enable_seqscan = off`)
  const staged = await reached('sortedIndexChanges', async () => {
    for (const sql of changes) {
      await s.admin.query(sql)
      await checkIndexes(s.admin.one, sql)
    }
  })
  assert.ok(staged >= 8, `${staged}`)
})

test('sorted index changes at a gateway', async (t) => {
  setKnobs(small)
  t.after(() => setKnobs())
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(gateway)
  const oneOf = (from: Pick<typeof db, 'query'>) => async (sql: string) =>
    Object.values((await from.query(sql)).rows[0])[0]
  await db.script(`${schema(600)}; set enable_seqscan = off`)
  await splitAround(cluster, [['part', 300]])
  const staged = await reached('sortedIndexChanges', () =>
    db.transaction(async (tx) => {
      for (const sql of [...changes.slice(1, 9), 'delete from box where id % 3 = 0']) await tx.query(sql)
      await checkIndexes(oneOf(tx), 'the changes')
    }),
  )
  assert.ok(staged > 0)
  await checkIndexes(oneOf(db), 'the commit')
})

test('a large DELETE makes no lock request, seek or index insertion per row', async (t) => {
  await using s = await server(small)
  const rows = 5000
  await s.admin.query(schema(rows))
  const other = await s.connect()
  await s.admin.query('begin isolation level repeatable read; select from part limit 1')
  await other.query('insert into other values (1)')
  const requests = t.mock.method(LockTable.prototype, 'acquire').mock
  const seeks = t.mock.method(LsmEngine.prototype, 'get').mock
  const interned = t.mock.method(KeyTable.prototype, 'intern').mock
  assert.equal(await reached('setLocks', () => s.admin.query('delete from part')), 1)
  await other.query('insert into other values (2)')
  assert.equal(await reached('unchangedStorages', () => s.admin.query('commit')), 1)
  assert.ok(requests.callCount() < rows / 20, `${requests.callCount()} lock requests`)
  assert.ok(seeks.callCount() < rows / 20, `${seeks.callCount()} seeks`)
  // One for the lock and one for the row, but none for its index entries.
  assert.ok(interned.callCount() < 2.2 * rows, `${interned.callCount()} insertions`)
})

test('large statements block, and are blocked by, exactly the rows that they share', async () => {
  await using s = await server(small)
  await s.admin.query(schema(2000))
  const [a, b] = [await s.connect(), await s.connect()]
  await a.query('begin; select from part where id = 1500 for key share')
  await b.query('begin; update part set k = 0 where id between 1600 and 1800')
  const locked = 'select count(*)::int from (select from part for update skip locked) rows'
  await s.admin.query('begin')
  assert.equal(await s.admin.one(locked), 2000 - 1 - 201)
  assert.equal(await a.one('select id from part where id = 1400 for key share nowait'), '55P03')
  await a.query('rollback')
  await s.admin.query('rollback; begin; savepoint s; delete from part where id < 1000; rollback to s')
  await s.admin.query('delete from part where id < 1000 and id % 2 = 0')
  assert.equal(await a.one(locked), 2000 - 499 - 201)

  // The update waits for b, and then sees its rows.
  const updated = s.admin.query('update part set k = k + 1 where id > 1000')
  await b.query('commit')
  await updated
  await s.admin.query('commit')
  assert.equal(await a.one('select count(*)::int from part where id between 1600 and 1800 and k = 1'), 201)
  await s.admin.query('begin isolation level repeatable read; select from part limit 1')
  await a.query('update part set k = 5 where id = 1999')
  assert.equal(await s.admin.one('delete from part'), '40001')
})

test('a commit that would fill the memtable goes to level 0, above the versions that it replaces', async (t) => {
  await using s = await server({ ...small, maxMemtableBytes: 1 << 17 })
  await s.admin.query(`${schema(3000)}; set enable_seqscan = off`)
  const old = await s.connect()
  await old.query('begin isolation level repeatable read')
  const before = await old.one(`${totals} k >= 0`)
  await s.admin.query('update part set k = 5 where id % 100 = 1')
  const inserted = t.mock.method(Memtable.prototype, 'apply').mock
  for (const sql of ['update part set k = 2000 + id % 9', 'delete from part where id % 10 > 0']) {
    assert.ok((await reached('overlyingLoads', () => s.admin.query(sql))) > 0, sql)
    assert.equal(await s.admin.one('select count(*)::int from part where id in (10, 101, 201) and k < 2000'), 0)
    await checkIndexes(s.admin.one, sql)
  }
  const entries = inserted.calls.reduce((sum, call) => sum + call.arguments[2], 0)
  assert.ok(entries < 2000, `${entries} entries in the memtable`)
  assert.equal(await s.admin.one('select count(*)::int from part'), 300)
  assert.equal(await old.one(`${totals} k >= 0`), before)
})

test('workers merge the entries of an index build, and find a duplicate at any boundary of their ranges', async (t) => {
  await using s = await server({
    largeCommitBytes: 4096,
    sortedRunBlockBytes: 256,
    leanSortBufferBytes: 16_384,
    minWorkerSortBytes: 0,
  })
  await s.admin.query(
    'create table t (id int primary key, k int); insert into t select g, g * 7919 % 3001 from generate_series(1, 3000) g',
  )
  const merged = t.mock.method(RunMerge.prototype, 'advance').mock
  assert.equal(await reached('workerMerges', () => s.admin.query('create unique index on t (k)')), 1)
  assert.ok(merged.callCount() < 10, `${merged.callCount()} entries were merged on the main thread`)
  assert.equal(await s.admin.one('set enable_seqscan = off; select count(*)::int from t where k > 1000'), 2000)

  // Each block has one entry, and each range one block.
  setKnobs({ sortedRunBlockBytes: 1 })
  s.database.store.largeBytes = 4
  await s.admin.query(
    'create table few (id int primary key, k int); insert into few values (1, 1), (2, 2), (3, 2), (4, 3)',
  )
  await assert.rejects(s.admin.query('alter table few add unique (k) deferrable'), {
    detail: 'Key (k)=(2) is duplicated.',
  })
})
