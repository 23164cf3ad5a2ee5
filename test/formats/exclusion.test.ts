/** Digested keys of exclusion constraints keep their layout, which waits for the end of a rolling upgrade. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('exclusion'))
  test(`${name}: long values under an exclusion constraint`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-exclusion-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'exclusion'))
    await using db = await open(directory)
    const insert =
      "insert into t select -n, repeat('x', n) from generate_series(8171, 8190) n on conflict do nothing returning id"
    assert.equal((await db.query(insert)).rows.length, 0)
    await db.query('delete from t')
    assert.equal((await db.query(insert)).rows.length, 20)
  })
