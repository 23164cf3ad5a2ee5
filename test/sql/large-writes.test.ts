/** Large statements under lease moves, rollbacks and failures: their requests and their longest steps. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../../src/base/index.ts'
import { PageFile } from '../../src/storage/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { LockSet } from '../../src/transaction/buffer/lock-set.ts'
import { Overlay } from '../../src/transaction/buffer/overlay.ts'
import { lostLock } from '../../src/transaction/partitions/commit/commit-conflicts.ts'
import { LockLeases } from '../../src/transaction/partitions/locks/lock-leases.ts'
import { RowLocks } from '../../src/transaction/partitions/locks/row-locks.ts'
import { until } from '../wait.ts'
import { server } from './resources/server.ts'

const rows = 3000
const schema = `create table t (id int primary key, n int); insert into t select generate_series(1, ${rows}), 0`

for (const statement of [
  'delete from t',
  'update t set n = n + 1',
  'select from t for update',
  'insert into t select * from t on conflict (id) do update set n = 1',
  'insert into child select id from t',
])
  test(`${statement} locks in batches after a lease move and another session's write`, async (t) => {
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
    const db = cluster.connect(1)
    await db.script(`${schema}; create table child (id int references t)`)
    await cluster.transferLeader('t', 1)
    await using rival = await cluster.connect(3).begin()
    await rival.query('select from t where id = 10 for update')
    await rival.query('update t set n = 5 where id % 1000 = 0')
    const running = db.query(statement)
    await cluster.advance('200ms')
    await cluster.transferLeader('t', 2)
    const requests = t.mock.method(RowLocks.prototype, 'lock').mock
    await rival.commit()
    assert.equal((await running).rowCount, rows)
    assert.ok(requests.callCount() < 20, `${requests.callCount()} requests for one lock`)
  })

test('every partial rollback works in slices', async (t) => {
  const slice = 100
  await using s = await server({ undoSliceItems: slice })
  const other = await s.connect()
  await s.admin.query(schema)
  const { rollback } = Overlay.prototype
  const undone: number[] = []
  t.mock.method(Overlay.prototype, 'rollback', function (this: Overlay, mark: number) {
    const count = (): number => this.storages().reduce((sum, id) => sum + this.versionCount(id), 0)
    const before = count()
    rollback.call(this, mark)
    undone.push(before - count())
  })
  const free = 'select count(*)::int from (select from t for update skip locked) rows'
  const requireSliced = async (sum: number): Promise<void> => {
    assert.ok(undone.length >= rows / slice - 1 && Math.max(...undone) <= slice, `${undone}`)
    assert.equal(await s.admin.one('select sum(n)::int from t'), sum)
    undone.length = 0
  }
  const failing = `update t set n = 1 / (${rows} - id) + 1`
  await s.admin.query('begin; update t set n = 7 where id = 1; savepoint s; update t set n = 1; rollback to s')
  await requireSliced(7)
  assert.equal(await other.one(free), rows - 1)

  await s.admin.query(`do $$ begin ${failing}; exception when division_by_zero then null; end $$`)
  await requireSliced(7)

  assert.equal(await s.admin.one(failing), '22012')
  await until('the failed block to release its locks', 60_000, async () => (await other.one(free)) === rows - 1)
  await s.admin.query('rollback to s')
  await requireSliced(7)

  // The background task must not undo what follows ROLLBACK TO.
  await Promise.all([s.admin.one(failing), s.admin.query('rollback to s; update t set n = 2')])
  await requireSliced(2 * rows)
  await s.admin.query('commit')

  // A changed key restarts the statement.
  await other.query(`begin; update t set id = id + 1 where id = ${rows}`)
  const restarted = s.admin.query('update t set n = n + 1')
  await until('a lock wait', 60_000, () => !s.database.store.rows.waits().next().done)
  await other.query('commit')
  assert.equal((await restarted).rowCount, rows)
  await requireSliced(3 * rows)
})

test('a commit retakes its locks a limited number of times, with growing pauses', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(2)
  await db.script(schema)
  await cluster.transferLeader('t', 1)
  const { whileHeld } = LockLeases.prototype
  const times: number[] = []
  t.mock.method(LockLeases.prototype, 'whileHeld', function (this: LockLeases) {
    this.allowGaps()
    const validate = (): Promise<never> => {
      times.push(cluster.now)
      return Promise.reject(lostLock())
    }
    return whileHeld.call(this, validate, [0])
  })
  await using tx = await db.begin()
  await tx.query('delete from t where id < 5')
  await assert.rejects(tx.commit(), { sqlstate: '40001' })
  assert.equal(times.length, 13)
  assert.ok(times[12] - times[11] >= 100)
})

test("an unreadable page fails its transaction, and not another session's lock request", async (t) => {
  await using s = await server({ maxUnpagedBytes: 256, maxResidentPageBytes: 1, explicitRowLocks: 16 })
  const other = await s.connect()
  await s.admin.query(`create table t (id text primary key);
    insert into t select md5(i::text) || repeat('-', 90) from generate_series(1, 20000) i`)
  const first = await other.one('select min(id) from t where id > $1', ['8'])
  await s.admin.query('begin; select from t limit 5000 for update; select pg_sleep(0.1); select from t for update')
  const consulted = t.mock.method(LockSet.prototype, 'modeOf').mock
  const reads = t.mock.method(PageFile.prototype, 'read', () => {
    throw new DbError('io_error', 'injected')
  }).mock
  const waiting = other.one('select id from t where id = $1 for update', [first])
  await until('a lock wait', 60_000, () => !s.database.store.rows.waits().next().done)
  assert.ok(consulted.callCount() > 0 && reads.callCount() > 0)
  reads.restore()
  assert.equal(await s.admin.one("insert into t values ('x')"), '58030')
  assert.equal(await waiting, first)
})
