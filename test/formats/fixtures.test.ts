/** Data written by earlier releases opens whole and accepts writes; data of later ones is rejected untouched. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { formats, formatsOn, logStreams, storageIds } from '../../src/base/index.ts'
import { EventStore } from '../../src/client/events/index.ts'
import { open } from '../../src/client/index.ts'
import { SimCluster } from '../../src/testing/sim-cluster.ts'
import { withoutChromium } from '../browser/chromium.ts'
import {
  afterFixturesMicros,
  type Files,
  fixtureNames,
  loadFixture,
  readDirectory,
  writeDirectory,
  writeSimDisk,
} from './archive.ts'
import { checkReads, checkWrites, useEvents } from './contents.ts'
import { importDatabases, withPage } from './indexed-db.ts'

const root = join(import.meta.dirname, '../..')
const scratch = mkdtempSync(join(tmpdir(), 'lattice-formats-'))
after(() => rmSync(scratch, { recursive: true }))
const events = { values: [20, 300, 'erased', 4000], total: 4320 }

function unpack(name: string, kind: string): string {
  const directory = mkdtempSync(join(scratch, kind))
  writeDirectory(directory, loadFixture(name, kind))
  return directory
}

for (const name of fixtureNames('standalone')) {
  test(`${name}: a standalone directory`, async () => {
    const directory = unpack(name, 'standalone')
    for (let start = 0; start < 2; start++) {
      await using db = await open(directory)
      // Three rows were flushed; one of them is deleted in the log.
      if (start === 0) assert.match(JSON.stringify((await db.query('explain table account')).rows), / rows=[34] /)
      await checkReads(db)
      await checkWrites(db)
      await db.query('checkpoint')
    }
    assert.equal(readFileSync(`${directory}/FORMAT`, 'utf8'), `latticedb data format ${formats.directory.current}\n`)
  })

  test(`${name}: three nodes with unflushed logs`, async () => {
    const disks = loadFixture<Record<string, Files>>(name, 'cluster')
    await using cluster = new SimCluster({
      onWorld: (world) => {
        world.nowMicros = 3_600_000_000
        const create = world.disk.bind(world)
        world.disk = (host) => {
          const disk = create(host)
          writeSimDisk(disk, disks[disk.name])
          return disk
        }
      },
    })
    for (let start = 0; start < 2; start++) {
      await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
      await checkReads(cluster.connect(2))
      await cluster.advance('5s')
      for (const node of cluster.nodes) {
        await cluster.transferLeader('account', node)
        await cluster.transferLeader('large', node)
        await checkReads(cluster.connect(node))
      }
      await checkWrites(cluster.connect(1))
      for (const node of cluster.nodes) await cluster.crash(node)
    }
  })

  test(`${name}: a standalone directory grows into a cluster that outlives its first node`, async () => {
    await using cluster = new SimCluster({
      onWorld: (world) => {
        world.nowMicros = afterFixturesMicros
        const create = world.disk.bind(world)
        world.disk = (host) => {
          const disk = create(host)
          if (host === 'clients') return disk
          world.disk = create
          writeSimDisk(disk, loadFixture(name, 'standalone'))
          return disk
        }
      },
    })
    await cluster.boot()
    await cluster.connect(1).query('create table added (id int)')
    await checkWrites(cluster.connect(1))
    await cluster.advance('30s')
    await cluster.crash(1)
    await cluster.advance('10s')
    for (const node of [2, 3]) {
      const db = cluster.connect(node)
      await checkWrites(db)
      await checkReads(db)
      assert.deepEqual((await db.query('select relname from pg_class order by oid desc limit 1')).rows, [
        { relname: 'added' },
      ])
    }
  })

  test(`${name}: an event store directory`, async () => {
    const module = `${root}/src/client/events/index.ts`
    assert.deepEqual(await useEvents({ module, at: unpack(name, 'events'), append: [4000] }), events)
  })

  test(`${name}: IndexedDB`, { skip: withoutChromium }, () =>
    withPage(root, async (page) => {
      await importDatabases(page, loadFixture(name, 'indexed-db'))
      const options = { module: 'latticedb/events', at: 'indexeddb', append: [4000] }
      assert.deepEqual(await page.evaluate(useEvents, options), events)
    }),
  )
}

test('a directory with a newer version of any disk format is rejected untouched', async () => {
  const directory = join(scratch, 'newer')
  await (await open(directory)).close()
  const before = readDirectory(directory)
  const rejects = async (file: string, text: string, message: RegExp): Promise<void> => {
    writeFileSync(join(directory, file), text)
    await assert.rejects(open(directory), { message })
    await assert.rejects(EventStore.open('orders', { at: directory }), { message })
    assert.equal(readFileSync(join(directory, file), 'utf8'), text)
    writeFileSync(join(directory, file), before[file].latin1)
  }
  const withVersion = (format: string) => JSON.stringify({ ...JSON.parse(before.VERSIONS.latin1), [format]: 99 })
  for (const [format, { title, current }] of formatsOn('disk'))
    await rejects('VERSIONS', withVersion(format), new RegExp(`${title}. has format 99, not format ${current}`))
  await rejects('VERSIONS', withVersion('future'), /unknown format "future", version 99/)
  await rejects('VERSIONS', '{', /VERSIONS is missing or damaged/)
  await rejects('FORMAT', 'latticedb data format 99\n', /has format 99, not format \d/)
  assert.deepEqual(readDirectory(directory), before)
})

test('each reserved storage id and log stream has one owner', () => {
  for (const ids of [Object.values(storageIds), Object.values(logStreams)])
    assert.equal(new Set<number>(ids).size, ids.length)
})
