import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ObservedNode, observed, orders } from './observed-node.ts'

const indexes = async (node: ObservedNode) =>
  (
    await node.rows(
      "select indexname from pg_indexes where tablename = 'orders' and indexname <> 'orders_pkey' order by 1",
    )
  ).map((row) => row.indexname)

async function beSlow(node: ObservedNode, column = 'customer'): Promise<void> {
  for (let i = 0; i < 3; i++) await node.run(`select * from orders where ${column} = ${i}`)
  await node.advance(30)
}

test(
  'adaptive indexing is off by default, and keeps to its budget',
  observed(async (node) => {
    await node.run(...orders)
    await beSlow(node)
    assert.deepEqual(await indexes(node), [])
    await node.run(
      "alter system set lattice.adaptive_index_budget = '100kB'",
      'alter system set lattice.adaptive_indexing = on',
    )
    await beSlow(node)
    assert.deepEqual(await indexes(node), [])
    await node.run("alter system set lattice.adaptive_index_budget = '200kB'")
    await beSlow(node)
    await beSlow(node, 'placed')
    const [only, ...others] = await indexes(node)
    assert.match(only, /^lattice_auto_orders_customer_/)
    assert.deepEqual(others, [])
    assert.match(JSON.stringify(await node.rows('explain select * from orders where customer = 1')), new RegExp(only))
    assert.deepEqual(node.warnings, [])
  }),
)

test(
  'only unused indexes of its own are dropped',
  observed(async (node) => {
    await node.run(...orders, 'create index lattice_auto_orders_note_0badf00d on orders (note)')
    await node.run(
      'create function lookup(c int) returns bigint language plpgsql as $$ begin return (select count(*) from orders where customer = c); end $$',
    )
    await node.run(
      'alter system set lattice.adaptive_indexing = on',
      "alter system set lattice.adaptive_index_unused = '2min'",
    )
    await beSlow(node)
    await beSlow(node, 'placed')
    const [customer, mine, placed] = await indexes(node)
    await node.run(`alter index ${placed} rename to kept`)
    for (let i = 0; i < 4; i++) {
      await node.run('select lookup(1)')
      await node.advance(60)
    }
    assert.deepEqual(await indexes(node), ['kept', customer, mine])
    await node.stop()
    await node.start()
    await node.advance(100)
    assert.deepEqual(await indexes(node), ['kept', customer, mine])
    await node.advance(100)
    assert.deepEqual(await indexes(node), ['kept', mine])
    assert.deepEqual(node.warnings, [])
  }),
)
