/** The work of reads, as EXPLAIN (ANALYZE, BUFFERS) counts it. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { BlockCache } from '../../src/storage/lsm/sstable/block-cache.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-reads-'))
let db: Client
before(async () => {
  db = await open(directory)
})
after(async () => {
  await db.close()
  rmSync(directory, { recursive: true })
})

async function countsOf(query: string) {
  const { rows } = await db.query<any>(`explain (analyze, buffers, format json) ${query}`)
  const { Plan } = rows[0]['QUERY PLAN'][0]
  return {
    hit: Plan['Shared Hit Blocks'],
    read: Plan['Shared Read Blocks'],
    bytes: Plan['Bytes Decoded'],
    skipped: Plan['Versions Skipped'],
  }
}

test('a block is read and decoded once, and is a hit afterwards', async () => {
  await db.script(`create table wide (id int primary key, body text);
    insert into wide select g, repeat('x', 1000) from generate_series(1, 1000) g`)
  await db.query('checkpoint')
  const scan = 'select sum(length(body)) from wide'
  const first = await countsOf(scan)
  assert.ok(first.read >= 60 && first.read <= 66 && first.bytes > 1e6 && first.bytes < 1.1e6, JSON.stringify(first))
  assert.deepEqual(await countsOf(scan), { hit: first.hit + first.read, read: 0, bytes: 0, skipped: 0 })
  const { rows } = await db.query(
    'explain (analyze, buffers, costs off, timing off, summary off) select * from wide where id = 500',
  )
  assert.equal(rows.at(-1)!['QUERY PLAN'], '  Buffers: shared hit=1')
})

for (const order of ['asc', 'desc'])
  test(`the head of a queue costs the same after 2,000 and 40,000 jobs, ${order}`, async () => {
    const job = `job_${order}`
    await db.script(
      `create table ${job} (id int primary key, state text, due int); create index on ${job} (state, due)`,
    )
    const head = `select id from ${job} where state = 'new' order by due ${order} limit 1 for update skip locked`
    let jobs = 0
    for (const total of [2000, 40_000]) {
      for (; jobs < total; jobs += 2000) {
        await db.query(`insert into ${job} select g, 'new', g from generate_series($1::int + 1, $1::int + 2000) g`, [
          jobs,
        ])
        if (jobs % 10_000 === 0) await db.query('checkpoint')
        await db.query(`delete from ${job}`)
      }
      // A compaction may replace the files under a scan, and leave part of the work to the next one.
      const scans = []
      for (let i = 0; i < 4; i++) scans.push(await countsOf(head))
      const { skipped, hit } = scans[3]
      assert.ok(scans[0].skipped > 0 && skipped < 1200 && hit < 10, JSON.stringify([total, scans]))
    }
    await db.query(`insert into ${job} values (7, 'new', 7)`)
    assert.deepEqual((await db.query(head)).rows, [{ id: 7 }])
  })

test('an index scan that misses the cache reads each block a few times, and keeps its order', async (t) => {
  t.mock.getter(BlockCache.prototype, 'budgetBytes', () => 1 << 20)
  await db.script(`create table scattered (id int primary key, k int, body text); create index on scattered (k);
    insert into scattered select g, g * 7919 % 40000, rpad(g::text, case when g % 9000 = 0 then 20000 else 400 end, 'x')
    from generate_series(0, 39999) g`)
  await db.query('checkpoint')
  await db.script('set enable_seqscan = off; set enable_sort = off')
  const scan = 'select k, id, length(body) from scattered where k >= 1000 order by k'
  const { read } = await countsOf(scan)
  assert.ok(read > 1000 && read < 5000, `${read} blocks read for 39,000 rows`)
  for (const order of ['asc', 'desc']) {
    await using tx = await db.begin()
    await tx.query("update scattered set body = 'own' where id % 1000 = 1")
    await tx.query('delete from scattered where id % 1000 = 2')
    const expected = Array.from({ length: 40_000 }, (_, id) => ({
      k: (id * 7919) % 40_000,
      id,
      length: id % 1000 === 1 ? 3 : id % 9000 === 0 ? 20_000 : 400,
    }))
      .filter(({ k, id }) => k >= 1000 && id % 1000 !== 2)
      .sort((a, b) => (order === 'asc' ? a.k - b.k : b.k - a.k))
    assert.deepEqual((await tx.query(`${scan} ${order}`)).rows, expected)
  }
  await db.query('reset all')
})
