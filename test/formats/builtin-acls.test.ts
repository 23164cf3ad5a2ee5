/** Stored privileges on built-in functions stay in force. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('builtin-acls'))
  test(`${name}: privileges on a built-in function`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-builtin-acls-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'builtin-acls'))
    await using db = await open(directory)
    await db.script("set local role granted; select md5('a')")
    await assert.rejects(db.script("set local role other; select md5('a')"), { sqlstate: '42501' })
  })
