/** Placement parameters, roles and the pool's views, as users see them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { countChanges, eventually, partitionsOf } from './scenario.ts'

const localities = ['eu', 'eu', 'eu', 'us', 'us', 'us'].map((region) => `region=${region}`)

test('replicas, regions, directory sharding and co-location place the rows; the catalog gets five replicas', async () => {
  await using cluster = await simCluster({ nodes: 6, localities })
  const db = cluster.connect(4)
  await db.script(`
    create table wide (id int primary key) with (replicas = 5);
    create table plain (id int primary key);
    create table customer (country text, id int, name text, primary key (country, id))
      partition by list (country) with (sharding = 'directory');
    create table customer_eu partition of customer for values in ('de', 'fr') with (regions = 'eu');
    create table customer_us partition of customer default with (regions = 'us');
    create index on customer (name);
    create table invoice (country text, customer int, n int, primary key (country, customer, n))
      partition by list (country) with (colocate_with = 'customer');
    create table invoice_eu partition of invoice for values in ('de', 'fr');
    create table invoice_us partition of invoice default;
    insert into customer select 'de', i, 'c' || i from generate_series(1, 100) i;
    insert into invoice select country, id, 1 from customer`)
  await cluster.settle()
  await cluster.splitAt('customer_eu', 'de', 50)
  const places = async (table: string) => (await partitionsOf(cluster, table)).map(({ replicas }) => replicas.join(''))
  const only = async (table: string, nodes: string) => (await places(table)).every((one) => one === nodes)
  await eventually(cluster, 60, async () => (await partitionsOf(cluster)).every(({ problem }) => problem === null))
  for (const table of ['customer_eu', 'invoice_eu']) assert.ok(await only(table, '123'), table)
  for (const table of ['customer_us', 'invoice_us']) assert.ok(await only(table, '456'), table)
  assert.equal((await places('wide'))[0].length, 5)
  await eventually(cluster, 10, async () => (await places('plain'))[0].length === 3)
  const [catalog] = await partitionsOf(cluster)
  assert.deepEqual([catalog.is_catalog, catalog.tables, catalog.replicas.length], [true, [], 5])

  await cluster.transferLeader('customer_eu', 3)
  await eventually(
    cluster,
    10,
    async () => (await cluster.partitionsOf('invoice_eu')).map(({ leader }) => leader).join() === '3,3',
  )
  await db.query("alter table customer_eu set (regions = 'us')")
  await eventually(cluster, 60, async () => (await only('customer_eu', '456')) && (await only('invoice_eu', '456')))
  assert.deepEqual(await db.sql`select count(*)::int from invoice join customer on id = customer`, [{ count: 100 }])
})

test('hash shards get partitions of their own, and idle leases even out', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(2)
  await db.query('create table t (id int primary key, v int) with (shards = 8)')
  await db.query('insert into t select i, i from generate_series(1, 200) i')
  await cluster.settle()
  assert.deepEqual(
    (await partitionsOf(cluster)).flatMap(({ tables }) => (tables.length > 0 ? [tables] : [])),
    [0, 1, 2, 3, 4, 5, 6, 7].map((i) => [`t_${i}`]),
  )
  const leases = async () =>
    (await db.sql<{ leases: number }>`select leases from lattice_nodes`).map((row) => row.leases)
  await eventually(cluster, 40, async () => (await leases()).join() === '3,3,3')
  assert.deepEqual(await db.sql`select reloptions from pg_class where relname = 't'`, [
    { reloptions: ['sharding=hash'] },
  ])
  assert.deepEqual(await db.sql`select sum(v)::int from t`, [{ sum: 20_100 }])
})

test('placement that cannot be satisfied is reported and keeps the copies', async () => {
  await using cluster = await simCluster({ nodes: 3, localities: ['region=eu', 'region=eu', 'region=us'] })
  const db = cluster.connect(2)
  await db.script("create table t (id int primary key) with (regions = 'mars'); insert into t values (1)")
  await cluster.advance('10s')
  const [{ replicas, problem }] = await partitionsOf(cluster, 't')
  assert.deepEqual(replicas, [1, 2, 3])
  assert.equal(problem, '3 replicas need 3 storage hosts with free space in region mars, but there are 0')
  await db.query('insert into t values (2)')
})

test('a read replica serves stale reads from learners, and a gateway holds nothing', async () => {
  await using cluster = await simCluster({
    nodes: 5,
    roles: [undefined, undefined, undefined, 'read_replica', 'gateway'],
  })
  await cluster.connect(5).script('create table t (id int primary key); insert into t values (1)')
  await eventually(cluster, 20, async () =>
    (await partitionsOf(cluster)).every((p) => `${p.replicas} ${p.learners}` === '1,2,3 4'),
  )
  await cluster.advance('12s')
  assert.deepEqual(await cluster.connect(5).sql`select role, replicas from lattice_nodes where node_id > 3`, [
    { role: 'read_replica', replicas: 1 },
    { role: 'gateway', replicas: 0 },
  ])
  using _cut = cluster.partition([4], [1, 2, 3, 5])
  const rows = await cluster.connect(4).transaction(async (tx) => {
    await tx.query("set local lattice.max_staleness = '10s'")
    return tx.sql`table t`
  })
  assert.deepEqual(rows, [{ id: 1 }])
})

test('an unprivileged role sees addresses, and only the partitions of its tables', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(2)
  await db.script('create role app; create table secret (id text primary key); create table mine (id text primary key)')
  await db.query('alter table mine owner to app')
  await cluster.splitAt('mine')
  await cluster.splitAt('mine', 'private key')
  await db.transaction(async (tx) => {
    await tx.query('set local role app')
    assert.deepEqual(await tx.sql`select sql_address, state, free_bytes from lattice_nodes where node_id = 3`, [
      { sql_address: 'node3:7432', state: 'write', free_bytes: null },
    ])
    assert.deepEqual(
      await tx.sql`select tables, length(start_key) from lattice_partitions`,
      Array(2).fill({ tables: ['mine'], length: 8 }),
    )
  })
})

test('bad parameters are rejected with a remedy', async () => {
  await using db = await open(':memory:')
  await db.script(
    "create table parent (id int primary key); create table child (id int primary key) with (colocate_with = 'parent')",
  )
  for (const [text, code] of [
    ['create table t (id int) with (replicas = 2)', '22023'],
    ['create table t (id int) with (replicas = many)', '22023'],
    ["create table t (id int) with (regions = 'eu,,us')", '22023'],
    ["create table t (id int) with (sharding = 'hash')", '22023'],
    ["create table t (id int) with (sharding = 'constructor')", '22023'],
    ['create table t (id int primary key) with (shards = 1000)', '22023'],
    ['create table t (id int) with (shards = 4)', '42P16'],
    ['create table t (id int) partition by list (id) with (shards = 4)', '22023'],
    ["create table t (id int) with (colocate_with = 'nothing')", '42P01'],
    ["create table t (id int) with (colocate_with = 'parent', replicas = 3)", '22023'],
    ["create table t (id int primary key) with (replication = 'quorum', regions = 'eu')", '22023'],
    ['create temp table t (id int) with (replicas = 3)', '22023'],
    ["alter table parent set (colocate_with = 'child')", '22023'],
    ['alter table parent set (shards = 4)', '22023'],
  ])
    await assert.rejects(db.query(text), (error: { sqlstate: string; hint?: string; detail?: string }) => {
      assert.equal(error.sqlstate, code, text)
      return Boolean(error.hint ?? error.detail)
    })
  assert.deepEqual(await db.sql`select count(*)::int from lattice_nodes, lattice_partitions`, [{ count: 1 }])
})

test('co-located partitions come to rest', async () => {
  await using cluster = await simCluster({ nodes: 8 })
  await cluster.connect(1).script(`create table parent (id int primary key);
    create table child (id int primary key) with (colocate_with = 'parent');
    create table sibling (id int primary key) with (colocate_with = 'parent')`)
  for (let key = 1; key < 7; key++) await cluster.splitAt('parent', key)
  await cluster.advance('90s')
  const changes = countChanges(cluster)
  await cluster.advance('30s')
  assert.equal(changes.count, 0)
})
