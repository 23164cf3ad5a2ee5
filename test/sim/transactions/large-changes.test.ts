/** A cluster's memory and leases beside changes of many rows in many partitions. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { sleep } from '../../../src/io/index.ts'
import { LsmEngine } from '../../../src/storage/lsm/lsm-engine.ts'
import { LockLeases } from '../../../src/transaction/partitions/locks/lock-leases.ts'
import { TransactionMachine } from '../../../src/transaction/partitions/machine.ts'
import { chunkOperation, retakeOperation, validateOperation } from '../../../src/transaction/partitions/routing.ts'
import { finish, storeOf } from '../replicas/replicas.ts'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

const bulk = { explicitRowLocks: 2, maxHandedOverLocks: 4, validatedLocksPerRequest: 4, lockHandoverGrants: 15 }
const unlocked = 'select id from account order by id for update skip locked'

for (const order of ['id', 'md5(id::text)'])
  test(`bulk locks in the order of ${order} pin their lease, and return after it lapses`, async (t) => {
    const cluster = await start(t, accounts, bulk)
    const [holder, other] = await sessions(cluster, 2, 3)
    await holder.query(`begin; select from account where id <> 7 order by ${order} for update`)
    await assert.rejects(cluster.transferPartition(0, 3), /rows are locked/)
    probeCounts.clear()
    cluster.pause(1)
    await cluster.advance('2s')
    cluster.resume(1)
    await cluster.advance('5s')
    assert.ok(probeCounts.get('bulkLocksLost'))
    assert.deepEqual(await column(other, unlocked), [7])
    await holder.query('delete from account where id > 7; commit')
    await cluster.advance('1s')
    await cluster.transferPartition(0, 1)
    assert.deepEqual(await column(other, unlocked), [0, 1, 2, 3, 4, 5, 6, 7])
  })

test('a replica that is applying a large commit takes no lease, and is waited for once elected', async (t) => {
  const cluster = await start(t, accounts, { slicedEntryBytes: 400 })
  const [writer, reader] = await sessions(cluster, 1, 3)
  const { applySlices } = TransactionMachine.prototype
  const finished = Promise.withResolvers<void>()
  t.mock.method(TransactionMachine.prototype, 'applySlices', function (replica, ...rest) {
    const slices = applySlices.call(this, replica, ...rest)
    return slices && replica.raft.role !== 'leader' ? finished.promise.then(() => slices) : slices
  })
  try {
    await writer.query('update account set balance = 1')
    await cluster.advance('200ms')
    await assert.rejects(cluster.transferPartition(0, 2), /applying a large commit/)
    await cluster.kill(1)
    const read = send(reader, 'select from account where id = 1 for update')
    await cluster.advance('20s')
    assert.equal(read.state, 'waiting', 'the request gave up')
    finished.resolve()
    assert.equal(await read.ended, 'ok')
  } finally {
    finished.resolve()
  }
})

for (const stalledNodes of [[1], [2, 3]])
  test(`requests outlast a split during a write stall of nodes ${stalledNodes}`, async (t) => {
    const engines = new Set<LsmEngine>()
    const { apply } = LsmEngine.prototype
    const noting = t.mock.method(LsmEngine.prototype, 'apply', function (...args) {
      engines.add(this)
      apply.apply(this, args)
    })
    const cluster = await start(t, accounts)
    noting.mock.restore()
    const clients = await sessions(cluster, 1, 1, 2, 2)
    const relieved = Promise.withResolvers<void>()
    const stalled = stalledNodes.map((node) => [...engines].slice(-3)[node - 1])
    for (const engine of stalled)
      Object.defineProperties(engine, {
        stalled: { value: true, writable: true },
        unstalled: { value: () => relieved.promise },
      })
    const split = cluster.splitAt('account', 15).catch(() => {})
    await cluster.advance('3s')
    const reads = clients.map((client, i) =>
      send(client, `select from account where id = ${i + 20 * (i % 2)} for update`),
    )
    await cluster.advance('12s')
    const states = reads.map(({ state }) => state)
    for (const engine of stalled) Object.assign(engine, { stalled: false })
    relieved.resolve()
    await split
    assert.deepEqual(await Promise.all(reads.map(({ ended }) => ended)), ['ok', 'ok', 'ok', 'ok'])
    assert.ok(states.includes('waiting'))
  })

test('a follower catches up from entries that the log cache has evicted', async (t) => {
  const cluster = await start(t, accounts, { nodeLogCacheBytes: 512, raftInflightBytes: 1024 })
  await spread(cluster)
  const [writer] = await sessions(cluster, 1)
  await cluster.kill(3)
  probeCounts.clear()
  for (let i = 0; i < 20; i++) await writer.query('update account set balance = balance + 1')
  await cluster.restart(3)
  await cluster.advance('5s')
  assert.ok(probeCounts.get('raftLogEvicted') && probeCounts.get('raftEntriesFromDisk'))
  await cluster.kill(1)
  const [reader] = await sessions(cluster, 3)
  await reader.query('update account set balance = balance + 1')
  assert.deepEqual(await column(reader, 'select distinct balance from account'), [121])
})

/** Node 2 has deleted all accounts, which lie in six partitions of node 1, and will commit them in chunks. */
async function largeDelete(t) {
  const cluster = await start(t, accounts, bulk)
  for (const id of [5, 10, 15, 20, 25]) await cluster.splitAt('account', id)
  storeOf(cluster, 2).largeBytes = 40
  const [client] = await sessions(cluster, 2)
  await client.query('begin; delete from account')
  return { cluster, client }
}

test('a leaseholder decodes the chunks of many prepares one at a time', async (t) => {
  const { cluster, client } = await largeDelete(t)
  const { machine } = storeOf(cluster, 1)
  const readChunk = machine.readChunk.bind(machine)
  let [active, most] = [0, 0]
  machine.readChunk = (...read) => {
    most = Math.max(most, ++active)
    return sleep(storeOf(cluster, 1).io.tasks, 5).then(() => readChunk(...read).finally(() => active--))
  }
  await client.query('commit')
  assert.equal(most, 1)
})

async function freeze(cluster, node, duration) {
  await cluster.advance('16s')
  cluster.pause(node)
  await cluster.advance(duration)
  cluster.resume(node)
}

const isLockCheck = (operation, { checks }) => operation === validateOperation && checks.keys[0]?.mode !== undefined
const shortFaults = {
  'a chunk waits for slow disks': [
    (operation) => operation === chunkOperation,
    (cluster) => {
      for (const node of cluster.nodes) cluster.disk(node).stall()
      storeOf(cluster, 1).io.tasks.after(4500, () => cluster.nodes.map((node) => cluster.disk(node).resume()))
    },
  ],
  'its gateway pauses': [isLockCheck, (cluster) => freeze(cluster, 2, '3s')],
  'its lease lapses': [
    isLockCheck,
    async (cluster, t) => {
      const { mock } = t.mock.method(LockLeases.prototype, 'retake', async () => {})
      await freeze(cluster, 1, '1500ms')
      await cluster.advance('1s')
      // Without the sweep, the validation is the first to miss the locks.
      storeOf(cluster, 2).stop()
      mock.restore()
    },
  ],
}

for (const [name, [isDue, inject]] of Object.entries(shortFaults))
  test(`a large commit does not start over when ${name}`, async (t) => {
    const { cluster, client } = await largeDelete(t)
    const { routing } = storeOf(cluster, 2)
    const ask = routing.ask.bind(routing)
    const [reached, injected] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const attempts = new Set()
    probeCounts.clear()
    routing.ask = (operation, key, request, ...rest) => {
      if (operation === chunkOperation) attempts.add(request.transaction)
      if (!isDue(operation, request)) return ask(operation, key, request, ...rest)
      reached.resolve()
      return injected.promise.then(() => ask(operation, key, request, ...rest))
    }
    const commit = send(client, 'commit')
    await finish(cluster, reached.promise)
    await inject(cluster, t)
    injected.resolve()
    assert.deepEqual([await commit.ended, attempts.size], ['ok', 1])
    assert.equal(probeCounts.has('chunkResent'), name.includes('chunk'))
    assert.deepEqual(await column(client, 'table account'), [])
  })

test('a lapse late in a large commit repeats no validation that has succeeded', async (t) => {
  const { cluster, client } = await largeDelete(t)
  const { routing } = storeOf(cluster, 2)
  const ask = routing.ask.bind(routing)
  const [reached, injected] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let [validated, retaken] = [0, 0]
  routing.ask = async (operation, key, request, ...rest) => {
    if (operation === retakeOperation) retaken += request.keys.length
    if (!isLockCheck(operation, request)) return ask(operation, key, request, ...rest)
    if (validated === 20) reached.resolve()
    if (validated === 20) await injected.promise
    await ask(operation, key, request, ...rest)
    validated += request.checks.keys.length
  }
  const commit = send(client, 'commit')
  await finish(cluster, reached.promise)
  await shortFaults['its lease lapses'][1](cluster, t)
  injected.resolve()
  assert.equal(await commit.ended, 'ok')
  // One batch spans the last two partitions, so its first row is checked twice.
  assert.deepEqual({ validated, retaken }, { validated: 31, retaken: 15 })
})

const ownKey = 'select from account where id = 7 for key share'
const checking = 'create function f() returns trigger language plpgsql as $$begin return old; end$$'
const afterTwoLapses = {
  'commits if it is alone': { runs: 1 },
  'commits after a lock that has ended': { meanwhile: ownKey, runs: 1 },
  'runs again beside a new holder': { meanwhile: `begin; ${ownKey}` },
  'runs again after an update': { meanwhile: 'update account set balance = 1 where id = 7' },
  'fails under a foreign key': {
    schema: 'create table entry (account int references account)',
    meanwhile: 'insert into entry values (7)',
    runs: 1,
    state: '23503',
  },
  'runs again with a trigger': {
    schema: `${checking}; create trigger f before delete on account for each row execute function f()`,
  },
  'runs again with a volatile call': { sql: 'delete from account where random() < 2' },
  'runs again with RETURNING': { sql: 'delete from account returning id' },
  'runs again beside another write': {
    schema: 'create table note (id int)',
    sql: 'with noted as (insert into note values (1)) delete from account',
  },
  'fails in a block': { sql: 'begin; delete from account; commit', runs: 1, state: '40001' },
  'fails before another statement': { sql: 'delete from account; select 1', runs: 1, state: '40001' },
}

for (const [name, one] of Object.entries(afterTwoLapses))
  test(`a large DELETE whose locks missed a lease ${name}`, async (t) => {
    const { schema = '', sql = 'delete from account', meanwhile = '', runs = 2, state = 'ok' } = one
    const cluster = await start(t, `${accounts}; ${schema}`, { ...bulk, optimisticRuns: false })
    const [client, other] = await sessions(cluster, 2, 3)
    storeOf(cluster, 2).largeBytes = 40
    const { routing } = storeOf(cluster, 2)
    const ask = routing.ask.bind(routing)
    const [reached, injected] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const owners = new Set()
    routing.ask = (operation, ...rest) => {
      if (operation === validateOperation && rest[1].transaction !== 0) owners.add(rest[1].owner.session)
      if (operation !== chunkOperation && operation !== retakeOperation) return ask(operation, ...rest)
      reached.resolve()
      return injected.promise.then(() => ask(operation, ...rest))
    }
    const deletion = send(client, sql)
    await finish(cluster, reached.promise)
    await cluster.kill(1)
    await cluster.advance('2s')
    await cluster.restart(1)
    await cluster.advance('2s')
    await cluster.transferPartition(0, 1)
    await other.query(meanwhile)
    injected.resolve()
    await cluster.advance('2s')
    await other.query('commit')
    assert.deepEqual([await deletion.ended, owners.size], [state, runs])
    assert.equal((await column(other, 'select id from account for update')).length, state === 'ok' ? 0 : 30)
  })
