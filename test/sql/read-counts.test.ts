/** The work of reads, as EXPLAIN (ANALYZE, BUFFERS) counts it. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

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
