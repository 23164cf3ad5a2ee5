/** Each normalization rule, with the query before and after it, and the cases that it must leave alone. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { ParameterTypes } from '../../../src/sql/bind/context.ts'
import { bindSelectNode } from '../../../src/sql/bind/select.ts'
import { queryText } from '../../../src/sql/deparse/query.ts'
import { parse } from '../../../src/sql/parse/parser.ts'
import { normalize } from '../../../src/sql/plan/normalize/normalize.ts'
import { lockList } from '../../../src/sql/plan/plan.ts'
import { PlanScope } from '../../../src/sql/plan/scope.ts'
import { lattice, postgres } from '../differential/databases.ts'

const schema = `
  create table t (id int primary key, a int, b int, price numeric, name text); create index on t (a);
  insert into t select i, nullif(i % 50, 0), nullif(i % 7, 0), (array[1.0, 1.00, 2])[1 + i % 3], 'n' || i from generate_series(1, 500) i;
  create table u (id int primary key, c int, code varchar unique);
  insert into u values (1, 1, 'x'), (2, null, 'x '), (3, 1, null);
  create table parent (id int primary key, n int); create table child () inherits (parent);
  insert into parent values (1, 1); insert into child values (1, 2);
  create table deferred (id int primary key deferrable, n int);
  create function above(int) returns setof t language sql stable as 'select * from t where id > $1';
  create function changing() returns setof t language sql as 'select * from t';
  create function endless(int) returns setof int language sql stable as 'select 1';
  create or replace function endless(int) returns setof int language sql stable as 'select * from endless($1 - 1) where $1 > 0';
  create function near(int, int) returns bool language sql as 'select $1 between $2 - 1 and $2 + 1';
  create function unset(int) returns bool language sql strict as 'select $1 is null or $1 = 3';
  create function twice(int) returns int language sql immutable strict as 'select $1 * 2';
  create function zeroed(int) returns int language sql immutable strict as 'select coalesce($1, 0)';
  create function loud(text) returns text language sql immutable as 'select upper($1)'; create index on u (loud(code));
  create function odd(int) returns bool language sql as 'select true';
  create or replace function odd(int) returns bool language sql as 'select case when $1 > 0 then not odd($1 - 1) else false end';
  create function lucky(int) returns bool language sql stable as 'select $1 > 3 + random()';
  analyze`

let ours: Awaited<ReturnType<typeof lattice>>
let theirs: Awaited<ReturnType<typeof postgres>>
before(async () => {
  ;[ours, theirs] = await Promise.all([lattice(), postgres()])
  for (const side of [ours, theirs]) assert.equal((await side.ask(schema)).error, undefined)
})
after(() => Promise.all([ours.close(), theirs.close()]))

function textOf(sql: string, isNormalized: boolean): string {
  const session: any = ours.database.connect({
    user: 'lattice',
    database: 'lattice',
    parameters: new Map(),
    client: '',
  })
  try {
    const context = session.bindContext(sql, new ParameterTypes([]))
    const query = bindSelectNode(context, undefined, parse(sql)[0].node, true)
    const builder = session.planBuilder(context)
    builder.runsWhole = true
    builder.functionBodies = lockList(query, context.names.catalog, context).functionBodies
    const scope = new PlanScope(builder, query, undefined)
    const { query: shown } = isNormalized ? normalize(scope) : scope
    // A removed join keeps its entry, and with it the table names before the columns.
    return queryText(context, shown, { pretty: true, indent: 0, outer: [] }).replace(/\s+/g, ' ').replaceAll('t.', '')
  } finally {
    session.close()
  }
}

const where = (before: string, after = before): [string, string] => [
  `select id from t where ${before}`,
  `select id from t where ${after}`,
]
const same = (text: string): [string, string] => [text, text]
const join = (type: string, rest: string): string => `select t.id, c from t ${type} join u on u.id = t.a ${rest}`

const rules: Record<string, readonly (readonly [before: string, after: string | RegExp])[]> = {
  pushNot: [
    where('not (a < 5 or b is null)', 'a >= 5 and b is not null'),
    where('not (a = any (array[1, null]))', 'a <> all (array[1, null])'),
    where('not ((a, b) < (3, 2))', '(a, b) >= (3, 2)'),
    where('not (a <> all (select c from u))', 'a in (select c from u)'),
    where('not (row(a, b) is null)'),
  ],
  inlineCall: [
    where('near(a, 5)', 'a >= (5 - 1) and a <= (5 + 1)'),
    where('unset(b)', 'b is not null and (b is null or b = 3)'),
    where('twice(twice(a)) = 8 or id = 1', 'a * 2 * 2 = 8 or id = 1'),
    where('zeroed(b) = 0', 'b is not null and coalesce(b, 0) = 0'),
    where('not unset(b)'),
    where("loud(name) = 'N7'"),
    where('odd(b)'),
    where('lucky(b)'),
    where('near(a, (select 5))'),
  ],
  dropTruthTest: [
    where('(a = 1) is true and coalesce(b = 2, false)', 'a = 1 and b = 2'),
    where('(a = 1) = false', 'a <> 1'),
    where('case when a = 1 then true else false end', 'a = 1'),
    where('(a = 1) is not false'),
    where('not coalesce(a = 1, false)'),
  ],
  allToAny: [where('a <> all (select c from u)', 'not a in (select c from u)')],
  valuesToList: [
    where('a in (values (1), (null))', 'a = any (array[1, null])'),
    where('a in (select 1)', 'a = any (array[1])'),
    where('a in (select 1 where false)', 'a = 1 and exists (select where false)'),
    where('a in (values (b), (1))'),
  ],
  orToList: [where('a = 1 or a = 2', 'a = any (array[1, 2])'), where('a = 1 or a = b'), where('a = 1 or b = 2')],
  splitRowSubquery: [
    [
      'select id from t where (a, b) = (select id, c from u where id = 1)',
      /WHERE a = .*SELECT ROW.*\.f1 AND b = .*\.f2/,
    ],
    where('(a, b) = (select id, c from u where id = t.id)'),
  ],
  notDistinctToEqual: [
    where('a is not distinct from 1', 'a = 1'),
    where('a is not distinct from null::int', 'a is null'),
    where('a is not distinct from b'),
  ],
  liftFixedKey: [
    where(
      '(a, b) in (select id, 2 from u order by id limit 2)',
      'b = 2 and a in (select id from u order by id limit 2)',
    ),
    where('a in (select 3 from u where c > 1)', 'a = 3 and exists (select from u where c > 1)'),
    where('a in (select count(*) from u)'),
    where('a in (select row_number() over () from u)'),
    where('a in (select 6 / (t.b - 1) from u where t.b <> 1 offset 0)'),
    where('(a, b) not in (select c, 2 from u)'),
  ],
  liftOuterConditions: [
    where('exists (select from u where c = b and a = 1)', 'a = 1 and exists (select from u where c = b)'),
    where('not exists (select from u where c = b and a = 1)'),
  ],
  dropDecidedArms: [where('1 is null or (2 > 1 and a = 1)', 'a = 1'), where('a = 1 or 1 = 1', 'true')],
  factorOr: [
    where('(a = 1 and b = 1) or (a = 1 and b = 2)', 'a = 1 and b = any (array[1, 2])'),
    where('a = 1 or (a = 1 and b = 2)', 'a = 1'),
  ],
  dropDecidedBranches: [
    where('case when false then b else a end = 1', 'a = 1'),
    where('coalesce(null, a) = 1', 'a = 1'),
    where('case when b = 1 then b when true then a end = 1'),
  ],
  inlineTableFunctions: [
    ['select id from above(490) s', 'select id from lateral (select * from t where id > 490) s'],
    same('select id from changing() s'),
    same('select * from endless(2) s'),
  ],
  moveHavingToWhere: [
    [
      'select count(*) from t group by a having a = 1 and sum(b) > 0',
      'select count(*) from t where a = 1 group by a having sum(b) > 0',
    ],
    ['select count(*) from t group by price having price = 1', 'select count(*) from t where price = 1 group by price'],
    same("select count(*) from t group by price having price::text <> '3'"),
    same('select count(*) from t group by rollup (a) having a is null'),
  ],
  dropDependentGroupKeys: [
    ['select name, count(*) from t group by name, id, a', 'select name, count(*) from t group by id'],
    [
      'select code, (select c + 1), sum(b) from t left join u on u.id = a group by u.id, c, code, name',
      'select code, (select c + 1), sum(b) from t left join u on u.id = a group by u.id, name',
    ],
    same('select c from u group by code, c'),
    same('select name, grouping(name) from t group by id, name'),
    same('select name from t group by rollup (id, name)'),
    same('select n from parent group by id, n'),
    same('select n from deferred group by id, n'),
  ],
  dropUnusedWindows: [['select id from t window w as (order by a)', 'select id from t']],
  reduceOuterJoins: [
    [join('left', 'where c + 1 > 1'), join('inner', 'where c + 1 > 1')],
    [join('full', "where c = 1 or code = 'x '"), join('right', "where c = 1 or code = 'x '")],
    same(join('left', 'where c = 1 or b = 1')),
    same(join('left', 'where coalesce(c, 1) = 1')),
    same(join('left', "where c <> all ('{}')")),
  ],
  removeUnusedJoins: [
    ['select t.id from t left join u on u.id = t.a and c = 1', 'select t.id from t'],
    ['select t.id from u right join t on u.id = t.a', 'select t.id from t'],
    same('select t.id from t left join u on c = t.a'),
    same("select t.id from t left join u on code = 'x'::char(3)"),
  ],
  simplifyPartitionKeys: [
    [
      'select rank() over (partition by a, b order by id) from t where a = 1',
      'select rank() over (partition by b order by id) from t where a = 1',
    ],
  ],
  simplifySortKeys: [
    ['select id from t where a = 1 order by a, case when true then id end', 'select id from t where a = 1 order by id'],
    same('select id from t where a = b order by a, id'),
  ],
  minMaxByOrder: [
    [
      'select max(a) from t',
      "select (select a as extreme from t where a is not null order by a desc limit '1'::bigint) as max",
    ],
    same('select max(b) from t'),
  ],
}

for (const [name, cases] of Object.entries(rules))
  test(name, async () => {
    for (const [written, normal] of cases) {
      if (normal instanceof RegExp) assert.match(textOf(written, true), normal)
      else assert.equal(textOf(written, true), textOf(normal, false))
      const [actual, expected] = [await ours.ask(written), await theirs.ask(written)]
      assert.deepEqual([actual.error, actual.rows.toSorted()], [undefined, expected.rows.toSorted()], written)
    }
  })

test('filters and orders that enter a subquery keep its rows', async () => {
  const grouped = '(select a, price, count(*) as n, sum(b) as total from t group by a, price)'
  for (const text of [
    `select a, n from ${grouped} s where a + 1 = 2 and total > 0 order by 1, 2`,
    `select a, n from ${grouped} s where a is null order by 1, 2`,
    'select * from (select distinct on (a) a, b from t order by a, b) s where b = 2 order by 1',
    'select * from (select a, b, sum(id) over (partition by a) from t) s where a = 3 and b = 3 order by 1, 2',
    'select * from (select a, count(*) from t group by rollup (a)) s where a is null order by 2',
    'select * from (select a from t order by id limit 20) s where a > 15 order by 1',
    'select * from (select a from t except all select c from u) s where a = 1',
    'select * from (select a, rank() over (order by a desc) as n from t) s where n < 12 order by 2, 1',
    'select * from (select row_number() over (order by id) as n from t) s where n < -1',
    'select * from (select id, dense_rank() over (order by a) as n, sum(b) over (order by a) from t) s where n = 2 order by 1',
    'select id, sum(b) over (order by a), lead(a) over (order by a) > 0 from t order by a, id desc limit 15',
    'select * from (select id, a from t union all select id, c from u) s order by a desc, id limit 25 offset 5',
    'select * from (select a, b, count(*) from t group by b, a order by a desc limit 14) s order by 1, 2',
    'select count(*), sum(a) from (select distinct a, b from t order by a limit 14) s',
    'select id from t where (a, id) > (select a, id from t where id = 448) order by a, id limit 9',
    'select id from t where a in (9, 3, null, 3) order by a desc, id desc limit 13',
    'select id from t where id in (9, 3, 400, 3, 8, 7, 6) order by id desc limit 3',
    'select id from t where a in (9, 3) order by id desc limit 13',
    'select a from t where a > 47 order by a desc nulls last limit 11',
    'select max(a), (select 1) from t having min(a) = 1',
    'select * from (select count(*) over (order by a) as n from t) s where n < 25 order by 1',
    'select to_json(s) from above(498) s order by id',
    'select a, id from t order by a nulls first, b desc, id limit 33',
    'select id from t where (a, b) in (select c, c from u) order by 1',
    'select id from u where exists (select from (select a from t union all select b from t) s where a = u.c) order by 1',
  ]) {
    const [actual, expected] = [await ours.ask(text), await theirs.ask(text)]
    assert.deepEqual([actual.error, actual.rows], [undefined, expected.rows], text)
  }
})

test('no condition sees a row that a barrier or a policy hides', async () => {
  const { error } = await ours.ask(`create role stranger; grant select, update on t to stranger;
    create view halves with (security_barrier) as select id, a, 100 / (a - 7) as part from t where a::text <> '7' group by id;
    create view twice with (security_barrier) as select a from t where a::text <> '7' union all select c from u;
    grant select on halves, twice to stranger; alter table t enable row level security;
    create policy seen on t for select using (a::text <> '7'); create policy changed on t for update using (true);
    set role stranger`)
  assert.equal(error, undefined)
  for (const text of [
    'select count(*) from halves where part = 100',
    'select count(*) from halves where 100 / (a - 7) = 100',
    'select count(*) from twice where not (100 / (a - 7) <> 100)',
    'select count(*) from above(0) where 100 / (a - 7) = 100',
    'select count(*) from (select a from t group by a, id) s where 100 / (a - 7) = 100',
  ])
    assert.deepEqual((await ours.ask(text)).rows, [['10']], text)
  // The condition reads the row as it was written, so the SELECT policy applies.
  const changed = await ours.ask(
    'update t set b = 0 where true or id = 1; reset role; select count(*) from t where b = 0',
  )
  assert.deepEqual(changed.rows, [['480']])
})
