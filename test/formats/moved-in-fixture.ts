/** Writes a subscription, a collation, a database locale, ltree and Z coordinates: `node test/formats/moved-in-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-moved-in-'))
const db = await open(directory)
await db.query("create database de template template0 locale 'de_DE.UTF-8'")
await db.script(`create extension ltree; create extension postgis; create collation numbered (provider = icu, locale = 'und-u-kn-true');
  create table t (name text collate numbered, path ltree primary key, place geometry(PointZ));
  insert into t values ('r10', 'a.b', 'POINT(1 2 3)'), ('r9', 'a', null);
  create subscription s connection 'host=127.0.0.1 password=x' publication p with (connect = false)`)
await db.close()
saveFixture(process.argv[2], 'moved-in', readDirectory(directory))
rmSync(directory, { recursive: true })
