/** SQL on quorum tables, standalone and through one of five simulated nodes that is not a replica of every row. */
import assert from 'node:assert/strict'
import { text as readAll } from 'node:stream/consumers'
import { test } from 'node:test'
import { type Client, open } from '../../../src/client/index.ts'
import { tableTraits } from '../../../src/sql/catalog/table-traits.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { rowsOf } from './rows.ts'

function scenario(name: string, body: (rows: (text: string) => Promise<string[]>, db: Client) => Promise<void>) {
  const run = (db: Client) => body(rowsOf(db), db)
  test(`${name}: standalone`, async () => {
    await using db = await open(':memory:')
    await run(db)
  })
  test(`${name}: cluster`, async () => {
    await using cluster = await simCluster({ nodes: 5, seed: 1 })
    await run(cluster.connect(2))
  })
}

const readings = `create table r (sensor int, at int, v text, w int default 7, primary key (sensor, at)) with (replication = 'quorum')`
const fill = `insert into r select s, a, 'v' || a % 10 from generate_series(1, 3) s, generate_series(1, 50) a`

scenario('INSERT replaces a row, UPDATE writes its cells, DELETE removes it', async (rows) => {
  await rows(`create table t (id int primary key, a text, b numeric) with (replication = quorum)`)
  await rows(`insert into t values (1, 'x', 1.50), (2, 'y', null)`)
  await rows(`insert into t (id, b) values (1, 2)`)
  assert.deepEqual(await rows('select * from t order by id'), ['1 null 2', '2 y null'])
  assert.deepEqual(await rows(`update t set a = 'z' where id in (2, 3) returning *`), ['2 z null'])
  assert.deepEqual(await rows('delete from t where id = 1 returning b'), ['2'])
  assert.deepEqual(await rows(`update t set a = 'gone' where id = 1 returning *`), [])
  assert.deepEqual(await rows('select * from t'), ['2 z null'])
  await rows('truncate t')
  assert.deepEqual(await rows('select * from t'), [])
})

scenario('partitions are read in clustering order, both ways', async (rows) => {
  for (const options of ['', `, clustering_order = 'at desc'`]) {
    await rows(readings.replace(/\)$/, `${options})`))
    await rows(fill)
    for (const [order, expected] of [
      ['at', ['11', '12']],
      ['at desc', ['20', '19']],
    ] as const) {
      const query = `select at from r where sensor = 2 and at > 10 and at <= 20 order by ${order} limit 2`
      assert.deepEqual(await rows(query), expected)
      assert.doesNotMatch((await rows(`explain ${query}`)).join(), /Sort|Token/)
    }
    assert.deepEqual(await rows('select count(*) from r where sensor in (1, 3) and at between 5 and 7'), ['6'])
    await rows('drop table r')
  }
})

scenario('a range tombstone hides older rows only', async (rows, db) => {
  await rows(readings)
  await rows(fill)
  assert.equal((await db.query('delete from r where sensor = 1 and at >= 3')).rowCount, 48)
  await rows('delete from r where sensor = 2')
  await rows(`insert into r values (1, 9, 'again')`)
  assert.deepEqual(await rows('select at from r where sensor = 1 order by at desc'), ['9', '2', '1'])
  assert.deepEqual(await rows('select at from r where sensor = 1 and at in (2, 3, 9) order by 1'), ['2', '9'])
  assert.deepEqual(await rows('select sensor, count(*) from r group by 1 order by 1'), ['1 3', '3 50'])
})

scenario('a transaction reads its own writes, and savepoints undo them', async (rows) => {
  await rows(readings)
  await rows(fill)
  for (const text of [
    'begin',
    'delete from r where sensor = 1 and at > 2',
    `insert into r values (1, 60, 'new')`,
    `update r set w = 8 where sensor = 1`,
    'savepoint s',
    'delete from r',
    'rollback to s',
  ])
    await rows(text)
  const expected = ['1 8', '2 8', '60 8']
  assert.deepEqual(await rows('select at, w from r where sensor = 1'), expected)
  assert.deepEqual(await rows('select count(*) from r'), ['103'])
  await rows('commit')
  assert.deepEqual(await rows('select at, w from r where sensor = 1'), expected)
  for (const text of ['begin', 'delete from r where sensor = 3', 'rollback']) await rows(text)
  assert.deepEqual(await rows('select count(*) from r'), ['103'])
})

scenario('token ranges partition the table, over many pages', async (rows) => {
  await rows(
    `create table t (a text, b int, primary key (a, b)) with (replication = quorum, partition_key = 'a, b', replicas = 2)`,
  )
  await rows(`insert into t select 'k' || n % 7, n from generate_series(1, 9000) n`)
  const half = 'select count(*) from t where token(a, b) < 2000000000'
  assert.match((await rows(`explain ${half}`)).join(), /Key Cond: \(token/)
  assert.deepEqual(await rows(half), await rows('select count(*) from t where token(a, b) + 0 < 2000000000'))
  assert.deepEqual(await rows(`select (${half}) + count(*) from t where token(a, b) >= 2000000000`), ['9000'])
  assert.deepEqual(
    await rows('select b from t order by token(a, b) limit 40'),
    await rows('select b from t order by token(a, b) + 0 limit 40'),
  )
})

scenario('counters add up, and INSERT resets them', async (rows) => {
  await rows(`create table c (id int primary key, n bigint) with (replication = quorum, "merge.n" = 'counter')`)
  await rows('insert into c (id) values (1)')
  await Promise.all(Array.from({ length: 20 }, () => rows('update c set n = n + 2 where id = 1')))
  assert.deepEqual(await rows('update c set n = n - 1 where id = 1 returning n'), ['39'])
  for (const text of ['begin', 'insert into c values (1, 100)', 'update c set n = n + 1 where id = 1', 'commit'])
    await rows(text)
  await rows('update c set n = 1 + n')
  assert.deepEqual(await rows('select n from c'), ['102'])
})

scenario('a secondary index finds what a scan finds', async (rows) => {
  await rows(readings)
  await rows(fill)
  await rows('create index on r (v)')
  await rows(`alter table r add extra text default 'old'`)
  await rows('create index concurrently on r (extra)')
  await rows(`update r set v = 'v3', extra = repeat('x', 400) || at where sensor = 1 and at < 3`)
  await rows('delete from r where sensor = 2 and at < 20')
  for (const condition of [
    `v = 'v3'`,
    `v in ('v1', 'v2')`,
    `v > 'v7' and v <= 'v8'`,
    `extra = 'old'`,
    `extra = repeat('x', 400) || 2`,
  ]) {
    const query = `select sensor, at from r where ${condition} order by 1, 2`
    assert.match((await rows(`explain ${query}`)).join(), /Quorum Index Scan/)
    const scanned = await rows(`select sensor, at from r where (${condition}) is true order by 1, 2`)
    assert.ok(scanned.length > 0)
    assert.deepEqual(await rows(query), scanned)
  }
})

scenario('columns are added and dropped, and tables of all modes join', async (rows) => {
  await rows(readings)
  await rows(fill)
  await rows('alter table r drop v, add v int not null default 5')
  await rows('create table s (id int primary key, name text)')
  await rows(`create table l (sensor int) with (replication = local)`)
  await rows(`insert into s values (1, 'one'), (4, 'four')`)
  await rows('insert into l (sensor) values (1)')
  assert.deepEqual(
    await rows(
      'select name, sum(v) from s left join r on r.sensor = id left join l on l.sensor = id group by 1 order by 1',
    ),
    ['four null', 'one 250'],
  )
})

scenario('whatever needs coordination is rejected with a hint', async (rows) => {
  await rows(readings)
  await rows('create table p (id int primary key)')
  for (const text of [
    `insert into r values (1, 1) on conflict (sensor, at) do update set w = r.w + 1`,
    `update r set w = w + 1`,
    `update r set w = 1 where sensor = 1 and at = 1 and w = 0`,
    `update r set w = (select r.w)`,
    `delete from r where v = 'x'`,
    `select * from r for update`,
    `merge into r using p on id = sensor when matched then delete`,
    `create unique index on r (v)`,
    `create index on r (lower(v))`,
    `alter table r add unique (v)`,
    `create table u (id int primary key, v int unique) with (replication = quorum)`,
    `create table u (id int primary key references p) with (replication = quorum)`,
    `create table u (a int, b int, foreign key (a, b) references r)`,
    `create table u (id int primary key, a int, b int, check (a < b)) with (replication = quorum)`,
  ])
    await assert.rejects(rows(text), { sqlstate: '0A000', hint: /consensus/ }, text)
  for (const text of [
    'update r set at = 2',
    'alter table r set (partition_key = sensor)',
    'alter table r drop at',
    'alter table r alter w type text',
  ])
    await assert.rejects(rows(text), { sqlstate: '0A000' }, text)
  await rows('begin isolation level serializable')
  await assert.rejects(rows('select * from r'), { sqlstate: '0A000' })
  await rows('rollback')
})

scenario('bad options and oversized cells are errors, and write nothing', async (rows) => {
  for (const options of [
    'replicas = 0',
    `partition_key = 'b'`,
    `clustering_order = 'a desc'`,
    `ttl = '-1 day'`,
    `"merge.c" = 'counter'`,
    `"merge.a" = 'counter'`,
  ])
    await assert.rejects(
      rows(`create table t (a int, b int, c text, primary key (a, b)) with (replication = quorum, ${options})`),
      { sqlstate: '22023' },
      options,
    )
  await assert.rejects(rows('create table t (a int) with (replication = quorum)'), /needs a primary key/)
  await assert.rejects(rows(`set lattice.consistency = 'most'`), { sqlstate: '22023' })
  await rows('create table t (a text primary key, c text) with (replication = quorum)')
  await assert.rejects(rows(`insert into t values ('a', ''), ('b', repeat('x', 2000000))`), {
    sqlstate: '54000',
    message: /column "c"/,
  })
  await assert.rejects(rows(`insert into t values (repeat('x', 5000), '')`), { sqlstate: '54000' })
  assert.deepEqual(await rows('select * from t'), [])
})

scenario('COPY replaces rows, and a bad line writes nothing', async (rows, db) => {
  await rows('create table t (id int primary key, v text) with (replication = quorum)')
  const copy = (csv: string) => db.copyIn('copy t from stdin (format csv)', [Buffer.from(csv)])
  assert.equal(await copy('1,a\n2,b\n1,c\n'), 3)
  await assert.rejects(copy('3,d\nx,e\n'), { sqlstate: '22P02' })
  const lines = await readAll(db.copyOut('copy t to stdout'))
  assert.deepEqual(lines.trim().split('\n').sort(), ['1\tc', '2\tb'])
})

test('a large INSERT that fails late writes nothing', async () => {
  await using db = await open(':memory:')
  const rows = rowsOf(db)
  const failing = `insert into t select n, repeat('x', 500000 + 0 / (80 - n)) from generate_series(1, 80) n`
  await rows('create table t (id int primary key, v text) with (replication = quorum)')
  await rows('begin')
  await assert.rejects(rows(failing), { sqlstate: '22012' })
  await rows('rollback')
  assert.deepEqual(await rows('select count(*) from t'), ['0'])
  await assert.rejects(rows(failing), { sqlstate: '22012' })
  assert.deepEqual(await rows('select count(*) from t'), ['0'])
})

test("a user's function named token keeps its calls", async () => {
  await using db = await open(':memory:')
  const rows = rowsOf(db)
  const [builtIn] = await rows('select token(1)')
  await rows('create view ring as select token(1)')
  await rows(`create function token(bigint) returns text return 'mine'`)
  assert.deepEqual(await rows(`select token(1) a, token('1') b, pg_catalog.token(1) c`), [`mine mine ${builtIn}`])
  assert.match(String(await rows(`select pg_get_viewdef('ring')`)), /pg_catalog\.token/)
})

test('a partition that names the quorum mode, as release 0.0.1 allowed, keeps its consensus rows', async (t) => {
  await using db = await open(':memory:')
  const rows = rowsOf(db)
  const create = 'create table c partition of p default with (replication = quorum)'
  await rows('create table p (id int primary key) partition by list (id)')
  await assert.rejects(rows(create), { sqlstate: '0A000' })
  const { capabilities } = tableTraits.of({ relkind: 'r', options: ['replication=quorum'] })
  const unchecked = t.mock.method(capabilities, 'has', () => true)
  await rows(create)
  unchecked.mock.restore()
  await rows('insert into p values (1)')
  assert.doesNotMatch(String(await rows('explain table c')), /Quorum/)
  await rows('alter table p detach partition c')
  assert.deepEqual(await rows('table c'), ['1'])
})
