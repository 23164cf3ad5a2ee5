/** Online schema changes and the job runner, in a simulated cluster and on a standalone node. Replay with SEED=n. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Client } from '../../src/client/client.ts'
import { open } from '../../src/client/index.ts'
import { RowWriter } from '../../src/sql/execute/modify/row-writer.ts'
import { simCluster } from '../../src/testing/index.ts'

const seed = Number(process.env.SEED ?? 1)
const rows = 1500
const table = `create extension vector;
  create table t (id int primary key, v int, tags int[] generated always as (array[v, -1]) stored, e vector(2));
  insert into t (id, v, e) select g, g, array[g, 1]::vector from generate_series(1, ${rows}) g`

async function value(db: Pick<Client, 'query'>, query: string): Promise<string> {
  return (await db.query<{ v: string }>(`select (${query})::text as v`)).rows[0].v
}

const job = (db: Client, column: string) =>
  value(db, `select ${column} from lattice_jobs where kind <> 'analyze' order by created desc limit 1`)
const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error: Error) => error.message,
  )

/** Writes in explicit transactions, which the server cannot retry. The returned function stops and lists the errors. */
function startWriter(db: Client, parity: number, pause: () => Promise<void>): () => Promise<string[]> {
  let stopped = false
  const errors: string[] = []
  const done = (async () => {
    for (let n = parity; !stopped; n += 2) {
      await pause()
      const id = (n * 37 + 2 * seed) % rows
      const statement = [
        `update t set v = ${10_000 + n} where id = ${id}`,
        `update t set id = ${-1 - n} where id = ${id}`,
        `delete from t where id = ${id}`,
        `insert into t (id, v, e) values (${10_000 + n}, ${10_000 + n}, '[0,0]')`,
        `delete from t where id = ${10_000 + n - 6}`,
      ][n % 5]
      const tx = await db.begin({ isolation: parity === 0 ? 'read committed' : 'repeatable read' })
      const result = await outcome(tx.query(statement).then(() => tx.commit()))
      if (result === 'ok') continue
      errors.push(`${statement}: ${result}`)
      await outcome(tx.rollback())
    }
  })()
  return async () => {
    stopped = true
    await done
    return errors
  }
}

const indexes = [
  ['index concurrently i on t (v)', 'where v > 0 order by v'],
  ['unique index concurrently i on t (v)', 'where v > 0 order by v'],
  ['index concurrently i on t using gin (tags)', `where tags @> '{-1}'`],
  ['index concurrently i on t using hnsw (e vector_l2_ops)', `order by e <-> '[0,0]' limit 100000`],
]

async function assertIndexEqualsTable(db: Client, search: string): Promise<void> {
  const digest = (from: string) =>
    `select count(*) || ' ' || md5(string_agg(id || ':' || v, ',' order by id)) from ${from}`
  const expected = await value(db, digest('t'))
  await db.transaction(async (tx) => {
    await tx.query('set local enable_seqscan = off')
    const query = digest(`(select id, v from t ${search} offset 0) s`)
    assert.match(JSON.stringify((await tx.query(`explain ${query}`)).rows), /(using|on) i /)
    assert.equal(await value(tx, query), expected, `the index differs from its table (SEED=${seed})`)
  })
}

async function buildEach(db: Client, others: readonly Client[], pause: () => Promise<void>): Promise<void> {
  for (const [definition, search] of indexes) {
    const writers = others.map((other, i) => startWriter(other, i, pause))
    const built = await outcome(db.query(`create ${definition}`))
    assert.deepEqual([built, ...(await Promise.all(writers.map((stop) => stop()))).flat()], ['ok'], definition)
    assert.equal(await job(db, 'state'), 'succeeded')
    await assertIndexEqualsTable(db, search)
    await db.script('drop index i; delete from t where id < 0 or v >= 10000')
  }
}

test('every index kind builds without failing a writer: cluster', async () => {
  await using cluster = await simCluster({ seed })
  await cluster.connect(1).script(table)
  await cluster.splitAt('t', 700)
  await buildEach(cluster.connect(2), [cluster.connect(1), cluster.connect(3)], () => cluster.advance('3ms'))
})

test('every index kind builds without failing a writer: standalone', async () => {
  await using db = await open(':memory:')
  await db.script(table)
  await buildEach(db, [db, db], setImmediate)
})

async function buildAcrossCrash([definition, search]: string[]): Promise<void> {
  await using cluster = await simCluster({ seed })
  const db = cluster.connect(2)
  await db.script(table)
  await cluster.transferLeader('t', 1)
  cluster.delay('5ms', '20ms')
  const writers = [db, cluster.connect(3)].map((other, i) => startWriter(other, i, () => cluster.advance('50ms')))
  void outcome(cluster.connect(1).query(`create ${definition}`))
  await cluster.until(async () => Number(await job(db, 'rows_done')) > 0)
  await cluster.crash(1)
  assert.equal(await value(db, `select indisvalid from pg_index where indexrelid = 'i'::regclass`), 'false')
  await cluster.restart(1)
  await cluster.until(async () => (await job(db, 'state')) !== 'running', '120s')
  await Promise.all(writers.map((stop) => stop()))
  assert.equal(await job(db, '(state, attempts, error)'), '(succeeded,2,)')
  await cluster.transferLeader('t', 1)
  await assertIndexEqualsTable(db, search)
}

test('an index built under writes and a leader crash equals its table', () => buildAcrossCrash(indexes[1]))

test('planted bug: updates ignore an index that is being built', async (t) => {
  const { update } = RowWriter.prototype
  t.mock.method(RowWriter.prototype, 'update', function (this: RowWriter, ...args: Parameters<typeof update>) {
    Object.assign(this.options, { indexes: this.options.indexes.filter(({ access }) => !access.info.build) })
    return update.apply(this, args)
  })
  await assert.rejects(buildAcrossCrash(indexes[0]), /differs from its table/)
})

test('the fence rejects a writer that the build could not wait for', async () => {
  await using cluster = await simCluster({ seed })
  const db = cluster.connect(1)
  await db.script(table)
  const stale = await cluster.connect(3).begin()
  await stale.query('insert into t (id, v) values (-1, 9999)')
  cluster.partition([1, 2], [3])
  await db.query('create index concurrently i on t (v)')
  cluster.heal()
  await cluster.advance('5s')
  await assert.rejects(stale.commit(), /could not serialize/)
  await assertIndexEqualsTable(db, indexes[0][1])
})

test('failed and cancelled builds leave no index, and jobs are private to their owner', async () => {
  await using cluster = await simCluster({ seed })
  const [db, other] = [cluster.connect(2), cluster.connect(3)]
  await db.script(`${table}; create role guest`)
  await assert.rejects(
    db.query('create unique index concurrently i on t ((v % 1000))'),
    /could not create unique index "i"/,
  )
  assert.equal(await job(db, 'state'), 'failed')
  const writer = await other.begin()
  await writer.query('delete from t where id = 1')
  const building = outcome(db.query('create index concurrently i on t (v)'))
  await cluster.until(async () => (await job(other, 'phase')) === 'delete-only')
  await other.query('delete from t where id = 2')
  assert.equal(await value(other, 'select id from t where v = 7'), '7')
  const cancel = `select lattice_cancel_job(${await job(other, 'id')})`
  const guest = await other.begin()
  await guest.query('set local role guest')
  assert.equal(await value(guest, 'select count(*) from lattice_jobs'), '0')
  await assert.rejects(guest.query(cancel), /permission denied/)
  await guest.rollback()
  assert.equal(await value(other, cancel), 'true')
  await writer.commit()
  assert.equal(await building, 'the job was cancelled')
  assert.equal(await value(other, cancel), 'false')
  assert.equal(await value(db, `to_regclass('i') is null`), 'true')
  await cluster.until(
    async () => (await value(db, `select min(state) from lattice_jobs where kind = 'analyze'`)) === 'succeeded',
  )
})

for (const [name, schema] of Object.entries({
  'a foreign key': 'create table c (v int); alter table c add constraint k foreign key (v) references p not valid',
  partitions: `create table c (v int) partition by list (v); create table d partition of c default;
    alter table c add constraint k check (v > 0) not valid`,
  inheritance: `create table c (v int); create table d () inherits (c); insert into d values (1);
    alter table c add constraint k check (v > 0) not valid`,
}))
  test(`VALIDATE CONSTRAINT in a transaction block neither blocks nor fails writers: ${name}`, async () => {
    await using cluster = await simCluster({ seed })
    const [db, other] = [cluster.connect(2), cluster.connect(3)]
    await db.script(
      `create table p (id int primary key); insert into p values (1), (2); ${schema}; insert into c values (1)`,
    )
    const writer = await other.begin()
    await writer.query('insert into c values (2)')
    const validating = await db.begin({ isolation: name === 'partitions' ? 'serializable' : 'read committed' })
    await validating.query('alter table c validate constraint k')
    await other.script(`set local lock_timeout = '1s'; delete from c; delete from p where id = 1`)
    await validating.commit()
    await writer.commit()
    assert.equal(await value(other, `select bool_and(convalidated) from pg_constraint where conname = 'k'`), 'true')
  })

test('a validation job reports violations, ignores a row deleted during its scan, and survives its node', async () => {
  await using cluster = await simCluster({ seed })
  const db = cluster.connect(2)
  await db.script(`create table p (id int primary key); create table c (v int); insert into c values (1), (-1);
    alter table c add constraint f foreign key (v) references p not valid,
      add constraint k check (pg_sleep(2)::text = '' and v > 0) not valid,
      add constraint l check (pg_sleep(2)::text = '') not valid`)
  await assert.rejects(db.query('alter table c validate constraint f'), /violates foreign key/)
  await assert.rejects(db.query('alter table c validate constraint k'), /violated by some row/)
  const validating = outcome(db.query('alter table c validate constraint k'))
  await cluster.advance('1s')
  await db.query('delete from c where v < 0')
  assert.equal(await validating, 'ok')
  void outcome(cluster.connect(3).query('alter table c validate constraint l'))
  await cluster.advance('1s')
  await cluster.crash(3)
  await cluster.until(async () => (await job(db, '(state, attempts)')) === '(succeeded,2)', '60s')
  assert.equal(await value(db, `select convalidated from pg_constraint where conname = 'l'`), 'true')
})
