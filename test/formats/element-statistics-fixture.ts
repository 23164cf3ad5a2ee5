/** Writes the statistics of an array column's elements: `node test/formats/element-statistics-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-element-statistics-'))
const db = await open(directory)
await db.script(`create table t (tags int[], data jsonb) with (autovacuum_enabled = false);
  insert into t select array[n % 2], jsonb_build_object('a', array[n % 4]) from generate_series(1, 100) n; analyze t`)
await db.close()
saveFixture(process.argv[2], 'element-statistics', readDirectory(directory))
rmSync(directory, { recursive: true })
