/** A write that has passed every check never reaches a row that has become another tenant's. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WriteCoordinator } from '../../../src/replication/quorum/write-coordinator.ts'
import { column, send, sessions, start } from '../../sim/transactions/sessions.ts'

const create = `create table t (id int primary key, v text, n bigint) with (replication = quorum, "merge.n" = counter);
  create index on t (v); grant all on t to public; reset role; create role ann; create role bob`
const secure = 'alter table t enable row level security; create policy own on t using (who = current_user)'

test('a row changes its owner after the last check of a write', async (t) => {
  const cluster = await start(t, `${create}; alter table t add who text default 'ann'; ${secure}`)
  const [owner, ann, bob] = await sessions(cluster, 1, 2, 3)
  await ann.query('set role ann')
  await bob.query('set role bob')
  const { write } = WriteCoordinator.prototype
  const { mock } = t.mock.method(WriteCoordinator.prototype, 'write')
  const upsert = "insert into t values ($, 'late', 1) on conflict (id) do update set v = 'late', n = t.n + 1"
  let id = 0
  for (const [exists, sql] of [
    [true, "update t set v = 'late', n = n + 1 where id = $"],
    [true, 'delete from t where id = $'],
    [true, "insert into t values ($, 'late', 0)"],
    [true, "insert into t values ($, 'late', 7)"],
    [true, "set local lattice.ttl = '1s'; update t set v = 'late' where id = $"],
    [true, upsert],
    [false, upsert],
    [false, "insert into t values ($); update t set v = 'late' where id = $"],
    [false, 'insert into t values ($); delete from t where id = $'],
  ] as const)
    for (const rival of [owner, bob]) {
      id++
      if (exists) await ann.query(`insert into t values (${id}, 'old', 0)`)
      const held = Promise.withResolvers<void>()
      const calls = mock.callCount()
      mock.mockImplementationOnce(async function (this: WriteCoordinator, ...args: Parameters<typeof write>) {
        await held.promise
        return write.apply(this, args)
      })
      const late = send(ann, sql.replaceAll('$', String(id)))
      await cluster.until(() => mock.callCount() > calls)
      if (rival === bob) await owner.query(`delete from t where id = ${id}`)
      await rival.query(`insert into t values (${id}, 'kept', 0, 'bob')`)
      await cluster.advance('1s')
      held.resolve()
      assert.equal(await late.ended, 'ok', sql)
      assert.deepEqual(await column(bob, `select v || n from t where id = ${id}`), ['kept0'], sql)
    }
  await cluster.advance('90s')
  assert.deepEqual(await column(bob, "select count(*)::int from t where v = 'kept' and n = 0"), [id])
})

test("an owner's writes all count, also in rows that got their owner from a migration", async (t) => {
  const cluster = await start(
    t,
    `${create}; insert into t values (1); alter table t add who text default 'ann';
    insert into t values (2, '', 0, 'bob'), (3, '', 0, 'ann'); update t set who = 'ann' where id = 2`,
  )
  const [owner, ...anns] = await sessions(cluster, 1, 1, 2, 3)
  await owner.query(secure)
  for (const ann of anns) await ann.query('set role ann')
  const hit = `insert into t select i, 'hit', 1 from generate_series(1, 6) i
    on conflict (id) do update set v = excluded.v, who = excluded.who, n = t.n + 1`
  await Promise.all(anns.map((ann) => ann.query(hit)))
  await anns[1].query("delete from t where id = 5; insert into t values (6, 'hit', 9)")
  assert.equal(await send(owner, "update t set who = 'bob'").ended, '0A000')
  for (const wait of ['1ms', '90s'] as const) {
    await cluster.advance(wait)
    const rows = await column(anns[2], "select id || ':' || n from t where v = 'hit' order by id")
    assert.deepEqual(rows, ['1:3', '2:3', '3:3', '4:3', '6:9'])
  }
  assert.deepEqual(await column(owner, 'select tombstones::int from lattice_tombstones'), [0])
})
