/** Writes the fixture of a standby and its archive: `node test/formats/standby-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { openDatabase } from '../../src/node/database.ts'
import { backupServiceOf } from '../../src/operations/backup/backup-service.ts'
import { simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/standby-fixture.ts NAME')
const { io, disk, run } = simIo(1)
await run(async () => {
  const location = '/data/archive'
  const { db, database, sleep } = await openSimulated(io, '/data/primary')
  backupServiceOf(database).archive({ location })
  const standby = await openDatabase({ io, directory: '/data/standby', standbyOf: { location } })
  await db.script('create table t (v int); insert into t values (1)')
  await sleep(3_000)
  await standby.close()
  await db.script('insert into t values (2)')
  await db.close()
})
const kept = Object.entries(readSimDisk(disk)).filter(([path]) => !/^primary|BALLAST$/.test(path))
saveFixture(name, 'standby', Object.fromEntries(kept))
