import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('element-statistics'))
  test(`${name}: the statistics of elements`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-element-statistics-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'element-statistics'))
    await using db = await open(directory)
    const planOf = async (where: string) =>
      JSON.stringify((await db.query(`explain select from t where ${where}`)).rows)
    assert.match(await planOf("tags @> '{1}'"), /rows=50 /)
    assert.match(await planOf(`data @> '{"a": [1]}'`), /rows=25 /)
  })
