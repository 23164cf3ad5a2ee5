/** Quorum tables without a Raft majority, on a node that keeps running and on one that starts from its catalog copy. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import pg from 'pg'
import { storageIds, storageOfKey } from '../../../src/base/index.ts'
import type { Queryable } from '../../../src/client/index.ts'
import { JobRunner } from '../../../src/jobs/runner.ts'
import { CatalogCopy } from '../../../src/sql/session/database/catalog-copy.ts'
import { CatalogSync } from '../../../src/sql/session/database/catalog-sync.ts'
import { simCluster } from '../../../src/testing/index.ts'
import type { SimCluster } from '../../../src/testing/sim-cluster.ts'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'

const schema = `create table q (id int primary key, v text, at timestamptz default now()) with (replication = quorum, replicas = 6);
  create index on q (v); create table c (id serial primary key); insert into c default values;
  create role app login; grant all on q to app; create role guest login`

async function column(db: Queryable, text: string): Promise<unknown[]> {
  return (await db.query<unknown[]>(text, [], { arrays: true })).rows.map(([value]) => value)
}

const logged = (cluster: SimCluster, event: string): number[] =>
  cluster.log.filter((entry) => entry.event === event).map(({ node }) => node)

async function prepared(nodes: number, disks: SimDisk[] = []): Promise<SimCluster> {
  const cluster = await simCluster({
    nodes,
    onWorld: (world) => {
      const create = world.disk.bind(world)
      world.disk = (host) => disks[disks.push(create(host)) - 1]
    },
  })
  await cluster.connect(1).script(schema)
  await cluster.advance('5s')
  return cluster
}

async function crashAll(cluster: SimCluster): Promise<void> {
  for (const node of cluster.alive) await cluster.crash(node)
}

async function restartRest(cluster: SimCluster): Promise<void> {
  await Promise.all(cluster.nodes.filter((node) => !cluster.alive.includes(node)).map((node) => cluster.restart(node)))
  await cluster.advance('10s')
}

/** Uses each way of reaching a quorum table, and leaves the rows 1 to 7. */
async function servesAtOnce(cluster: SimCluster, node: number): Promise<void> {
  const began = cluster.now
  const db = cluster.connect(node)
  await db.query(`set lattice.consistency = 'one'`)
  await db.script(`insert into q values (1, 'a'); insert into q values (8, 'gone'); delete from q where id = 8`)
  for (const [id, isolation] of [
    [2, 'read committed'],
    [3, 'repeatable read'],
    [4, 'serializable'],
  ] as const)
    await db.transaction((tx) => tx.query('insert into q values ($1)', [id]), { isolation })
  await db.bulkInsert('q', [{ id: 5 }])
  await db.copyIn('copy q (id) from stdin', [Buffer.from('6\n')])
  for await (const bytes of db.copyOut('copy q (id) to stdout')) assert.ok(bytes.length > 0)
  const connect = async (user: string): Promise<pg.Client> => {
    const client = new pg.Client({ stream: () => cluster.socket(node), user, database: 'lattice' })
    await client.connect()
    await client.query(`set lattice.consistency = 'one'`)
    return client
  }
  const app = await connect('app')
  await app.query('begin')
  await app.query({ name: 'put', text: 'insert into q values ($1, $2)', values: [7, 'b'] })
  await app.query('update q set v = $1 where id = 1', ['b'])
  await app.query('commit')
  assert.deepEqual((await app.query(`select id from q where v = 'b' order by id`)).rows, [{ id: 1 }, { id: 7 }])
  assert.equal((await app.query(`select from pg_type where typname = 'int4'`)).rowCount, 1)
  await app.end()
  assert.deepEqual(await column(db, `select count(*) from q where now() - at < '1 s' and at > '2020-01-01'`), [7])
  assert.ok(cluster.now - began < 500, `took ${cluster.now - began} ms`)
  await cluster.advance('5s')
  // Without a lease, the privilege may have been granted since, so the error is not 42501.
  const guest = await connect('guest')
  await assert.rejects(guest.query('select from q'), { code: '08006' })
  await guest.end()
  for (const text of ['table c', 'insert into c values (9)', `select nextval('c_id_seq')`, 'create table d ()'])
    await assert.rejects(db.query(text), { sqlstate: '08006' }, text)
  await assert.rejects(cluster.connect(node).query('table q'), { sqlstate: '08006' })
}

async function converges(cluster: SimCluster): Promise<void> {
  await restartRest(cluster)
  for (const node of cluster.nodes) {
    const db = cluster.connect(node)
    await db.query(`set lattice.consistency = 'one'`)
    await cluster.until(async () => String(await column(db, 'select id from q order by id')) === '1,2,3,4,5,6,7')
    await db.query('insert into c default values')
  }
  assert.deepEqual(await column(cluster.connect(1), 'select count(*) from c'), [cluster.nodes.length + 1])
}

for (const elapsed of ['0s', '5s'] as const)
  test(`a running node serves quorum tables at once, ${elapsed} after its majority went`, async () => {
    await using cluster = await prepared(3)
    await cluster.crash(1)
    await cluster.crash(3)
    await cluster.advance(elapsed)
    await servesAtOnce(cluster, 2)
    await converges(cluster)
  })

for (const holdsCatalog of [true, false])
  test(`a node ${holdsCatalog ? 'with' : 'without'} a catalog replica restarts alone, serves and catches up`, async () => {
    await using cluster = await prepared(holdsCatalog ? 3 : 6)
    const replicas = await cluster.replicasOf()
    const node = cluster.nodes.find((n) => replicas.includes(n) === holdsCatalog)!
    await crashAll(cluster)
    const began = cluster.now
    await cluster.restart(node)
    assert.ok(cluster.now - began < 5_000)
    await servesAtOnce(cluster, node)
    await cluster.restart(node)
    await converges(cluster)
    assert.ok(logged(cluster, 'catalog-caught-up').includes(node))
  })

test('a node that reaches a majority does not use its copy', async () => {
  await using cluster = await prepared(5)
  for (const node of cluster.nodes) {
    await cluster.restart(node)
    await cluster.advance('3s')
  }
  assert.deepEqual(logged(cluster, 'started-from-catalog-copy'), [])
})

test('the skipped start-up steps run when a majority returns', async () => {
  await using cluster = await prepared(3)
  const db = cluster.connect(1)
  await db.script(`create temp table scratch (id int); create table events (v int) with (replication = local)`)
  await db.query('insert into events values (1)')
  await cluster.advance('1s')
  await crashAll(cluster)
  await cluster.restart(1)
  await assert.rejects(db.query('insert into events values (2)'), { sqlstate: '08006' })
  const lastValue = 'select last_value is not null from pg_sequences'
  assert.deepEqual(await column(db, lastValue), [false])
  await restartRest(cluster)
  assert.deepEqual(await column(db, lastValue), [true])
  assert.deepEqual(await column(cluster.connect(2), `select relname from pg_class where relname = 'scratch'`), [])
  await db.script('create temp table scratch (id int); insert into events values (3)')
  assert.deepEqual(await column(db, 'select v from events order by v'), [1, 3])
})

test('a wrong clock on a node that started alone reaches no consensus timestamp', async () => {
  await using cluster = await prepared(3)
  await crashAll(cluster)
  cluster.skew(1, '3600s')
  await cluster.restart(1)
  await cluster.connect(1).script(`set lattice.consistency = 'one'; insert into q values (1)`)
  await restartRest(cluster)
  await assert.rejects(cluster.connect(1).query('insert into c values (7)'), /clock of node 1/)
  cluster.skew(1, '0s')
  await cluster.advance('10s')
  await cluster.connect(1).query('insert into c values (7)')
  assert.deepEqual(await column(cluster.connect(2), 'select id from c order by id'), [1, 7])
})

/** Restarts a node from a copy that lacks two tables, and returns their row counts once the others are back. */
async function rowsAfterStaleCopy(t: TestContext, plant?: () => { restore(): void }): Promise<unknown[]> {
  await using cluster = await prepared(3)
  const frozen = t.mock.method(CatalogCopy.prototype, 'changed', () => {})
  const db = cluster.connect(1)
  await db.script(
    'create table q2 (id int primary key) with (replication = quorum, replicas = 1); create table c2 (id int)',
  )
  for (const table of ['q2', 'c2']) await db.query(`insert into ${table} select generate_series(1, 60)`)
  await cluster.advance('1s')
  await crashAll(cluster)
  frozen.mock.restore()
  // Listing jobs needs a majority, which would stop the reclaimer even without the lease check.
  const noJobs = t.mock.method(JobRunner.prototype, 'list', async () => [])
  const bug = plant?.()
  await cluster.restart(1)
  // So does reading the protected timestamps of backups.
  const { store } = cluster.opened(1).opened
  const scan = store.scan.bind(store)
  const noBackups = t.mock.method(store, 'scan', async (...[span, visit]: Parameters<typeof scan>) => {
    if (storageOfKey(span.start) !== storageIds.feed) await scan(span, visit)
  })
  await cluster.advance('30s')
  noBackups.mock.restore()
  bug?.restore()
  noJobs.mock.restore()
  await restartRest(cluster)
  await cluster.transferLeader('c2', 1)
  return await column(db, 'select count(*) from q2 union all select count(*) from c2')
}

test('a stale copy reclaims nothing', async (t) => {
  assert.deepEqual(await rowsAfterStaleCopy(t), [60, 60])
})

test('planted bug: a copy that counts as a lease loses rows', async (t) => {
  const [rows] = await rowsAfterStaleCopy(t, () => t.mock.method(CatalogSync.prototype, 'isCurrent', () => true).mock)
  assert.ok(Number(rows) < 60)
})

test('the copy follows DDL, is ignored when damaged, and goes with the last quorum table', async () => {
  const disks: SimDisk[] = []
  await using cluster = await prepared(3, disks)
  const disk = disks.find(({ name }) => name === 'node2')!
  await cluster.connect(1).query(`alter table q add column extra int default 4`)
  await cluster.advance('1s')
  await crashAll(cluster)
  await cluster.restart(2)
  const script = `set lattice.consistency = 'one'; insert into q values (1) returning extra`
  assert.deepEqual((await cluster.connect(2).script(script))[1].rows, [{ extra: 4 }])
  await cluster.kill(2)
  disk.file('/data/CATALOG').write(Buffer.from('?'), 30)
  await Promise.all([
    cluster.restart(2),
    cluster.advance('10s').then(() => Promise.all([1, 3].map((n) => cluster.restart(n)))),
  ])
  assert.ok(logged(cluster, 'catalog-copy-damaged').includes(2))
  assert.equal(logged(cluster, 'started-from-catalog-copy').filter((node) => node === 2).length, 1)
  await cluster.connect(1).query('drop table q')
  await cluster.advance('3s')
  assert.ok(!disk.paths().includes('/data/CATALOG'))
})
