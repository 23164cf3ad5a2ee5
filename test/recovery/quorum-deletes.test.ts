/** Deleted rows of quorum tables stay deleted in backups and archives, although replicas purge their tombstones. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Batch, collect, EntryReader, prefixes, Repository, readChain } from '../../src/backup/index.ts'
import { readQuorumChanges, readQuorumTables } from '../../src/backup/stream/quorum-entries.ts'
import { restoreDirectory } from '../../src/node/recovery/restore.ts'
import { backupServiceOf } from '../../src/operations/backup/backup-service.ts'
import { decodeRecord, isPartitionKey, noBytes } from '../../src/replication/quorum/index.ts'
import { type SimCluster, simCluster, simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'

const location = 's3://b/c'

test('an incremental backup stores only the quorum rows that changed', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, database, column, sleep } = await openSimulated(io, '/data')
    const { stores } = backupServiceOf(database)
    stores.batchBytes = 1_000
    await db.query(
      `create table q (p int, c int, n bigint, primary key (p, c)) with (replication = quorum, "merge.n" = 'counter')`,
    )
    const all = "select p || ' ' || c || ' ' || n from q order by p, c"
    const steps: [string, number][] = [
      ['insert into q select p, c, 0 from generate_series(1, 50) p, generate_series(1, 4) c', 200],
      ['select', 0],
      ['delete from q where p = 1 and c = 1', 1],
      ['delete from q where p = 2', 4],
      ['update q set n = n + 5 where p = 3 and c = 1', 1],
      ['insert into q values (2, 1, 7)', 1],
      ['delete from q', 196],
    ]
    for (const [i, [statement, stored]] of steps.entries()) {
      await db.query(statement)
      await sleep(60_000)
      assert.equal([...stores.quorum!.node.replica.tables.values()][0].tombstones, 0)
      await db.backup(location)
      const repository = await Repository.open(io, location, {})
      const chain = await readChain(repository, (await repository.timestamps(prefixes.backup)).at(-1)!)
      const counts = chain[i].parts.map(({ section, count }) => (section === 'quorum' ? count : 0))
      assert.equal(
        counts.reduce((a, b) => a + b, 0),
        stored,
        statement,
      )
      await restoreDirectory(io, { from: location, directory: `/restored-${i}` })
      const restored = await openSimulated(io, `/restored-${i}`)
      assert.deepEqual(await restored.column(all), await column(all))
      await restored.db.close()
    }
  })
})

test('backups have the upserts, lifetimes and replica counts that no sweep has seen', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, column, sleep } = await openSimulated(io, '/data')
    const hit = (last) =>
      `insert into q select generate_series(1, ${last}), 1 on conflict (id) do update set n = q.n + 1`
    const all = "select id || ' ' || n from q order by id"
    const steps = [
      [
        `create table q (id int primary key, n bigint) with (replication = quorum, "merge.n" = counter)`,
        hit(3),
        hit(4),
      ],
      ['delete from q where id = 2', hit(5)],
      ['alter table q set (replicas = 1)', hit(6)],
      [`set local lattice.ttl = '50s'; ${hit(2)}`],
    ]
    for (const [i, statements] of steps.entries()) {
      for (const statement of statements) await db.script(statement)
      await db.backup(location)
      await restoreDirectory(io, { from: location, directory: `/restored-${i}` })
      const restored = await openSimulated(io, `/restored-${i}`)
      for (const one of [db, restored.db]) await one.query(hit(1))
      assert.deepEqual(await restored.column(all), await column(all))
      await sleep(60_000)
      assert.deepEqual(await restored.column(all), await column(all))
      await restored.db.close()
    }
    assert.deepEqual(await column(all), ['3 4', '4 3', '5 2', '6 1'])
  })
})

test('a quorum row that one backup missed forces the next one to be full', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { db, database } = await openSimulated(io, '/data')
    await db.query('create table q (id int primary key) with (replication = quorum)')
    await db.query('insert into q values (1)')
    await db.backup(location)
    const { reads } = backupServiceOf(database).stores.quorum!.node
    const { scan } = reads
    reads.scan = async () => ({ entries: [], partition: noBytes, rest: undefined })
    assert.equal((await db.backup(location)).kind, 'incremental')
    reads.scan = scan
    assert.equal((await db.backup(location)).kind, 'full')
  })
})

const serviceOf = (cluster: SimCluster, node: number) => backupServiceOf(cluster.opened(node).database)

async function restoredIds(cluster: SimCluster): Promise<unknown[]> {
  await cluster.connect(1).query(`select lattice_restore('${location}', '{"table": "q", "as": "copy"}')`)
  return (await cluster.connect(1).query('select id from copy order by id')).rows.map(({ id }) => id)
}

test('the archive gets the tombstones of a replica that was out of reach', async () => {
  await using cluster = await simCluster({ nodes: 3, callTimeout: '120s' })
  const db = cluster.connect(1)
  await db.query('create table q (id int primary key) with (replication = quorum, replicas = 1)')
  await db.query('insert into q select generate_series(1, 20)')
  serviceOf(cluster, 1).archive({ location })
  await cluster.advance('5s')
  cluster.world.s3.onRequest = () => 'unavailable'
  await db.query('delete from q where id > 1')
  await cluster.crash(3)
  await cluster.advance('3s')
  cluster.world.s3.onRequest = undefined
  await cluster.advance('45s')
  cluster.world.s3.onRequest = () => 'unavailable'
  await cluster.restart(3)
  await cluster.advance('20s')
  cluster.world.s3.onRequest = undefined
  await cluster.advance('10s')
  assert.deepEqual(await restoredIds(cluster), [1])
})

/** Runs a reader on the cluster, and returns the number of live rows in its batches. */
async function liveRows(cluster: SimCluster, reader: AsyncIterable<Batch>): Promise<number> {
  let batches: Batch[] | undefined
  const reading = collect(reader).then((all) => (batches = all))
  await cluster.until(() => batches !== undefined, '60s')
  let rows = 0
  for (const { bytes } of await reading)
    for (const entry = new EntryReader(bytes); entry.next();) if (decodeRecord(entry.value!).cells) rows++
  return rows
}

test('the archive does not take a deleted row from a stale replica', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).query('create table q (id int primary key) with (replication = quorum)')
  await cluster.connect(1).query('insert into q values (1)')
  await cluster.advance('2s')
  // Node 3 misses the delete.
  serviceOf(cluster, 3).stores.quorum!.node.replica.merge = async (_at, _mode, entries) => entries.map(() => noBytes)
  await cluster.connect(1).query('delete from q where id = 1')
  assert.equal(await liveRows(cluster, readQuorumChanges(serviceOf(cluster, 1).stores, {})), 0)
})

test('a backup applies a range tombstone that only the replicas of a later page still have', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(1)
  await db.query('create table q (p int, c int, primary key (p, c)) with (replication = quorum)')
  await db.query('insert into q select 1, generate_series(1, 1500)')
  await db.query('delete from q where p = 1 and c > 1200')
  const { stores } = serviceOf(cluster, 1)
  const { reads } = stores.quorum!.node
  const scan = reads.scan.bind(reads)
  // The first page comes from replicas that have purged the tombstone.
  reads.scan = async (request, level) => {
    const page = await scan(request, level)
    return { ...page, entries: page.entries.filter(({ key }) => !isPartitionKey(key)) }
  }
  assert.equal(
    await liveRows(
      cluster,
      readQuorumTables(stores, stores.store.clock.last, {}, async () => {}),
    ),
    1200,
  )
})
