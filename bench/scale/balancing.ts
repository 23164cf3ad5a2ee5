/** How the simulated pool reacts to a hot table, unequal disks and distant regions. */

import assert from 'node:assert/strict'
import { simCluster } from '../../src/testing/index.ts'
import {
  countChanges,
  drive,
  eventually,
  imbalance,
  loadsOf,
  partitionsOf,
  separate,
} from '../../test/pool/scenario.ts'
import { record } from '../results.ts'
import { charge, costs, mixedOperation, readText, rows } from './cpu-model.ts'

const MiB = 2 ** 20
const table = `create table t (id int primary key, v int); insert into t select generate_series(0, ${rows - 1}), 0`

export async function hotTable(seed: number): Promise<void> {
  const model = await costs()
  {
    await using cluster = await simCluster({ nodes: 10, seed })
    await cluster.connect(1).script(table)
    using _charged = charge(cluster, model)
    const load = drive(cluster, cluster.nodes, 2_000, mixedOperation(cluster, model))
    const seconds = await eventually(cluster, 120, () => cluster.now > 5_000 && imbalance(loadsOf(cluster)) <= 1.3)
    await cluster.advance(`${120 - seconds}s`)
    const changes = countChanges(cluster)
    let worst = 0
    for (let second = 0; second < 60; second++) {
      worst = Math.max(worst, imbalance(loadsOf(cluster)))
      await cluster.advance('1s')
    }
    await load.stop()
    assert.deepEqual(load.errors, [])
    const partitions = (await cluster.partitionsOf('t')).length
    console.log(
      `  10 nodes: the busiest is within 1.3× of the mean after ${seconds} s (target: 120 s), in ${partitions} partitions`,
    )
    record({ row: 'A hot table on ten nodes is within 1.3× of the mean after', ours: Number(seconds), unit: 's' })
    console.log(`  from 120 s to 180 s: at worst ${worst.toFixed(2)}×, with ${changes.count} moves, splits or merges`)
  }
  await using cluster = await simCluster({ nodes: 3, seed, splitBytes: 64 * 1024 })
  const db = cluster.connect(1)
  await db.script(
    "create table t (id int primary key, v text); insert into t select generate_series(1, 4000), repeat('x', 100)",
  )
  await cluster.advance('55s')
  const leases = await db.sql<{ leases: number }>`select leases from lattice_nodes`
  console.log(`  3 idle nodes hold ${leases.map((row) => row.leases).join(', ')} leases (target: even)`)
}

export async function disks(seed: number): Promise<void> {
  const diskBytes = [1, 1, 1, 2, 2, 2, 4, 4, 4].map((factor) => factor * 160 * MiB)
  await using cluster = await simCluster({ nodes: 9, seed, diskBytes, splitBytes: 4 * MiB, callTimeout: '600s' })
  const db = cluster.connect(1)
  await db.query("create table t (id int primary key, v bytea) with (compression = 'none')")
  const count = 30_000
  for (let id = 0; id < count; id += 50) {
    await db.query("insert into t select generate_series($1::int, $1 + 49), convert_to(repeat('x', 8000), 'utf8')", [
      id,
    ])
    await cluster.advance('400ms')
  }
  await cluster.advance('90s')
  const fills = await db.sql<{
    fill: number
  }>`select 100 * used_bytes::float8 / capacity_bytes as fill from lattice_nodes`
  const shares = fills.map(({ fill }) => fill)
  const before = (await cluster.partitionsOf('t')).length
  record({ row: 'Disks of 1×, 2× and 4×: the emptiest', ours: Math.min(...shares), unit: '% full' })
  record({ row: 'Disks of 1×, 2× and 4×: the fullest', ours: Math.max(...shares), unit: '% full' })
  console.log(`  disks of 1×, 2× and 4× are ${shares.map(Math.round).join(', ')} % full`)
  console.log(`  ${(Math.max(...shares) - Math.min(...shares)).toFixed(1)} points apart (target: 10)`)
  for (let id = 0; id < count; id += 1000)
    await db.query('delete from t where id between $1 and $1 + 999 and id % 10 > 0', [id])
  let polls = 0
  const seconds = await eventually(cluster, 1_200, async () => {
    const { length } = await cluster.partitionsOf('t')
    if (polls++ % 30 === 0) console.log(`    ${length} partitions after ${polls - 1} s`)
    return length <= before / 4
  })
  assert.deepEqual(await db.sql`select count(*)::int from t`, [{ count: count / 10 }])
  const after = (await cluster.partitionsOf('t')).length
  record({
    row: `After deleting 90 % of the rows, ${before} partitions merge into ${after}`,
    ours: Number(seconds),
    unit: 's',
  })
  console.log(`  90 % of the rows deleted: ${before} partitions merged into ${after} within ${seconds} s`)
}

export async function regions(seed: number): Promise<void> {
  const groups = [
    [1, 2, 3],
    [4, 5, 6],
    [7, 8, 9],
  ]
  await using cluster = await simCluster({ nodes: 9, seed })
  separate(cluster, groups, 70)
  const db = cluster.connect(8)
  await db.script(table)
  const readMs = async (): Promise<number> => {
    const start = cluster.now
    await db.query(readText, [1])
    return cluster.now - start
  }
  const before = await readMs()
  const survives = (replicas: readonly number[]): boolean =>
    groups.every((group) => replicas.filter((node) => !group.includes(node)).length > replicas.length / 2)
  const spread = await eventually(cluster, 300, async () =>
    (await partitionsOf(cluster)).every(({ replicas }) => survives(replicas)),
  )
  const load = drive(cluster, groups[2], 100, (node) =>
    cluster.connect(node).query(readText, [cluster.random.below(rows)]),
  )
  const local = await eventually(cluster, 300, async () => (await readMs()) < 5)
  const after = await readMs()
  record({ row: 'Copies spread over three undeclared regions, 70 ms apart', ours: Number(spread), unit: 's' })
  record({ row: 'Reads in the busy region', ours: after, unit: 'ms', peerName: 'At first', peer: before })
  console.log(`  three undeclared regions, 70 ms apart: copies spread after ${spread} s`)
  console.log(`  reads in the busy region: ${before.toFixed(0)} ms, then ${after.toFixed(1)} ms after ${local} s`)
  await load.stop()
  for (const [i, group] of groups.entries()) {
    for (const node of group) await cluster.crash(node)
    const start = cluster.now
    const survivor = cluster.connect(groups[(i + 1) % 3][0])
    await cluster.until(async () => Boolean(await survivor.script(`update t set v = ${i} where id = 1`)))
    const gap = cluster.now - start
    await survivor.query(`create table after_${i} (id int)`)
    record({ row: `Writes resume after the loss of region ${i + 1}`, ours: gap, unit: 'ms' })
    console.log(`  region ${i + 1} lost: writes resume after ${gap.toFixed(0)} ms, and DDL works`)
    await Promise.all(group.map((node) => cluster.restart(node)))
    await cluster.settle()
  }
}
