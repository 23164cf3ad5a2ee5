/** Digested keys of exclusion constraints keep their layout, which waits for the end of a rolling upgrade. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { formats, middleRelease } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { startOurs } from '../clients/server.ts'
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

test('a node with worker threads refuses long values until the upgrade is finalized', async (t) => {
  const server = await startOurs(undefined, 2)
  t.after(() => server.close())
  await using db = await open(server.url)
  await db.query('create table t (id int primary key, body text, exclude using hash (body with =))')
  const insert = (length: number) => db.query("insert into t values ($1, repeat('x', $1))", [length])
  const { versionGate } = server.opened.opened.store
  versionGate.version = middleRelease.clusterVersion
  for (let length = 1; length <= 20; length++) await insert(length)
  await assert.rejects(insert(9000), { sqlstate: '55000' })
  versionGate.version = formats.cluster.current
  await insert(9000)
})
