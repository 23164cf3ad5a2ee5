import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'

test('lock waits and sessions are seen, and cancelled by role, from a third node', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const [one, two, three] = [1, 2, 3].map((node) => cluster.connect(node))
  for (const sql of [
    'create table t (id int primary key, v int)',
    'insert into t values (1, 0)',
    'create role ann',
    'create role nurse in role pg_signal_backend',
  ])
    await one.query(sql)
  const as = (role: string, sql: string) =>
    three.transaction(async (tx) => {
      await tx.query(`set local role ${role}`)
      return (await tx.query(sql)).rows
    })
  for (const [held, wanted, locktype, relation] of [
    ['update t set v = 1', 'update t set v = 2 where id = 1', 'row', 'public.t'],
    ['lock table t', 'select * from t', 'relation', 'public.t'],
    ['select pg_advisory_xact_lock(7)', 'select pg_advisory_xact_lock(7) as w', 'advisory', null],
  ]) {
    await using holder = await one.begin()
    await holder.query(held!)
    const waiting = two.query(wanted!).then(
      () => 'done',
      (error) => error.code,
    )
    await cluster.advance('200ms')
    const { rows } = await three.query('select * from lattice_lock_waits')
    assert.deepEqual(
      rows.map((w) => [
        w.node_id,
        w.query,
        w.locktype,
        w.relation,
        w.blocking_node_id,
        w.blocking_query,
        w.blocking_state,
      ]),
      [[2, wanted, locktype, relation, 1, held, 'idle in transaction']],
    )
    const { pid } = rows[0]
    const state = `select state, wait_event_type, query from lattice_cluster_activity where pid = ${pid}`
    assert.deepEqual((await three.query(state)).rows, [{ state: 'active', wait_event_type: 'Lock', query: wanted }])
    const hidden = '<insufficient privilege>'
    assert.deepEqual(await as('ann', state), [{ state: null, wait_event_type: null, query: hidden }])
    assert.deepEqual(await as('ann', 'select query, blocking_query from lattice_lock_waits'), [
      { query: hidden, blocking_query: hidden },
    ])
    const cancel = `select lattice_cancel_backend(2, ${pid}) as done`
    for (const role of ['ann', 'nurse']) await assert.rejects(as(role, cancel), { code: 'insufficient_privilege' })
    assert.deepEqual((await three.query(cancel)).rows, [{ done: true }])
    assert.equal(await waiting, 'query_canceled')
    const slow = await three.query('select sqlstate from lattice_slow_queries where query = $1', [wanted])
    assert.deepEqual(slow.rows, [{ sqlstate: '57014' }], wanted!)
  }
  const holder = await one.begin()
  await holder.query('lock table t')
  const waited = two.query('select v from t')
  await cluster.advance('1s')
  await Promise.all([holder.commit(), waited])
  const slow = await three.query("select duration_ms from lattice_slow_queries where query = 'select v from t'")
  assert.ok(slow.rows[0].duration_ms >= 1000)
  assert.deepEqual((await three.query('select lattice_cancel_backend(2, 5) as done')).rows, [{ done: false }])
})

test('advice adds up over gateways, and an unreachable node costs one timeout', async () => {
  await using cluster = await simCluster({ nodes: 4, seed: 2 })
  const db = cluster.connect(1)
  await db.query('create table t (id int primary key, v int)')
  await db.query('insert into t select g, g from generate_series(1, 3000) g')
  await db.query('analyze t')
  await db.query('alter system set lattice.slow_query_threshold = 0')
  for (const node of [1, 2, 3, 4])
    for (let i = 0; i < 2; i++)
      assert.deepEqual((await cluster.connect(node).query('select id from t where v = 7')).rows, [{ id: 7 }])
  const advice = async () => (await db.query('select columns, slow_calls from lattice_index_advice')).rows
  assert.deepEqual(await advice(), [{ columns: ['v'], slow_calls: 8 }])
  await cluster.crash(4)
  const start = cluster.now
  await db.query('select * from lattice_cluster_statements where node_id in (1, 2)')
  assert.ok(cluster.now - start < 100, 'only the named nodes are asked')
  const nodes = 'select distinct a.node_id from lattice_cluster_statements a, lattice_cluster_statements b order by 1'
  for (const limitMs of [2500, 100]) {
    await db.query('select 1')
    const before = cluster.now
    assert.deepEqual(
      (await db.query(nodes)).rows.map((row) => row.node_id),
      [1, 2, 3],
    )
    assert.ok(cluster.now - before < limitMs, `${cluster.now - before} ms`)
    await cluster.advance('30s')
  }
  await assert.rejects(db.query('select lattice_cancel_backend(4, 1)'), /node 4 is down/)
})
