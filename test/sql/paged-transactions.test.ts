/** Transactions whose keys, locks and queued checks are mostly on disk. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { probeCounts } from '../../src/base/knobs/probes.ts'
import { open } from '../../src/client/index.ts'
import { PageFile } from '../../src/storage/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { withKnobs } from '../knobs/configurations.ts'
import { until } from '../wait.ts'
import { gateway } from './gateway/placement.ts'

const count = 5000
const paged = { maxUnpagedBytes: 256, maxResidentPageBytes: 1, maxUnpackedChecks: 10, checkBlockBytes: 5000 }
const schema = `create table t (id text primary key, code int unique, mail text unique, n int);
  create table audit (id text, n int);
  insert into t select md5(i::text) || repeat('-', i % 90), i, 'secret' || i, 0 from generate_series(1, ${count}) i;
  create function note() returns trigger language plpgsql as $$ begin insert into audit values (new.id, new.n); return null; end $$;
  create trigger note after update on t for each row execute function note()`
const change = `update t set code = -code, mail = upper(mail), n = n + 1 where code % 100 <> 0`
const changed = count - count / 100
const totals = async (db) =>
  Object.values(
    (
      await db.query(
        'select count(*)::int, sum(n)::int, (select count(*)::int from audit join t using (id, n)) a from t',
      )
    ).rows[0],
  )

async function exercise(db): Promise<void> {
  probeCounts.delete('transactionPageEvicted')
  await using tx = await db.begin()
  await tx.query(change)
  assert.ok(probeCounts.get('transactionPageEvicted')! > 1000)
  for (const code of [1, 777, count - 1])
    await assert.rejects(db.query(`select from t where code = ${code} for share nowait`), { sqlstate: '55P03' })
  assert.equal((await db.query('select from t for update skip locked')).rowCount, count - changed)
  await db.query('update t set n = 1 where code = 4000')
  await tx.query('savepoint s')
  await tx.query('delete from t where code < -10')
  await assert.rejects(tx.query("insert into t values ('x', 0, 'SECRET3', 0)"), { sqlstate: '23505' })
  await tx.query('rollback to s')
  assert.deepEqual(await totals(tx), [count, changed + 1, changed + 1])
  await tx.commit()
  assert.deepEqual(await totals(db), [count, changed + 1, changed + 1])
  const found = `select count(*)::int from generate_series(1, ${count}) i
    where (select id from t where code = -i) = (select id from t where mail = 'SECRET' || i)`
  assert.equal((await db.query(found)).rows[0].count, changed)
}

test('a paged transaction keeps its writes, and locks only its rows', () =>
  withKnobs(paged, async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'lattice-paged-'))
    await using db = await open(directory.path)
    await db.script(schema)
    await exercise(db)
    await until('the removal of its files', 60_000, () => readdirSync(join(directory.path, 'temporary')).length === 0)
  }))

test('the same through a non-leaseholder, with encryption', () =>
  withKnobs(paged, async () => {
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m', encrypted: true })
    await cluster.connect(gateway).script(schema)
    await exercise(cluster.connect(gateway))
  }))

test('a full disk, a cancellation and a crash leave the table as it was, and no file', (t) =>
  withKnobs(paged, async () => {
    await using cluster = await simCluster({ nodes: 1, seed: 2, callTimeout: '10m' })
    const [db, disk] = [cluster.connect(1), cluster.disk(1)]
    const files = () => disk.files.filter((path) => path.includes('temporary/'))
    const requireUnchanged = async () => {
      assert.deepEqual(await totals(cluster.connect(1)), [count, 0, 0])
      await cluster.connect(1).query('select pg_sleep(1)')
      assert.deepEqual(files(), [])
    }
    // Simulated statements take no time, and the file needs some to open.
    const script = `select from t for share; select pg_sleep(1); ${change}`
    await db.script(schema)
    const { write } = PageFile.prototype
    const filling = t.mock.method(PageFile.prototype, 'write', function (this: PageFile, slot, page) {
      if (slot === 100) disk.fill()
      write.call(this, slot, page)
    })
    await assert.rejects(db.script(script), { sqlstate: '53100', message: /temporary/ })
    filling.mock.restore()
    disk.heal()
    await db.query('select pg_sleep(60)')
    await requireUnchanged()

    await assert.rejects(db.script(`${script}; set local statement_timeout = 100; select pg_sleep(1)`), {
      sqlstate: '57014',
    })
    await requireUnchanged()

    await (await db.begin()).script(script)
    assert.notDeepEqual(files(), [])
    await cluster.crash(1)
    await cluster.restart(1)
    await requireUnchanged()
  }))

test('an encrypted page shows no plaintext, and damage is noticed', () => {
  const stored = Buffer.alloc(20_000)
  const file = {
    writeBlocking: (from, at) => stored.set(from, at),
    readBlocking: (into, at) => stored.copy(into, 0, at),
  }
  const pages = new PageFile(file as never, { bytes: (length) => Buffer.alloc(length, 7) } as never)
  const [page, copy] = [Buffer.alloc(4096, 'secret'), Buffer.alloc(4096)]
  pages.write(1, page)
  const first = Buffer.from(stored)
  pages.write(1, page)
  assert.ok(!stored.includes('secret') && !stored.equals(first))
  pages.read(1, copy)
  assert.deepEqual(copy, page)
  stored[5000] ^= 1
  assert.throws(() => pages.read(1, copy), { code: 'data_corrupted' })
})
