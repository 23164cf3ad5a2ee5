/** Batches of foreign key checks leave the rows, errors and locks that the same work leaves row by row. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs, setKnobs, storageOfKey, WAIT } from '../../src/base/index.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { simCluster } from '../../src/testing/index.ts'
import { StandaloneTransaction } from '../../src/transaction/standalone-transaction.ts'
import { until } from '../wait.ts'
import { gateway, splitAround } from './gateway/placement.ts'
import { reached, server } from './resources/server.ts'

interface Db {
  query(sql: string): Promise<{ rows: unknown[] }>
}
type Begin = () => Promise<Db & { rollback(): Promise<unknown> }>

function beginning(db: Db, isolation: string): Begin {
  return async () => {
    await db.query(`begin isolation level ${isolation}`)
    return { query: (sql) => db.query(sql), rollback: () => db.query('rollback') }
  }
}

const small = {
  minKeyBatchChecks: 4,
  minRemoteKeyBatchChecks: 4,
  minDistinctParentChecks: 2,
  explicitRowLocks: 16,
  prefetchWindowRows: 50,
}
const general = { keyBatches: false, minDistinctParentChecks: 1e9 }

const schema = `create table box (id int primary key, code text unique);
  create table part (id int primary key, box bigint references box on delete cascade, k int, body text);
  create index on part (box); create index on part (k) where k % 2 = 0;
  create table label (box int references box on delete cascade, n int, primary key (box, n));
  create table pin (part int references part, code text references box (code) deferrable); create index on pin (part); create index on pin (code);
  create table note (part int references part on delete cascade); create index on note (part);
  create table tree (id int primary key, up int references tree on delete cascade); create index on tree (up);
  create table log (n serial, part int);
  create function logged() returns trigger language plpgsql as 'begin insert into log (part) values (old.part); return old; end';
  create trigger logged after delete on note for each row execute function logged();
  insert into box select g, 'c' || g from generate_series(1, 60) g;
  insert into part select g, nullif(g * 37 % 51, 0), g % 10, repeat(md5(g::text), case when g % 50 = 0 then 2000 else 1 end)
    from generate_series(1, 200) g;
  insert into label select g % 40 + 1, g from generate_series(1, 80) g;
  insert into note select generate_series(1, 200, 9);
  insert into tree select g, nullif(g / 3, 0) from generate_series(1, 120) g`

const scenarios = [
  ['delete from box where id % 3 > 0'],
  ['delete from part where id % 4 = 0', 'update part set box = 7 where id < 30', 'delete from box where id < 40'],
  ['insert into pin values (170), (20), (95)', 'delete from box'],
  ['insert into pin values (170), (20)', 'delete from part where id > 10'],
  ["insert into pin values (null, 'c30'), (null, 'c9')", "update box set code = code || 'x'"],
  [
    'set constraints all deferred',
    "update box set code = code || 'x'",
    "insert into pin select null, 'c' || g % 9 + 1 from generate_series(1, 40) g",
    'set constraints all immediate',
  ],
  ['update part set box = box + 5'],
  ['update part set box = 70 - box'],
  ['update part set box = case when id = 150 then 61 else box + 1 end'],
  ['delete from box where id = 33', 'insert into label select 20 + g % 20, -g from generate_series(1, 90) g'],
  ['delete from tree where id between 4 and 12'],
  ['savepoint s', 'delete from box', 'rollback to s', 'update part set k = k + 1', 'delete from part where k > 3'],
]

const state = `select (select string_agg(concat_ws(':', id, box, k, length(body)), ' ' order by id) from part),
  (select count(*) from part where box > 0), (select count(*) from part where k % 2 = 0 and k >= 0),
  (select sum(n) from label), (select sum(id) from tree), (select array_agg(part order by n) from log)`

async function outcomes(begin: Begin): Promise<unknown[]> {
  const results: unknown[] = []
  for (const statements of scenarios) {
    const db = await begin()
    try {
      for (const sql of ['set local enable_seqscan = off', ...statements]) await db.query(sql)
      results.push((await db.query(`select row(s.*)::text from (${state}) s (a, b, c, d, e, f)`)).rows)
    } catch (error) {
      const { message, detail } = error as { message: string; detail?: string }
      assert.match(message, /violates foreign key/)
      results.push([message, detail])
    }
    await db.rollback()
  }
  return results
}

async function compare(begin: Begin, probes: readonly string[]): Promise<void> {
  const before = { ...knobs }
  let batched: unknown[] = []
  const run = probes.reduce(
    (work, name) => async () => assert.ok((await reached(name, work)) > 0, name),
    async (): Promise<void> => void (batched = await outcomes(begin)),
  )
  await run()
  setKnobs({ ...before, ...general })
  assert.deepEqual(batched, await outcomes(begin))
  setKnobs(before)
}

test('batches give the rows, trigger order and errors of single checks', async () => {
  await using s = await server(small)
  await s.admin.query('create role app login; grant create on schema public to app')
  const app = await s.connect('app')
  await app.query(schema)
  await compare(beginning(app, 'read committed'), ['keyBatches', 'keyBatchAbandoned', 'distinctParentChecks'])
  setKnobs({ ...small, maxUnpackedChecks: 3, checkBlockBytes: 400 })
  await compare(beginning(app, 'repeatable read'), ['keyBatches', 'packedChecks'])
})

const unindexed = schema.replaceAll(/create index on \w+ \((box|part|code|up)\);/g, '')

test('so do batches whose children have no index', async () => {
  await using s = await server(small)
  await s.admin.query(unindexed)
  await compare(beginning(s.admin, 'read committed'), ['hashedChildren', 'keyBatchAbandoned'])
})

test('children without an index are scanned once, whatever their key', async (t) => {
  await using s = await server()
  await s.admin.query(`create extension citext; create table box (id int, code citext, primary key (id, code));
    create table part (code citext, box int2, foreign key (box, code) references box on delete cascade) partition by hash (box);
    create table odd partition of part for values with (modulus 2, remainder 1);
    create table even partition of part for values with (modulus 2, remainder 0);
    insert into box select g / 2, chr(97 + g % 2) from generate_series(0, 59) g;
    insert into part select nullif(chr(65 + g % 3), 'C'), g / 3 % 30 from generate_series(0, 8999) g`)
  const scans = t.mock.method(LsmEngine.prototype, 'cursor').mock
  await s.admin.query("delete from box where id < 20 and code = 'a'")
  assert.ok(scans.callCount() < 10, `${scans.callCount()} scans`)
  const left =
    "select string_agg(concat(code, n), ' ' order by code) from (select code, count(*) n from part group by 1) s"
  assert.equal(await s.admin.one(left), 'A1000 B3000 3000')
})

test('children under an inverted index are deleted in a batch', async () => {
  await using s = await server()
  await s.admin.query(`create table box (id int primary key); insert into box select generate_series(0, 199);
    create table part (id int, box int references box on delete cascade, tags int[]);
    insert into part select g, g % 200, array[g % 7] from generate_series(1, 5000) g`)
  await s.admin.query('create index on part using gin (tags)')
  await s.admin.query("update part set tags = '{7}' where id % 50 < 2")
  assert.equal(await reached('keyBatches', () => s.admin.query('delete from box where id % 2 = 0')), 1)
  await s.admin.query('set enable_seqscan = off')
  const found = (tags: string) => s.admin.one(`select count(*)::int from part where tags && '{${tags}}'`)
  assert.deepEqual([await found('7'), await found('0,1,2,3,4,5,6')], [100, 2400])
})

test('a batch that meets a locked child holds no later one while it waits', async () => {
  await using s = await server(small)
  await s.admin.query(schema)
  const [holder, deleter] = [await s.connect(), await s.connect()]
  await holder.query('begin; update part set box = 60 where id = 193')
  // Part 193 is in box 1, whose cascade comes first. Part 1 has a lower key, and is in box 37.
  const deleted = deleter.query('delete from box where id < 50')
  await until(
    'the cascade waits',
    30_000,
    async () => (await s.admin.one('select count(*)::int from pg_locks where not granted')) === 1,
  )
  const laterChild = await holder.one('select id from part where id = 1 for update nowait')
  await holder.query('commit')
  await deleted
  assert.equal(laterChild, 1)
  assert.equal(await holder.one('select count(*)::int from part where id in (1, 193)'), 1)
})

test('a batch deletes no child that its snapshot does not show, and locks the parents that it checks', async () => {
  await using s = await server(small)
  await s.admin.query(schema)
  const other = await s.connect()
  await s.admin.query('begin isolation level repeatable read; select from box')
  await other.query('insert into part values (500, 5)')
  assert.equal(await s.admin.one('delete from box'), '40001')
  await s.admin.query('rollback; begin; insert into label select g, -1 from generate_series(41, 60) g')
  assert.equal(await other.one('select count(*)::int from (select from box for update skip locked) s'), 40)
})

test('a cascade and its checks make no seek per row', async (t) => {
  await using s = await server()
  await s.admin.query(`create table box (id int primary key); insert into box select generate_series(1, 1000);
    create table part (id int primary key, box int references box on delete cascade); create index on part (box)`)
  const seeks = t.mock.method(LsmEngine.prototype, 'get').mock
  const scans = t.mock.method(LsmEngine.prototype, 'cursor').mock
  await s.admin.query('insert into part select g, g * 7919 % 1000 + 1 from generate_series(1, 5000) g')
  await s.admin.query('delete from box where id % 10 > 0')
  assert.ok(seeks.callCount() + scans.callCount() < 300, `${seeks.callCount()} seeks, ${scans.callCount()} scans`)
  assert.equal(await s.admin.one('select count(*)::int from part'), 500)
})

const leaves = `create table box (id int primary key); insert into box select generate_series(1, 40);
  create table part (id int primary key, box int references box on delete cascade, body text); create index on part (box, id);
  insert into part select g, g * 7 % 40 + 1 from generate_series(1, 400) g`

test('a cascade into a table with no other index leaves no entry', async () => {
  await using s = await server(small)
  await s.admin.query(leaves)
  assert.equal(await reached('keyBatches', () => s.admin.query('delete from box where id > 10')), 1)
  await s.admin.query('set enable_seqscan = off')
  for (const where of ['id > 0', 'box > 0'])
    assert.equal(await s.admin.one(`select count(*)::int from part where ${where}`), 100)
})

test('a cascade whose rows have large values, or have changed', async (t) => {
  await using s = await server(small)
  const other = await s.connect()
  await s.admin.query(`${leaves}; set enable_seqscan = off`)
  await s.admin.query('begin isolation level repeatable read; select from box')
  await other.query('update part set body = 1 where id = 3')
  assert.equal(await s.admin.one('delete from box'), '40001')
  await s.admin.query('rollback')

  // A child leaves its parent after the index scan, and before the batch locks it.
  const { lockRow } = StandaloneTransaction.prototype
  let moving: Promise<unknown> | undefined
  const part = Number(await s.admin.one("select relfilenode from pg_class where relname = 'part'"))
  const delayed = t.mock.method(
    StandaloneTransaction.prototype,
    'lockRow',
    function (this: StandaloneTransaction, ...args: Parameters<typeof lockRow>) {
      if (moving !== undefined || storageOfKey(args[0]) !== part) return lockRow.apply(this, args)
      this.blocker = { ready: async () => void (await moving) }
      moving = other.query('update part set box = 1 where id = 5')
      return WAIT
    },
  )
  await s.admin.query('delete from box where id > 30')
  delayed.mock.restore()
  assert.equal(await s.admin.one('select box from part where id = 5'), 1)

  await s.admin.query(
    "update part set body = (select string_agg(md5(g::text), '') from generate_series(1, 3000) g) where box = 2",
  )
  await s.admin.query('delete from box')
  assert.equal(await s.admin.one('select count(*)::int from part'), 0)
})

for (const [how, tables] of Object.entries({ with: schema, without: unindexed }))
  test(`batches at a gateway, on split tables ${how} indexes`, async (t) => {
    setKnobs(small)
    t.after(() => setKnobs())
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
    const db = cluster.connect(gateway)
    await db.script(tables)
    await splitAround(cluster, [['box', 30], ['part', 100], ['label']])
    await compare(() => db.begin(), ['keyBatches', 'lockBatch'])
  })
