/** Writes an inverted index with posting lists, marks and loose entries: `node test/formats/posting-lists-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-posting-lists-'))
const db = await open(directory)
await db.script(`create table t (key text primary key, n int, tags int[]);
  insert into t select repeat('k', n % 2 * 20) || n, n, array[n % 3] from generate_series(1, 1200) n;
  create index on t using gin (tags)`)
await db.script(
  "delete from t where n <= 30; update t set tags = '{7}' where n <= 60; insert into t values ('2', 2, '{0}')",
)
await db.close()
saveFixture(process.argv[2], 'posting-lists', readDirectory(directory))
rmSync(directory, { recursive: true })
