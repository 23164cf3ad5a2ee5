/** Writes a `drop index` job that waits for a reader: `node test/formats/index-drop-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-index-drop-'))
const db = await open(directory)
await db.script('create table t as select 1 as v; create unique index i on t (v)')
const reader = await db.begin()
await reader.query('table t')
const dropping = db.query('drop index concurrently i')
while ((await db.query("select from lattice_jobs where kind = 'drop index' and state = 'running'")).rowCount === 0)
  await setImmediate()
saveFixture(process.argv[2], 'index-drop', readDirectory(directory))
await reader.commit()
await dropping
await db.close()
rmSync(directory, { recursive: true })
