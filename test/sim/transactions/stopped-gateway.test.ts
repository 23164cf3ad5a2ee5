/** A gateway that stops in good order leaves no prepare or lock for recovery to find. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { accounts, sessions } from './sessions.ts'

const gateway = 3
const write = 'update account set balance = balance + 1 where id in (1, 21)'

/** The two rows have different leaseholders, and the gateway is neither. */
async function start() {
  const cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script(`${accounts}; create role app; grant all on account to app`)
  await cluster.splitAt('account', 20)
  for (const node of [1, 2]) await cluster.transferPartition(node - 1, node)
  await cluster.advance('2s')
  cluster.delay('10ms')
  return cluster
}

for (const [name, script, balance] of [
  ['a commit', write, 102],
  ['a rollback', `begin; ${write}; rollback`, 101],
  ['a table lock', 'begin; lock table account; commit', 101],
  ['a session with an advisory lock', 'select pg_advisory_lock(7)', 101],
] as const)
  test(`nothing stays locked after ${name} and a stop`, async () => {
    await using cluster = await start()
    const [app] = await sessions(cluster, gateway)
    for (const statement of script.split('; ')) await app.query(statement)
    await cluster.stop(gateway)
    const began = cluster.now
    const { rows } = await cluster.connect(1).query(`${write} returning balance, pg_advisory_xact_lock(7) as lock`)
    assert.deepEqual(
      rows.map((row) => row.balance),
      [balance, balance],
    )
    // Recovery would take about a second.
    assert.ok(cluster.now - began < 300, `the next writer waited ${cluster.now - began} ms`)
  })

test('a gateway that is cut off stops all the same', async () => {
  await using cluster = await start()
  await cluster.connect(gateway).query(write)
  cluster.partition([1, 2], [gateway])
  const began = cluster.now
  await cluster.stop(gateway)
  assert.ok(cluster.now - began < 1500, `it stopped after ${cluster.now - began} ms`)
  assert.deepEqual(await cluster.connect(1).sql`select balance from account where id in (1, 21)`, [
    { balance: 101 },
    { balance: 101 },
  ])
})
