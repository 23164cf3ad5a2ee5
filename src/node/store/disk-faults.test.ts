/** What clients of a node see when its disk is full or damaged, and what becomes of the room of dropped tables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EmbeddedChannel } from '../../client/connection/embedded-channel.ts'
import type { Io } from '../../io/index.ts'
import { visitAll } from '../../storage/index.ts'
import { simCluster, simIo } from '../../testing/index.ts'
import { SimNode } from '../../testing/sim-node.ts'
import { openDatabase } from '../database.ts'

const mebibyte = 1 << 20
const pass = (io: Io, ms: number) => new Promise<void>((done) => io.tasks.after(ms, done))

/** A subquery for a text that does not compress to less than half its length. */
const noise = (bytes: number) => `(select string_agg(md5(i::text), '') from generate_series(1, ${bytes / 32}) i)`

/** Housekeeping keeps simulated time going: what hangs would do so for ever. */
function soon<T>(io: Io, work: Promise<T>): Promise<T> {
  return Promise.race([work, pass(io, 60_000).then(() => assert.fail('it hangs'))])
}

async function start(io: Io) {
  const node = await soon(io, openDatabase({ io, directory: '/data', segmentBytes: mebibyte }))
  const connect = () => new EmbeddedChannel(io, node.database, 'lattice', 'lattice', '')
  return {
    ...node.opened,
    run: (text: string) => soon(io, connect().script(text)),
    count: async (table: string) => (await connect().query(`select 1 from ${table}`, [], false)).rows.length,
    close: () => soon(io, node.close()),
  }
}

test('rows that the log finds no room for are refused, however large; the node stops and starts meanwhile', async () => {
  for (const [rows, bytes] of [
    [1, 1_200_000],
    [3, 600_000],
  ]) {
    const sim = simIo(1)
    await sim.run(async () => {
      let node = await start(sim.io)
      await node.run("create table t (v text); insert into t values ('kept')")
      // One segment, and there is no ballast yet.
      sim.disk.capacityBytes = sim.disk.usedBytes() + 1.05 * mebibyte
      const large = `insert into t select ${noise(bytes)} from generate_series(1, ${rows})`
      await assert.rejects(node.run(large), { code: 'disk_full' })
      assert.equal(await node.count('t'), 1)
      await node.close()
      node = await start(sim.io)
      sim.disk.capacityBytes = Number.POSITIVE_INFINITY
      await pass(sim.io, 2000)
      await node.run(large)
      await node.close()
      node = await start(sim.io)
      assert.equal(await node.count('t'), 1 + rows)
      await node.close()
    })
    assert.equal(sim.io.fatalReason, undefined)
  }
})

test('a cluster refuses a row that is larger than the room on its disks, and takes others', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create table t (v text)')
  await cluster.advance('2s')
  for (const node of cluster.nodes) cluster.disk(node).fill(1.5 * mebibyte)
  const large = `insert into t values (${noise(4 * mebibyte)})`
  await assert.rejects(db.query(large), { code: 'disk_full' })
  await db.query("insert into t values ('small')")
  for (const node of cluster.nodes) cluster.disk(node).heal()
  await db.query(large)
  assert.equal((await db.query('select 1 from t')).rowCount, 2)
})

test('rows are refused with file and offset once damage keeps compaction from catching up, until it is dropped', async () => {
  const sim = simIo(2)
  await sim.run(async () => {
    const node = await start(sim.io)
    await node.run('create table sound (id int primary key); create table bad (id int primary key, v text)')
    await node.engine.flush()
    await node.run('insert into bad select i, md5(i::text) from generate_series(1, 100) i')
    await node.engine.flush()
    const path = sim.disk.paths().findLast((name) => name.endsWith('.table'))!
    sim.disk.flipBit(path, 100)
    let rows = 0
    const write = async () => {
      for (; rows < 30; rows++) {
        await node.run(`insert into sound values (${rows}); insert into bad values (${1000 + rows})`)
        await node.engine.flush()
      }
    }
    await assert.rejects(write, { code: 'data_corrupted', detail: `File ${path}, offset 0.` })
    assert.equal(await node.count('sound'), rows)
    await node.run('truncate bad')
    await pass(sim.io, 6000)
    await write()
    await node.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})

const tables = ['dropped', 'kept', 'emptied']
const filled = tables.map(
  (name) => `create table ${name} (id int primary key, v int unique);
    insert into ${name} select i, i from generate_series(1, 100) i`,
)
const ofUsers = { start: Uint8Array.of(0, 0, 0x40, 0), end: undefined }

test('the room of tables that were dropped just before a stop is given back after the start', async () => {
  const sim = simIo(3)
  await sim.run(async () => {
    let node = await start(sim.io)
    await node.run(filled.join(';'))
    await node.run('drop table dropped; truncate emptied; insert into emptied values (1, 1)')
    await node.close()
    node = await start(sim.io)
    await pass(sim.io, 6000)
    let entries = 0
    await node.store.scan(ofUsers, () => entries++)
    assert.equal(entries, 202)
    assert.deepEqual([await node.count('kept'), await node.count('emptied')], [100, 1])
    await node.close()
  })
})

test('so it is at a node of a cluster that was down at the time', async (t) => {
  const starts = t.mock.method(SimNode.prototype, 'start')
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.script(filled.join(';'))
  await cluster.advance('1s')
  await cluster.connect(3).query('checkpoint')
  await cluster.crash(3)
  await db.script('drop table dropped; truncate emptied; insert into emptied values (1, 1)')
  await cluster.restart(3)
  await cluster.advance('7s')
  const { engine } = (starts.mock.calls.at(-1)!.this as SimNode).opened.opened
  let entries = 0
  // Keys of a storage id alone are fences.
  const counting = visitAll(engine.versions(ofUsers), (key) => (entries += key.length > 4 ? 1 : 0))
  await cluster.advance('1s')
  await counting
  assert.equal(entries, 202)
})

test('a DROP makes room on a full disk though one before it has not made enough', async () => {
  const sim = simIo(4)
  await sim.run(async () => {
    const node = await start(sim.io)
    const fill = (table: string, rows: number) =>
      node.run(`insert into ${table} select i, md5(i::text) from generate_series(1, ${rows}) i`)
    for (const name of tables) await node.run(`create table ${name} (id int primary key, v text)`)
    await node.engine.flush()
    await fill('emptied', 3000)
    await node.engine.flush()
    const path = sim.disk.paths().findLast((name) => name.endsWith('.table'))!
    await fill('kept', 1000)
    sim.disk.capacityBytes = sim.disk.usedBytes() + 5000
    for (const statement of ['drop table dropped', 'truncate emptied']) {
      await node.run(statement)
      await pass(sim.io, 7000)
    }
    assert.ok(!sim.disk.paths().includes(path))
    await node.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})

test('a transaction that is too large for the disk does not leave it full', async () => {
  const sim = simIo(5)
  await sim.run(async () => {
    sim.disk.capacityBytes = 7.5 * mebibyte
    const node = await start(sim.io)
    await node.run('create table t (v text)')
    await pass(sim.io, 2000)
    const large = `insert into t select ${noise(100_000)} from generate_series(1, 80)`
    await assert.rejects(node.run(large), { code: 'disk_full' })
    await pass(sim.io, 12_000)
    await node.run("insert into t values ('small')")
    await node.close()
  })
})

test('nor those of a cluster', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create table t (v text)')
  await cluster.advance('2s')
  for (const node of cluster.nodes) cluster.disk(node).fill(5 * mebibyte)
  const large = `insert into t select ${noise(100_000)} from generate_series(1, 150)`
  await assert.rejects(db.query(large), { code: 'disk_full' })
  await cluster.advance('30s')
  await db.query("insert into t values ('small')")
})

test('CHECKPOINT that finds no room is refused, not kept waiting', async () => {
  const sim = simIo(6)
  await sim.run(async () => {
    const node = await start(sim.io)
    await node.run('create table t as select md5(i::text) from generate_series(1, 1000) i')
    sim.disk.capacityBytes = sim.disk.usedBytes()
    for (let i = 0; i < 2; i++) await assert.rejects(node.run('checkpoint'), { code: 'disk_full' })
    sim.disk.capacityBytes = Number.POSITIVE_INFINITY
    await pass(sim.io, 2000)
    await node.run('checkpoint')
    assert.equal(await node.count('t'), 1000)
    await node.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})
