/** Posting lists and their marks keep their layout. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('posting-lists'))
  test(`${name}: an inverted index with posting lists`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-posting-lists-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'posting-lists'))
    await using db = await open(directory)
    await db.query('set enable_seqscan = off')
    const count = async (tag: number): Promise<number> =>
      (await db.query(`select n from t where tags @> '{${tag}}'`)).rows.length
    assert.match(JSON.stringify((await db.query("explain select n from t where tags @> '{0}'")).rows), /t_tags_idx/)
    assert.deepEqual([await count(0), await count(1), await count(2), await count(7)], [381, 380, 380, 30])
    await db.query("update t set tags = '{1}' where n <= 90")
    assert.deepEqual([await count(0), await count(1), await count(2), await count(7)], [370, 431, 370, 0])
  })
