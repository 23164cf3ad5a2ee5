/** Writes privileges on a built-in function: `node test/formats/builtin-acls-fixture.ts next`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../../src/client/index.ts'
import { readDirectory, saveFixture } from './archive.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-builtin-acls-'))
const db = await open(directory)
await db.script(`create role granted; create role other;
  revoke execute on function md5(text) from public; grant execute on function md5(text) to granted`)
await db.close()
saveFixture(process.argv[2], 'builtin-acls', readDirectory(directory))
rmSync(directory, { recursive: true })
