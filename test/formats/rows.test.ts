/** Rows of each format are read, and changed into the newest one row by row. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('rows'))
  test(`${name}: jsonb, large values and INCLUDE columns`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-rows-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'rows'))
    await using db = await open(directory)
    await db.script('set enable_seqscan = off')
    for (const change of [
      'select',
      'update doc set k = k where id < 5',
      "update doc set note = note || '' where id > 2",
    ]) {
      await db.query(change)
      const { rows } = await db.query<any>('select id, body, data from doc order by id')
      assert.equal(rows.length, 6)
      for (const { id, body, data } of rows) {
        assert.equal(body, `body ${id}`.repeat(1000 * (id % 3)))
        assert.deepEqual(data, { n: id / 4, list: [null, true, { é: '"' }], pad: 'x'.repeat(40_000 * (id % 3)) })
        assert.deepEqual((await db.query('select note from doc where k = $1', [id])).rows, [{ note: `note ${id}` }])
      }
    }
  })
