/** Row estimates, and plans that adapt when they are wrong. */
import assert from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { ObservedRows } from '../../src/sql/plan/cost/observed-rows.ts'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'

let db: Client
before(async () => {
  db = await open(':memory:', { maxSessions: 1 })
  await db.script(`
    create table part (a int, b int, name text, primary key (a, b));
    insert into part select i / 4, i, case when i % 10 = 0 then 'green ' else 'red ' end || i from generate_series(0, 1999) i;
    create table sale (id int primary key, a int, b int, day date, x int, y int, z int);
    insert into sale select i, i % 2000 / 4, i % 2000, date '2020-01-01' + i % 1000, i % 50 / 49 * i, i % 50 / 49 * i, i
      from generate_series(1, 10000) i;
    analyze`)
})
after(() => db.close())

const planOf = async (sql: string) =>
  (await db.query<any>(`explain (analyze, format json) ${sql}`)).rows[0]['QUERY PLAN'][0].Plan

for (const from of [
  "sale where day >= '2020-06-01' and day < '2020-07-01'",
  "sale where day between '2021-01-01' and '2021-01-10'",
  'sale where x < 5',
  "part where name like '%green%'",
  "part where name not like '%green%'",
  "part where substr(name, 1, 3) in ('gre', 'blu')",
  'sale join part using (a, b)',
  'sale s join sale t on s.id = t.id join sale u on u.id = t.id and u.id = s.id',
]) {
  test(`the estimate for ${from} is within a factor of two`, async () => {
    const plan = await planOf(`select from ${from}`)
    const ratio = plan['Plan Rows'] / plan['Actual Rows']
    assert.ok(ratio > 0.5 && ratio < 2, `${plan['Plan Rows']} rows expected, ${plan['Actual Rows']} found`)
  })
}

/** The planner takes each condition for selective, but all rows pass. */
const misjudged =
  'select count(*)::int from sale join part on part.b = sale.b where x - y = 0 and y - x = 0 and z - id = 0'

test('a nested loop far beyond its estimate switches to a hash join', async () => {
  // The volatile call rules out a restart with another plan.
  const [loop] = (await planOf(`${misjudged} and random() < 2`)).Plans
  const lookups = Number(/^after (\d+) rows$/.exec(loop['Switched to Hash Join'])![1])
  assert.ok(lookups <= 256)
  assert.equal(loop['Actual Rows'], 10_000)
  assert.deepEqual(
    loop.Plans.map((input: any) => input['Actual Loops']),
    [1, lookups, 1],
  )
})

test('a nested loop that scans its inner table again switches after a few scans', async () => {
  const [loop] = (
    await planOf(`select count(*) from sale s join sale u on u.id = s.z
      join part p on p.name = 'red ' || u.b and (p.a < 400 or p.b > 5)
      where s.x - s.y = 0 and s.y - s.x = 0 and s.z - s.id = 0 and u.x - u.y = 0 and u.y - u.x = 0 and random() < 2`)
  ).Plans
  assert.match(loop['Switched to Hash Join'], /^after [1-4] rows$/)
  assert.equal(loop['Actual Rows'], 9000)
})

test('counted rows correct the cached plan', async (t) => {
  // With an earlier switch to hashing, one run of the first plan would cost less than planning again.
  await db.query('set lattice.adaptive_join_rows = 256')
  t.after(() => db.query('reset lattice.adaptive_join_rows'))
  const underestimates = async () =>
    (await db.query<any>('select sum(underestimates)::int as n from lattice_estimate_errors')).rows[0].n
  const run = async () => assert.deepEqual((await db.query(`${misjudged} and id > $1`, [0])).rows, [{ count: 10_000 }])
  const first = await underestimates()
  await run()
  assert.equal(await underestimates(), first + 1)
  for (let i = 0; i < 3; i++) await run()
  assert.equal(await underestimates(), first + 1)
})

for (const nodes of [1, 3])
  describe(`adaptation never hurts (nodes: ${nodes})`, () => {
    let cluster: SimCluster
    let client: Client
    before(async () => {
      cluster = await simCluster({ nodes, seed: 1 })
      client = cluster.connect(nodes)
      const stale = (name: string): string => `create table ${name} (id int primary key, job int, n int)
        with (autovacuum_enabled = false); create index on ${name} (job);`
      await client.script(`${stale('run')} ${stale('step')} insert into step values (0, 1, 0); analyze run, step;
        insert into run select i, 1, i from generate_series(1, 3000) i; insert into step select i, 1, i from generate_series(1, 2000) i;
        create function steps() returns setof step language plpgsql stable as $$ begin return query table step; end $$;
        set lattice.slow_query_threshold = -1`)
    })
    after(() => cluster[Symbol.asyncDispose]())

    /** Returns the counted work of each run, where reading a row is about 0.01. */
    async function workOf(t: TestContext, sql: string, values: readonly unknown[][]): Promise<number[]> {
      const { mock } = t.mock.method(ObservedRows.prototype, 'noteRun')
      const work: number[] = []
      for (const own of values) {
        await client.query(sql, own)
        work.push(mock.calls.at(-1)!.arguments[0])
      }
      mock.restore()
      return work
    }

    for (const from of [
      'run r join step s using (n) where r.job = 1 and s.job = 1',
      'run r join steps() s on s.id = r.id where r.job = 1 and r.id <= 30',
      'run r join steps() s on s.id = r.id where r.job = 1 and r.n - r.id = 0 and r.id - r.n = 0',
      'run r join steps() s on s.id < r.id - 1990 and s.n = 1 where r.n - r.id = 0 and r.id - r.n = 0',
      'run r left join steps() s on s.id = r.id where r.n - r.id = 0 and r.id - r.n = 0',
      'run r where r.n - r.id = 0 and r.id - r.n = 0 and exists (select from steps() s where s.id = r.id)',
    ])
      test(`each run reads its inputs only a few times: ${from}`, async (t) => {
        const work = await workOf(t, `select count(*) from ${from}`, [[], [], [], []])
        assert.ok(Math.max(...work) < 1000, `${work}`)
      })

    test('a replacement plan goes if it is the costlier one', async (t) => {
      // The planner takes the subquery for few rows, whatever its parameter.
      const sql = 'select count(*) from generate_series(1, $1::int, 1) i join run r on r.id = i where i - i = 0'
      const plans = t.mock.method(PlanBuilder.prototype, 'complete').mock
      const work = await workOf(t, sql, [...new Array(40).fill([1]), [2000], [1], [1], [1]])
      assert.deepEqual(
        work.slice(-3).map((later) => later > 2 * work[0]),
        [true, false, false],
      )
      assert.equal(plans.callCount(), 3)
    })

    test('a routine is not planned again in each call', async (t) => {
      await client.query(`create function total() returns int language plpgsql as $$ begin
        return (select count(*) from run r join step s using (id) where r.n - r.id = 0 and r.id - r.n = 0); end $$`)
      for (let i = 0; i < 4; i++) await client.query('select total()')
      const plans = t.mock.method(PlanBuilder.prototype, 'complete').mock
      await client.query('select total()')
      assert.equal(plans.callCount(), 0)
    })
  })

test('a correlated subquery hashes its table once its lookups have cost as much', async () => {
  await db.script(`create table visit as select i as id, i % 400 as page, i % 7 as score from generate_series(1, 12000) i;
    create index on visit (page); analyze visit`)
  const sql = (pages: number) =>
    `select sum((select sum(score) from visit where page = g))::int from generate_series(0, ${pages - 1}) g`
  const hashes = async (pages: number) => JSON.stringify(await planOf(sql(pages))).includes('Automatic Index')
  assert.deepEqual([await hashes(3), await hashes(400)], [false, true])
  assert.deepEqual((await db.query(sql(400))).rows, (await db.query('select sum(score)::int from visit')).rows)
  await db.query('begin isolation level serializable')
  assert.equal(await hashes(400), false)
  await db.query('commit')
})

for (const nodes of [1, 3])
  describe(`a running query takes a better plan (nodes: ${nodes})`, () => {
    let cluster: SimCluster
    let client: Client
    before(async () => {
      cluster = await simCluster({ nodes, seed: 1 })
      client = cluster.connect(nodes)
      const table = (
        name: string,
        rows: number,
        k: string,
      ): string => `create table ${name} (id int primary key, k int, n int)
        with (autovacuum_enabled = false); insert into ${name} select i, ${k}, i from generate_series(1, ${rows}) i; analyze ${name};`
      // ANALYZE sees distinct keys in `a` and `b`, which then become equal. The planner cannot see that `c` matches only one row of `b`.
      await client.script(`${table('a', 3000, 'i')} ${table('b', 3000, 'i')} ${table('c', 30_000, '3000 + i % 3000')}
        ${table('wide', 150_000, 'i')} update a set k = 1; update b set k = 1;
        ${table('filled', 3000, 'i')} create table target (id int primary key, n int);
        create function same(n int) returns int language plpgsql stable as $$ begin return n; end $$;
        create function counted() returns setof bigint language sql as $$ select count(*) from ${exploding} $$;
        create sequence calls; create sequence ids; set lattice.slow_query_threshold = -1`)
    })
    after(() => cluster[Symbol.asyncDispose]())

    /** Returns the rows, and the counted work of the last statement. */
    async function run(t: TestContext, sql: string): Promise<[rows: unknown[], work: number]> {
      const { mock } = t.mock.method(ObservedRows.prototype, 'noteRun')
      const { rows } = await client.query<any>(sql)
      const work = Math.max(...mock.calls.map((call) => call.arguments[0]))
      mock.restore()
      return [rows.map((row) => Object.values(row).join()), work]
    }

    /** The first join is expected to return 15 rows. It returns nine million, which is over 9,000 units of work. */
    const exploding = 'a join b on a.k = b.k and a.n - a.id = 0 join c on c.k = b.n'

    for (const [name, sql, expected] of [
      ['an aggregate', `select count(*) from ${exploding}`, ['30000']],
      ['rows that have been found already', `select 0 union all select count(*) from ${exploding}`, ['0', '30000']],
      ['a subquery', `select count(*) + (select min(n) from c) from ${exploding}`, ['30001']],
    ] as const)
      test(`a wrong join order costs a bounded factor: ${name}`, async (t) => {
        for (let i = 0; i < 3; i++) {
          const [rows, work] = await run(t, sql)
          assert.deepEqual(rows, expected)
          assert.ok(work < 1000, `${work}`)
        }
      })

    /** Returns each row of `a` once. */
    const late = `${exploding} and c.n + a.k + b.k < 3003`
    for (const [name, sql, expected] of [
      ['rows that trickle', `select a.id from ${late}`, 3000],
      ['a volatile call', `select count(random()) from ${exploding}`, 1],
      ['a stable routine', `select sum(same(c.id)) from ${exploding} where same(c.n) > 0`, 1],
      ['a SQL function', 'select * from counted()', 1],
      ['row locks', `select a.id from ${late} order by a.id for update of a`, 3000],
      ['INSERT', `insert into target select a.id, nextval('ids') from ${late} returning id`, 3000],
      ['UPDATE', `update filled set n = filled.n + 1 from ${late} where filled.id = a.id returning filled.id`, 3000],
      ['DELETE', `delete from filled using ${late} where filled.id = a.id returning filled.id`, 3000],
      [
        'MERGE',
        `merge into filled using (select a.id from ${late}) s on s.id = filled.id when matched then update set n = 0 returning s.id`,
        3000,
      ],
      ['a subquery in SET', `update filled set n = (select count(*) from ${exploding}) where id = 1 returning n`, 1],
      ['a write in WITH', `with w as (insert into target select a.id, 0 from ${late} returning id) table w`, 3000],
    ] as const)
      test(`so it does with ${name}`, async (t) => {
        await client.query('begin')
        try {
          const [rows, work] = await run(t, sql)
          assert.deepEqual([rows.length, new Set(rows).size], [expected, expected])
          assert.ok(work < 1500, `${work}`)
        } finally {
          await client.query('rollback')
        }
      })

    test('a restart repeats no effect', async (t) => {
      await client.script(`begin; create sequence fired; create sequence drawn;
        create function fire() returns trigger language plpgsql as $$ begin perform nextval('fired'); return null; end $$;
        create trigger fire before insert on target execute function fire()`)
      const [lines] = await run(t, `explain analyze insert into target select a.id, nextval('drawn') from ${late}`)
      const [rows] = await run(t, "select currval('fired') as f, currval('drawn') as d, count(*), max(n) from target")
      await client.query('rollback')
      assert.match(lines.join(), /Replanned/)
      assert.deepEqual(rows, ['1,3000,3000,3000'])
    })

    test('so it does in a routine', async (t) => {
      await client.query(`create function found() returns int language plpgsql as $$ begin
        return (select count(*) from ${exploding}); end $$`)
      const [rows, work] = await run(t, 'select found()')
      assert.deepEqual(rows, ['30000'])
      assert.ok(work < 1000, `${work}`)
    })

    test('EXPLAIN ANALYZE shows the restart', async (t) => {
      const [lines] = await run(t, `explain analyze select count(*) from ${exploding}`)
      assert.match(lines.join('\n'), /^Replanned .*\n {2}Restarts: 1\n/)
    })

    // The planner expects a third of the series. Reading all of `wide` is at least 150 units of work.
    const few = '(select g from generate_series(1, 600000) g where g <= 5) few'
    for (const from of [
      `${few} join wide on wide.id = g`,
      `${few} left join wide on wide.id = g`,
      `${few} where exists (select from wide where wide.id = g and wide.n > 0)`,
      `${few.replace('600000', '60000')} join wide on wide.id = g`,
    ])
      test(`a hash join with a tiny side gives way to lookups: ${from}`, async (t) => {
        const sql = `select count(*), sum(g)${from.includes('join') ? ' + 0 * sum(wide.n)' : ''} as sum from ${from}`
        assert.match((await run(t, `explain ${sql}`))[0].join(), /Hash.* Join/)
        const [rows, work] = await run(t, sql)
        assert.deepEqual(rows, ['5,15'])
        assert.ok(work < 90, `${work}`)
      })

    test('a join reads no large table if a small one has no matching row', async (t) => {
      await client.query('create table kind as select g as id, g as n from generate_series(1, 5) g')
      const from = 'wide v join wide w on w.k = v.n'
      for (const [n, count] of [
        [9, '0'],
        [2, '1'],
      ])
        for (const rest of [
          `join kind on kind.id = w.n and kind.n = ${n}`,
          `where exists (select from kind where id = w.n and n = ${n})`,
        ]) {
          const [rows, work] = await run(t, `select count(*) from ${from} ${rest}`)
          assert.deepEqual(rows, [count])
          assert.ok(n === 2 || work < 5, `${work}`)
        }
      const [lines] = await run(t, `explain analyze select from ${from} join kind on kind.id = w.n and kind.n = 9`)
      assert.match(lines.join(), /^Empty Check/)
    })

    test('a semi join stops reading its subquery once every row has a match', async (t) => {
      const [rows, work] = await run(
        t,
        'select count(*) from a where id < 4 and exists (select from wide where wide.k = a.n)',
      )
      assert.deepEqual(rows, ['3'])
      assert.ok(work < 20, `${work}`)
    })

    test('a volatile call never runs again', async (t) => {
      const sql = `select nextval('calls') union all select count(*) from ${exploding} where a.id <= 100`
      assert.deepEqual((await run(t, sql))[0], ['1', '1000'])
      assert.deepEqual((await run(t, "select currval('calls')"))[0], ['1'])
    })
  })
