/** Standbys of earlier releases resume. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openDatabase } from '../../src/node/database.ts'
import { simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { afterFixturesMicros, fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('standby'))
  test(`${name}: a standby resumes and is promoted`, async () => {
    const { io, disk, run } = simIo(1)
    io.clock.wallOffsetMicros = afterFixturesMicros
    writeSimDisk(disk, loadFixture(name, 'standby'))
    await run(async () => {
      const opened = await openDatabase({ io, directory: '/data/standby', standbyOf: { location: '/data/archive' } })
      await opened.standby!.promote()
      await opened.close()
      const promoted = await openSimulated(io, '/data/standby')
      assert.deepEqual(await promoted.column('select v from t order by v'), [1, 2])
    })
  })
