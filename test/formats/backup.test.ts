/** Backups of earlier releases restore. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listBackups, Repository } from '../../src/backup/index.ts'
import { restoreDirectory } from '../../src/node/recovery/restore.ts'
import { simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { afterFixturesMicros, fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('backup'))
  test(`${name}: a full backup, an incremental one and an archive restore`, async () => {
    const { io, disk, run } = simIo(1)
    io.clock.wallOffsetMicros = afterFixturesMicros
    writeSimDisk(disk, loadFixture(name, 'backup'))
    await run(async () => {
      const { backups } = await listBackups(await Repository.open(io, '/data/backups', { keyFile: '/data/key' }))
      assert.deepEqual(
        backups.map(({ kind }) => kind),
        ['full', 'incremental'],
      )
      await restoreDirectory(io, { from: '/data/backups', keyFile: '/data/key', directory: '/restored' })
      const restored = await openSimulated(io, '/restored')
      for (const table of ['t', 'q', 'l'])
        assert.deepEqual(await restored.column(`select v from ${table} order by v`), [1, 2, 3])
      assert.deepEqual(await restored.column('select name from lattice_backup_schedules'), [])
      const original = await openSimulated(io, '/data')
      assert.deepEqual(await original.column('select name from lattice_backup_schedules'), ['yearly'])
    })
  })
