/** Writes hash and GiST indexes: `node test/formats/indexes-fixture.ts next`, or `… 0.0.1 CHECKOUT_OF_0.0.1`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const [name, checkout = join(import.meta.dirname, '../..')] = process.argv.slice(2)
const { open } = await import(resolve(checkout, 'src/client/index.ts'))
const directory = mkdtempSync(join(tmpdir(), 'lattice-indexes-'))
const db = await open(directory)
await db.script(`create extension btree_gist;
  create table t (id int primary key, word text, n int, during int4range, search tsvector);
  insert into t select i, 'w' || i, i, int4range(i, i + 1), to_tsvector('simple', 'w' || i) from generate_series(1, 50) i;
  create index on t using hash (word); create index on t using gist (n);
  create index on t using gist (during); create index on t using gist (search)`)
if (name !== '0.0.1')
  await db.script(`create extension postgis;
    create table places (id int primary key, p point, b box, g geometry, h geography);
    insert into places select i, point(i, -i), box(point(i, i), point(i + 0.5, i + 0.5)), g, g::geography
      from generate_series(1, 50) i, lateral (select st_expand(st_point(i, i), 0.1) g) shape;
    create index on places using gist (p); create index on places using gist (b);
    create index on places using gist (g); create index on places using gist (h)`)
await db.close()
saveFixture(name, 'indexes', readDirectory(directory))
rmSync(directory, { recursive: true })
