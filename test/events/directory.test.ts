/** SQL and event stores in one data directory, and the migration of directories that release 0.0.1 wrote. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { brotliDecompressSync } from 'node:zlib'
import { EventStore } from '../../src/client/events/index.ts'
import { open } from '../../src/client/index.ts'
import { openEventDirectory } from '../../src/events/store/directory.harness.ts'
import { openEventStore } from '../../src/events/store/index.ts'
import { openEventDatabases } from '../../src/node/events/event-databases.ts'
import { findLegacySpaces } from '../../src/node/events/legacy-events.ts'
import { openStore } from '../../src/node/store/store.ts'
import { SimWorld } from '../../src/testing/sim-world.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-shared-'))
after(() => rmSync(root, { recursive: true }))

async function addRow(at: string): Promise<number> {
  await using db = await open(at)
  await db.script('create table if not exists account (id int); insert into account select count(*) + 1 from account')
  return (await db.query('table account')).rows.length
}

async function addEvent(at: string): Promise<number> {
  await using orders = await EventStore.open('orders', { at })
  await orders.append({ cents: 10 })
  return orders.count
}

test('SQL and an event store alternate on a directory, whichever comes first', async () => {
  for (const steps of [
    [addRow, addEvent],
    [addEvent, addRow],
  ])
    for (const count of [1, 2]) for (const step of steps) assert.equal(await step(join(root, steps[0].name)), count)
})

test('handles that are open at once share events and close independently', async () => {
  const at = join(root, 'concurrent')
  const [db, one, two] = await Promise.all([
    open(at),
    EventStore.open('orders', { at }),
    EventStore.open('orders', { at: `${at}/.` }),
  ])
  await db.script(`create table orders (cents int) with (replication = local); insert into orders values (1);
    create materialized view prices with (continuous) as select cents, count(*) from orders group by 1`)
  await Promise.all([one.append({ cents: 2 }), two.append({ cents: 4 })])
  assert.deepEqual((await db.query('select sum(cents)::int from orders')).rows, [{ sum: 7 }])
  await one.views()
  await one.close()
  await db.close()
  await assert.rejects(one.append({}), { code: 'store_closed' })
  await two.append({ cents: 8 })
  const reopened = await open(at)
  assert.equal((await reopened.query('table prices')).rows.length, 4)
  await reopened.close()
  assert.deepEqual(await Promise.all([two.close(), addEvent(at)]), [undefined, 5])
})

test('an unclosed event store lets the process exit', () => {
  const program = `const { EventStore } = await import(process.argv[1])
    const store = await EventStore.open('Any name é', { at: process.argv[2] })
    await store.append(1)
    process.stdout.write(String(store.count))`
  const args = [
    '--input-type=module',
    '-e',
    program,
    import.meta.resolve('../../src/client/events/index.ts'),
    join(root, 'unclosed'),
  ]
  assert.equal(execFileSync(process.execPath, args, { encoding: 'utf8', timeout: 60_000 }), '1')
})

interface Fixture {
  readonly identity: unknown
  readonly files: readonly { path: string; size: number; base64: string }[]
}
const archive = brotliDecompressSync(readFileSync(join(import.meta.dirname, 'released/directories.json.br')))
for (const [name, { identity, files }] of Object.entries<Fixture>(JSON.parse(archive.toString())))
  test(`a directory that 0.0.1 opened both ways has its rows, events and views: ${name}`, async () => {
    const at = join(root, name)
    for (const { path, size, base64 } of files) {
      mkdirSync(dirname(join(at, path)), { recursive: true })
      writeFileSync(join(at, path), base64, 'base64')
      truncateSync(join(at, path), size)
    }
    const merged = name === 'sameName'
    assert.equal(await addRow(at), 3)
    assert.equal(await addEvent(at), merged ? 4 : 3)
    await using orders = await EventStore.open('orders', { at })
    assert.deepEqual(await (await orders.views()).get('total'), { cents: merged ? 17 : 13 })
    if (!merged) assert.deepEqual(orders.identity, identity)
    assert.equal(await addRow(at), 4)
    if (name !== 'skipped') return
    await using db = await open(at)
    assert.deepEqual((await db.query('select count(*), min(g) from large')).rows, [{ count: 39, min: 2 }])
  })

test('the migration resumes after a crash at any disk operation', async () => {
  const event = { value: Buffer.from('1'), contentType: 'application/json' }
  const options = { directory: '/data', segmentBytes: 1 << 16, cacheBytes: 1 << 20 }
  for (let step = 1, crashed = true; crashed; step++) {
    const world = new SimWorld(`migration ${step}`)
    const disk = world.disk()
    let io = world.node(disk)
    await world.run(async () => {
      const opened = await openStore({ io, ...options })
      const databases = await openEventDatabases(io, opened)
      await databases.create('merged', {})
      await (await databases.open('merged'))!.store.append([event])
      await databases.close()
      await opened.close()
      const old = await openEventDirectory(io, '/data')
      for (const name of ['copied', 'merged']) {
        const store = await openEventStore({
          name,
          map: await old.openMap(`events/${name}`),
          clock: io.clock,
          random: io.random,
        })
        await store.append([event, event])
      }
      await old.close()
    })
    const crashAt = disk.operations + step
    disk.onOperation = ({ number }) => (number === crashAt ? 'crash' : undefined)
    await world.run(
      async () => (await openStore({ io, ...options })).close(),
      () => io.dead,
    )
    crashed = io.dead
    assert.ok(crashed || step > 10, 'the migration was interrupted')
    disk.onOperation = undefined
    if (crashed) io = world.node(disk)
    await world.run(async () => {
      const opened = await openStore({ io, ...options })
      const databases = await openEventDatabases(io, opened)
      for (const [name, count] of [
        ['copied', 2],
        ['merged', 3],
      ] as const)
        assert.equal(
          (await (await databases.open(name))!.store.changes(0, 9)).events.length,
          count,
          `${name}, step ${step}`,
        )
      assert.deepEqual(await findLegacySpaces(io, opened.engine), [])
    })
  }
})
