/** Large transactions, standalone and through a non-leaseholder, with thresholds low enough that they spill. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Client, open } from '../../../src/client/index.ts'
import { SpillFile } from '../../../src/storage/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { LockSet } from '../../../src/transaction/buffer/lock-set.ts'
import { ClusterStore, StandaloneStore } from '../../../src/transaction/index.ts'
import { gateway, splitAround } from './placement.ts'

const count = 12_000
const rows = Array.from({ length: count }, (_, i) => ({ id: (i * 7919) % count, code: i, n: 0 }))
const table = 'create table t (id int primary key, code int unique, n int check (n >= 0))'
const totals = async (db: Pick<Client, 'query'>) =>
  Object.values((await db.query('select count(*)::int, sum(n)::int from t')).rows[0])

function spillEarly(t: TestContext) {
  for (const { prototype } of [StandaloneStore, ClusterStore]) {
    const { begin } = prototype
    t.mock.method(prototype, 'begin', function (this: any, ...args: Parameters<typeof begin>) {
      this.spillBytes = 64 * 1024
      return begin.apply(this, args)
    })
  }
  return t.mock.method(SpillFile.prototype, 'append').mock
}

async function exercise(db: Client): Promise<void> {
  const where = new RegExp(`^COPY t, line ${count + 1}\\b`)
  await assert.rejects(db.bulkInsert('t', [...rows, { id: 5, code: -1, n: 0 }]), { code: 'unique_violation', where })
  await assert.rejects(db.bulkInsert('t', [...rows, { id: -1, code: -1, n: -1 }]), { code: 'check_violation', where })
  assert.deepEqual(await totals(db), [0, null])
  await db.bulkInsert('t', rows)

  await using tx = await db.begin()
  await tx.query('update t set n = 1 where id >= 10')
  await tx.query('savepoint s')
  await tx.query('update t set n = n + 1')
  assert.deepEqual(await totals(tx), [count, 2 * count - 10])
  await tx.query('rollback to s')
  // Thousands of locks still cover exactly their rows.
  await db.query('update t set n = 1 where id < 10')
  await assert.rejects(db.query(`select from t where id = ${count - 1} for update nowait`), {
    code: 'lock_not_available',
  })
  const waiting = db.query(`update t set n = n + 1 where id = ${count - 2}`)
  await tx.commit()
  await waiting
  assert.deepEqual(await totals(db), [count, count + 1])
  await db.query('delete from t where code > 0')
}

test('standalone', async (t) => {
  const spills = spillEarly(t)
  const directory = mkdtempSync(join(tmpdir(), 'lattice-bulk-'))
  t.after(() => rmSync(directory, { recursive: true }))
  {
    await using db = await open(directory)
    await db.query(table)
    await exercise(db)
    assert.ok(spills.callCount() > 10)
    assert.ok(readdirSync(join(directory, 'temporary')).length <= 1, 'only the last file may await its removal')
  }
  await using db = await open(directory)
  assert.deepEqual(await totals(db), [1, 1])
})

test('through a non-leaseholder', async (t) => {
  const spills = spillEarly(t)
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  await cluster.connect(gateway).query(table)
  await splitAround(cluster, [
    ['t', 4000],
    ['t', 8000],
  ])
  await exercise(cluster.connect(gateway))
  assert.ok(spills.callCount() > 10)
  await cluster.crash(1)
  assert.deepEqual(await totals(cluster.connect(2)), [1, 1])
})

test('a large transaction that has lost its locks overwrites nothing, and one that retakes them commits', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  const db = cluster.connect(gateway)
  await db.query(table)
  await db.bulkInsert('t', rows)
  const tx = await db.begin()
  await tx.query('update t set n = n + 1')
  cluster.pause(gateway)
  await cluster.connect(1).query('update t set n = 7 where id = 9000')
  cluster.resume(gateway)
  await assert.rejects(tx.commit(), { code: 'serialization_failure' })
  assert.deepEqual(await totals(db), [count, 7])
  const next = await db.begin()
  await next.query('update t set n = n + 1')
  await cluster.crash(1)
  await next.commit()
  assert.deepEqual(await totals(db), [count, count + 7])
})

test('planted: implicit locks that nobody consults are noticed', async (t) => {
  const { modeOf } = LockSet.prototype
  LockSet.prototype.modeOf = function (key) {
    return this.large ? -1 : modeOf.call(this, key)
  }
  t.after(() => Object.assign(LockSet.prototype, { modeOf }))
  await using db = await open(':memory:')
  await db.query(table)
  await assert.rejects(exercise(db), /Missing expected rejection/)
})

test('checks that are packed outside the heap all run', async () => {
  await using db = await open(':memory:')
  await db.script(`create table p (id int primary key); insert into p select generate_series(1, 24000);
    create table c (a int primary key references p on delete cascade, b int references p deferrable initially deferred,
      u text unique deferrable, r int4range, exclude using gist (r with &&) deferrable);
    create index on c (b); create table log (u text);
    create function log() returns trigger language plpgsql as 'begin insert into log values (new.u); return null; end';
    create trigger log after insert on c for each row when (new.a > 23998) execute function log()`)
  const insert = (last: string) =>
    db.query(
      `insert into c select i, i, i::text, case when i = 1 then int4range(1, 5) end from generate_series(1, 23999) i union all select ${last}`,
    )
  await assert.rejects(insert("24000, 0, 'x', null"), { code: 'foreign_key_violation' })
  await assert.rejects(insert("24000, 1, '23999', null"), { code: 'unique_violation' })
  await assert.rejects(insert("24000, 1, 'x', '[2,3)'"), { code: 'exclusion_violation' })
  await insert("24000, 1, 'x', null")
  assert.deepEqual((await db.query('table log')).rows, [{ u: '23999' }, { u: 'x' }])
})

test('COPY rejects its WHERE before it asks for data', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const { default: pg } = await import('pg')
  const client = new pg.Client({ stream: () => cluster.socket(1), user: 'lattice' })
  await client.connect()
  await client.query(table)
  // The driver would refuse a request for data, which gives 57014.
  await assert.rejects(client.query('copy t from stdin where typo > 0'), { code: '42703' })
  await client.end()
})
