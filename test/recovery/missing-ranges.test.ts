/** Recovery of a simulated cluster in which some partitions have no surviving replica. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recover } from '../sim/operations/quorum-loss.ts'
import { runScenario } from '../sim/operations/scenario.ts'

test('ranges without a survivor are reported, and the rest is recovered', async () => {
  const { violations } = await runScenario({ seed: '1', nodes: 7 }, async (scenario) => {
    const { cluster } = scenario
    await cluster.boot()
    const db = cluster.connect(1)
    await db.script(`create table t (id int primary key); insert into t select generate_series(0, 99);
      create table q (id int primary key) with (replication = quorum, replicas = 1)`)
    for (let id = 10; id < 100; id += 10) await cluster.splitAt('t', id)
    const holders = async () => (await cluster.partitionsOf('t')).map(({ replicas }) => replicas)
    /** Node 1, and a replica of the catalog. */
    const choose = ([first]: (readonly number[])[]) => [...new Set([1, Math.min(...first)])]
    const keptOf = (all: (readonly number[])[]) =>
      all.filter((nodes) => choose(all).some((n) => nodes.includes(n))).length
    await cluster.until(async () => keptOf(await holders()) < 9, '120s')
    await db.query('alter system set lattice.auto_rebalance = off')
    await cluster.advance('5s')
    const all = await holders()
    const [survivors, kept] = [choose(all), keptOf(all)]
    for (const node of cluster.nodes) await cluster.crash(node)
    const { ranges, inconsistency, quorumLosses } = await recover(scenario, survivors)
    assert.match(String(inconsistency), /no surviving replica/)
    assert.ok(ranges.some(({ node, tables }) => node === undefined && tables.includes('t')))
    assert.equal(quorumLosses[0].table, 'q')
    await cluster.restart(1)
    assert.deepEqual(await db.sql`select count(*)::int as n from t`, [{ n: kept * 10 }])
    await assert.rejects(db.query(`select * from lattice_changes('t', '0/1')`), /garbage-collected/)
  })
  assert.deepEqual(violations, [])
})
