/** Bulk loads, with thresholds low enough that a few thousand rows are staged in temporary files. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { SpillFile } from '../../src/storage/index.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { simCluster } from '../../src/testing/index.ts'
import { ClusterStore, Overlay, StandaloneStore } from '../../src/transaction/index.ts'
import { gateway, splitAround } from './gateway/placement.ts'

const count = 6000
const table =
  'create table t (id int primary key, k int, tags int[]); create index on t (k); create index on t using gin (tags)'
const shuffled = (from: number) =>
  `insert into t select ${from} + g * 7919 % ${count}, g % 10, array[g % 3, 5] from generate_series(0, ${count - 1}) g`
const one = async (db: Pick<Client, 'query'>, sql: string) => Object.values((await db.query(sql)).rows[0])

function stageEarly(t: TestContext) {
  for (const { prototype } of [StandaloneStore, ClusterStore]) {
    const { begin } = prototype
    t.mock.method(prototype, 'begin', function (this: any, ...args: Parameters<typeof begin>) {
      this.largeBytes = 16 * 1024
      this.memory.limit = 128 * 1024
      return begin.apply(this, args)
    })
  }
  return t.mock.method(SpillFile.prototype, 'write').mock
}

async function openDirectory(t: TestContext, options = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-load-'))
  const db = await open(directory, options)
  t.after(() => db.close().then(() => rmSync(directory, { recursive: true })))
  return { db, directory }
}

async function exercise(db: Client): Promise<void> {
  const rows = Array.from({ length: count }, (_, i) => ({ id: (i * 7919) % count, k: 0 }))
  await assert.rejects(db.bulkInsert('t', [...rows, rows[4000], { id: -1, k: 0 }]), {
    code: 'unique_violation',
    detail: `Key (id)=(${rows[4000].id}) already exists.`,
    where: `COPY t, line ${count + 1}`,
  })
  await assert.rejects(db.query(`${shuffled(0)} union all select ${rows[5000].id}, 0, null`), {
    code: 'unique_violation',
  })
  assert.deepEqual(await one(db, 'select count(*)::int from t'), [0])

  await using tx = await db.begin()
  await tx.query(shuffled(0))
  await tx.query('savepoint s')
  await tx.query(shuffled(count))
  assert.deepEqual(await one(tx, 'select count(*)::int, max(id) from t where k = 3'), [count / 5, 2 * count - 3])
  await assert.rejects(tx.query(shuffled(count - 1)), { code: 'unique_violation' })
  await tx.query('rollback to s')
  assert.deepEqual(await one(tx, 'select count(*)::int from t'), [count])
  await assert.rejects(tx.query(`insert into t values (${rows[5000].id})`), { code: 'unique_violation' })
  await tx.query('rollback to s')
  await tx.query('update t set k = 11 where id between 100 and 199')
  await tx.query('delete from t where id >= 5900')
  await tx.query('insert into t values (5950, 11), (7, 0) on conflict (id) do update set k = 11')
  await tx.query('create unique index on t (k, id)')
  const summary = `select count(*)::int a, count(*) filter (where k = 11)::int b, (select count(*)::int from t where k = 11) c,
    (select id from t where id < 5940 order by id desc limit 1), (select count(*)::int from t where tags @> '{5}') from t`
  const expected = [5901, 102, 102, 5899, 5900]
  assert.deepEqual(await one(tx, summary), expected)
  await tx.commit()
  assert.deepEqual(await one(db, summary), expected)
  await assert.rejects(db.query('create unique index on t ((least(id, 5899)))'), { detail: /\(5899\) is duplicated/ })
  await assert.rejects(db.query('alter table t alter id type int using (id * 7919) % 5951 % 5949'), {
    code: 'unique_violation',
  })
  await db.query('alter table t alter id type bigint')
  assert.deepEqual((await one(db, summary)).map(Number), expected)
}

test('staged rows are read, changed, rolled back and checked like any others', async (t) => {
  const spills = stageEarly(t)
  const { db, directory } = await openDirectory(t)
  await db.script(table)
  await exercise(db)
  assert.ok(spills.callCount() > 20)
  await db.query('checkpoint')
  assert.deepEqual(await one(db, "select used_bytes::int from lattice_memory where part = 'transactions'"), [0])
  assert.deepEqual(readdirSync(join(directory, 'temporary')), [])
})

test('through a non-leaseholder, into a split table', async (t) => {
  stageEarly(t)
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  await cluster.connect(gateway).script(table)
  await splitAround(cluster, [['t'], ['t', 2000]])
  await exercise(cluster.connect(gateway))
})

test('the memory of a load does not grow with its rows', async (t) => {
  stageEarly(t)
  const { db } = await openDirectory(t)
  await db.script(table)
  const writes = t.mock.method(Overlay.prototype, 'write').mock
  await db.query('insert into t select g, g % 7, array[g] from generate_series(1, 30000) g')
  assert.ok(writes.callCount() < 2000, `${writes.callCount()} keys in memory`)
})

test('an inverted index that is built from rows finds what a scan finds', async (t) => {
  stageEarly(t)
  const { db } = await openDirectory(t)
  await db.script(`create table d (id text primary key, words text[], doc jsonb, body tsvector);
    insert into d select 'r' || g, words, jsonb_build_object(words[1], g % 7, 'all', to_jsonb(words)), array_to_tsvector(words)
    from generate_series(1, 3000) g,
      lateral (select array['w' || g % 5, 'é' || g % 11, '\uffee' || g % 2, '😀' || g % 3, 'w' || g % 5, md5(g::text)] words) w;
    insert into d values ('empty', '{}', '{}', ''), ('null', null, null, null), ('holes', '{w1,NULL}', '[null]', null)`)
  const conditions = [
    "words @> '{w1,é3}'",
    "words && '{😀2,\uffee0}'",
    "words <@ '{w1}'",
    "words @> array[md5('77')]",
    `doc @> '{"w2": 3}'`,
    "doc ? 'w4'",
    `doc @> '{"all": ["😀1"]}'`,
    "body @@ 'w3 & é:*'::tsquery",
  ]
  const found = () =>
    Promise.all(conditions.map((it) => one(db, `select array_agg(id order by id) from d where ${it}`)))
  const expected = await found()
  for (const column of ['words', 'doc', 'body']) await db.query(`create index on d using gin (${column})`)
  await db.query('set enable_seqscan = off')
  assert.match(JSON.stringify((await db.query(`explain select id from d where ${conditions[0]}`)).rows), /d_words_idx/)
  assert.deepEqual(await found(), expected)
  assert.ok(expected.every(([ids]) => ids !== null))
})

test('an index that is built from undecoded text and uuid values finds what a scan finds', async (t) => {
  const { db } = await openDirectory(t)
  await db.script(`create table u (id int primary key, a uuid, b text);
    insert into u select g, case when g % 9 > 0 then md5((g % 50)::text)::uuid end, nullif('é' || g % 7, 'é0') from generate_series(1, 300) g`)
  const found = async () => (await db.query("select a, b from u where a >= md5('3')::uuid order by a desc, b")).rows
  const expected = await found()
  await db.script('create index on u (a desc, b); set enable_seqscan = off')
  assert.deepEqual(await found(), expected)
  await db.script('drop index u_a_b_idx; create index on u (a) include (b)')
  assert.deepEqual(await found(), expected)
  await assert.rejects(db.query('create unique index on u (a)'), {
    detail: /^Key \(a\)=\([-0-9a-f]{36}\) is duplicated/,
  })
})

test('concurrent loads conflict only on equal keys', async (t) => {
  stageEarly(t)
  const { db } = await openDirectory(t)
  await db.script(table)
  const series = (first: number) => `insert into t select ${first} + 2 * g from generate_series(0, ${count}) g`
  for (const [base, other, outcomes] of [
    [0, series(1), ['fulfilled', 'fulfilled']],
    [20_000, series(20_000 + 2 * count), ['fulfilled', 'rejected']],
    [50_000, 'insert into t values (59001)', ['fulfilled', 'fulfilled']],
    [70_000, 'insert into t values (79000)', ['fulfilled', 'rejected']],
  ] as const) {
    await using first = await db.begin()
    await using second = await db.begin()
    await first.query(series(base))
    await second.query(other)
    const results = await Promise.allSettled([first.commit(), second.commit()])
    assert.deepEqual(results.map(({ status }) => status).sort(), outcomes, other)
  }
})

test('a large load becomes SSTables without a flush or a compaction, and the change feed has its rows', async (t) => {
  const { db } = await openDirectory(t, { memory: '512MiB' })
  await db.script(
    'create table wide (id int primary key, body text); create table later (n int); insert into later values (1)',
  )
  await using changes = db.changes('wide')
  await changes.started
  await db.query("insert into wide select g, repeat('x', 4000) from generate_series(1, 3000) g")
  const tables =
    "select level, sum(entries)::int from lattice_sstables where start_relation like '%wide' and entries > 100 group by 1"
  assert.deepEqual((await db.query(tables)).rows.map(Object.values), [[5, 3000]])
  let rows = 0
  for await (const { endsCommit } of changes) if (++rows > 0 && endsCommit) break
  assert.equal(rows, 3000)
})

test('one node builds the blocks of a load, and each replica gives them the commit timestamp', async (t) => {
  const segmentFormat = t.mock.method(LsmEngine.prototype, 'segmentFormat').mock
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(gateway)
  await db.script(`create table plain (ts timestamptz primary key, body text);
    create table series (like plain) with (time_column = 'ts'); create table early (like plain)`)
  const load = (name: string) =>
    db.query(`insert into ${name} select to_timestamp(g), repeat('x', 400) from generate_series(1, 4000) g`)
  const [before] = await one(db, 'select clock_timestamp()::text')
  for (const name of ['plain', 'series']) {
    await load(name)
    await db.query('select pg_sleep(1)')
    const { rows } = await db.query(`select sum(entries)::int from lattice_sstables
      where level = 5 and start_relation like '%${name}' group by node_id`)
    assert.deepEqual(rows.flatMap(Object.values), [4000, 4000, 4000], name)
  }
  assert.equal(new Set(segmentFormat.calls.map((call) => call.this)).size, 1)
  const counts = 'select (select count(*)::int from plain) a, (select count(*)::int from series) b'
  assert.deepEqual(await one(db, counts), [4000, 4000])
  await db.transaction(async (tx) => {
    await tx.query(`set local lattice.as_of = '${before}'`)
    assert.deepEqual(await one(tx, counts), [0, 0])
  })
})

test('progress shows while a command runs, and a cancelled one leaves nothing', async (t) => {
  stageEarly(t)
  const { db, directory } = await openDirectory(t)
  await db.script(`create table p (id int primary key); insert into p select generate_series(1, ${count});
    create function gate(id int) returns int immutable language plpgsql
      as 'begin if id = 5000 then perform pg_advisory_xact_lock(1); end if; return id; end';
    create table q (id int primary key check (gate(id) > 0))`)
  const rows = Array.from({ length: count }, (_, i) => ({ id: i + 1 }))
  for (const [command, progress] of [
    [() => db.bulkInsert('q', rows), "tuples_processed::int from pg_stat_progress_copy where relid = 'q'::regclass"],
    [() => db.query('create index on p (gate(id))'), 'tuples_done::int from pg_stat_progress_create_index'],
    [
      () => db.query('alter table p alter id type int using gate(id)'),
      'heap_tuples_scanned::int from pg_stat_progress_cluster',
    ],
  ] as const) {
    await using holder = await db.begin()
    await holder.query('select pg_advisory_xact_lock(1)')
    const failure = assert.rejects(command(), { code: 'query_canceled' })
    const waiting = "select pid from pg_locks where locktype = 'advisory' and not granted"
    while ((await db.query(waiting)).rows.length === 0) await new Promise(setImmediate)
    assert.deepEqual(await one(db, `select ${progress}`), [4999])
    await db.query(`select pg_cancel_backend((${waiting}))`)
    await failure
    assert.deepEqual((await db.query(`select ${progress}`)).rows, [])
  }
  await db.query('checkpoint')
  assert.deepEqual(
    await one(
      db,
      "select (select count(*) from q)::int, sum(used_bytes)::int from lattice_memory where part = 'transactions'",
    ),
    [0, 0],
  )
  // Spill files are removed in the background.
  for (let turn = 0; turn < 1e6 && readdirSync(join(directory, 'temporary')).length > 0; turn++)
    await new Promise(setImmediate)
  assert.deepEqual(readdirSync(join(directory, 'temporary')), [])
})

test('a memory budget has a minimum, and bounds what a transaction keeps', async (t) => {
  await assert.rejects(openDirectory(t, { memory: '100MiB' }), { sqlstate: '22023', hint: /minimum is 256 MiB/ })
  await assert.rejects(openDirectory(t, { memory: 'plenty' }), { sqlstate: '22023' })
  const { db } = await openDirectory(t, { memory: '2GiB' })
  const limits = "select sum(limit_bytes) filter (where part <> 'total') = max(limit_bytes), max(limit_bytes)::float8"
  assert.deepEqual(await one(db, `${limits} from lattice_memory`), [true, 2 ** 31])
  let pages = { used: 0, limit: 0 }
  const { begin } = StandaloneStore.prototype
  t.mock.method(StandaloneStore.prototype, 'begin', function (this: any, ...args: Parameters<typeof begin>) {
    pages = this.pageMemory
    return begin.apply(this, args)
  })
  // Other transactions hold the whole pool. This one still gets 8 MiB, or half of a small pool.
  for (const [limit, least] of [
    [32 << 20, 8 << 20],
    [4 << 20, 2 << 20],
  ]) {
    await using tx = await db.begin()
    await tx.script(`create table u${limit} (n int unique)`)
    pages.limit = pages.used = limit
    await tx.script(`insert into u${limit} select generate_series(1, 300000)`)
    assert.ok(pages.used - limit > least && pages.used - limit < 2 * least, `${pages.used - limit} bytes`)
    await tx.commit()
    assert.equal(pages.used, limit)
  }
})
