/** The first start on a directory of an earlier release loses power at each of its disk operations in turn. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formats } from '../../src/base/index.ts'
import { EmbeddedChannel } from '../../src/client/connection/embedded-channel.ts'
import { SessionClient } from '../../src/client/session/session-client.ts'
import { type OpenedDatabase, openClusterDatabase, openDatabase } from '../../src/node/database.ts'
import { checkFormat } from '../../src/storage/index.ts'
import type { DiskOperation } from '../../src/testing/sim-disk.ts'
import type { SimIo } from '../../src/testing/sim-io.ts'
import { SimWorld, simIo } from '../../src/testing/sim-world.ts'
import { releaseTest, scaled } from '../scale.ts'
import { afterFixturesMicros, type Files, fixtureNames, loadFixture, writeSimDisk } from './archive.ts'
import { checkReads } from './contents.ts'

const files = loadFixture('0.0.1', 'standalone')
/** A power cut at one of these leaves the same disk as a power cut just before the next operation. */
/** The distance between crash points. */
const stride = scaled(6, 1)
const readOnly = new Set(['list', 'size', 'read', 'close'])

const storage = { directory: '/data', cacheBytes: 1 << 20, segmentBytes: 1 << 20, memtableBytes: 4 << 20 }
const standalone = (io: SimIo): Promise<OpenedDatabase> => openDatabase({ ...storage, io })

function clusterNode(io: SimIo, host = 'localhost'): ReturnType<typeof standalone> {
  const addresses = { peer: { host, port: 7400 }, pg: { host, port: 7432 }, httpPort: 7480 }
  return openClusterDatabase({ ...storage, ...addresses, io, seeds: [], locality: {}, insecure: true })
}

async function openAndCheck(io: SimIo, open: typeof standalone): Promise<void> {
  const { database } = await open(io)
  const connect = async () => new EmbeddedChannel(io, database, 'lattice', 'lattice', '')
  await checkReads(new SessionClient({ io, connect, maxSessions: 1, onClose: async () => {} }))
  assert.equal((await checkFormat(io, '/data')).layout, formats.directory.current)
}

/** Returns the number of crash points. `skips` plants a bug by dropping disk operations. */
async function crashEverywhere(
  skips: (operation: DiskOperation) => boolean,
  open = standalone,
  step = 1,
): Promise<number> {
  for (let point = 1; ; point += step) {
    const { world, disk, io } = simIo(`migration ${point}`)
    if (open === clusterNode) world.nowMicros = afterFixturesMicros
    writeSimDisk(disk, files)
    let count = 0
    disk.onOperation = (operation) => {
      if (!readOnly.has(operation.kind) && ++count === point) return 'crash'
      return skips(operation) ? 'skip' : undefined
    }
    await world.run(
      () => openAndCheck(io, open),
      () => io.dead,
    )
    if (!io.dead) return point - step
    disk.onOperation = undefined
    await world
      .run(() => openAndCheck(world.node(disk), open))
      .catch((cause: Error) => {
        throw new Error(`after a crash at operation ${point}: ${cause.message}`, { cause })
      })
  }
}

test('a migration resumes after a crash at any disk operation', async (t) => {
  const points = await crashEverywhere(() => false, standalone, stride)
  t.diagnostic(`${points} crash points`)
  assert.ok(points > 15)
})

test('conversion to a cluster resumes after a crash at any disk operation', async (t) => {
  const points = await crashEverywhere(() => false, clusterNode, stride)
  t.diagnostic(`${points} crash points`)
  assert.ok(points > 30)
})

releaseTest('planted bug: conversion does not sync its SSTable', async () => {
  const skips = ({ kind, path }: DiskOperation) => kind === 'sync' && path.endsWith('.table')
  await assert.rejects(crashEverywhere(skips, clusterNode), /after a crash/)
})

test("the migration of a cluster node's directory resumes after a crash at any disk operation", async (t) => {
  // Two of the three nodes, so that every quorum needs the one that crashed.
  const fixture = Object.entries(loadFixture<Record<string, Files>>('0.0.1', 'cluster'))
    .filter(([host]) => host !== 'clients')
    .slice(0, 2)
  for (let point = 1; ; point += stride) {
    const world = new SimWorld(point)
    world.nowMicros = 3_600_000_000
    const disks = fixture.map(([host]) => world.disk(host))
    for (const [i, disk] of disks.entries()) writeSimDisk(disk, fixture[i][1])
    const [other, victim] = disks
    let count = 0
    victim.onOperation = ({ kind }) => (!readOnly.has(kind) && ++count === point ? 'crash' : undefined)
    const io = world.node(victim, victim.name)
    // Without a quorum the node migrates its directory and then waits.
    await world.run(
      () => clusterNode(io, victim.name),
      () => io.dead || world.nowMicros > 3_601_000_000,
    )
    if (!io.dead) {
      t.diagnostic(`${point - stride} crash points`)
      return assert.ok(point - stride >= 15)
    }
    await world.run(() =>
      Promise.all([
        clusterNode(world.node(other, other.name), other.name),
        openAndCheck(world.node(victim, victim.name), (next) => clusterNode(next, victim.name)),
      ]),
    )
  }
})

for (const name of fixtureNames('jobs'))
  for (const open of [standalone, clusterNode])
    test(`${name}: an unfinished job resumes from its checkpoint (${open.name})`, async () => {
      const { world, disk, io } = simIo(name)
      world.nowMicros = afterFixturesMicros
      writeSimDisk(disk, loadFixture(name, 'jobs'))
      await world.run(async () => {
        const { database } = await open(io)
        const connect = async () => new EmbeddedChannel(io, database, 'lattice', 'lattice', '')
        const db = new SessionClient({ io, connect, maxSessions: 1, onClose: async () => {} })
        await new Promise<void>((done) => io.tasks.after(10_000, done))
        assert.deepEqual(await db.sql`select state, attempts, rows_done::int from lattice_jobs`, [
          { state: 'succeeded', attempts: 2, rows_done: 5000 },
        ])
        assert.equal(
          (await db.query('insert into t select generate_series(1, 5001) on conflict (v) do nothing')).rowCount,
          1,
        )
      })
    })

test('planted bug: a version file is renamed without being synced', async () => {
  const skips = ({ kind, path }: DiskOperation) => kind === 'sync' && path.endsWith('.new')
  await assert.rejects(crashEverywhere(skips), /damaged|unknown format/)
})
