/** Writes jsonb, large values and INCLUDE columns: `node test/formats/rows-fixture.ts NAME [CHECKOUT]`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const { open } = await import(resolve(process.argv[3] ?? '.', 'src/client/index.ts'))
const directory = mkdtempSync(join(tmpdir(), 'lattice-rows-'))
const db = await open(directory)
const insert = (
  from: number,
): string => `insert into doc select g, g, 'note ' || g, repeat('body ' || g, 1000 * (g % 3)),
  jsonb_build_object('n', g / 4.0, 'list', '[null, true, {"é": "\\""}]'::jsonb, 'pad', repeat('x', 40000 * (g % 3)))
  from generate_series(${from}, ${from + 2}) g`
await db.script(`create table doc (id int primary key, k int, note text, body text, data jsonb);
  create index on doc (k) include (note); ${insert(1)}`)
await db.query('checkpoint')
await db.query(insert(4))
await db.close()
saveFixture(process.argv[2], 'rows', readDirectory(directory))
rmSync(directory, { recursive: true })
