/** A stored directory with two data keys, a cold SSTable and Snappy blocks stays readable. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspectStorage } from '../../src/storage/index.ts'
import { simIo } from '../../src/testing/index.ts'
import { fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('at-rest'))
  test(`${name}: encryption and the cold tier`, async () => {
    const { io, disk, run } = simIo(1)
    writeSimDisk(disk, loadFixture(name, 'at-rest'))
    await run(async () => {
      const report = await inspectStorage(io, '/data', { key: new Uint8Array(32).fill(7), cold: '/data/objects' })
      assert.deepEqual(report.problems, [])
      assert.deepEqual(
        report.tables.map(({ tier, codec }) => `${tier} ${codec}`),
        ['cold snappy', 'warm snappy'],
      )
      assert.deepEqual(
        [report.streams[0].lastIndex, report.encryption?.dataKey, report.encryption?.complete],
        [2, 2, false],
      )
    })
  })
