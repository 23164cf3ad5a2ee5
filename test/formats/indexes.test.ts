/** Stored hash and GiST indexes keep their structure: they find their rows and follow writes. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

const searches = [`word = 'w7'`, 'n = 7', `during = '[7,8)'`, `search @@ 'w7'`]
const spatial = [`p <@ box '6.5,-7.5,7.5,-6.5'`, `b @> point '7.2,7.2'`, `g && 'POINT(7 7)'`, `h && 'POINT(7 7)'`]

for (const name of fixtureNames('indexes'))
  test(`${name}: hash and GiST indexes`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-indexes-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'indexes'))
    await using db = await open(directory)
    // The first release's hash indexes are B-trees, which also serve ranges.
    const tables =
      name === '0.0.1' ? { t: [...searches, `word > 'w6z' and word < 'w8'`] } : { t: searches, places: spatial }
    await db.query('set enable_seqscan = off')
    for (const [table, conditions] of Object.entries(tables))
      for (const id of [7, 107, 7]) {
        for (const condition of conditions) {
          const query = `select id from ${table} where ${condition}`
          assert.match(JSON.stringify((await db.query(`explain ${query}`)).rows), /Index Cond/, query)
          assert.deepEqual((await db.query(query)).rows, [{ id }], query)
        }
        await db.query(`update ${table} set id = 114 - id where id = ${id}`)
      }
  })
