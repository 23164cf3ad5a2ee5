import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('label-index'))
  test(`${name}: GiST indexes on ltree find old and new rows, and new ones serve label searches`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-label-index-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'label-index'))
    await using db = await open(directory)
    await db.script("insert into t values (101, 'g7.n7.below', '{g7.n7.below}'); set enable_seqscan = off")
    const check = async (where: string, index: string) => {
      const sql = `select id + 0 as id from t where ${where} order by 1`
      assert.deepEqual((await db.query(sql)).rows, [{ id: 7 }, { id: 101 }], where)
      assert.match(JSON.stringify((await db.query(`explain ${sql}`)).rows), new RegExp(index), where)
    }
    await check("path <@ 'g7.n7'", 't_path_idx')
    if (name === '0.3.0')
      await db.script(
        'drop index t_path_idx, t_paths_idx; create index on t using gist (path); create index on t using gist (paths)',
      )
    await check("path @ 'n7'", 't_path_idx')
    await check("paths ~ '*.n7.*'", 't_paths_idx')
  })
