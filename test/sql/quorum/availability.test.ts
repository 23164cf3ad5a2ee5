/** Consistency levels, hints, repair and purging under single failures, as the views and EXPLAIN report them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { RangeSync } from '../../../src/replication/quorum/range-sync.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { rowsOf } from './rows.ts'

const table = 'create table t (id int primary key, v text) with (replication = quorum)'

async function started(options: Parameters<typeof simCluster>[0] = {}) {
  const cluster = await simCluster({ nodes: 3, seed: 1, ...options })
  const on = (node: number, level = 'quorum') => {
    const rows = rowsOf(cluster.connect(node))
    return async (text: string) => {
      await rows(`set lattice.consistency = '${level}'`)
      return rows(text)
    }
  }
  const until = (node: number, text: string, expected: string) =>
    cluster.until(async () => String(await on(node)(text)) === expected, '120s')
  await on(1)(table)
  await on(1, 'all')(`insert into t select n, 'old' from generate_series(1, 20) n`)
  return { cluster, on, until, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

test('a level that cannot be met fails at once and names the missing nodes', async () => {
  await using run = await started()
  const { cluster, on } = run
  await cluster.crash(2)
  await cluster.crash(3)
  await assert.rejects(
    on(1)(`insert into t values (30, 'maybe')`),
    (error: pg.DatabaseError & { sqlstate: string }) => {
      assert.match(`${error.sqlstate} ${error.detail}`, /^40003 The write may have happened|^08006 Nothing was written/)
      return true
    },
  )
  await cluster.advance('10s')
  const before = cluster.now
  const missing = { sqlstate: '08006', message: /1 of 3 replicas available \(node 2: down; node 3: down\)/ }
  for (const level of ['two', 'quorum', 'local_quorum', 'all']) {
    await assert.rejects(on(1, level)('table t'), missing)
    await assert.rejects(on(1, level)(`insert into t values (31, 'no')`), {
      ...missing,
      detail: 'Nothing was written.',
    })
  }
  assert.ok(cluster.now - before < 100)
  await on(1, 'one')(`insert into t values (32, 'yes')`)
  assert.deepEqual(await on(1, 'one')('select id from t where id > 30'), ['32'])
  assert.match(String(await on(1)('explain (consistency) table t')), /Expected Latency: unavailable/)
})

test('a write that times out may have happened, and then reaches all replicas', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  cluster.pause(3)
  await assert.rejects(on(1, 'all')(`insert into t values (1, 'new')`), { sqlstate: '40003', message: /node 3/ })
  cluster.resume(3)
  await until(3, `select count(*) from lattice_ring where up`, '3')
  assert.deepEqual(await on(3, 'all')('select v from t where id = 1'), ['new'])
})

test('a stall of a second delays a request and does not fail it', async () => {
  await using run = await started()
  const { cluster, on } = run
  cluster.pause(3)
  await cluster.advance('900ms')
  const resuming = cluster.advance('100ms').then(() => cluster.resume(3))
  await Promise.all([on(1, 'all')(`insert into t values (1, 'new')`), resuming])
  assert.deepEqual(await on(3, 'one')('select v from t where id = 1'), ['new'])
})

test('TRUNCATE needs every node, so it does not discard the later writes of one that is cut off', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  cluster.partition([1, 2], [3])
  await cluster.advance('10s')
  await assert.rejects(on(1)('truncate t'), { sqlstate: '08006', message: /down: 3/ })
  await on(1)('delete from t')
  await on(3, 'one')(`insert into t values (1, 'later')`)
  cluster.heal()
  await until(1, 'table t', '1 later')
  await on(1)('truncate t')
  assert.deepEqual(await on(3, 'all')('table t'), [])
})

test('a read does not wait for a replica that has just stalled', async () => {
  await using run = await started()
  const { cluster, on } = run
  for (const node of [2, 3]) {
    await cluster.advance('3s')
    cluster.pause(node)
    const before = cluster.now
    assert.deepEqual(await on(1)('select v from t where id = 1'), ['old'])
    assert.ok(cluster.now - before < 100, `${cluster.now - before} ms`)
    cluster.resume(node)
  }
})

test('local_quorum does not wait for another region', async () => {
  const localities = [1, 2, 3, 4].map((node) => ({ region: node < 3 ? 'east' : 'west' }))
  await using run = await started({ nodes: 4, localities })
  const { cluster, on } = run
  await on(1)('create table u (id int primary key) with (replication = quorum, replicas = 4)')
  await on(1, 'all')('insert into u values (1)')
  cluster.slow([1, 2], [3, 4], '100ms')
  const elapsed = async (level: string) => {
    const before = cluster.now
    await on(1, level)('insert into u select id + 1 from u')
    return cluster.now - before
  }
  assert.ok((await elapsed('local_quorum')) < 100)
  assert.ok((await elapsed('quorum')) >= 200)
})

for (const hints of ['delivered', 'lost']) {
  test(`a node that was away catches up with its hints ${hints}, and tombstones are then purged`, async () => {
    await using run = await started()
    const { cluster, on, until } = run
    await cluster.crash(3)
    await on(1)('delete from t where id > 5')
    await on(1)(`update t set v = 'new' where id = 1`)
    await cluster.advance('60s')
    assert.deepEqual(await on(1)('select node, hints > 0 from lattice_hints'), ['3 true'])
    assert.deepEqual(await on(1)('select unrepaired_ranges > 0 from lattice_repairs'), ['true'])
    assert.deepEqual(await on(1)('select relname, live_rows, tombstones from lattice_tombstones'), ['t 5 15'])
    if (hints === 'lost') assert.deepEqual(await on(1)('select lattice_drop_hints() > 0'), ['true'])
    await cluster.restart(3)
    for (const node of [1, 2, 3]) await until(node, 'select live_rows, tombstones from lattice_tombstones', '5 0')
    await until(1, 'select count(*) from lattice_hints', '0')
    await cluster.crash(1)
    await cluster.crash(2)
    assert.deepEqual(await on(3, 'one')('select count(*), min(v) from t'), ['5 new'])
  })
}

test('a scan over many tombstones warns', async () => {
  await using run = await started()
  const { cluster, on } = run
  const client = new pg.Client({ stream: () => cluster.socket(2), user: 'lattice' })
  const warnings: string[] = []
  client.on('notice', ({ message }) => warnings.push(message!))
  await client.connect()
  await on(1)('insert into t select generate_series(1, 10001)')
  await on(1)('delete from t where id > 1')
  assert.equal((await client.query('table t')).rowCount, 1)
  assert.match(warnings.join('\n'), /^the scan of "t" has read over 10000 deleted rows[^\n]*$/)
  await client.end()
})

test('rows expire after their ttl and are purged', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  await on(2)(`alter table t set (ttl = '10 seconds')`)
  await on(2)(`insert into t values (1, 'brief')`)
  await cluster.advance('8s')
  assert.deepEqual(await on(3)(`update t set v = 'later' where id = 1 returning v`), ['later'])
  await cluster.advance('3s')
  assert.deepEqual(await on(3)('select min(id), count(*) from t'), ['2 19'])
  await until(1, 'select live_rows, tombstones from lattice_tombstones', '19 0')
})

test('a new node streams its share, and only monitoring roles see the ring', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  await cluster.add()
  await until(4, 'select ranges, next_ranges, count(*) from lattice_ring group by 1, 2', '768 null 4')
  assert.deepEqual(await on(4, 'one')('select count(*) from t'), ['20'])
  const rows = rowsOf(cluster.connect(2))
  const visible = 'select (select count(*) from lattice_ring) a, (select count(*) from lattice_tombstones) b'
  for (const text of ['create role eve', 'create role watcher in role pg_monitor', 'set role eve']) await rows(text)
  assert.deepEqual(await rows(visible), ['0 0'])
  await assert.rejects(rows('select lattice_drop_hints()'), { sqlstate: '42501' })
  await rows('set role watcher')
  assert.deepEqual(await rows(visible), ['4 1'])
})

test('EXPLAIN (CONSISTENCY) describes every mode', async () => {
  await using run = await started()
  const { cluster, on } = run
  await on(1)('create table c (id int primary key)')
  await on(1)('create table l (id int) with (replication = local)')
  await cluster.transferLeader('c', 2)
  cluster.slow(1, [2, 3], '10ms')
  await cluster.advance('20s')
  /** Gives latencies as the number of 20 ms round trips. */
  const explain = async (level: string, text: string) =>
    (await on(1, level)(`explain (consistency) ${text}`))
      .join('\n')
      .replace(/[\d.]+ ms in the network/g, (ms) => String(Math.round(Number.parseFloat(ms) / 20)))
      .split('\nConsistency of ')
      .slice(1)
      .map((entry) => entry.replace(/\n {2}[\w ]+: /g, ' | ').replace(/;.*/, ''))
  assert.deepEqual(await explain('quorum', 'insert into t select id from c join l using (id)'), [
    'write on t: quorum (replication: quorum) | 3 of 3 | 2 | 1 | last write wins among concurrent writes',
    'read on c: linearizable, read committed (replication: consensus) | leaseholder | 1 of 3 | 1 | 1 | non-repeatable read',
    'read on l: eventual (replication: local) | 1 of 3 | 1 | 0 | stale read',
  ])
  assert.deepEqual(await explain('one', 'table t'), [
    'read on t: one (replication: quorum) | 1 of 3 | 1 | 0 | stale read of a write acknowledged by 2 or fewer replicas',
  ])
  assert.deepEqual(await explain('all', 'table t'), [
    'read on t: all (replication: quorum) | 3 of 3 | 3 | 1 | no snapshot across rows',
  ])
  assert.deepEqual(await explain('all', 'insert into c values (1)'), [
    'write on c: linearizable, read committed (replication: consensus) | 3 of 3 | 2 | 2 | write skew',
  ])
})

test('joins and subqueries look up their rows in batches, at the leaseholder and elsewhere', async () => {
  await using run = await started()
  const { cluster, on } = run
  await on(1)('create table r (id int, at int, primary key (id, at)) with (replication = quorum)')
  await on(1)('insert into t select generate_series(21, 600)')
  await on(1)('insert into r select id, generate_series(1, case id when 7 then 200 else 2 end) from t')
  await on(1)('delete from t where id = 5')
  cluster.delay('5ms')
  const outer = 'generate_series(1, 700) n'
  for (const node of [1, 2, 3]) {
    for (const [text, expected] of [
      [`select count(*) from ${outer}, lateral (select from t where id = n offset 0) found`, '599'],
      [`select count((select v from t where id = any (array[n, -n]))) from ${outer}`, '19'],
      [`select sum((select count(*) from r where id = n)) from ${outer}`, '1398'],
    ]) {
      const before = cluster.now
      assert.deepEqual(await on(node)(text), [expected])
      assert.ok(cluster.now - before < 300, `${cluster.now - before} ms on node ${node}: ${text}`)
    }
  }
})

test('a tombstone outlasts later writes while a replica lacks it', async () => {
  await using run = await started()
  const { cluster, on } = run
  await cluster.crash(3)
  await on(1)('delete from t')
  await cluster.advance('5s')
  await on(1)('insert into t select generate_series(21, 1000)')
  await cluster.advance('30s')
  assert.deepEqual(await on(1)('select tombstones from lattice_tombstones'), ['20'])
})

test("a scan drops a stale replica's rows for the tombstones of the others", async (t) => {
  await using run = await started()
  const { cluster, on, until } = run
  t.mock.method(RangeSync.prototype, 'run', () => new Promise(() => {}))
  await cluster.crash(3)
  await until(1, 'select count(*) from lattice_ring where up', '2')
  await on(1)('delete from t where id > 5')
  await on(1)('select lattice_drop_hints()')
  await cluster.restart(3)
  await until(3, 'select count(*) from lattice_ring where up', '3')
  assert.deepEqual(await on(3, 'one')('select count(*) from t'), ['20'])
  assert.deepEqual(await on(3)('select count(*) from t'), ['5'])
})

const single = `create table single (id int primary key, v int) with (replication = quorum, replicas = 1)`
const sumByKeys = `select sum(v) from single where id in (${Array.from({ length: 30 }, (_, i) => i)})`

test('a new replica serves only once it has the rows', async () => {
  await using run = await started()
  const { cluster, on } = run
  await on(1)(single)
  await on(1)('insert into single select generate_series(0, 29), 1')
  await on(1)('alter table single set (replicas = 3)')
  for (let step = 0; step < 100; step++) {
    await cluster.advance('50ms')
    assert.deepEqual(await on(2, 'one')(sumByKeys), ['30'])
  }
})

test('a lookup follows its row to a new node', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  await on(1)(single)
  await on(1)('insert into single select generate_series(0, 29), 1')
  assert.deepEqual(await on(2)(sumByKeys), ['30'])
  await cluster.add()
  await until(4, 'select count(*) from lattice_ring where ranges > 0 and next_ranges is null', '8')
  await on(4)('insert into single select generate_series(0, 29), 2')
  assert.deepEqual(await on(2)(sumByKeys), ['60'])
})

test('a replica reads by an index in one round trip, and in two if its entries are stale', async () => {
  await using run = await started()
  const { cluster, on, until } = run
  await on(1)('create index on t (v)')
  await on(1, 'all')(`insert into t select n, 'v' || n % 200 from generate_series(21, 620) n`)
  await on(1)('analyze t')
  const query = `select id from t where v = 'v30' order by id`
  await until(1, `select count(*) from (${query}) s`, '3')
  await cluster.advance('20s')
  cluster.slow(1, [2, 3], '50ms')
  const rows = rowsOf(cluster.connect(1))
  const timed = async () => {
    const before = cluster.now
    return [String(await rows(query)), Math.round((cluster.now - before) / 100)]
  }
  assert.match(String(await rows(`explain ${query}`)), /t_v_idx/)
  await timed()
  assert.deepEqual(await timed(), ['30,230,430', 1])
  // Node 1 learns of these writes 2 s after the others.
  cluster.slow(2, [1], '2s')
  await on(2)(`update t set v = case id when 30 then 'x' else 'v30' end where id in (30, 31)`)
  const [ids, trips] = await timed()
  assert.equal(ids, '31,230,430')
  assert.ok(trips >= 2)
})
