/** Generated queries return the same rows distributed as on a standalone node. SEED=n draws others. */

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { open, type Queryable } from '../../../src/client/index.ts'
import { scaled } from '../../scale.ts'
import { joinQuery, joinSetup } from '../differential/joins.ts'
import { Draw } from '../differential/random.ts'
import { runningFragments, splitCluster } from './cluster.ts'

const seed = Number(process.env.SEED ?? 1)
const count = Number(process.env.DIFFERENTIAL_COUNT ?? scaled(45, 120))

const standalone = await open(':memory:')
for (const statement of joinSetup) await standalone.query(statement)
// Some cuts lie within one value of k.
const cluster = await splitCluster(joinSetup, [
  ...([['line'], ['line', 7, 2], ['line', 15], ['line', 22, 1], ['head'], ['head', 11], ['pair', 7, 1]] as const),
  ...([['heap'], ['ha1'], ['ha2'], ['hb1']] as const),
])
// A query that meets a moving lease runs on its gateway.
await cluster.advance('60s')
after(() => Promise.all([standalone.close(), cluster[Symbol.asyncDispose]()]))

// Only shares that are grouped by k are cut at whole values of it.
const colocated = ['line join head using (k)', 'line join pair using (k)', 'ha join hb using (k)'].flatMap((join) =>
  ['k', 'k + 1'].map((key) => `select ${key}, count(*) from ${join} group by 1`),
)
for (const test of ['exists', 'not exists'])
  colocated.push(
    `select k from head h where ${test} (select from line l where l.k = h.k and l.r > 2)`,
    `select k, n from line l where ${test} (select from line o where o.k = l.k and o.n <> l.n and o.b > l.b)`,
  )

test('tables that are joined on their keys are cut at the same keys', async () => {
  await using db = await cluster.connect(3).begin()
  await db.query('set local lattice.distributed_execution = broadcast')
  for (const sql of colocated) assert.match((await rowsOf(db, `explain ${sql}`)).join(), /Co-located/, sql)
})

const rowsOf = async (db: Queryable, sql: string) =>
  (await db.query(sql, [], { arrays: true })).rows.map((row) => JSON.stringify(row)).sort()

test('nodes finish the groups of a first key column, also where a partition ends within one', async () => {
  await using db = await cluster.connect(3).begin()
  await db.query('set local lattice.distributed_execution = broadcast')
  for (const sql of [
    "select k, count(*), string_agg(t, ',' order by n), count(distinct r) from line group by k having sum(b) > 40",
    'select l.k, h.t, sum(l.d) from line l join head h on h.k = l.r group by 1, 2 order by 3 desc nulls last, 1, 2 limit 5 offset 2',
    'select h.*, count(l.n) from head h left join line l on l.r = h.k group by h.k',
    'select k, rank() over (order by count(r), k) from pair group by k order by 2 limit 4',
  ]) {
    assert.match(String(await rowsOf(db, `explain ${sql}`)), /Fragment: Aggregate/, sql)
    assert.deepEqual(await rowsOf(db, sql), await rowsOf(standalone, sql), sql)
  }
})

test('the gateway evaluates an uncorrelated subquery, and reports its error only if a row needs it', async () => {
  await using db = await cluster.connect(3).begin()
  await db.query('set local lattice.distributed_execution = broadcast')
  const sql = 'select count(*) from (select * from line where r > 2) l where d > (select avg(d) from head)'
  const plan = String(await rowsOf(db, `explain analyze ${sql}`))
  assert.doesNotMatch(plan, /Broadcast|Ran Locally/)
  assert.deepEqual(await rowsOf(db, sql), await rowsOf(standalone, sql))
  const failing = (limit: number) =>
    `select count(*) from line where case when b > ${limit} then r = (select r from head) end`
  assert.deepEqual(await rowsOf(db, failing(99)), ['[0]'])
  await assert.rejects(db.query(failing(9)), { sqlstate: '21000' })
})

for (const [mode, node, expected] of [
  ['broadcast', 2, ['Partial Aggregate', 'Top-N', 'Projection', 'Broadcast']],
  ['shuffle', 5, ['Shuffle Scan']],
] as const) {
  test(`distributed by ${mode}, queries return the rows of a standalone node`, async () => {
    const db = await cluster.connect(node).begin()
    await db.query(`set local lattice.distributed_execution = ${mode}`)
    await db.query('set local lattice.batch_rows = 0')
    let plans = ''
    for (let i = 0; i < count; i++) {
      const sql = colocated[i] ?? joinQuery(new Draw(seed * 1_000_003 + i))
      assert.deepEqual(await rowsOf(db, sql), await rowsOf(standalone, sql), `SEED=${seed}: ${sql}`)
      if (i % 3 === 0) plans += (await rowsOf(db, `explain analyze ${sql}`)).join()
    }
    await db.rollback()
    for (const feature of expected) assert.ok(plans.includes(feature), feature)
    assert.equal(/Ran Locally[^"]*/.exec(plans)?.[0], undefined)
    await cluster.until(() => runningFragments(cluster) === 0, '1s')
  })
}
