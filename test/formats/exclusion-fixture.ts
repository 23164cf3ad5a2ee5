/** Writes plain and digested keys of an exclusion constraint: `node test/formats/exclusion-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-exclusion-'))
const db = await open(directory)
await db.script(`create table t (id int primary key, body text, exclude using hash (body with =));
  insert into t select n, repeat('x', n) from generate_series(8171, 8190) n`)
await db.close()
saveFixture(process.argv[2], 'exclusion', readDirectory(directory))
rmSync(directory, { recursive: true })
