/** Flipped bits and diverged replicas: the scrub finds them, and healthy replicas replace them. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError, maxTimestamp } from '../../../src/base/index.ts'
import { WriteSetBuilder } from '../../../src/encoding/index.ts'
import { openNodeMaps } from '../../../src/node/events/event-databases.ts'
import { indexSpace, noBytes, rowSpace, spaceSpan } from '../../../src/replication/quorum/index.ts'
import { firstEntries, scanLocal } from '../../../src/replication/quorum/local-scan.ts'
import { storageSpan } from '../../../src/sql/execute/tables.ts'
import { visitAll } from '../../../src/storage/index.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'

const rows = 1500

async function load(cluster: SimCluster, options: string): Promise<void> {
  await cluster.connect(1).script(`create table t (id int primary key, pad text) ${options}`)
  await cluster
    .connect(1)
    .query(`insert into t select i, md5(i::text) || md5((-i)::text) from generate_series(1, ${rows}) i`)
  await cluster.advance('2s')
}

/** Flips a bit in every `step`th block of a node's SSTables. */
async function flip(cluster: SimCluster, node: number, disk: Disk, step: number): Promise<void> {
  await cluster.connect(node).query('checkpoint')
  for (const path of disk.paths().filter((one) => one.endsWith('.table')))
    for (let at = 40; at < disk.file(path).written * 0.8; at += step) disk.flipBit(path, at, 3)
}

type Disk = ReturnType<SimCluster['world']['disk']>

async function start(nodes: number, seed: number): Promise<{ cluster: SimCluster; disks: Map<string, Disk> }> {
  const disks = new Map<string, Disk>()
  const cluster = await simCluster({
    nodes,
    seed,
    onWorld(world) {
      const create = world.disk.bind(world)
      world.disk = (host = '') => disks.set(host, create(host)).get(host)!
    },
  })
  return { cluster, disks }
}

const count = async (cluster: SimCluster, node: number, from = 't'): Promise<number> =>
  (await cluster.connect(node).query<{ n: number }>(`select count(*)::int n from ${from}`)).rows[0].n
const damaged = (cluster: SimCluster, node: number): number =>
  cluster.opened(node).opened.engine.integrity!.damaged().length

for (const [mode, finder] of [
  ['consensus', 'a reader'],
  ['consensus', 'the scrub'],
  ['quorum', 'the scrub'],
] as const)
  test(`a damaged ${mode} replica that ${finder} finds is rebuilt`, async () => {
    const { cluster, disks } = await start(3, 1)
    await using _ = cluster
    await load(cluster, mode === 'quorum' ? 'with (replication = quorum)' : '')
    // Above the floor, anti-entropy would deliver the rows again.
    if (mode === 'quorum') await cluster.advance('25s')
    const victim = await cluster.leaderOf()
    await flip(cluster, victim, disks.get(`node${victim}`)!, 30_000)
    if (finder === 'a reader')
      await assert.rejects(count(cluster, victim, "t where pad > ''"), { code: 'data_corrupted' })
    await cluster.connect(2).query('select lattice_scrub()')
    await cluster.advance('10s')
    await cluster.connect(2).query('select lattice_scrub()')
    assert.equal(damaged(cluster, victim), 0)
    assert.equal(await count(cluster, 2, 'lattice_problems'), 0)
    await cluster.restart(victim)
    if (mode === 'consensus') await cluster.transferLeader('t', victim)
    const db = cluster.connect(victim)
    await db.query("set lattice.consistency = 'one'")
    assert.deepEqual((await db.query("select count(*)::int n from t where pad > ''")).rows, [{ n: rows }])
  })

test('a quorum replica keeps the rows of a damaged block that its cache still serves', async () => {
  const { cluster, disks } = await start(3, 1)
  await using _ = cluster
  await load(cluster, 'with (replication = quorum)')
  await cluster.advance('25s')
  const { engine } = cluster.opened(1).opened
  const { replica } = cluster.opened(1).quorum.node
  const stored = () => firstEntries(replica, spaceSpan(rowSpace), 2 * rows, undefined)
  await cluster.connect(1).query('checkpoint')
  const db = cluster.connect(1)
  await db.query("set lattice.consistency = 'one'")
  for (let id = 1; id <= rows; id += 5) await db.query('select from t where id = $1', [id])
  await flip(cluster, 1, disks.get('node1')!, 30_000)
  void engine.integrity!.verify(async () => {}).catch(() => {})
  await cluster.until(() => damaged(cluster, 1) > 0)
  await cluster.until(() => damaged(cluster, 1) === 0)
  assert.equal((await Promise.all([stored(), cluster.advance('1s')]))[0].length, rows)
})

test('a quorum replica repairs its rows and indexes while the damage refuses other writes', async () => {
  const { cluster, disks } = await start(3, 2)
  await using _ = cluster
  await load(cluster, 'with (replication = quorum); create index on t (pad)')
  await cluster.advance('25s')
  const { engine } = cluster.opened(2).opened
  engine.damage = () => (damaged(cluster, 2) > 0 ? new DbError('data_corrupted', 'level 0 is full') : undefined)
  await flip(cluster, 2, disks.get('node2')!, 2_000)
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('15s')
  assert.equal(damaged(cluster, 2), 0)
  const { replica } = cluster.opened(2).quorum.node
  const stored = [rowSpace, indexSpace].map((space) => firstEntries(replica, spaceSpan(space), 2 * rows, undefined))
  await cluster.advance('1s')
  for (const entries of stored) assert.equal((await entries).length, rows)
})

/** Appends the change that another cluster's bridge would. */
async function publish(cluster: SimCluster, id: number): Promise<void> {
  const change = { op: 'insert', table: 'target', key: { id }, row: { id }, origin: 'elsewhere', commit: 1 }
  const event = { value: Buffer.from(JSON.stringify(change)), contentType: 'application/json' }
  void (await cluster.opened(2).events()).open('changes').then((database) => database!.store.append([event]))
  await cluster.advance('1s')
}

async function loadLocal(cluster: SimCluster): Promise<void> {
  await cluster.connect(1).script(`create table t (pad text) with (replication = local);
    create table stock (id int primary key, n int) with (replication = local, "merge.n" = 'counter');
    create table target (id int primary key) with ("apply.from" = 'changes')`)
  await cluster
    .connect(1)
    .query('create materialized view v with (continuous) as select pad is null as k, count(*) as n from t group by 1')
  await cluster.connect(1).script(`insert into t select md5(i::text) from generate_series(1, ${rows}) i;
    insert into stock values (1, 5)`)
  await cluster.advance('1s')
  await publish(cluster, 0)
  await cluster.advance('5s')
}

for (const step of [30_000, 500])
  test(`damaged local tables are rebuilt, with a flipped bit every ${step} bytes`, async () => {
    const { cluster, disks } = await start(3, 1)
    await using _ = cluster
    await loadLocal(cluster)
    const victim = await cluster.leaderOf()
    const db = cluster.connect(victim)
    assert.equal(await count(cluster, victim, 'v'), 1)
    const reader = await db.begin({ isolation: 'repeatable read' })
    await reader.query('select from t limit 1')
    await flip(cluster, victim, disks.get(`node${victim}`)!, step)
    await cluster.connect((victim % 3) + 1).query('select lattice_scrub()')
    await cluster.advance('20s')
    assert.equal(damaged(cluster, victim), 0)
    await assert.rejects(reader.query('table t'), { sqlstate: '40001' })
    await reader.rollback()
    for (const round of [1, 2]) {
      await db.script(`insert into t values ('new'); update stock set n = n + 1`)
      await publish(cluster, round)
      await cluster.advance('5s')
      const all =
        'select (select count(*) from t)::int t, (select n from v)::int v, n, (select count(*) from target)::int c from stock'
      for (const node of cluster.nodes)
        assert.deepEqual((await cluster.connect(node).query(all)).rows, [
          { t: rows + round, v: rows + round, n: 5 + round, c: 1 + round },
        ])
      assert.equal(await count(cluster, victim, 'lattice_problems'), 0)
      await cluster.restart(victim)
    }
  })

test('a rebuilt event store keeps the events that no other node has', async () => {
  const { cluster, disks } = await start(3, 2)
  await using _ = cluster
  await loadLocal(cluster)
  const { opened, events } = cluster.opened(3)
  const old = (await (await events()).open('t'))!.store
  await flip(cluster, 3, disks.get('node3')!, 30_000)
  // The store is cut off from the regular sync, so only the repair can carry the new event.
  old.knows = () => Promise.reject(new DbError('connection_failure', 'planted'))
  old.markAt = () => Promise.reject(new DbError('connection_failure', 'planted'))
  void old.append([{ value: Buffer.from('{"pad":"late"}'), contentType: 'application/json' }])
  await cluster.advance('5s')
  assert.equal(await count(cluster, 1), rows)
  void opened.engine.integrity!.verify(async () => {})
  await cluster.advance('20s')
  assert.equal(damaged(cluster, 3), 0)
  for (const node of cluster.nodes) assert.equal(await count(cluster, node), rows + 1)
})

test('damage in the store of an abandoned repair is dropped', async () => {
  const { cluster, disks } = await start(3, 3)
  await using _ = cluster
  await loadLocal(cluster)
  const { opened } = cluster.opened(3)
  const abandon = async (): Promise<void> => {
    // A repair's writes, as a crash before its switch leaves them.
    const { engine, log, store } = opened
    await (await cluster.opened(3).events()).close()
    const maps = await openNodeMaps(store.io, log, engine)
    await maps.loadNames()
    const spare = await maps.map(await maps.spare())
    const entry = (i: number) => ({ key: Buffer.from(`${i}`), value: store.io.random.bytes(200) })
    await spare.write(Array.from({ length: 2000 }, (_, i) => entry(i)))
  }
  void abandon()
  await cluster.advance('100ms')
  await cluster.restart(3)
  await flip(cluster, 3, disks.get('node3')!, 30_000)
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('20s')
  assert.equal(damaged(cluster, 3), 0)
  assert.equal(await count(cluster, 3), rows)
})

test('the only copy stays, and shows as a problem', async () => {
  const { cluster, disks } = await start(1, 2)
  await using _ = cluster
  await load(cluster, '')
  await cluster.connect(1).query('checkpoint')
  const disk = disks.get('node1')!
  const path = disk.paths().findLast((one) => one.endsWith('.table'))!
  disk.flipBit(path, disk.file(path).written >> 1, 0)
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('5s')
  assert.ok((await count(cluster, 1, "lattice_problems where kind = 'storage'")) > 0)
  await assert.rejects(count(cluster, 1, "t where pad > ''"), { code: 'data_corrupted' })
})

test('the scrub rebuilds a replica whose rows differ', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 3 })
  await load(cluster, '')
  const victim = await cluster.leaderOf('t')
  const [{ storage }] = (
    await cluster
      .connect(1)
      .query<{ storage: number }>("select relfilenode::int storage from pg_class where relname = 't'")
  ).rows
  const { engine, host } = cluster.opened(victim).opened
  let first: Uint8Array | undefined
  void visitAll(host.engine.cursor(storageSpan(storage), maxTimestamp), (key) => void (first ??= key.slice()))
  await cluster.advance('10ms')
  const set = new WriteSetBuilder()
  set.delete(first!)
  engine.apply(set.finish(host.clock.next()), 9, 1)
  await cluster.advance('2s')
  assert.equal(await count(cluster, victim), rows - 1)
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('5s')
  await cluster.transferLeader('t', victim)
  assert.equal(await count(cluster, victim), rows)
})

test('a scrub starts by itself, once', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const states = async () =>
    (await cluster.connect(1).query("select state from lattice_jobs where kind = 'scrub'")).rows
  await cluster.advance('500s')
  assert.deepEqual(await states(), [])
  for (let i = 0; i < 2; i++) await cluster.advance('400s')
  assert.deepEqual(await states(), [{ state: 'succeeded' }])
})

test('the scrub rewrites damaged SSTable metadata and a damaged manifest', async () => {
  const { cluster, disks } = await start(1, 4)
  await using _ = cluster
  const disk = disks.get('node1')!
  await load(cluster, '')
  // The first round damages a table of level 0, which its rewrite moves to level 1.
  for (const fromEnd of [5, 200]) {
    await cluster.connect(1).query('checkpoint')
    for (const path of disk.paths())
      if (path.endsWith('.table')) disk.flipBit(path, disk.file(path).written - fromEnd, 1)
      else if (path.includes('MANIFEST')) disk.flipBit(path, 20, 1)
    await cluster.connect(1).query('select lattice_scrub()')
    await cluster.advance('5s')
    await cluster.restart(1)
    assert.equal(await count(cluster, 1, "t where pad > ''"), rows)
  }
})

test('a damaged index of a quorum table is rebuilt', async () => {
  const { cluster, disks } = await start(3, 5)
  await using _ = cluster
  await load(cluster, 'with (replication = quorum); create index on t (pad)')
  await cluster.advance('25s')
  await cluster.connect(2).query('checkpoint')
  // The entries follow the rows. Damage to the index's state would rebuild it in another way.
  const disk = disks.get('node2')!
  for (const path of disk.paths().filter((one) => one.endsWith('.table') && disk.file(one).written > 100_000))
    disk.flipBit(path, Math.floor(disk.file(path).written * 0.7), 3)
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('10s')
  assert.equal(damaged(cluster, 2), 0)
  const { replica } = cluster.opened(2).quorum.node
  let entries = 0
  void scanLocal(replica, spaceSpan(indexSpace), {}, () => ++entries > 0)
  await cluster.advance('1s')
  assert.deepEqual([entries, replica.indexes.unbuilt], [rows, 0])
})

test('the scrub names a quorum replica whose rows differ', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 6 })
  await load(cluster, 'with (replication = quorum)')
  await cluster.connect(1).query('delete from t where id = 7')
  await cluster.connect(1).query('select lattice_scrub()')
  await cluster.advance('25s')
  await cluster.connect(1).query('select lattice_scrub()')
  const { replica } = cluster.opened(2).quorum.node
  void firstEntries(replica, spaceSpan(rowSpace), 1).then(([{ key }]) =>
    replica.queue.push({ keys: [key], run: ([change]) => void (change.after = noBytes) }),
  )
  await cluster.advance('1s')
  await assert.rejects(cluster.connect(1).query('select lattice_scrub()'), { message: /differs on nodes 2$/ })
})

test('REINDEX restores lost entries, and notices the duplicates that they admitted', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 7 })
  const db = cluster.connect(1)
  await db.script(`create table t (id int, n int) partition by list (n); create table p partition of t default;
    create unique index u on t (n); insert into t values (1, 1); set enable_seqscan = off`)
  const loseEntries = async (): Promise<void> => {
    const { rows } = await db.query<{ n: number }>("select relfilenode::int n from pg_class where relname = 'p_n_idx'")
    void cluster.opened(1).opened.engine.discard([storageSpan(rows[0].n)])
    await cluster.advance('1s')
    assert.deepEqual((await db.query('select id from t where n = 1')).rows, [])
  }
  for (const object of [
    'index u',
    'table t',
    'schema public',
    'database lattice',
    'index concurrently u',
    'schema concurrently public',
  ]) {
    await loseEntries()
    await db.query(`reindex ${object}`)
    assert.deepEqual((await db.query('select id from t where n = 1')).rows, [{ id: 1 }], object)
  }
  await loseEntries()
  await db.query('insert into t values (2, 1)')
  await assert.rejects(db.query('reindex index concurrently u'), { sqlstate: '23505' })
  await assert.rejects(db.query('reindex index u'), { sqlstate: '23505' })
})
