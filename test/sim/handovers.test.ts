/** What a leader leaves behind when a follower overtakes it: a span that has split, proposals, and advisory locks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { overlap } from '../../src/replication/partitions/routes/router.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'

async function ledByFirst(): Promise<SimCluster> {
  const cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script('create table t (id int primary key, v int); insert into t values (1, 0), (9, 0)')
  await cluster.transferLeader('t', 1)
  return cluster
}

const hostOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.host

/** Returns the outcomes of node 1's proposals, as they become known. */
function recordProposals(cluster: SimCluster): string[] {
  const [replica] = hostOf(cluster, 1).replicas.values()
  const propose = replica.propose.bind(replica)
  const outcomes: string[] = []
  replica.propose = (payload, transaction, done, force) => {
    const record: typeof done = (outcome) => {
      outcomes.push(outcome.kind)
      done(outcome)
    }
    return propose(payload, transaction, record, force)
  }
  return outcomes
}

test('a commit whose entry the next leader overwrites is not acknowledged for it', async () => {
  await using cluster = await ledByFirst()
  const outcomes = recordProposals(cluster)
  const cut = cluster.partition([1], [2, 3])
  const update = cluster.connect(1).query('update t set v = v + 1 where id = 1')
  await cluster.until(() => [2, 3].some((node) => [...hostOf(cluster, node).replicas.values()][0].serving))
  cut[Symbol.dispose]()
  await update
  assert.equal(outcomes[0], 'dropped')
  assert.deepEqual((await cluster.connect(2).query('select v from t where id = 1')).rows, [{ v: 1 }])
})

/** Keeps node 1 from applying a split for longer than an election takes. Its log stays fast, so it keeps the lead. */
function stallAtSplit(cluster: SimCluster): void {
  const { engine, replicas, io } = hostOf(cluster, 1)
  const [replica] = replicas.values()
  const end = cluster.now + 3000
  Object.defineProperty(engine, 'stalled', { get: () => replica.frozen && cluster.now < end })
  engine.unstalled = () => new Promise((done) => io.tasks.after(100, done))
}

for (const fault of ['a slow disk', 'a write stall'])
  test(`a leader with ${fault} stops serving a span that its followers have split`, async () => {
    await using cluster = await ledByFirst()
    if (fault === 'a slow disk') cluster.disk(1).slow('450ms')
    else stallAtSplit(cluster)
    let isSplit = false
    const splitting = cluster.splitAt('t', 5).finally(() => (isSplit = true))
    while (!isSplit) {
      const leased = cluster.nodes.flatMap((node) => {
        const { replicas, clock } = hostOf(cluster, node)
        return [...replicas.values()].filter((replica) => replica.holdsLease(clock.last))
      })
      assert.ok(leased.length < 2 || !overlap(leased[0].partition, leased[1].partition), `at ${cluster.now} ms`)
      await cluster.advance('5ms')
    }
    await splitting
  })

test('a commit ends when a snapshot replaces its entry', async () => {
  await using cluster = await ledByFirst()
  const outcomes = recordProposals(cluster)
  const cut = cluster.partition([1], [2, 3])
  const ended = cluster
    .connect(1)
    .query('update t set v = 1 where id = 1')
    .catch(() => {})
  const leads = (node: number) => [...hostOf(cluster, node).replicas.values()][0].serving
  await cluster.until(() => [2, 3].some(leads))
  for (let i = 0; i < 5; i++) await cluster.connect(2).query('update t set v = v + 1 where id = 9')
  for (const node of [2, 3]) {
    const { engine, replicas } = hostOf(cluster, node)
    await Promise.all([engine.flush(), cluster.advance('100ms')])
    for (const replica of replicas.values()) replica.reclaim(replica.applied, replica.applied - 2)
  }
  // The appends that are on their way to node 1 are lost with their sender.
  const leader = [2, 3].find(leads)!
  await cluster.crash(leader)
  cut[Symbol.dispose]()
  await cluster.until(() => cluster.log.some(({ node, event }) => node === 1 && event === 'snapshot-installed'))
  await ended
  // The snapshot might have contained the entry, so it must not count as dropped.
  assert.equal(outcomes[0], 'unknown')
  await cluster.transferLeader('t', 1)
  await cluster.connect(1).query('update t set v = 2 where id = 1')
})

for (const news of ['at once', 'late'])
  test(`a waiter does not get an advisory lock when the lease moves, and its node learns that ${news}`, async () => {
    await using cluster = await ledByFirst()
    await using holder = await cluster.connect(2).begin()
    await holder.query('select pg_advisory_xact_lock(7)')
    let isGranted = false
    const waiting = cluster
      .connect(3)
      .query('select pg_advisory_xact_lock(7)')
      .then(() => (isGranted = true))
    await cluster.advance('100ms')
    if (news === 'late') cluster.slow(2, 3, '100ms')
    const transfer = cluster.transferLeader('t', 2)
    await cluster.until(() => ![...hostOf(cluster, 1).replicas.values()][0].serving)
    // This request makes the former leader forget its locks.
    await Promise.all([transfer, cluster.connect(3).query('select pg_advisory_xact_lock(8)')])
    await cluster.advance('3s')
    assert.equal(isGranted, false)
    await holder.commit()
    await waiting
  })

for (const fault of ['stalls', 'vanishes'])
  for (const sick of fault === 'stalls' ? [1, 3] : [3])
    test(`a healthy voter is not removed just after node ${sick} ${fault}`, async () => {
      await using cluster = await ledByFirst()
      const [{ partition }] = hostOf(cluster, 1).replicas.values()
      const { changes } = cluster.opened(1).opened.controller
      if (fault === 'stalls') cluster.disk(sick).stall()
      else await cluster.vanish(sick)
      const write = () => cluster.connect(2).query('update t set v = v + 1')
      const first = write()
      await cluster.advance('20ms')
      const removal = changes.run({ kind: 'replicas', partition: partition.id, remove: 2 }).catch((error) => error)
      await cluster.advance('15s')
      assert.match(String(await removal), /no working majority|does not lead/)
      await Promise.all([first, write()])
      cluster.disk(sick).resume()
    })

test('a failed voter is removed', async () => {
  await using cluster = await ledByFirst()
  const [replica] = hostOf(cluster, 1).replicas.values()
  const { changes } = cluster.opened(1).opened.controller
  await cluster.vanish(3)
  const removal = changes.run({ kind: 'replicas', partition: replica.partition.id, remove: 3 })
  await Promise.all([removal, cluster.advance('200ms')])
  assert.deepEqual(replica.voterNodes(), [1, 2])
})
