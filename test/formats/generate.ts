/** Writes a set of fixtures with the code of a checkout: `node test/formats/generate.ts NAME [CHECKOUT]`. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { Client } from '../../src/client/client.ts'
import type { SimDisk } from '../../src/testing/sim-disk.ts'
import { type Files, readDirectory, readSimDisk, saveFixture } from './archive.ts'
import { flushed, undelivered, unflushed, useEvents } from './contents.ts'
import { exportDatabases, withPage } from './indexed-db.ts'

const [name, checkout = join(import.meta.dirname, '../..')] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/generate.ts NAME [CHECKOUT]')
const root = resolve(checkout)
const { open }: typeof import('../../src/client/index.ts') = await import(`${root}/src/client/index.ts`)
const { simCluster }: typeof import('../../src/testing/index.ts') = await import(`${root}/src/testing/index.ts`)
const { sizes }: typeof import('../../src/testing/sim-node.ts') = await import(`${root}/src/testing/sim-node.ts`)
// Up to f3f60ba8 the replication modes were in src/sql.
const modes = existsSync(`${root}/src/modes`) ? `${root}/src/modes` : `${root}/src/sql`
const { Outbox }: typeof import('../../src/modes/local/outbox.ts') = await import(`${modes}/local/outbox.ts`)

async function writeUnflushed(db: Client): Promise<void> {
  for (const statement of unflushed) await db.query(statement)
  const { deliver } = Outbox.prototype
  Outbox.prototype.deliver = async () => {}
  await db.transaction(async (tx) => {
    for (const statement of undelivered) await tx.query(statement)
  })
  Outbox.prototype.deliver = deliver
}

/** The directory is copied while it is open, as a crash would leave it. */
async function standalone(directory: string): Promise<Files> {
  await using db = await open(directory)
  for (const statement of [...flushed, 'checkpoint']) await db.query(statement)
  await writeUnflushed(db)
  return readDirectory(directory)
}

/** An index build in the middle of its backfill, waiting for a locked row. */
async function unfinishedJob(directory: string): Promise<Files> {
  await using db = await open(directory)
  await db.query('create table t as select g as v from generate_series(1, 5000) g')
  const building = db.query('create unique index concurrently i on t (v)')
  const reach = async (rows: number): Promise<void> => {
    while ((await db.query('select from lattice_jobs where rows_done >= $1', [rows])).rowCount === 0)
      await setImmediate()
  }
  await reach(0)
  const files = await db.transaction(async (tx) => {
    await tx.query('select from t where v = 5000 for update')
    await reach(4999)
    return readDirectory(directory)
  })
  await building
  return files
}

async function threeNodes(): Promise<Record<string, Files>> {
  sizes.memtableBytes = 16 << 20
  const disks: SimDisk[] = []
  await using cluster = await simCluster({
    seed: 1,
    onWorld: (world) => {
      const create = world.disk.bind(world)
      world.disk = (host) => disks[disks.push(create(host)) - 1]
    },
  })
  const db = cluster.connect(2)
  for (const statement of flushed) await db.query(statement)
  await cluster.splitAt('entry')
  await cluster.transferLeader('entry', 3)
  await cluster.advance('7s')
  for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
  const sstables = () => disks.flatMap((disk) => disk.paths().filter((path) => path.endsWith('.table')))
  const before = sstables()
  await writeUnflushed(db)
  for (const node of cluster.nodes) await cluster.crash(node)
  assert.deepEqual(sstables(), before, 'the last commits must be in the log only')
  return Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)]))
}

using scratch = mkdtempDisposableSync(join(tmpdir(), 'lattice-fixture-'))
if (name !== '0.0.1') saveFixture(name, 'jobs', await unfinishedJob(join(scratch.path, 'jobs')))
saveFixture(name, 'standalone', await standalone(join(scratch.path, 'sql')))
saveFixture(name, 'cluster', await threeNodes())
const append = [1, 20, 300]
const at = join(scratch.path, 'events')
await useEvents({ module: `${root}/src/client/events/index.ts`, at, append })
saveFixture(name, 'events', readDirectory(at))
await withPage(root, async (page) => {
  await page.evaluate(useEvents, { module: 'latticedb/events', at: 'indexeddb', append })
  saveFixture(name, 'indexed-db', await exportDatabases(page))
})
