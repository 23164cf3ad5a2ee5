/** Memory accounts: the node and a role limit their sessions, and everything is released. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../../wait.ts'
import { reached, server } from './server.ts'

const collect = (mib) => `select cardinality(array_agg(repeat('x', 1000) || n)) from generate_series(1, ${mib}000) n`

test('a statement that cannot fit fails alone, and names the budget', async () => {
  await using s = await server({}, { memory: { total: '64GiB' }, threads: 1 })
  s.database.memory.sessions.limit = 16 << 20
  await assert.rejects(s.admin.query(collect(20)), { code: '53200', detail: /16 MiB.*65536 MiB/, hint: /--memory/ })
  await s.admin.query(
    "create function many() returns setof text language plpgsql as $$ begin for n in 1..30000 loop return next repeat('x', 1000); end loop; end $$",
  )
  for (const sql of [
    'select count(*) from many()',
    "select count(pg_notify('c', repeat('x', 7000) || n)) from generate_series(1, 3000) n",
  ])
    assert.equal(await s.admin.one(sql), '53200', sql)
  assert.equal(await s.admin.one('select length($1)', ['x'.repeat(9 << 20)]), '53200')
  assert.equal(await s.admin.one('select length($1)', ['x'.repeat(1 << 20)]), 1 << 20)
  assert.equal(
    await s.admin.one(
      "select count(*) from (select md5(n::text) || repeat('x', 1000) from generate_series(1, 20000) n order by 1 offset 0) s",
    ),
    '20000',
  )
  assert.equal(s.database.memory.used, 0)
})

test('sessions add up, and the largest statement fails', async () => {
  await using s = await server({}, { threads: 1 })
  const { memory } = s.database
  memory.sessions.limit = 16 << 20
  assert.equal(await s.admin.one(collect(20)), 20_000, 'without a chosen budget, a lone statement runs')
  const [large, small] = [await s.connect(), await s.connect()]
  await s.admin.query('select pg_advisory_lock(1)')
  const waiting = large.one(`${collect(15)} where n < 14000 or pg_advisory_xact_lock(1)::text = ''`)
  await until('the lock wait', 60_000, () => s.admin.one('select true from pg_locks where not granted'))
  assert.equal(await small.one(collect(3)), 3000)
  await s.admin.query('select pg_advisory_unlock(1)')
  assert.deepEqual([await waiting, await large.one('select 1'), memory.used], ['53200', 1, 0])
})

test('a role cannot pass or raise its ceiling', async () => {
  await using s = await server()
  await s.admin.query(
    "create role app login; alter role app set lattice.role_memory = '8MB'; alter role app set lattice.cpu_weight = 5",
  )
  const first = await s.connect('app')
  for (const name of ['lattice.role_memory', 'lattice.cpu_weight', 'lattice.admission_timeout'])
    for (const sql of [`set ${name} = 9999`, `alter role app set ${name} = 9999`, `alter role app reset ${name}`])
      assert.equal(await first.one(sql), '42501', sql)
  await first.query('alter role app reset all; reset all')
  const second = await s.connect('app')
  assert.equal(await second.one(collect(4)), 4000)
  await first.query(`begin; declare c cursor for ${collect(5)}; fetch 1 from c`)
  await assert.rejects(second.query(collect(4)), { code: '53200', detail: /lattice.role_memory/ })
  const usage =
    "select sessions, cpu_weight, memory_bytes > 5e6, memory_limit_bytes::int, cpu_ms > 0 from lattice_role_usage where role = 'app'"
  assert.deepEqual(await s.admin.rows(usage), [[2, 5, true, 8 << 20, true]])
  await first.end()
  await until('the release', 60_000, () => s.database.memory.used === 0)
})

test('uncommitted writes count against a role’s ceiling', async () => {
  await using s = await server()
  await s.admin.query(`create role app login; alter role app set lattice.role_memory = '4MB';
    create table t (id int primary key, body text); grant all on t to app;
    insert into t select n, 'x' from generate_series(1, 60000) n`)
  const sessions = await Promise.all(Array.from({ length: 6 }, () => s.connect('app')))
  const [first, second] = sessions
  const update = (from, to) => `update t set body = repeat('x', 100) where id between ${from} and ${to}`
  // One transaction spills its keys and locks. The buffers of several add up.
  await first.query(update(1, 60_000))
  const openAll = async () => {
    for (const [i, one] of sessions.entries()) await one.query(`begin; ${update(10_000 * i + 1, 10_000 * (i + 1))}`)
  }
  await assert.rejects(openAll(), { code: '53200', detail: /lattice.role_memory/ })
  for (const one of sessions) await one.query('commit')
  await second.query(update(50_001, 60_000))
  // Values of three times the ceiling spill.
  await second.query('update t set body = repeat(md5(id::text), 100) where id <= 4000')
  assert.equal(await s.admin.one("select memory_bytes < 1e5 from lattice_role_usage where role = 'app'"), true)
})

test('a feed loads the large values of a commit in bounded batches', async () => {
  await using s = await server({ feedBatchBytes: 100_000 })
  await s.admin.query(`create table mail (id int primary key, seen bool, body text);
    insert into mail select n, false, repeat(md5(n::text), 2000) from generate_series(1, 40) n`)
  await s.admin.query("select lattice_subscribe('select count(*) from mail where seen and length(body) > 9', '{}')")
  await until('the first result', 60_000, () => s.admin.one('select count(*) > 0 from lattice_live_results()'))
  const batches = await reached('rowBatchSplit', async () => {
    await s.admin.query('update mail set seen = true')
    await until('the result', 60_000, async () =>
      /"40"/.test(await s.admin.one('select message from lattice_live_results()')),
    )
  })
  assert.equal(batches, 19)
})

for (const compaction of ['leveled', 'size-tiered'])
  test(`dead large values free their space beside many small rows: ${compaction}`, async () => {
    await using s = await server({}, { compaction })
    const { store } = s.database
    await s.admin.query(
      'create extension pgcrypto; create table file (id int primary key, body bytea); create table visit (n int, pad text)',
    )
    const fill =
      "insert into file select n, (select string_agg(gen_random_bytes(1000), '') from generate_series(1, 1000) where n > 0) from generate_series(1, 2) n"
    const visits = (count) => `insert into visit select generate_series(1, ${count}), repeat('x', 300)`
    for (const steps of [
      [fill, 'checkpoint', 'delete from file', visits(900), 'checkpoint'],
      [fill, 'checkpoint', "update file set body = ''", ...Array(6).fill(visits(900)), 'vacuum full file'],
    ]) {
      for (const sql of steps) await s.admin.query(sql)
      await until('the space', 60_000, () => {
        store.engine.collectBefore(store.latest())
        return s.admin.one("select pg_total_relation_size('file') < 500000")
      })
    }
  })

test('parsed patterns stay within their part of the budget', async () => {
  await using s = await server({}, { threads: 1 })
  await s.admin.query("select count(to_char(now(), repeat('YYYY ', 200) || g)) from generate_series(1, 1000) g")
  const share = await s.admin.one("select used_bytes::float8 / limit_bytes from lattice_memory where part = 'patterns'")
  assert.ok(Number(share) > 0.9 && Number(share) <= 1, `${share}`)
})
