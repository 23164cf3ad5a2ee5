/** Plain CREATE INDEX statements on one table run side by side, as their SHARE locks allow. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type pg from 'pg'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

const indexesOf = (client: pg.Client, table = 'account') =>
  column(client, `select indexname from pg_indexes where tablename = '${table}' and indexname !~ 'pkey' order by 1`)

/** Counts the rows through the indexes on `balance` and `-balance`. */
async function counts(client: pg.Client): Promise<unknown[]> {
  await client.query('set enable_seqscan = off')
  const count = (where: string) => column(client, `select count(*)::int from account where ${where}`)
  return [...(await count('balance > 0')), ...(await count('-balance < 0'))]
}

for (const nodes of [1, 3]) {
  test(`open builds do not wait for each other, and each keeps the other's index, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, accounts, {}, nodes)
    if (nodes > 1) await spread(cluster)
    const [first, second, third, writer] = await sessions(cluster, nodes, Math.min(2, nodes), 1, nodes)
    for (const client of [first, second, third]) await client.query("set lock_timeout = '1s'")
    await first.query('begin; create index a on account (balance) with (fillfactor = 50)')
    await second.query('begin isolation level repeatable read; select 1; create index b on account ((-balance))')
    await third.query('create index c on account using hash (balance)')
    await third.query('begin; create index gone on account (id, balance); rollback')
    await third.query('reindex index c')
    await second.query('reindex index c')
    const insert = send(writer, 'insert into account values (30, 1)')
    await first.query('savepoint s; create index undone on account (balance, id); rollback to s')
    assert.deepEqual(await indexesOf(first), ['a', 'c'])
    await second.query('commit')
    assert.equal(insert.state, 'waiting')
    await first.query('insert into account values (31, 1); commit')
    assert.equal(await insert.ended, 'ok')
    assert.deepEqual(await indexesOf(writer), ['a', 'b', 'c'])
    assert.deepEqual(await counts(writer), [32, 32])
  })

  test(`simultaneous builds all commit, and none starts over, on ${nodes} nodes`, async (t) => {
    const cluster = await start(
      t,
      `create table p (k int, n int) partition by hash (k);
      create table p0 partition of p for values with (modulus 2, remainder 0);
      create table p1 partition of p for values with (modulus 2, remainder 1);
      insert into p select i, i from generate_series(1, 20) i;
      create function gate(int) returns int immutable language plpgsql
        as $$ begin raise notice 'row'; perform pg_advisory_xact_lock_shared(1); return $1; end $$`,
      {},
      nodes,
    )
    const [slow, keeper, ...others] = await sessions(cluster, nodes, 1, 1, Math.min(2, nodes), nodes)
    let calls = 0
    slow.on('notice', () => calls++)
    await keeper.query('select pg_advisory_lock(1)')
    const build = send(slow, 'create index slow on p (gate(n))')
    await cluster.advance('1s')
    for (const [i, client] of others.entries())
      await client.query(`begin; create index i${i} on p (${['n', 'k', 'n, k'][i]})`)
    await Promise.all(others.map((client) => client.query('commit')))
    assert.equal(build.state, 'waiting')
    await keeper.query('select pg_advisory_unlock(1)')
    assert.equal(await build.ended, 'ok')
    assert.equal(calls, 20)
    for (const table of ['p', 'p0', 'p1']) assert.equal((await indexesOf(keeper, table)).length, 4)
  })
}

test('two commits that read the descriptor at the same time keep both indexes', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.transferPartition(0, 1)
  const builders = await sessions(cluster, 2, 3)
  for (const [i, client] of builders.entries()) await client.query(`begin; create index i${i} on account (balance)`)
  cluster.delay('20ms')
  assert.deepEqual(await Promise.all(builders.map((client) => send(client, 'commit').ended)), ['ok', 'ok'])
  assert.deepEqual(await indexesOf(builders[0]), ['i0', 'i1'])
})

for (const [change, expected] of [
  ['truncate account', []],
  ['alter table account drop balance', []],
  ['create index a on account (balance)', ['a']],
] as const)
  test(`a build that has lost its lock cannot commit after: ${change}`, async (t) => {
    const cluster = await start(t, accounts)
    const [builder, other] = await sessions(cluster, 3, 1)
    await builder.query('begin; create index b on account ((-balance))')
    const writes = expected.length > 0
    cluster.partition([3], [1, 2])
    await cluster.advance('60s')
    await other.query(writes ? `${change}; insert into account values (30, 1)` : change)
    cluster.heal()
    await assert.rejects(builder.query('commit'), { code: '40001' })
    assert.deepEqual(await indexesOf(other), expected)
  })
