/** Generated queries return the same rows distributed as on a standalone node. SEED=n draws others. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { open, type Queryable } from '../../../src/client/index.ts'
import { joinQuery, joinSetup } from '../differential/joins.ts'
import { Draw } from '../differential/random.ts'
import { runningFragments, splitCluster } from './cluster.ts'

const seed = Number(process.env.SEED ?? 1)
const count = Number(process.env.DIFFERENTIAL_COUNT ?? 120)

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

const colocated = ['line join head using (k)', 'line join pair using (k)', 'ha join hb using (k)'].map(
  (join) => `select k, count(*) from ${join} group by k`,
)

test('tables that are joined on their keys are cut at the same keys', async () => {
  await using db = await cluster.connect(3).begin()
  await db.query('set local lattice.distributed_execution = broadcast')
  for (const sql of colocated) assert.match((await rowsOf(db, `explain ${sql}`)).join(), /Co-located/, sql)
})

const rowsOf = async (db: Queryable, sql: string) =>
  (await db.query(sql, [], { arrays: true })).rows.map((row) => JSON.stringify(row)).sort()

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
