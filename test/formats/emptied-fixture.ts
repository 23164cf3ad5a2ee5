/** Writes descriptors with `emptiedStorage` and `replacedStorages`: `node test/formats/emptied-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-emptied-'))
const db = await open(directory)
await db.script('create table truncated as select 0 as n; create table rewritten as select 1::bigint as n')
await db.script('truncate truncated; insert into truncated values (1); alter table rewritten alter n type int')
await db.script('create table keyed as select 1 as n; alter table keyed add primary key (n)')
await db.close()
saveFixture(process.argv[2], 'emptied', readDirectory(directory))
rmSync(directory, { recursive: true })
