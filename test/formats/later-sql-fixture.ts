/** Writes the definitions of PostgreSQL 18: `node test/formats/later-sql-fixture.ts next`. With a checkout of 486debbc, its money column. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const [name, checkout] = process.argv.slice(2)
const { open } = await import(resolve(checkout ?? '.', 'src/client/index.ts'))
const directory = mkdtempSync(join(tmpdir(), 'lattice-later-sql-'))
const db = await open(directory)
if (checkout === undefined) {
  await db.script('create role ann; create role team; grant team to ann with inherit false, set false')
  await db.script(readFileSync(join(import.meta.dirname, '../sql/dump/later-objects.sql'), 'utf8'))
  await db.script(`create type mood as enum ('ok'); grant usage on type mood to ann with grant option;
    alter default privileges grant usage on types to team; create table draft (n int not null); alter table draft rename to final;
    create role lead; create role aide; grant team to lead with admin option; grant team to aide with inherit false;
    grant team to aide with set false granted by lead; create table own (); alter table own owner to lead; revoke maintain on own from lead`)
} else await db.script("create table t (a text, m money, n int, b text); insert into t values ('a', null, 7, 'b')")
await db.close()
saveFixture(name, checkout === undefined ? 'later-sql' : 'null-money', readDirectory(directory))
rmSync(directory, { recursive: true })
