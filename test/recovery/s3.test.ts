/** The S3 object store against SeaweedFS. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { runPromote } from '../../src/cli/admin/promote-command.ts'
import { open } from '../../src/client/index.ts'
import { openObjectStore } from '../../src/io/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { objectStoreConformance } from '../../src/io/object-store.conformance.ts'
import { restoreDirectory } from '../../src/node/recovery/restore.ts'
import { startNode } from '../cluster/node-process.ts'
import { type S3Server, withoutSeaweedFs as skip, startSeaweedFs } from './seaweedfs.ts'

const io = nodeIo({ logLevel: 'error' })
let server: S3Server
let prefixes = 0

before(async () => {
  if (!skip) server = await startSeaweedFs()
})
after(async () => {
  await io.stop()
  await server?.stop()
})

objectStoreConformance('S3', (body) => body(openObjectStore(io, server.location(`store/${prefixes++}`))), skip)

test('S3: a wrong secret and a missing bucket are reported without credentials', { skip }, async () => {
  const wrong = openObjectStore(io, `${server.location('a')}-wrong`)
  await assert.rejects(wrong.get('a'), {
    code: 'insufficient_privilege',
    message: 'could not read a in s3://test/a: S3 returned 403 SignatureDoesNotMatch',
  })
  const missing = openObjectStore(io, server.location('a').replace('//test/', '//absent/'))
  await assert.rejects(missing.list(''), { code: 'undefined_file' })
})

test('S3: an encrypted backup restores, and no object or view shows data or credentials', { skip }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-s3-backup-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const keyFile = join(directory, 'key')
  writeFileSync(keyFile, randomBytes(32))
  await using db = await open(':memory:')
  await db.script("create table t (v text); insert into t values ('MARKER-4711')")
  for (const key of [undefined, keyFile]) {
    const location = server.location(`backup-${prefixes++}`)
    await db.backup(location, { keyFile: key, compression: 'none' })
    const store = openObjectStore(io, location)
    const objects = await Promise.all((await store.list('')).names.map((name) => store.get(name)))
    assert.equal(
      objects.some((bytes) => Buffer.from(bytes!).includes('MARKER-4711')),
      key === undefined,
    )
    const data = join(directory, String(prefixes))
    await restoreDirectory(io, { from: location, directory: data, keyFile: key })
    await using copy = await open(data)
    assert.deepEqual((await copy.query('select v from t')).rows, [{ v: 'MARKER-4711' }])
  }
  const literal = `'${server.location('scheduled')}'`
  await db.query(`select lattice_schedule_backup('s', '@daily', ${literal})`)
  await db.query('create extension if not exists pg_stat_statements')
  for (const view of ['lattice_jobs', 'lattice_backup_schedules', 'pg_stat_activity', 'pg_stat_statements']) {
    const { rows } = await db.query(`select v::text from ${view} v where ${literal} <> ''`)
    assert.ok(rows.length > 0 && !JSON.stringify(rows).includes(server.secret), view)
  }
})

test('S3: a standby follows the archive and shows no credentials', { skip }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-s3-standby-'))
  const location = server.location(`archive-${prefixes++}`)
  const [primary, standby] = await Promise.all([
    startNode(join(directory, 'primary'), { args: ['--archive', location] }),
    startNode(join(directory, 'standby'), { args: ['--standby-of', location] }),
  ])
  t.after(() => Promise.all([primary.end(), standby.end()]).then(() => rmSync(directory, { recursive: true })))
  await using source = await open(primary.url)
  await using copy = await open(standby.url)
  await source.script('create table t as select 1 a')
  assert.deepEqual((await copy.query('select source from lattice_standby')).rows, [{ source: location.split('?')[0] }])
  await runPromote({ url: standby.url, primary: primary.url, timeout: 60 })
  assert.deepEqual((await copy.query('table t')).rows, [{ a: 1 }])
  assert.doesNotMatch(standby.log(), /secret_access_key/)
})
