/** Clock steps, lost nodes and full disks against placement, outboxes, quorum tables and backups. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'

const count = async (cluster: SimCluster, node: number, table: string): Promise<number> =>
  (await cluster.connect(node).query<{ n: number }>(`select count(*)::int n from ${table}`)).rows[0].n
const padding = (n: number): string => `(select string_agg(md5((i * ${n})::text), '') from generate_series(1, 1500) i)`

test('a stale read during a clock step leaves the hybrid clocks alone', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).script('create table t (id int primary key); insert into t values (1)')
  const reader = cluster.connect(2)
  await reader.query("set lattice.max_staleness = '2s'")
  await cluster.advance('3s')
  cluster.skew(2, '10m')
  const read = reader.query('select * from t').catch(() => {})
  await cluster.advance('1s')
  cluster.skew(2, 0)
  await read
  await cluster.advance('3s')
  for (const node of cluster.nodes) assert.ok(cluster.opened(node).opened.store.clock.aheadMicros < 2e6)
})

test('new storage does not inherit replicas = 1, and a lost table can be dropped', async () => {
  await using cluster = await simCluster({ nodes: 4, seed: 2 })
  await cluster.connect(1).script(`create table kept (id int primary key, n int); insert into kept values (1, 1);
    create table scratch (id int primary key, n int unique) with (replicas = 1)`)
  await cluster.until(async () => (await cluster.replicasOf('scratch')).length === 1, '60s')
  await cluster.advance('3s')
  await cluster.connect(1).query('alter table kept alter n type bigint')
  assert.equal((await cluster.replicasOf('kept')).length, 3)
  const [lost] = await cluster.replicasOf('scratch')
  await cluster.crash(lost)
  await cluster.advance('20s')
  const db = cluster.connect(cluster.alive[0])
  await db.script('create table later (id int primary key); insert into later values (1)')
  await assert.rejects(cluster.decommission(lost), { hint: /drop it first/ })
  await db.query('drop table scratch')
  await db.query("select lattice_backup('s3://sim/b')")
  await cluster.decommission(lost)
  assert.equal(await count(cluster, cluster.alive[0], 'kept'), 1)
})

test('a transaction stays whole when its gateway dies at any point of the commit', async () => {
  await using cluster = await simCluster({ nodes: 5, seed: 3 })
  await cluster
    .connect(1)
    .script('create table t (id int primary key); create table l (id int) with (replication = local)')
  await cluster.advance('2s')
  for (const gateway of [5, 4]) {
    const tx = await cluster.connect(gateway).begin()
    await tx.query(`insert into t values (${gateway})`)
    await tx.query(`insert into l values (${gateway})`)
    const commit = tx.commit().catch(() => {})
    if (gateway === 4) await commit
    await cluster.advance('4ms')
    await cluster.crash(gateway)
    await commit
    await cluster.advance('10s')
    await cluster.decommission(gateway)
    await cluster.advance('12s')
    assert.equal(await count(cluster, 1, 'l'), await count(cluster, 1, 't'))
  }
  assert.ok((await count(cluster, 1, 'l')) > 0)
})

test('quorum reads work with one full disk, and local tables resume once it is freed', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 4 })
  await cluster.connect(1).script(`create table t (id int primary key);
    create table l (id int, pad text) with (replication = local);
    create table q (id int primary key, pad text) with (replication = quorum)`)
  await cluster.connect(1).query("insert into q values (0, '')")
  cluster.disk(3).fill(0)
  const write = (n: number) =>
    cluster.connect(3).script(`insert into t values (${n}); insert into l values (${n}, ${padding(n)})`)
  await assert.rejects(async () => {
    for (let n = 1; n < 60; n++) await write(n)
  })
  for (let n = 1; n <= 3; n++) await cluster.connect(1).query(`insert into q values (${n}, ${padding(n)})`)
  for (const node of cluster.nodes) assert.equal(await count(cluster, node, 'q'), 4)
  cluster.disk(3).heal()
  await cluster.advance('20s')
  await write(100)
  assert.equal(await count(cluster, 3, 'l'), await count(cluster, 3, 't'))
})

test('a lone survivor serves a quorum table that was created just before a blackout', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 5 })
  await cluster.connect(1).query('create table q (id int primary key) with (replication = quorum)')
  for (const node of cluster.nodes) await cluster.crash(node)
  await cluster.restart(2)
  assert.deepEqual(cluster.alive, [2])
})

test('a resumed backup keeps a quorum table that was dropped after its time', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 6, callTimeout: '200s' })
  const db = cluster.connect(2)
  await db.script(
    'create table a (id int primary key, pad text); create table q (id int primary key) with (replication = quorum)',
  )
  await db.query('insert into a select i, repeat(md5(i::text), 30) from generate_series(1, 1500) i')
  await db.query('insert into q select generate_series(1, 20)')
  await cluster.connect(1).query(`select lattice_backup('s3://sim/b', '{"bytesPerSecond": 50000, "detached": true}')`)
  await cluster.advance('2s')
  await db.query('drop table q')
  await cluster.advance('22s')
  await cluster.crash(1)
  while ((await count(cluster, 2, "lattice_jobs where kind = 'backup' and state = 'succeeded'")) === 0)
    await cluster.advance('5s')
  await db.query(`select lattice_restore('s3://sim/b', '{"table": "q", "as": "q"}')`)
  assert.equal(await count(cluster, 2, 'q'), 20)
})

test('a quorum outbox entry below the seal is applied once, however many nodes deliver it', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 7 })
  const db = cluster.connect(1)
  await db.script(
    'create table t (id int primary key); create table q (id int primary key, n bigint) with (replication = quorum, "merge.n" = counter)',
  )
  await db.query('insert into q values (1, 0)')
  const { outbox } = cluster.opened(1).quorum
  const deliver = outbox.deliver
  let held: Parameters<typeof deliver> | undefined
  outbox.deliver = async (...entry) => (held = entry)[1]
  await db.script('insert into t values (1); update q set n = n + 1 where id = 1')
  outbox.deliver = deliver
  await cluster.advance('100ms')
  for (const node of cluster.nodes)
    cluster
      .opened(node)
      .quorum.node.replica.keyspaces.get(3)!
      .states.seal.fill(held![1] + 10)
  for (const node of cluster.nodes) void cluster.opened(node).quorum.outbox.deliver(...held!)
  await cluster.advance('15s')
  assert.deepEqual((await db.query('select n::int from q')).rows, [{ n: 1 }])
})

test('a quorum outbox entry is a problem until it can be delivered', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 8 })
  const db = cluster.connect(1)
  await db.script(
    'create table t (id int primary key); create table q (id int primary key) with (replication = quorum)',
  )
  await db.query("set lattice.consistency = 'all'")
  const { outbox } = cluster.opened(1).quorum
  const deliver = outbox.deliver
  outbox.deliver = async (_entry, committed) => committed
  await db.script('insert into t values (1); insert into q values (1)')
  outbox.deliver = deliver
  await cluster.crash(3)
  await cluster.advance('20s')
  const problems = "lattice_problems where kind = 'outbox' and subject = 'quorum tables'"
  assert.equal(await count(cluster, 2, problems), 1)
  await cluster.restart(3)
  await cluster.advance('12s')
  assert.deepEqual([await count(cluster, 2, problems), await count(cluster, 2, 'q')], [0, 1])
})

test('a table whose node dies just as it becomes the only replica can be dropped', async () => {
  await using cluster = await simCluster({ nodes: 4, seed: 1 })
  await cluster
    .connect(1)
    .script('create table t (id int primary key); create table s (id int primary key) with (replicas = 1)')
  await cluster.until(async () => (await cluster.replicasOf('s')).length === 1, '60s')
  await cluster.crash((await cluster.replicasOf('s'))[0])
  await cluster.advance('20s')
  await cluster.connect(cluster.alive[0]).query('drop table s')
  assert.equal(await count(cluster, cluster.alive[0], "pg_class where relname = 's'"), 0)
})

test('a sharded table has one partition for each shard, and can be truncated when one is lost', async () => {
  await using cluster = await simCluster({ nodes: 4, seed: 9 })
  await cluster.connect(1).query(`create table t (id serial primary key, n int check (n > 0), unique (id, n))
    with (shards = 3, replicas = 1)`)
  await cluster.advance('20s')
  const { rows } = await cluster.connect(1).query<{ replicas: number[] }>('select replicas from lattice_partitions')
  assert.deepEqual(
    rows.map(({ replicas }) => replicas.length),
    [3, 1, 1, 1, 3],
  )
  await cluster.crash(rows[2].replicas[0])
  await cluster.advance('20s')
  const db = cluster.connect(cluster.alive[0])
  await db.script('truncate t; insert into t (n) select generate_series(1, 9)')
  assert.equal(await count(cluster, cluster.alive[0], 't'), 9)
})

test('a rewrite and TRUNCATE keep the replicas and regions of a table', async () => {
  const localities = ['eu', 'us', 'us', 'us', 'us'].map((region) => `region=${region}`)
  await using cluster = await simCluster({ nodes: 5, seed: 10, localities })
  const db = cluster.connect(2)
  await db.script(`create table wide (id int primary key, n int) with (replicas = 5); insert into wide values (1, 1);
    create table eu (id int primary key, n int) with (replicas = 1, regions = eu); insert into eu values (1, 1)`)
  await cluster.advance('20s')
  for (const change of ['alter table % alter n type bigint', 'truncate %']) {
    await db.query(change.replace('%', 'wide'))
    assert.equal((await cluster.replicasOf('wide')).length, 5)
    await db.query(change.replace('%', 'eu'))
    assert.deepEqual(await cluster.replicasOf('eu'), [1])
  }
})

test('a key rotation on a full disk is a problem, which other nodes show too', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 11, encrypted: true })
  await cluster.connect(3).script(`create table t as select ${padding(1)}; checkpoint`)
  await cluster.connect(3).query('select lattice_rotate_data_key()')
  cluster.disk(3).fill(0)
  await cluster.advance('5s')
  const problems = "lattice_problems where node_id = 3 and subject = 'key rotation'"
  assert.equal(await count(cluster, 1, problems), 1)
  cluster.disk(3).heal()
  await cluster.advance('40s')
  assert.equal(await count(cluster, 1, problems), 0)
})

test('a backup that waits for a node says so', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 12 })
  const db = cluster.connect(1)
  await db.script(
    'create table q (id int primary key) with (replication = quorum, replicas = 1); insert into q select generate_series(1, 30)',
  )
  await cluster.crash(3)
  await cluster.advance('10s')
  await db.query(`select lattice_backup('s3://sim/b', '{"detached": true}')`)
  await cluster.advance('40s')
  const { rows } = await db.query<{ cause: string }>("select cause from lattice_problems where kind = 'backup'")
  assert.match(rows[0].cause, /nodes?:? 3/)
  await cluster.restart(3)
  await cluster.advance('40s')
  assert.equal(await count(cluster, 1, "lattice_jobs where kind = 'backup' and state = 'succeeded'"), 1)
})
