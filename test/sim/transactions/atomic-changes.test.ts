/** Index builds and batched writes on a standalone node are atomic across crashes, a full disk and cancellation. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { DbError, probeCounts, setKnobs } from '../../../src/base/index.ts'
import { BatchInput } from '../../../src/sql/execute/modify/batch-input.ts'
import { SimWorld } from '../../../src/testing/sim-world.ts'
import { openSimulated } from '../backup/standalone.ts'

const rows = 2000
const schema = `create table item (id int primary key, code text); create table note (n int);
  insert into item select i, md5(i::text) from generate_series(1, ${rows}) i`
const build = 'create index by_code on item (code)'

async function standalone(t: TestContext, knobs = {}) {
  setKnobs({ largeCommitBytes: 8192, ...knobs })
  t.after(() => setKnobs())
  const world = new SimWorld(process.env.SEED ?? 1)
  const disk = world.disk()
  let io = world.node(disk)
  let node = (await world.run(() => openSimulated(io, '/data')))!
  /** Resolves to 'ok', an error's SQLSTATE, or undefined if the node crashes first. */
  const run = (text: string) =>
    world.run(
      () =>
        node.db.script(text).then(
          () => 'ok',
          (error) => error.sqlstate,
        ),
      () => io.dead,
    )
  const column = (text: string) => world.run(() => node.column(text))
  assert.equal(await run(schema), 'ok')
  await run('checkpoint')
  return {
    world,
    disk,
    run,
    column,
    db: () => node.db,
    async crash() {
      if (!io.dead) io.crash()
      disk.onOperation = undefined
      io = world.node(disk)
      node = (await world.run(() => openSimulated(io, '/data')))!
    },
    /** Returns the number of rows that the index finds, or undefined if it does not exist. */
    async indexedRows() {
      if ((await column("select to_regclass('by_code')"))![0] === null) return undefined
      await run('set enable_seqscan = off')
      return (await column("select count(*)::int from item where code > ''"))![0]
    },
  }
}

test('a crash at any disk operation leaves the whole index or none, and every acknowledged commit', async (t) => {
  const { run, column, disk, crash, indexedRows } = await standalone(t)
  let lost = 0
  for (let step = 1, ended: unknown; ended !== 'ok'; step++) {
    await run('drop index if exists by_code')
    await run('checkpoint')
    await run('insert into note values (1)')
    const last = disk.operations + step
    disk.onOperation = ({ number }) => (number === last ? 'crash' : undefined)
    ended = await run(build)
    await crash()
    const found = await indexedRows()
    assert.ok(found === rows || (found === undefined && ended !== 'ok'), `${found} rows after step ${step}: ${ended}`)
    assert.deepEqual(await column('select count(*)::int from note'), [step])
    if (found === undefined) lost++
  }
  assert.ok(lost > 0)
})

test('a build whose SSTables find no space commits through the memtable, and later commits go on', async (t) => {
  const { run, column, disk, crash, indexedRows } = await standalone(t)
  disk.onOperation = ({ kind, path }) => (kind === 'write' && path.endsWith('.table') ? 'disk_full' : undefined)
  assert.equal(await run(`insert into note values (1); ${build}`), 'ok')
  disk.onOperation = undefined
  assert.equal(await indexedRows(), rows)
  assert.equal(await run('insert into note values (2)'), 'ok')
  await crash()
  assert.deepEqual([await indexedRows(), await column('table note')], [rows, [1, 2]])
})

test('two open builds on one table commit together, beside other commits, and survive a crash', async (t) => {
  const { world, db, column, crash, indexedRows } = await standalone(t)
  await world.run(async () => {
    const [first, second] = [await db().begin(), await db().begin()]
    await first.query(build)
    await second.query('create index by_reverse on item (reverse(code))')
    await first.query('insert into note values (1)')
    await Promise.all([first.commit(), second.commit(), db().query('insert into note values (2)')])
  })
  await crash()
  assert.equal(await indexedRows(), rows)
  assert.deepEqual(await column("select count(*)::int from item where reverse(code) > ''"), [rows])
  assert.deepEqual(await column("select count(*)::int from pg_indexes where tablename = 'item'"), [3])
  assert.deepEqual(await column('select n from note order by n'), [1, 2])
})

const tinyBatches = { minBatchedRows: 0, batchRowsScale: 0, minBulkInsertRows: 2, minSortedChangeBytes: 256 }
/** In one transaction, each kind of write changes the table and its index. */
const change = `update item set code = md5(code);
  delete from item where id % 2 = 0;
  insert into item select i, md5(i || '') from generate_series(1, ${rows}) i on conflict (id) do update set code = md5(item.code);
  merge into item using generate_series(1, ${rows}) i on id = i when matched and i % 3 = 0 then update set code = reverse(code)`

for (const [fault, failure] of [
  ['a crash', undefined],
  ['a full disk', '53100'],
  ['a cancellation', '57014'],
] as const)
  test(`batched writes change everything or nothing after ${fault} at any step`, async (t) => {
    const { world, run, column, disk, crash } = await standalone(t, tinyBatches)
    await run(build)
    const digest = async (): Promise<unknown> => {
      const [byRows] = (await column("select md5(string_agg(id || code, '' order by id)) from item"))!
      await run('set enable_seqscan = off')
      const byIndex = await column("select md5(string_agg(id || code, '' order by id)) from item where code > ''")
      await run('reset enable_seqscan')
      assert.deepEqual(byIndex, [byRows])
      return byRows
    }
    let rowsLeft = 0
    const { next } = BatchInput.prototype
    BatchInput.prototype.next = function (x) {
      if (--rowsLeft === 0) x.session.cancel(new DbError('query_canceled', 'cancelled'))
      return next.call(this, x)
    }
    t.after(() => (BatchInput.prototype.next = next))
    probeCounts.delete('batchWrites')
    let failures = 0
    // A disk is noticed to be full only when the log needs its next segment, which some changes do not.
    for (let step = 1, ended: unknown; failure === '53100' ? step < 25 : ended !== 'ok'; step++) {
      const before = await digest()
      await run(`begin; ${change}`)
      const after = await digest()
      await run('rollback')
      const last = disk.operations + step
      if (failure === '57014') rowsLeft = 500 * step
      else if (failure === '53100') disk.capacityBytes = disk.usedBytes()
      else disk.onOperation = ({ number }) => (number === last ? 'crash' : undefined)
      ended = await run(change)
      rowsLeft = 0
      disk.capacityBytes = Number.POSITIVE_INFINITY
      if (failure === undefined) await crash()
      await world.runFor(3_000_000)
      assert.ok(ended === 'ok' || ended === failure, `step ${step}: ${ended}`)
      const allowed = ended === undefined ? [before, after] : ended === 'ok' ? [after] : [before]
      assert.ok(allowed.includes(await digest()), `step ${step}: ${ended}`)
      if (ended !== 'ok') failures++
    }
    assert.ok(failures > 2 && probeCounts.has('batchWrites'), `${failures} failures`)
  })
