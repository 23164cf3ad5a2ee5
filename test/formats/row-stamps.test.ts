/** Row stamps, transaction id records, casts and operators of an earlier run. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('row-stamps'))
  test(`${name}: stamped rows, casts and operators, also in a copy of the database`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-stamps-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'row-stamps'))
    for (const database of ['lattice', 'copy']) {
      await using db = await open(directory, { database })
      if (database === 'lattice') await db.query('create database copy template lattice')
      const rows =
        await db.sql`select n from sizes where stamped and tx < pg_snapshot_xmin(pg_current_snapshot()) order by n`
      assert.deepEqual(rows, [{ n: 2 }, { n: 50001 }])
      assert.deepEqual(await db.sql`insert into note (m) values ('glad'::text) returning m`, [{ m: 'glad' }])
      await assert.rejects(db.query('drop operator <+> (int, int)'), { code: 'dependent_objects_still_exist' })
    }
  })
