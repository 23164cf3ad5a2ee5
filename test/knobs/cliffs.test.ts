/** The cliffs of docs/contributing/fast-paths.md: counts of work that grow with a statement's size once a fast path is off. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { StatementCache } from '../../src/sql/session/statements/statements.ts'
import { Memtable } from '../../src/storage/lsm/memtable/memtable.ts'
import { SimWorld } from '../../src/testing/sim-world.ts'
import { openSimulated } from '../sim/backup/standalone.ts'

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
  return { run }
}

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
