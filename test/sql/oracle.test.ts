import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { startMember } from '../clients/server.ts'
import { requirePostgres } from './oracle.ts'

for (const suite of ['scripts/scripts', 'interleaved/interleaved', 'errors', 'analytical'])
  test(`UPDATE=1 without PGURL stops ${suite}.test.ts`, () => {
    const file = join(import.meta.dirname, `${suite}.test.ts`)
    const run = spawnSync(process.execPath, ['--test-name-pattern=^$', file], {
      env: { UPDATE: '1', NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE },
      encoding: 'utf8',
    })
    assert.notEqual(run.status, 0)
    assert.match(run.stderr, /set PGURL/)
  })

test('LatticeDB is not accepted as PostgreSQL', async (t) => {
  const server = await startMember()
  t.after(() => server.close())
  await assert.rejects(requirePostgres(server.url), /but the server is .*LatticeDB/)
})
