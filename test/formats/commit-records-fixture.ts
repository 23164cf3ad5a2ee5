/** Writes a commit record and a fence: `node test/formats/commit-records-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { startOurs } from '../clients/server.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-commits-'))
const server = await startOurs(directory)
const db = await open(server.url, { failover: true })
await db.query('create table token (committed text, refused text)')
await db.query("insert into token values (current_setting('lattice.commit_token')) returning 7, null")
const [{ next }] = await db.sql`select current_setting('lattice.commit_token') as next`
await db.sql`select lattice_commit_outcome(${next})`
await db.close()
await using plain = await open(server.url)
await plain.sql`update token set refused = ${next}`
await plain.close()
await server.close()
saveFixture(process.argv[2], 'commit-records', readDirectory(directory))
rmSync(directory, { recursive: true })
