/** Writes French stems, and a role default that 0.2.0 ignored: `node test/formats/stems-fixture.ts NAME [CHECKOUT]`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const [name, checkout] = process.argv.slice(2)
const { open }: typeof import('../../src/client/index.ts') = await import(
  resolve(checkout ?? '.', 'src/client/index.ts')
)
const directory = mkdtempSync(join(tmpdir(), 'lattice-stems-'))
const db = await open(directory)
await db.script(`create table post (body text, words tsvector generated always as (to_tsvector('french', body)) stored);
  create index french on post using gin (to_tsvector('french', body)); create index english on post using gin (to_tsvector('english', body));
  insert into post values ('ambiguïté')`)
if (name === '0.2.0') await db.query('alter role lattice set array_nulls = off')
await db.close()
saveFixture(name, 'stems', readDirectory(directory))
rmSync(directory, { recursive: true })
