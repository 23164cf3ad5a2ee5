/** The first start on a directory of an earlier release loses power at each of its disk operations in turn. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formats } from '../../src/base/index.ts'
import { EmbeddedChannel } from '../../src/client/embedded-channel.ts'
import { SessionClient } from '../../src/client/session-client.ts'
import { openDatabase } from '../../src/node/database.ts'
import { checkFormat } from '../../src/storage/index.ts'
import type { DiskOperation } from '../../src/testing/sim-disk.ts'
import type { SimIo } from '../../src/testing/sim-io.ts'
import { simIo } from '../../src/testing/sim-world.ts'
import { loadFixture, writeSimDisk } from './archive.ts'
import { checkReads } from './contents.ts'

const files = loadFixture('0.0.1', 'standalone')
/** A power cut at one of these leaves the same disk as a power cut just before the next operation. */
const readOnly = new Set(['list', 'size', 'read', 'close'])

async function openAndCheck(io: SimIo): Promise<void> {
  const { database } = await openDatabase({ io, directory: '/data', cacheBytes: 1 << 20, segmentBytes: 1 << 20 })
  const connect = async () => new EmbeddedChannel(io, database, 'lattice', 'lattice', '')
  await checkReads(new SessionClient({ io, connect, maxSessions: 1, onClose: async () => {} }))
  assert.equal((await checkFormat(io, '/data')).layout, formats.directory.current)
}

/** Returns the number of crash points. `skips` plants a bug by dropping disk operations. */
async function crashEverywhere(skips: (operation: DiskOperation) => boolean): Promise<number> {
  for (let point = 1; ; point++) {
    const { world, disk, io } = simIo(`migration ${point}`)
    writeSimDisk(disk, files)
    let count = 0
    disk.onOperation = (operation) => {
      if (!readOnly.has(operation.kind) && ++count === point) return 'crash'
      return skips(operation) ? 'skip' : undefined
    }
    await world.run(
      () => openAndCheck(io),
      () => io.dead,
    )
    if (!io.dead) return point - 1
    disk.onOperation = undefined
    await world
      .run(() => openAndCheck(world.node(disk)))
      .catch((cause: Error) => {
        throw new Error(`after a crash at operation ${point}: ${cause.message}`, { cause })
      })
  }
}

test('a migration resumes after a crash at any disk operation', async (t) => {
  const points = await crashEverywhere(() => false)
  t.diagnostic(`${points} crash points`)
  assert.ok(points > 15)
})

test('planted bug: a version file is renamed without being synced', async () => {
  const skips = ({ kind, path }: DiskOperation) => kind === 'sync' && path.endsWith('.new')
  await assert.rejects(crashEverywhere(skips), /damaged|unknown format/)
})
