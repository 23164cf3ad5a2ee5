/** New constraints are validated by queries: these see all rows, and cost no lock or request for each. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Client } from '../../src/client/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { TransactionState } from '../../src/transaction/transaction-state.ts'

const additions = [
  ['add foreign key (parent) references parent', '23503'],
  ['add check (parent < 1000)', '23514'],
  ['alter note set not null', '23502'],
] as const

for (const nodes of [1, 3])
  describe(`validation (nodes: ${nodes})`, () => {
    let cluster: SimCluster
    let client: Client
    before(async () => {
      cluster = await simCluster({ nodes, seed: 1 })
      client = cluster.connect(nodes)
      await client.script(`create role keeper; grant create on schema public to keeper; set role keeper;
        create table parent (id bigint primary key); create table child (id int primary key, parent int, note text);
        insert into parent select generate_series(1, 999);
        insert into child select i, 1 + i % 999, repeat('x', 200) from generate_series(1, 5000) i; reset role; analyze`)
    })
    after(() => cluster[Symbol.asyncDispose]())

    for (const [action, sqlstate] of additions) {
      test(`${action} takes no lock for a row, and moves no rows`, async (t) => {
        await using tx = await client.begin()
        const locks = t.mock.method(TransactionState.prototype as any, 'noteLock').mock
        const reads = t.mock.method(TransactionState.prototype, 'readLatest').mock
        await tx.query(`alter table child ${action}`)
        const { requests, bytes } = (reads.calls[0].this as TransactionState).run
        assert.ok(locks.callCount() < 20, `${locks.callCount()} locks`)
        assert.ok(requests < 30 && bytes < 200_000, `${requests} requests of ${bytes} bytes`)
      })

      for (const isolation of ['repeatable read', 'serializable'] as const)
        test(`${action} sees a commit after the snapshot of ${isolation}, which stays`, async (t) => {
          await using tx = await client.begin({ isolation })
          await tx.query('select from parent limit 1')
          await cluster.connect(1).query('insert into child values (0, 1000, null)')
          t.after(() => client.query('delete from child where id = 0'))
          await tx.query('savepoint s')
          await assert.rejects(tx.query(`alter table child ${action}`), { sqlstate })
          await tx.query('rollback to s')
          assert.deepEqual((await tx.query('select id from child where id = 0')).rows, [])
        })

      test(`${action} sees own rows that policies and privileges hide`, async () => {
        await using tx = await client.begin()
        await tx.script(`insert into child values (0, 1000, null); set local role keeper; revoke select on child, parent from keeper;
          alter table child enable row level security, force row level security`)
        await assert.rejects(tx.query(`alter table child ${action}`), { sqlstate })
      })
    }

    test('a policy hides no parent', async () => {
      await using tx = await client.begin()
      await tx.script('set local role keeper; alter table parent enable row level security, force row level security')
      await tx.query('alter table child add foreign key (parent) references parent')
      await assert.rejects(tx.query('insert into child values (0, 1000)'), { sqlstate: '23503' })
    })

    test('a cancelled validation leaves the snapshot and the isolation level', async (t) => {
      await using tx = await client.begin({ isolation: 'repeatable read' })
      await tx.script(
        `create function slow() returns bool language sql as 'select pg_sleep(1) is not null'; savepoint s`,
      )
      await cluster.connect(1).query('insert into child values (0, 1, null)')
      t.after(() => client.query('delete from child where id = 0'))
      await tx.query(`set local statement_timeout = '3s'`)
      await assert.rejects(tx.query('alter table child add check (slow())'), { sqlstate: '57014' })
      await tx.query('rollback to s')
      assert.deepEqual((await tx.query('select id from child where id = 0')).rows, [])
    })
  })

test('a concurrent refresh writes only the rows that differ, and locks them in batches', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const client = cluster.connect(3)
  await client.script(`create table base as select i as id, 0 as n from generate_series(1, 4000) i;
    create materialized view shown as table base; create unique index on shown (id); update base set n = 1 where id % 4 = 0`)
  const puts = t.mock.method(TransactionState.prototype, 'put').mock
  await client.query('refresh materialized view concurrently shown')
  const { requests } = (puts.calls[0].this as TransactionState).run
  assert.ok(puts.callCount() < 2100 && requests < 100, `${puts.callCount()} writes and ${requests} requests`)
  assert.deepEqual((await client.query('select sum(n)::int from shown')).rows, [{ sum: 1000 }])
})
