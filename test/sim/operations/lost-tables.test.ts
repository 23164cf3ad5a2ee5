/** A table that has lost its replicas can be dropped, and then blocks nothing. SEED=n replays one seed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeOfReplica } from '../../../src/replication/index.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { SimRandom } from '../../../src/testing/sim-random.ts'
import { scaled } from '../../scale.ts'

const seeds = process.env.SEED?.split(',').map(Number) ?? Array.from({ length: scaled(1, 100) }, (_, i) => i + 1)
const backup = "select lattice_backup('s3://sim/b')"
const kept = 'create table kept (id int primary key); insert into kept values (1)'

/** Waits until some replica has a configuration with this many voters, committed or not. Returns their nodes. */
async function shrunkTo(cluster: SimCluster, count: number): Promise<number[]> {
  const find = () =>
    cluster.alive
      .flatMap((node) => [...cluster.opened(node).opened.host.replicas.values()])
      .find(({ raft, state }) => state.initialized && raft.configuration.voters.length <= count)
  await cluster.until(() => find() !== undefined, '60s')
  return find()!.raft.configuration.voters.map(nodeOfReplica)
}

async function checkKept(cluster: SimCluster): Promise<void> {
  const db = cluster.connect(cluster.alive[0])
  await db.query(backup)
  await db.query(`select lattice_restore('s3://sim/b', '{"table": "kept", "as": "restored"}')`)
  assert.deepEqual((await db.query('table kept union all table restored')).rows, [{ id: 1 }, { id: 1 }])
}

for (const seed of seeds)
  test(`a node dies at any step from three replicas to one (SEED=${seed})`, async () => {
    await using cluster = await simCluster({ nodes: 4, seed, callTimeout: '60s' })
    const random = new SimRandom(seed)
    await cluster.connect(1).script(kept)
    if (random.chance(0.3)) await cluster.connect(1).query(backup)
    await cluster.connect(random.between(1, 4)).script(`create table scratch (id int primary key, n int, unique (id, n))
      with (replicas = 1${random.pick(['', '', ', shards = 2'])}); insert into scratch values (1), (2), (3)`)
    const lost = random.pick(await shrunkTo(cluster, random.between(1, 2)))
    await cluster.advance(random.pick([0, 0, 1, 2, 3, 5, 10, 100, 3000]))
    await cluster.crash(lost)
    await cluster.advance('35s')
    const db = cluster.connect(random.pick(cluster.alive))
    await db.query(random.pick(['drop table scratch', 'drop table scratch', 'truncate scratch']))
    await db.query(backup)
    if (random.chance(0.3)) await cluster.restart(lost).then(() => cluster.settle())
    else await cluster.decommission(lost)
    await checkKept(cluster)
  })

for (const isDropped of [false, true])
  test(`the controller's stranded replica ${isDropped ? 'makes way once its table is dropped' : 'keeps its table'}`, async () => {
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '60s' })
    await cluster.connect(1).script(`${kept}; create table scratch with (replicas = 1) as table kept`)
    const [survivor, lost] = await shrunkTo(cluster, 2)
    await cluster.crash(lost)
    await cluster.advance('5s')
    await cluster.transferLeader('kept', survivor)
    await cluster.advance('30s')
    assert.equal(cluster.opened(survivor).opened.controller.leads, true)
    const db = cluster.connect(survivor)
    await assert.rejects(db.query('table scratch'), { sqlstate: '08006' })
    if (isDropped) await db.query('drop table scratch')
    else await cluster.restart(lost).then(() => db.script('delete from kept; insert into kept table scratch'))
    await checkKept(cluster)
  })

for (const options of ['replicas = 1', 'replication = quorum, replicas = 1'])
  test(`a backup waits for a table with ${options} only until it is dropped`, async () => {
    await using cluster = await simCluster({ nodes: 4, seed: 2, callTimeout: '60s' })
    await cluster.connect(1).script(`create table kept (id int primary key) with (replication = quorum);
      create table scratch (id int primary key) with (${options})`)
    await cluster.connect(1).script('insert into kept values (1); insert into scratch select generate_series(1, 30)')
    await cluster.advance('15s')
    const lost = options.includes('quorum') ? 3 : (await cluster.replicasOf('scratch'))[0]
    await cluster.crash(lost)
    await cluster.advance('10s')
    const db = cluster.connect(cluster.alive[0])
    const isDone = async () =>
      (await db.query("select from lattice_jobs where kind = 'backup' and state = 'succeeded'")).rows.length > 0
    await db.query(`select lattice_backup('s3://sim/b', '{"detached": true}')`)
    await cluster.advance('15s')
    assert.equal(await isDone(), false)
    await db.query('drop table scratch')
    await cluster.advance('15s')
    assert.equal(await isDone(), true)
    await checkKept(cluster)
    await cluster.decommission(lost)
  })
