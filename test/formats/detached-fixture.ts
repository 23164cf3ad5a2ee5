/** Writes partitions that name a replication mode and are detached: `node test/formats/detached-fixture.ts CHECKOUT_OF_0.0.1`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const { open } = await import(resolve(process.argv[2], 'src/client/index.ts'))
const directory = mkdtempSync(join(tmpdir(), 'lattice-detached-'))
const db = await open(directory)
for (const [name, mode, key, rows] of [
  ['keyed', 'quorum', 'primary key', 2],
  ['keyless', 'quorum', '', 0],
  ['streamed', 'stream', 'primary key', 2],
  ['events', 'local', 'primary key', 2],
])
  for (const statement of [
    `create table ${name}_parent (key text ${key}, v int) partition by list (key)`,
    `create table ${name} partition of ${name}_parent default with (replication = ${mode})`,
    `insert into ${name}_parent select ulid(), generate_series(1, ${rows})`,
    `alter table ${name}_parent detach partition ${name}`,
  ])
    await db.query(statement)
console.log((await db.query('select count(*) from events')).rows)
await db.close()
saveFixture('0.0.1', 'detached', readDirectory(directory))
rmSync(directory, { recursive: true })
