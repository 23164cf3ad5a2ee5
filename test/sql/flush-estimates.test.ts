/** A flush changes no estimate, on nodes with and without a replica. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

const setup = [
  'create table region (id int primary key)',
  'create table nation (id int primary key, region int)',
  'create table customer (id int primary key, nation int)',
  'insert into region select generate_series(0, 4)',
  'insert into nation select g, g % 5 from generate_series(0, 39) g',
  'insert into customer select g, g % 25 from generate_series(1, 2500) g',
  'update nation set region = region',
  'delete from nation where id >= 25',
  'analyze',
]
const join = 'explain select * from customer c join nation n on n.id = c.nation join region r on r.id = n.region'

for (const nodes of [1, 4]) {
  test(`a join of small tables keeps its estimate through CHECKPOINT and restart (nodes: ${nodes})`, async () => {
    await using cluster = await simCluster({ nodes })
    for (const statement of setup) await cluster.connect(1).query(statement)
    await cluster.splitAt('customer', 1000)
    const plans = async (): Promise<string[]> => {
      await cluster.advance('3s')
      const results = await Promise.all(cluster.nodes.map((node) => cluster.connect(node).query(join)))
      return results.map(({ rows }) => rows.map((row) => Object.values(row)).join('\n'))
    }
    const before = await plans()
    for (const plan of before) {
      assert.match(plan, /^.* rows=2500 /)
      assert.match(plan, /on nation n .* rows=25 /)
    }
    for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
    assert.deepEqual(await plans(), before)
    await cluster.restart(1)
    for (const plan of await plans()) assert.match(plan, /^.* rows=2500 /)
  })
}
