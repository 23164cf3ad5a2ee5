/** A standalone node reads the commit records of an earlier run. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { diskFormatsAt, middleRelease } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { CommitRecords } from '../../src/sql/session/failover/commit-records.ts'
import { parseToken } from '../../src/sql/session/failover/commit-token.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'

for (const name of fixtureNames('commit-records'))
  test(`${name}: the outcomes of commit tokens`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lattice-commits-'))
    t.after(() => rmSync(directory, { recursive: true }))
    writeDirectory(directory, loadFixture(name, 'commit-records'))
    await using db = await open(directory)
    const [{ committed }] = await db.sql`table token`
    t.mock.getter(CommitRecords.prototype, 'nowMs', () => parseToken(committed).issuedMs)
    const rows = await db.sql`select lattice_commit_outcome(committed) as yes, lattice_commit_outcome(refused) as no,
      lattice_commit_result(committed) as result from token`
    assert.deepEqual(rows, [{ yes: true, no: false, result: { tag: 'INSERT 0 1', rows: [['7', null]] } }])
  })

test('a directory does not name the format until the upgrade is finalized', () => {
  assert.equal(diskFormatsAt(middleRelease.clusterVersion).commitRecord, undefined)
})
