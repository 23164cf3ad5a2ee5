/** Writes a subscription that stopped between two pieces of a copy: `node test/formats/partial-copy-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setKnobs } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { rowsAt, startSource } from '../recovery/postgres-source.ts'
import { until } from '../wait.ts'
import { readDirectory, saveFixture } from './archive.ts'

setKnobs({ wholeCopyBytes: 1, publisherSliceBytes: 1, copyPieceRows: 10 })
using source = await startSource()
const publication = 'lattice_import_0123456789abcdef'
const table = 'create table t (id int primary key, u int unique)'
await rowsAt(
  source.url(),
  `${table}; insert into t select i, i from generate_series(1, 30) i; create publication ${publication} for table t`,
)
const directory = mkdtempSync(join(tmpdir(), 'lattice-partial-copy-'))
const db = await open(directory)
await db.script(
  `${table}; alter table t add check (id <> 25); create subscription s connection '${source.url()}' publication ${publication} with (disable_on_error, plugin = test_decoding)`,
)
await until('the stop', 30_000, async () => !(await db.sql`select subenabled from pg_subscription`)[0].subenabled)
await db.query('alter subscription s set (slot_name = none)')
await db.close()
saveFixture(process.argv[2], 'partial-copy', readDirectory(directory))
rmSync(directory, { recursive: true })
