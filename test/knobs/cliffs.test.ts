/** The cliffs of docs/contributing/fast-paths.md: counts of work that grow with a statement's size once a fast path is off. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { Mirror } from '../../src/node/threads/mirror.ts'
import { StatementCache } from '../../src/sql/session/statements/statements.ts'
import { Memtable } from '../../src/storage/lsm/memtable/memtable.ts'
import { SimWorld } from '../../src/testing/sim-world.ts'
import { startGateway } from '../clients/cluster-server.ts'
import { startOurs } from '../clients/server.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { accounts, connectTo } from '../sql/threads/sessions.ts'
import { until } from '../wait.ts'

function turn(t: TestContext, path: string, isOn: boolean): void {
  setKnobs({ [path]: isOn })
  t.after(() => setKnobs())
}

for (const [isOn, bindings] of [
  [true, 1],
  [false, 50],
] as const)
  test(`listTemplates ${isOn ? 'on' : 'off'}: inserts of 50 lengths`, async (t) => {
    turn(t, 'listTemplates', isOn)
    await using db = await open(':memory:')
    await db.query('create table t (a int, b int)')
    const { mock } = t.mock.method(StatementCache.prototype, 'bindStatement')
    for (let length = 200; length < 250; length++) {
      const rows = Array.from({ length }, (_, i) => `($${2 * i + 1}, $${2 * i + 2})`)
      await db.query(`insert into t values ${rows}`, new Array(2 * length).fill(1))
    }
    assert.equal(mock.callCount(), bindings)
  })

for (const [isOn, calls] of [
  [true, 1],
  [false, 11],
] as const)
  test(`assumedLocks ${isOn ? 'on' : 'off'}: an update of 10 rows on a worker thread`, async (t) => {
    turn(t, 'assumedLocks', isOn)
    const server = await startOurs(undefined, 2)
    const session = await connectTo(t, server.url, server.opened.workers!)
    t.after(() => server.close())
    const table = await accounts(session)
    const spies = (['lockRow', 'commit'] as const).map((name) => t.mock.method(Mirror.prototype, name).mock)
    await session.value(`update ${table} set balance = balance + $1`, 1)
    assert.equal(spies[0].callCount() + spies[1].callCount(), calls)
  })

test('pinnedReads: a transaction reads 50 keys on a worker thread', async (t) => {
  const server = await startGateway('leader', 2)
  const session = await connectTo(t, server.url, server.opened.workers!)
  t.after(() => server.close())
  const table = await accounts(session, 5000)
  const { mock } = t.mock.method(Mirror.prototype, 'relay')
  const calls = async (): Promise<number> => {
    await session.value('begin isolation level repeatable read')
    mock.resetCalls()
    await session.value(`select sum((select balance from ${table} where id = 7 * i)) from generate_series(1, $1) i`, 50)
    const count = mock.callCount()
    await session.value('commit')
    t.diagnostic(`${count} calls`)
    return count
  }
  await until('a pinned read', 20_000, async () => [1, 2].includes(await calls()))
  turn(t, 'pinnedReads', false)
  await until('a call for each key', 20_000, async () => (await calls()) >= 50)
})

/** Returns a simulated standalone node with a flushed table of 200,000 rows. */
async function loaded() {
  const world = new SimWorld(1)
  const disk = world.disk()
  const io = world.node(disk)
  const node = (await world.run(() => openSimulated(io, '/data')))!
  const run = (text: string) => world.run(() => node.db.script(text))
  await run(`create table item (id int primary key, code text);
    insert into item select i, md5(i::text) from generate_series(1, 200000) i`)
  await run('checkpoint')
  return { disk, run }
}

for (const [isOn, mebibytes] of [
  [true, 0],
  [false, 9],
] as const)
  test(`directCommits ${isOn ? 'on' : 'off'}: an index build on 200,000 rows`, async (t) => {
    turn(t, 'directCommits', isOn)
    const { disk, run } = await loaded()
    let logged = 0
    disk.onOperation = ({ kind, path, length }) => {
      // The next segment is filled with zeros in writes of exactly 1 MiB.
      if (kind === 'write' && !path.endsWith('.table') && length !== 2 ** 20) logged += length
      return undefined
    }
    await run('create index on item (code)')
    assert.equal(Math.round(logged / 2 ** 20), mebibytes)
  })

for (const [isOn, entries] of [
  [true, 0],
  [false, 200_000],
] as const)
  test(`overlyingLoads ${isOn ? 'on' : 'off'}: an update of 200,000 rows`, async (t) => {
    turn(t, 'overlyingLoads', isOn)
    const { run } = await loaded()
    const { mock } = t.mock.method(Memtable.prototype, 'apply')
    await run('update item set code = upper(code)')
    assert.equal(
      mock.calls.reduce((sum, call) => sum + call.arguments[2], 0),
      entries,
    )
  })
