/** Writes the fixture of an encrypted backup destination: `node test/formats/backup-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { writeText } from '../../src/io/index.ts'
import { backupServiceOf } from '../../src/operations/backup/backup-service.ts'
import { simIo } from '../../src/testing/index.ts'
import { openSimulated } from '../sim/backup/standalone.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/backup-fixture.ts NAME')
const { io, disk, run } = simIo(1)
await run(async () => {
  const { db, database, sleep } = await openSimulated(io, '/data')
  await writeText(io, '/data/key', 'k'.repeat(32))
  const insert = (v: number) =>
    db.script(['t', 'q', 'l'].map((table) => `insert into ${table} (v) values (${v})`).join(';'))
  await db.script(`
    create table t (v int primary key); create table q (v int primary key) with (replication = quorum);
    create table l (v int) with (replication = local);
    select lattice_keep_history(60), lattice_schedule_backup('yearly', '@yearly', '/data/scheduled')`)
  await insert(1)
  backupServiceOf(database).archive({ location: '/data/backups', keyFile: '/data/key' })
  await sleep(2_000)
  await insert(2)
  await db.backup('/data/backups', { keyFile: '/data/key' })
  await insert(3)
  await sleep(2_000)
  await db.close()
})
saveFixture(name, 'backup', readSimDisk(disk))
