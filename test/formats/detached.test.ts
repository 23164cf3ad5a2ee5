/** Partitions of release 0.0.1 that named a replication mode keep their rows after that release detached them. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { loadFixture, writeDirectory } from './archive.ts'

test('detached partitions keep their rows and their actual mode', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-detached-'))
  t.after(() => rmSync(directory, { recursive: true }))
  writeDirectory(directory, loadFixture('0.0.1', 'detached'))
  for (const added of [0, 1]) {
    await using db = await open(directory)
    for (const [table, rows] of Object.entries({ keyed: 2, keyless: 0, streamed: 2, events: 2 })) {
      assert.deepEqual((await db.query(`select count(*)::int as n from ${table}`)).rows, [{ n: rows + added }], table)
      await db.query(`insert into ${table} values (ulid(), 0)`)
    }
    assert.deepEqual(await db.sql`select relname from pg_class where reloptions::text ~ 'quorum'`, [])
  }
})
