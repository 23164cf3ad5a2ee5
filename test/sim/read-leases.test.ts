/** A follower under a read lease reads without a message, and never returns less than an acknowledged write. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../src/base/index.ts'
import { ByteReader } from '../../src/encoding/index.ts'
import { kindSplit, mergeCommitOf } from '../../src/replication/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { ReadLeaseView } from '../../src/transaction/partitions/reads/read-lease-view.ts'

const [leader, other, holder] = [1, 2, 3]
const read = 'select v from t where k = 11'
const write = 'update t set v = v + 1 where k = 11'

/** @param leaders of keys 1, 11 and 21 */
async function start(leaders = [leader], options = {}) {
  const cluster = await simCluster({ nodes: 3, ...options })
  await cluster
    .connect(leader)
    .script(`create table t (k int primary key, v int, w int default 0); create index on t (w);
    insert into t select i, 0 from generate_series(1, 30) i; create role app; grant select on t to app`)
  for (let at = 1; at < leaders.length; at++) await cluster.splitAt('t', 10 * at)
  for (const [at, node] of leaders.entries()) await cluster.transferPartition(at, node)
  // A new leader's clock starts ahead of the wall clock.
  await cluster.advance('2s')
  await cluster.connect(holder).query('table t')
  await cluster.advance('300ms')
  return cluster
}

async function elapsed(cluster: SimCluster, work: () => Promise<unknown>) {
  const began = cluster.now
  await work()
  return cluster.now - began
}

/** Waits for the node's leases. An earlier write may go to the cut-off holder, and outlast its read lease. */
async function untilLeads(cluster: SimCluster, node: number, partitions: number) {
  const { replicas, clock } = cluster.opened(node).opened.host
  while ([...replicas.values()].filter((one) => one.holdsLease(clock.last)).length < partitions)
    await cluster.advance('1ms')
}

/** Starts a read at the cut-off holder, and heals the network once a local read would have returned. */
async function readAndHeal(cluster: SimCluster, db = cluster.connect(holder)) {
  const [{ rows }] = await Promise.all([db.query(read), cluster.advance('20ms').then(() => cluster.heal())])
  return rows
}

for (const leaders of [[leader], [leader, other, holder]])
  test(`a read-only transaction at a follower takes no round trip: ${leaders.length} leaders`, async () => {
    await using cluster = await start(leaders)
    const db = cluster.connect(holder)
    await db.query('set role app')
    cluster.slow(holder, [leader, other], '20ms')
    for (const isolation of ['read committed', 'repeatable read', 'serializable'] as const)
      for (const first of [1, 11, 21]) {
        const ms = await elapsed(cluster, async () => {
          await using tx = await db.begin({ isolation })
          assert.deepEqual(await tx.sql`select v from t where k = ${first}`, [{ v: 0 }])
          assert.deepEqual(await tx.sql`select count(*)::int from t a join t b using (k) where a.w = 0`, [
            { count: 30 },
          ])
          await tx.commit()
        })
        assert.ok(ms < 20, `${isolation}, from key ${first}: ${ms} ms`)
      }
    assert.match(JSON.stringify(await db.query(`explain (consistency) ${read}`)), /Read Path: read lease/)
  })

test('without a lease, the leaseholder serves: when the setting is off, and in another region', async () => {
  await using near = await start()
  await near.connect(leader).query('alter system set lattice.read_leases = off')
  await using far = await start([leader], { localities: ['region=a', 'region=a', 'region=b'] })
  for (const cluster of [near, far]) {
    await cluster.advance('1s')
    cluster.slow(holder, leader, '20ms')
    const db = cluster.connect(holder)
    assert.match(JSON.stringify(await db.query(`explain (consistency) ${read}`)), /Read Path: leaseholder/)
    assert.ok((await elapsed(cluster, () => db.query(read))) >= 40)
  }
})

test('a table extends its read leases to another region, also under writes', async () => {
  await using cluster = await start([leader], { localities: ['region=a', 'region=a', 'region=b'] })
  const [near, far] = [cluster.connect(leader), cluster.connect(holder)]
  await near.script(`alter system set lattice.auto_rebalance = off; create table plain as select 0 as v`)
  await assert.rejects(near.query(`alter table t set (read_lease_regions = 'b,')`), { sqlstate: '22023' })
  await near.query(`alter table t set (read_lease_regions = 'b')`)
  await cluster.advance('5s')
  await far.query(read)
  cluster.slow(holder, [leader, other], '40ms')
  await cluster.advance('1s')
  let local = 0
  for (let v = 1; v <= 10; v++) {
    await near.query(write)
    if ((await elapsed(cluster, () => far.query('select v from t where k = 1'))) < 40) local++
    assert.deepEqual((await far.query(read)).rows, [{ v }])
  }
  // At this distance one late renewal ends the lease for a moment.
  assert.ok(local >= 8, `${local} local reads`)
  await using tx = await far.begin({ isolation: 'repeatable read' })
  assert.ok((await elapsed(cluster, () => near.query('update plain set v = 1'))) < 40)
  await tx.query('select v from t where k = 1')
  assert.deepEqual(await tx.sql`table plain`, [{ v: 1 }])
})

test('a follower waits for a write that it has received, and only for the keys of that write', async () => {
  await using cluster = await start()
  const db = cluster.connect(holder)
  cluster.slow(holder, leader, '20ms')
  let local = 0
  for (let v = 1; v <= 10; v++) {
    await cluster.connect(leader).query(write)
    const waits = probeCounts.get('readLeaseWaits')
    if ((await elapsed(cluster, () => db.query('select v from t where k = 1'))) < 10) local++
    assert.equal(probeCounts.get('readLeaseWaits'), waits)
    const text = v % 2 === 1 ? read : 'select max(v) as v from t where k between 11 and 12'
    assert.deepEqual((await db.query(text)).rows, [{ v }])
  }
  // Over this link a read sometimes finds no usable lease, and asks the leaseholder.
  assert.ok(local >= 8, `${local} local reads`)
})

test('many reads of a table check the lease once, unless a write to it is undecided', async (t) => {
  await using cluster = await start()
  const db = cluster.connect(holder)
  const eachRow = 'select sum((select v from t where k = i))::int as v from unnest($1::int[]) i'
  const keys = Array.from({ length: 30 }, (_, i) => 30 - i)
  const checks = t.mock.method(ReadLeaseView.prototype, 'replicaFor').mock
  await db.query('set enable_seqscan = off')
  await db.query(eachRow, [keys])
  assert.ok(checks.callCount() > 1 && checks.callCount() < 15, `${checks.callCount()} checks`)
  cluster.slow(holder, leader, '20ms')
  for (let v = 1; v <= 10; v++) {
    await cluster.connect(leader).query(write)
    assert.deepEqual((await db.query(eachRow, [keys])).rows, [{ v }])
  }
})

test('a holder that is cut off delays a commit until its lease ends, and then reads nothing stale', async () => {
  await using cluster = await start()
  cluster.partition([leader, other], [holder])
  assert.ok((await elapsed(cluster, () => cluster.connect(leader).query(write))) < 500)
  assert.deepEqual(await readAndHeal(cluster), [{ v: 1 }])
})

test('a new leader outlasts the read leases of the old one', async () => {
  await using cluster = await start()
  const db = cluster.connect(other)
  cluster.partition([leader, other], [holder])
  const [replica] = cluster.opened(leader).opened.host.replicas.values()
  replica.transfer(other)
  await untilLeads(cluster, other, 1)
  await db.query(write)
  assert.deepEqual(await readAndHeal(cluster), [{ v: 1 }])
})

test('a holder gives its lease up before it acknowledges a split', async () => {
  await using cluster = await start()
  const [replica] = cluster.opened(holder).opened.host.replicas.values()
  const step = replica.step.bind(replica)
  replica.step = (message) => {
    step(message)
    if (!('entries' in message && message.entries.some(({ payload }) => payload[0] === kindSplit))) return
    replica.step = step
    cluster.cutOneWay([leader, other], holder)
  }
  const splitting = cluster.splitAt('t', 10)
  await untilLeads(cluster, leader, 2)
  await cluster.connect(leader).query(write)
  assert.deepEqual(await readAndHeal(cluster), [{ v: 1 }])
  await splitting
})

test('a holder gives its lease up before it acknowledges a merge', async () => {
  await using cluster = await start([leader, leader])
  const { host, controller } = cluster.opened(leader).opened
  const [left, right] = host.router.routes.map(({ partition }) => partition.id)
  const replica = cluster.opened(holder).opened.host.replicas.get(left)!
  const step = replica.step.bind(replica)
  replica.step = (message) => {
    step(message)
    if (!('entries' in message && message.entries.some(({ payload }) => mergeCommitOf(payload)))) return
    replica.step = step
    cluster.cutOneWay([leader, other], holder)
  }
  const merging = controller.changes.run({ kind: 'merge', partition: left, right })
  while (host.replicas.size > 1) await cluster.advance('1ms')
  await cluster.connect(leader).query(write)
  assert.deepEqual(await readAndHeal(cluster), [{ v: 1 }])
  await merging
})

test('a restarted holder rejects a grant to its earlier incarnation', async () => {
  await using cluster = await start()
  const before = cluster.opened(holder).opened.host.readLeases
  let grant = new Uint8Array(0)
  before.receiveGrant = (_, reader) => (grant = reader.rest().slice())
  await cluster.until(() => grant.length > 0)
  await cluster.crash(holder)
  await cluster.restart(holder)
  await cluster.advance('1s')
  const { host } = cluster.opened(holder).opened
  // The monotonic clock of a restarted machine may be anywhere.
  new DataView(grant.buffer).setFloat64(0, host.now() + 5e6)
  const db = cluster.connect(holder)
  await db.query('select')
  cluster.partition([leader, other], [holder])
  await cluster.connect(leader).query(write)
  host.readLeases.receiveGrant(leader, new ByteReader(grant))
  assert.deepEqual(await readAndHeal(cluster, db), [{ v: 1 }])
})

test('a follower does not serve a snapshot that its leader has not closed', async () => {
  await using cluster = await start([leader, other])
  // The first write asks the other leader for the table's schema fence.
  await cluster.connect(other).query('update t set v = 1 where k = 13')
  cluster.skew(leader, '400ms')
  cluster.slow(leader, other, '200ms')
  await cluster.connect(leader).query('update t set v = 1 where k = 1')
  await using tx = await cluster.connect(holder).begin({ isolation: 'repeatable read' })
  assert.deepEqual((await tx.query('select v from t where k = 1')).rows, [{ v: 1 }])
  assert.deepEqual(await tx.sql`select max(v) from t where k between 11 and 12`, [{ max: 0 }])
  await cluster.connect(other).query('update t set v = 5 where k = 12')
  // The write is above the snapshot, but may be uncertain.
  const seen = await tx.sql`select v from t where k = 12`.then(
    ([{ v }]) => v,
    (error) => error.sqlstate,
  )
  assert.ok(seen === 0 || seen === '40001', `${seen}`)
})

test('a holder with a slow disk loses its lease', async () => {
  await using cluster = await start()
  const db = cluster.connect(leader)
  cluster.disk(holder).slow('500ms')
  let slow = 0
  for (let i = 1; i <= 30; i++) {
    if ((await elapsed(cluster, () => db.query(write))) > 50) slow++
    assert.deepEqual((await cluster.connect(holder).query(read)).rows, [{ v: i }])
    await cluster.advance('20ms')
  }
  assert.ok(slow <= 3, `${slow} slow commits`)
})

test('a heavy query needs no message either, and sees a write that the follower has not applied', async () => {
  await using cluster = await start([leader, leader])
  await cluster.connect(leader).script('insert into t select i, 0 from generate_series(31, 30000) i; analyze t')
  const db = cluster.connect(holder)
  const sum = 'select sum(v)::int from t'
  await db.script(`set lattice.distributed_execution = off; ${read}`)
  await cluster.advance('1s')
  cluster.slow(holder, [leader, other], '20ms')
  assert.ok((await elapsed(cluster, () => db.query(sum))) < 20)
  await cluster.connect(leader).query(write)
  assert.deepEqual((await db.query(sum)).rows, [{ sum: 1 }])
})
