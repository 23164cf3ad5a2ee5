/** Statements from public bug reports examine about as many rows as their plain forms, on one node and through a gateway. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, examined, places } from '../search-work.ts'

const months = [1, 2, 3, 4]
const schema = `
  create role ann; alter default privileges grant select on tables to ann;
  create table buyer (id int primary key, mail text unique);
  insert into buyer select i, 'b' || i from generate_series(1, 1000) i;
  create table sale (id int primary key, shop int, buyer int, at int, cents int);
  insert into sale select i, i % 4, 1 + i % 1000, i, i % 900 from generate_series(1, 8000) i;
  create index on sale (buyer); create index on sale (at); create index on sale (shop, at, id);
  create table old_sale (id int primary key, at int); create index on old_sale (at);
  insert into old_sale select -i, -i from generate_series(1, 1000) i;
  create view any_sale as select id, at from sale union all select id, at from old_sale;
  create view sale_detail as select s.*, b.mail from sale s left join buyer b on b.id = s.buyer;
  create function paid_sales() returns setof sale language sql stable as 'select * from sale where cents > 0';
  alter table sale enable row level security; create policy visible on sale using (cents >= 0);
  create table seat (login name, team int); insert into seat select 'u' || i, i from generate_series(1, 50) i;
  create function my_teams() returns int[] language sql stable security definer
    as $$ select array_agg(team) from seat where login = 'u7' $$;
  create table card (id int primary key, team int); insert into card select i, i % 20 from generate_series(1, 500) i;
  alter table card enable row level security; create policy own on card using (team = any (my_teams()));
  create table reading (id int, day int, value int) partition by range (day);
  ${months.map((i) => `create table reading_${i} partition of reading for values from (${30 * i}) to (${30 * i + 30});`).join('')}
  create index on reading (day, id); create index on reading (id);
  insert into reading select i, 30 + i / 70, i % 50 from generate_series(1, 8000) i;
  create table tagged (tag int, value int) partition by list (tag);
  create table tagged_few partition of tagged for values in (null, 1); create table tagged_two partition of tagged for values in (2);
  create table tagged_rest partition of tagged default;
  insert into tagged select nullif(i % 500, 0), i from generate_series(1, 4000) i;
  create table flagged (id int primary key); insert into flagged select generate_series(1, 10);
  analyze`

const newest = 'select id from sale order by at desc limit 10'
const ofBuyer = 'select sum(cents) from sale where buyer = 9'
const oldest = 'from sale order by at limit 20'

/** By name: the statement, its plain form, and the role that runs both. */
const cases: Record<string, readonly [text: string, plain: string, role?: string]> = {
  'a batch by two columns': [
    `select sum(cents) from sale where (shop, at) in (select shop, at ${oldest})`,
    `select sum(cents) from sale where id in (select id ${oldest})`,
  ],
  'a table function': ['select cents from paid_sales() where id = 77', 'select cents from sale where id = 77'],
  'a page of a union': ['select id from any_sale order by at desc limit 10', newest],
  'a filter on an outer join': ["select sum(cents) from sale_detail where mail = 'b9'", ofBuyer],
  'a correlated max': [
    'select (select max(at) from sale where shop = s) from generate_series(0, 3) s',
    'select (select at from sale where shop = s order by at desc limit 1) from generate_series(0, 3) s',
  ],
  'CASE in ORDER BY': [
    'select id from sale order by case when true then at end desc, case when false then at end limit 10',
    newest,
  ],
  'a subquery under OR': [
    "select sum(cents) from sale where id = 0 or buyer = (select id from buyer where mail = 'b9')",
    ofBuyer,
  ],
  'IN under OR': [
    "select sum(cents) from sale where id = 0 or buyer in (select id from buyer where mail = 'b9')",
    ofBuyer,
  ],
  'HAVING on a key': ['select sum(cents) from sale group by buyer having buyer = 9', ofBuyer],
  'a bound on row_number': [
    'select id from (select id, row_number() over (order by at desc) n from sale) s where n <= 10',
    newest,
  ],
  'a row comparison under a policy': [
    'select id from sale where shop = 1 and (at, id) < (900, 0) order by at desc, id desc limit 10',
    'select id from sale where shop = 1 and at < 900 order by at desc, id desc limit 10',
    'ann',
  ],
  'a range from a subquery': [
    'select sum(cents) from sale where at > (select max(at) from sale) - 10',
    'select sum(cents) from sale where at > 7990',
  ],
  'a page of a wide range from a subquery': [
    'select id from sale where id > (select min(id) from sale) order by at desc limit 10',
    newest,
  ],
  'a negation': ['select sum(cents) from sale where not (cents / 100.0 > 50 or buyer <> 9)', ofBuyer],
  'a tie-breaker under a lock': [
    'select id from sale order by at, cents limit 5 for update skip locked',
    'select id from sale order by at limit 5 for update skip locked',
  ],
  "a policy's function": ['select count(*) from card', 'select count(*) from card where team = 7', 'ann'],
  'the newest rows of a partitioned table': [
    'select id from reading order by day desc, id desc limit 10',
    'select id from reading_4 order by day desc, id desc limit 10',
  ],
  'max of a partitioned table': ['select max(id) from reading', 'select max(id) from reading_4'],
  'a narrow range of a partitioned table': [
    'select sum(value) from reading where id > 7990',
    'select sum(value) from reading_4 where id > 7990',
  ],
  'a small join with a partitioned table': [
    'select sum(value) from reading join flagged using (id)',
    'select sum(value) from reading_1 join flagged using (id)',
  ],
  'IN over a partitioned table': [
    'select sum(value) from reading where id in (select id from flagged)',
    'select sum(value) from reading_1 where id in (select id from flagged)',
  ],
  'pruning by OR and IS NULL': [
    'select sum(value) from tagged where tag is null or tag = 2',
    'select (select sum(value) from tagged_few where tag is null) + sum(value) from tagged_two',
  ],
}

/** A cursor reads ahead, so the smallest scans count as this many entries. */
const slack = 100

for (const place of places)
  test(`spellings cost alike ${place}`, async () => {
    await using system = await connect(place)
    const { db } = system
    await db.script(schema)
    const failures: string[] = []
    for (const [name, [text, plain, role]] of Object.entries(cases)) {
      await using tx = await db.begin()
      await tx.query(`set local role ${role ?? 'none'}`)
      const valuesOf = async (sql: string) => (await tx.query(sql)).rows.map((row) => Object.values(row).map(String))
      assert.deepEqual(await valuesOf(text), await valuesOf(plain), name)
      const [work, plainWork] = [await examined(() => tx.query(text)), await examined(() => tx.query(plain))]
      if (work > Math.min(5 * plainWork + slack, 2000)) failures.push(`${name}: ${work} entries, against ${plainWork}`)
    }
    assert.deepEqual(failures, [])
  })
