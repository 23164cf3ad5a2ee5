/** Row estimates for what applications filter by, on one node and through a node that holds no lease. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Client } from '../../src/client/index.ts'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'

type Queries = Pick<Client, 'query'>

const setup = `
  create extension hstore; create role member;
  create table doc (id int primary key, tenant int not null, state text, tags text[], data jsonb, words tsvector, pairs hstore);
  insert into doc select i, case when i <= 20 then 2 when i % 2 = 0 then 1 else 3 + i % 16 end, case when i % 300 = 0 then 'new' else 'done' end,
    array['all', 'g' || i % 4, 'u' || i], jsonb_build_object('ref', 'r' || i, 'a', jsonb_build_object('n', i % 5), 'list', jsonb_build_array(i % 10, 'x')) ||
    case when i % 20 = 0 then '{"flag": true}' else '{}' end::jsonb, to_tsvector('simple', 'invoice w' || i % 8 || ' n' || i || 'x'),
    hstore('size', (i % 3)::text) from generate_series(1, 3000) i;
  create index on doc (upper(state)); create index on doc using gin (to_tsvector('simple', state || ' any'));
  create index on doc (tenant); create index on doc (state);
  alter table doc enable row level security; grant select on doc to member;
  create policy own on doc using (tenant = current_setting('app.tenant')::int);
  create function tenant_id() returns int language sql stable as $$ select nullif(current_setting('app.tenant', true), '')::int $$;
  create view shielded with (security_barrier) as select * from doc where id > 0;
  create table reading (id int, day int, sensor int, kind text) partition by range (day);
  ${[0, 1, 2].map((i) => `create table reading_${i} partition of reading for values from (${10 * i}) to (${10 * i + 10});`).join('')}
  insert into reading select i, i / 100, i % 500, case when i % 50 = 0 then 'alarm' else 'plain' end from generate_series(0, 2999) i;
  create table payment (id int, amount int); create table refund (reason text, amount int, id int); alter table refund inherit payment;
  insert into payment select i, 1 from generate_series(1, 200) i; insert into refund select 'r', -1, i from generate_series(201, 2000) i;
  analyze doc, reading, payment`

async function planOf(db: Queries, sql: string): Promise<any> {
  return (await db.query<any>(`explain (analyze, format json) ${sql}`)).rows[0]['QUERY PLAN'][0].Plan
}

async function assertEstimated(db: Queries, from: string): Promise<void> {
  const plan = await planOf(db, `select from ${from}`)
  const ratio = Math.max(5, plan['Plan Rows']) / Math.max(5, plan['Actual Rows'])
  assert.ok(ratio > 0.6 && ratio < 1.6, `${from}: ${plan['Plan Rows']} rows expected, ${plan['Actual Rows']} found`)
}

for (const nodes of [1, 3])
  describe(`nodes: ${nodes}`, () => {
    let cluster: SimCluster
    let db: Client
    before(async () => {
      cluster = await simCluster({ nodes, seed: 1 })
      db = cluster.connect(nodes)
      await db.script(setup)
    })
    after(() => cluster[Symbol.asyncDispose]())

    const estimates = (name: string, table: string, conditions: readonly string[]) =>
      test(name, async () => {
        for (const condition of conditions) await assertEstimated(db, `${table} where ${condition}`)
      })

    estimates('every value of a column with few is known', 'doc', [
      'tenant = 2',
      'tenant = 4',
      'tenant = 999',
      "state = 'new'",
      "'done' <> state",
      "tenant = any ('{1,2}')",
      'tenant not in (1, 4)',
    ])
    estimates('the elements of arrays', 'doc', [
      "tags @> '{all}'",
      "tags @> '{all,g1}'",
      "tags @> '{u7}'",
      "'{g1}' <@ tags",
      "tags && '{g1,g2,u7}'",
      "'g3' = any (tags)",
      "'u7' = any (tags)",
      "'g3' <> all (tags)",
    ])
    estimates('the keys and values of documents', 'doc', [
      `data @> '{"ref": "r7"}'`,
      `data @> '{"a": {"n": 2}}'`,
      `data @> '{"list": ["x", 3]}'`,
      "data ? 'flag'",
      "data ? 'ref'",
      "data ?| '{flag,none}'",
      "data ?& '{flag,ref}'",
      "data -> 'a' ->> 'n' = '2'",
      "(data -> 'a' ->> 'n')::int = 2",
      `data @? '$.ref ? (@ == "r7")'`,
      "data @? '$.flag'",
      "data @@ '$.a.n == 2 || $.list[*] == 3'",
      "pairs @> 'size=>1'",
      "pairs ? 'size'",
    ])
    estimates('the words of texts', 'doc', [
      "words @@ 'invoice'",
      "words @@ 'invoice & w1'",
      "words @@ 'n77x'",
      "to_tsquery('w1 | !invoice') @@ words",
      "words @@ 'inv:*'",
    ])
    estimates('a search whose query is in FROM', "doc, to_tsquery('invoice') a, to_tsquery('simple', 'done') b", [
      'words @@ a',
      "to_tsvector('simple', state) @@ b",
    ])
    estimates('the expressions of indexes', 'doc', [
      "upper(state) = 'NEW'",
      "upper(state) > 'E'",
      "to_tsvector('simple', state || ' any') @@ (select to_tsquery('new & any'))",
    ])
    estimates('a partitioned table', 'reading', ['id > 2900', 'day between 5 and 14', 'sensor = 7', "kind = 'alarm'"])
    estimates('a join of a partitioned table', 'reading r, doc d', ['r.id = d.id and d.tenant = 2', 'r.sensor = d.id'])
    test('the outputs of subqueries', async () => {
      for (const keys of [
        'select sensor from reading group by 1',
        'select sensor from reading union all select 0',
        'select sensor from reading offset 0',
      ])
        await assertEstimated(db, `(${keys}) a join (select sensor from reading offset 0) b using (sensor)`)
    })
    estimates('an inheritance tree', 'payment', ['amount = -1', 'amount = 1', 'id > 1900'])

    test('pg_stats shows parents and elements', async () => {
      const { rows } = await db.query(`select tablename, inherited, n_distinct, most_common_elems::text as elements
        from pg_stats where (tablename, attname) in (('reading', 'day'), ('payment', 'amount'), ('doc', 'tags')) order by 1, 2`)
      assert.deepEqual(rows.map(Object.values), [
        ['doc', false, -1, '{all,g0,g1,g2,g3}'],
        ['payment', false, 1, null],
        ['payment', true, 2, null],
        ['reading', true, 30, null],
      ])
    })

    test('elements are counted in values that are stored out of line', async () => {
      await db.script(`create table long (id int primary key, words tsvector); insert into long
        select i, array_to_tsvector(array(select md5(i || '.' || k) from generate_series(1, 300) k) || ('w' || i % 2)) from generate_series(1, 60) i;
        analyze long`)
      await assertEstimated(db, "long where words @@ 'w1'")
    })

    test("a transaction's own rows are counted", async (t) => {
      await db.query('create table staged (id int primary key)')
      await using tx = await db.begin()
      await tx.query('select count(*) from staged')
      await tx.script('savepoint s; insert into staged select generate_series(1, 5000)')
      await assertEstimated(tx, 'staged')
      const plans = t.mock.method(PlanBuilder.prototype, 'complete').mock
      await tx.query('select count(*) from staged')
      assert.equal(plans.callCount(), 1)
      await tx.query('delete from staged where id > 1000')
      await assertEstimated(tx, 'staged')
      await tx.script('rollback to s; insert into staged select generate_series(1, 100)')
      await assertEstimated(tx, 'staged')
    })

    test('a setting is estimated by its value', async () => {
      await using tx = await db.begin()
      for (const tenant of [1, 2]) {
        await tx.script(`set local app.tenant = ${tenant}; set local role none`)
        for (const value of ["current_setting('app.tenant')::int", '(select tenant_id())', 'tenant_id()'])
          await assertEstimated(tx, `doc where tenant = ${value}`)
        await assertEstimated(tx, "doc where tenant = any (string_to_array(current_setting('app.tenant'), ',')::int[])")
        await assertEstimated(tx, "doc where current_setting('app.tenant') = '1' or id < 100")
        await assertEstimated(tx, 'doc where id < 1000 * tenant_id()')
        await tx.query('set local role member')
        await assertEstimated(tx, 'doc')
      }
    })

    test('tenants of different sizes get their own plans of one statement, once', async (t) => {
      await using tx = await db.begin()
      await tx.query('set local role member')
      const plans = t.mock.method(PlanBuilder.prototype, 'complete').mock
      const counts: unknown[] = []
      for (const tenant of [1, 2, 1, 2, 4, 2, 6, 1]) {
        await tx.query(`set local app.tenant = ${tenant}`)
        counts.push((await tx.query<any>('select count(state)::int from doc')).rows[0].count)
      }
      assert.deepEqual(counts, [1490, 20, 1490, 20, 186, 20, 186, 1490])
      assert.equal(plans.callCount(), 3)
    })

    test('an estimate raises no error and calls no procedural function', async () => {
      await using tx = await db.begin()
      await tx.script(`create sequence calls; set local app.tenant = 'x';
        create function counted() returns int stable language plpgsql as $$ begin return nextval('calls'); end $$;
        create function wrapped() returns int stable language sql return counted()`)
      for (const value of [
        "current_setting('app.none')::int",
        'tenant_id()',
        '(select counted())',
        'wrapped()',
        "nextval('calls')",
      ])
        await tx.query(`explain select from doc where tenant = ${value}`)
      assert.deepEqual((await tx.query('select is_called from calls')).rows, [{ is_called: false }])
    })

    test('estimates do not tell which elements hidden rows have', async () => {
      await using tx = await db.begin()
      const assertAlike = async (table: string): Promise<void> => {
        for (const test of ["words @@ '$'", "tags @> '{$}'", "data ? '$'", "state like '%$%'"]) {
          const estimates = new Set<number>()
          for (const text of ['invoice', 'all', 'ref', 'done', 'none'])
            estimates.add((await planOf(tx, `select from ${table} where ${test.replace('$', text)}`))['Plan Rows'])
          assert.equal(estimates.size, 1, `${table}: ${test}`)
        }
      }
      await assertAlike('shielded')
      await tx.script('set local role member; set local app.tenant = 1')
      await assertAlike('doc')
    })
  })
