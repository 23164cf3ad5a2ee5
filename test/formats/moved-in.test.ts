import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('moved-in'))
  test(`${name}: the objects of a moved application`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-moved-in-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'moved-in'))
    await using db = await open(directory)
    assert.deepEqual(await db.sql`select name, nlevel(path), st_z(place) from t order by name`, [
      { name: 'r9', nlevel: 1, st_z: null },
      { name: 'r10', nlevel: 2, st_z: 3 },
    ])
    const others = await db.sql`select subconninfo, subpublications, datcollate, f_table_name
      from pg_subscription, pg_database, geometry_columns where datname = 'de'`
    assert.deepEqual(others, [
      { subconninfo: 'host=127.0.0.1', subpublications: ['p'], datcollate: 'de_DE.UTF-8', f_table_name: 't' },
    ])
  })

for (const name of fixtureNames('partial-copy'))
  test(`${name}: dropping a subscription takes back its unfinished copy`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-partial-copy-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'partial-copy'))
    await using db = await open(directory)
    const state = () =>
      db.sql`select count(*), (select bool_and(indisvalid) from pg_index) as valid, (select srsubstate from pg_subscription_rel) from t`
    assert.deepEqual(await state(), [{ count: 20, valid: false, srsubstate: 'd' }])
    await db.query('drop subscription s')
    assert.deepEqual(await state(), [{ count: 0, valid: true, srsubstate: null }])
  })
