/** Writes a range index and an index in ICU order: `node test/formats/index-layouts-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-layouts-'))
const db = await open(directory)
await db.script(`create table t (id int primary key, name text collate "sv-x-icu", during int4range);
  insert into t select i, (array['Åsa', 'anna', 'Zorn', 'Örjan'])[1 + i % 4] || i, int4range(10 * i, 10 * i + i % 9)
    from generate_series(1, 50) i;
  create index on t (name); create index on t using gist (during)`)
await db.close()
saveFixture(process.argv[2], 'index-layouts', readDirectory(directory))
rmSync(directory, { recursive: true })
