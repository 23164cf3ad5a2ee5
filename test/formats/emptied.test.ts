/** The descriptor fields `emptiedStorage` and `replacedStorages` are read back, and wait for the end of a rolling upgrade. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('emptied'))
  test(`${name}: truncated and rewritten tables`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-emptied-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'emptied'))
    await using db = await open(directory)
    for (const table of ['truncated', 'rewritten']) {
      assert.deepEqual((await db.query(`table ${table}`)).rows, [{ n: 1 }])
      await using tx = await db.begin({ isolation: 'repeatable read' })
      await tx.query('select 1')
      await db.query(`truncate ${table}`)
      assert.deepEqual((await tx.query(`table ${table}`)).rows, [])
    }
    await using tx = await db.begin({ isolation: 'repeatable read' })
    await tx.query('select 1')
    await db.script('update keyed set n = 2; alter table keyed drop constraint keyed_pkey')
    assert.deepEqual((await tx.query('table keyed')).rows, [{ n: 1 }])
  })
