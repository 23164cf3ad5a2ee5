/** A server's peak resident memory stays within its budget. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import pg from 'pg'
import { releaseTest } from '../scale.ts'
import { startNode } from './node-process.ts'

const onLinux = { skip: process.platform !== 'linux' && 'reads /proc' }
const list = (count: number, item: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => item(i)).join(',')

async function serve(
  t: TestContext,
  budgetMiB: number,
  prepare?: string,
): Promise<{ db: pg.Client; url: string; peakMiB(): number }> {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-budget-'))
  if (prepare !== undefined) {
    const large = await startNode(directory)
    const client = new pg.Client(large.url)
    await client.connect()
    await client.query(prepare)
    await client.end()
    await large.end()
  }
  const node = await startNode(directory, { args: ['--memory', `${budgetMiB}MiB`], env: { LATTICE_TEST_KNOBS: '' } })
  const db = new pg.Client(node.url)
  t.after(async () => {
    await db.end()
    await node.end('SIGKILL')
    rmSync(directory, { recursive: true })
  })
  await db.connect()
  const status = (): string => readFileSync(`/proc/${node.pid}/status`, 'utf8')
  return { db, url: node.url, peakMiB: () => Number(/VmHWM:\s*(\d+)/.exec(status())![1]) / 1024 }
}

test('a statement that cannot fit fails before it allocates, and its session goes on', onLinux, async (t) => {
  const { db, peakMiB } = await serve(t, 512)
  await db.query(`create table t (id int, s text); create table wide (${list(10, (i) => `c${i} text`)})`)
  const tenValues = `select ${list(10, () => 's')} from (select repeat(md5('a'), 1000000) s) x`
  for (const text of [
    `insert into t values ${list(600_000, (i) => `(${i},'a')`)}`,
    "do $$ begin execute 'select 1 in (' || repeat('1+1,', 200000) || '1)'; end $$",
    `insert into wide ${tenValues}`,
    tenValues,
  ])
    await assert.rejects(db.query(text), { code: '53200', detail: /budget of 512 MiB/, hint: /Raise --memory/ })
  assert.equal((await db.query(`insert into t values ${list(30_000, (i) => `(${i},'a')`)}`)).rowCount, 30_000)
  assert.equal((await db.query('insert into t values (0, $1)', ['x'.repeat(4e6)])).rowCount, 1)
  assert.ok(peakMiB() <= 512, `${peakMiB()} MiB`)
})

test('the smallest node writes, analyzes and aggregates more than it can hold', onLinux, async (t) => {
  const { db, peakMiB } = await serve(t, 256)
  await db.query(`create table event as select n, n % 50 as tenant from generate_series(1, 1000000) n;
    create table page as select n, repeat(md5(n::text), 30) as body from generate_series(1, 30000) n; analyze`)
  const { rows } = await db.query(
    'select tenant, percentile_disc(0) within group (order by n) as least from event group by 1 order by 1 offset 48',
  )
  assert.deepEqual(rows, [
    { tenant: 48, least: 48 },
    { tenant: 49, least: 49 },
  ])
  const statistics = await db.query("select n_distinct from pg_stats where tablename = 'page' and attname = 'body'")
  assert.deepEqual(statistics.rows, [{ n_distinct: -1 }])
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})

test(
  'a stored row that the budget cannot hold fails its reader, who can still read the other columns',
  onLinux,
  async (t) => {
    const { db, peakMiB } = await serve(
      t,
      256,
      `create table t as select 1 id, ${list(4, (i) => `s c${i}`)} from repeat(md5('a'), 300000) s; checkpoint`,
    )
    await assert.rejects(db.query('select md5(c0), md5(c1), md5(c2), md5(c3) from t'), { code: '53200' })
    await assert.rejects(db.query('create index on t (md5(c0), md5(c1), md5(c2), md5(c3))'), { code: '53200' })
    assert.deepEqual((await db.query('select id from t')).rows, [{ id: 1 }])
    assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
  },
)

test('the smallest node reads, indexes and updates a local table of large rows', onLinux, async (t) => {
  const { db, peakMiB } = await serve(
    t,
    256,
    `create table t (id int primary key, n int, v text) with (replication = local, "merge.n" = 'counter');
     insert into t select n, 0, repeat(md5(n::text), 3000) from generate_series(1, 120) n`,
  )
  const total = async (condition: string) => (await db.query(`select sum(length(v) + n)::int from t ${condition}`)).rows
  assert.deepEqual(await total(''), [{ sum: 11_520_000 }])
  await db.query('create index on t (n)')
  for (let from = 0; from < 120; from += 20)
    await db.query(`update t set n = n + 1 where id between ${from + 1} and ${from + 20}`)
  assert.deepEqual(await total('where n = 1'), [{ sum: 11_520_120 }])
  await db.query('begin isolation level repeatable read')
  assert.deepEqual(await total(''), [{ sum: 11_520_120 }])
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})

test('the smallest node compacts values that expand a hundredfold', onLinux, async (t) => {
  const { db, peakMiB } = await serve(t, 256)
  await db.query('create table t as select n, repeat(md5(n::text), 60000) v from generate_series(1, 60) n')
  await db.query("update t set v = v || 'a'")
  await db.query('vacuum t')
  assert.deepEqual((await db.query('select sum(length(v))::int from t')).rows, [{ sum: 115_200_060 }])
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})

test('CREATE TABLE AS waits for its temporary file, so large values do not pile up', onLinux, async (t) => {
  const { db, peakMiB } = await serve(t, 256)
  const { rowCount } = await db.query(
    'create table t as select n, repeat(md5(n::text), 60000) v from generate_series(1, 200) n',
  )
  assert.equal(rowCount, 200)
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})

releaseTest('the smallest node joins on values of a megabyte', onLinux, async (t) => {
  const { db, peakMiB } = await serve(t, 256)
  await db.query('create table t as select n, repeat(md5(n::text), 40000) v from generate_series(1, 130) n')
  assert.deepEqual((await db.query('select count(*)::int from t a join t b using (v)')).rows, [{ count: 130 }])
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})

releaseTest('the smallest node completes most of ninety large statements that come at once', onLinux, async (t) => {
  const { db, url, peakMiB } = await serve(t, 256)
  await db.query('create table t as select n, md5(n::text) v from generate_series(1, 60000) n; analyze')
  const pool = new pg.Pool({ connectionString: url, max: 90 })
  for (const text of [
    'select * from t order by v offset 59999',
    'select count(*) from t a join t b using (v)',
    'create temp table c on commit drop as select * from t where n < 20000',
  ]) {
    const outcomes = await Promise.allSettled(Array.from({ length: 90 }, () => pool.query(text)))
    const codes = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : []))
    assert.ok(codes.length < 30 && codes.every((code) => code === '53200'), `${text}: ${codes}`)
  }
  await pool.end()
  assert.ok(peakMiB() <= 256, `${peakMiB()} MiB`)
})
