/** A stored `drop index` job is read back and finished. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { until } from '../wait.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('index-drop'))
  test(`${name}: an unfinished DROP INDEX CONCURRENTLY resumes`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-index-drop-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'index-drop'))
    await using db = await open(directory)
    const finished = () => db.sql`select attempts from lattice_jobs where kind = 'drop index' and state = 'succeeded'`
    await until('the job', 60_000, async () => (await finished()).length > 0)
    assert.deepEqual(await finished(), [{ attempts: 2 }])
    assert.deepEqual(await db.sql`select to_regclass('i') as index`, [{ index: null }])
    assert.equal((await db.query('insert into t values (1)')).rowCount, 1)
  })
