/** Writes GiST indexes on ltree and ltree[]: `node test/formats/label-index-fixture.ts NAME [CHECKOUT]`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const { open } = await import(resolve(process.argv[3] ?? '.', 'src/client/index.ts'))
const directory = mkdtempSync(join(tmpdir(), 'lattice-label-index-'))
const db = await open(directory)
await db.script(`create extension ltree; create table t (id int primary key, path ltree, paths ltree[]);
  insert into t select n, p, array[p] from generate_series(1, 100) n, text2ltree('g' || n % 10 || '.n' || n) p;
  create index on t using gist (path); create index on t using gist (paths)`)
await db.close()
saveFixture(process.argv[2], 'label-index', readDirectory(directory))
rmSync(directory, { recursive: true })
