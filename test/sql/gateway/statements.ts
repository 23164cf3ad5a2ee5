/** A statement for every access path and write path. Each touches up to 1,000 rows. */
import type { Client } from '../../../src/client/index.ts'

export interface Case {
  readonly name: string
  /** Runs first, unmeasured. */
  readonly before?: string
  readonly run: string | ((db: Client) => Promise<unknown>)
  /** Sequential round trips; 12 by default. */
  readonly limit?: number
}

const series = (count: number) => `from generate_series(1, ${count}) i`

export const schema = `
  create table big (id int primary key, k int, v int unique, tags int[], word text);
  insert into big select i, i % 20, i * 7919 % 20011, array[i % 20, 20 + i % 3], md5(i::text) ${series(6000)};
  create index on big (k); create index on big using gin (tags); create index on big (word);
  create table probe (id int primary key, ref int); insert into probe select i, i * 11 ${series(500)};
  create table tree (id int primary key, up int, note text);
  insert into tree select i, case when i <= 500 then i / 2 else -i end ${series(5000)}; create index on tree (up);
  create table t (id int primary key, v int);
  create table parent (id int primary key, code int unique);
  create table child (id int primary key, u int unique, parent int references parent on delete cascade on update cascade);
  create index on child (parent);
  create table coded (id int primary key, code int references parent (code) on delete set null);
  create index on coded (code);
  create table lazy (id int primary key, u int unique deferrable, parent int references big deferrable initially deferred);
  create table numbered (id serial primary key, u int unique);
  create function token() returns text language plpgsql as $$ begin return gen_random_uuid(); end $$;
  create table tokens (id text primary key default token(), u uuid unique default gen_random_uuid(), v int);
  create table booking (id int primary key, during int4range, exclude using gist (during with &&));
  create table parted (id int primary key, v int) partition by hash (id);
  ${Array.from({ length: 16 }, (_, i) => `create table parted_${i} partition of parted for values with (modulus 16, remainder ${i});`).join('')}
  create table stamped (id int primary key, v int, stamp int); create table audit (id int);
  create function stamp() returns trigger language plpgsql as $$ begin new.stamp = new.v; insert into audit values (new.id); return new; end $$;
  create trigger stamp before insert or update on stamped for each row execute function stamp();
  create function v_of(n int) returns int stable language sql as 'select v from big where id = n';
  create function k_of(n int) returns int stable language plpgsql as 'begin return (select k from big where id = n); end';
  create table guarded (id int primary key); alter table guarded enable row level security, force row level security;
  create policy known on guarded using ((select v from big where big.id = guarded.id) > 0);
  create table points (id int primary key, at vector(2));
  insert into points select i, array[i % 61, i % 67]::vector ${series(3000)}; create index on points using hnsw (at vector_l2_ops);
  analyze big, probe, tree, points`

/** Tables whose contents are the same wherever the statements run. */
export const compared = [
  't',
  'parent',
  'child',
  'coded',
  'lazy',
  'numbered',
  'booking',
  'parted',
  'stamped',
  'audit',
  'guarded',
]

export const splits = [
  ['big', 2000],
  ['big', 4000],
  ['t', 300],
  ['t', 600],
  ['parent', 500],
  ['child', 500],
  ['lazy'],
] as const

const ids = Array.from({ length: 1000 }, (_, i) => 1 + ((i * 387) % 1000))
const copy = (table: string, row: (id: number) => Record<string, unknown>) => (db: Client) =>
  db.bulkInsert(table, ids.map(row))
const filled = `delete from t; insert into t select i, i ${series(1000)}; analyze t`
const list = `array(select i * 11 ${series(500)})`

export const cases: readonly Case[] = [
  { name: 'point select', run: 'select * from big where id = 4500', limit: 1 },
  { name: 'primary key range', run: 'select * from big where id between 1700 and 2200' },
  { name: 'whole table', run: 'select * from big order by v + 0 limit 50' },
  { name: 'backward page', run: 'select * from big order by id desc limit 50' },
  { name: 'secondary index', run: 'select * from big where k = 7' },
  { name: 'page by secondary index', run: 'select * from big order by word limit 200' },
  { name: '= ANY, primary key', run: `select * from big where id = any(${list})` },
  { name: '= ANY, unique index', run: `select * from big where v = any(${list})` },
  { name: '= ANY, plain index', run: `select * from big where word = any(array(select md5(i::text) ${series(500)}))` },
  { name: 'OR of indexes', run: "select * from big where k = 3 or v < 100 or id = 9 or word < '01'" },
  { name: 'GIN, all of', run: "select * from big where tags @> '{7,21}'" },
  { name: 'GIN, any of', run: "select * from big where tags && '{1,2,3}'" },
  { name: 'nearest vectors', run: "select count(id) from (select id from points order by at <-> '[9,9]' limit 100) p" },
  { name: 'index join', run: 'select big.v from probe join big on big.id = probe.ref' },
  { name: 'two index joins', run: 'select b.word from probe join big a on a.id = ref left join big b on b.v = a.id' },
  { name: 'semi-join', run: 'select id from probe where exists (select from tree where up = probe.id)' },
  { name: 'anti-join', run: 'select id from probe where not exists (select from big where v = ref)' },
  {
    name: 'lateral top 2',
    run: 'select b.* from probe, lateral (select word from big where v > ref order by v limit 2) b',
  },
  {
    name: 'subqueries in targets',
    run: 'select (select v from big where id = ref), (select count(*) from tree where up = ref) from probe',
  },
  {
    name: 'nested subqueries',
    run: 'select (select sum((select v from big where big.id = tree.id)) from tree where up = probe.id) from probe',
  },
  { name: 'subquery in WHERE', run: 'select id from probe where (select k from big where big.id = ref) > 10' },
  { name: 'subquery in an aggregate', run: 'select sum((select k from big where big.id = ref)) from probe' },
  {
    name: 'subquery in a join condition',
    run: 'select a.id from probe a join probe b on a.id = b.id and (select k from big where big.id = a.id + b.ref) > 10',
  },
  {
    name: 'subquery in an outer join',
    run: 'select a.id, b.id as b from probe a left join probe b on a.id = b.id and (select k from big where big.id = a.id + b.ref) > 10',
  },
  {
    name: 'subquery in VALUES',
    run: `values ${ids.slice(0, 100).map((id) => `((select v from big where id = ${id}))`)}`,
  },
  { name: 'stable SQL function', run: 'select v_of(ref) from probe' },
  { name: 'stable PL/pgSQL function', run: 'select k_of(ref) from probe' },
  {
    name: 'UNION ALL',
    run: ids
      .slice(0, 30)
      .map((id) => `select v from big where id = ${id}`)
      .join(' union all '),
  },
  {
    name: 'recursive CTE, 9 levels',
    run: 'with recursive r (id, note) as (select 1, null union all select tree.id, tree.note from tree join r on up = r.id) select * from r',
    limit: 18,
  },

  // The earlier write caches the table's schema fence at the leaseholder.
  {
    name: 'single INSERT',
    before: 'insert into t values (400, 0)',
    run: 'insert into t values (401, 0) returning *',
    limit: 2,
  },
  { name: 'single UPDATE', run: 'update t set v = v + 1 where id = 401 returning v', limit: 2 },
  { name: 'single upsert', run: 'insert into t values (401, 0) on conflict (id) do update set v = t.v + 1', limit: 2 },
  { name: 'single DELETE', run: 'delete from t where id = 401', limit: 2 },
  { name: 'INSERT', before: 'delete from t', run: `insert into t values ${ids.map((id) => `(${id}, 0)`)}` },
  { name: 'COPY, shuffled', before: 'delete from t', run: copy('t', (id) => ({ id })) },
  {
    name: 'COPY below existing rows',
    before: 'delete from t; insert into t values (5000)',
    run: copy('t', (id) => ({ id })),
  },
  { name: 'ON CONFLICT DO NOTHING', run: `insert into t select 2 * i, 1 ${series(1000)} on conflict do nothing` },
  {
    name: 'ON CONFLICT DO UPDATE',
    run: `insert into t select 3 * i, 2 ${series(1000)} on conflict (id) do update set v = 2`,
  },
  { name: 'UPDATE', before: filled, run: 'update t set v = v + 1' },
  { name: 'UPDATE from a subquery', run: 'update t set v = (select k from big where big.id = t.v) returning v_of(id)' },
  { name: 'UPDATE from a join', run: 'update t set v = ref from probe where probe.id = t.id' },
  { name: 'UPDATE of the primary key', run: 'update t set id = -id' },
  {
    name: 'MERGE',
    before: filled,
    run: `merge into t using probe on t.id = ref when matched and v < 500 then delete when matched then update set v = 0
      when not matched then insert values (ref, 1)`,
  },
  { name: 'FOR UPDATE', before: filled, run: 'select * from t for update' },
  {
    name: 'SKIP LOCKED',
    run: 'delete from t where id in (select id from t order by id limit 400 for update skip locked)',
  },
  { name: 'writing CTE', run: 'with gone as (delete from t returning *) insert into t select id + 5000, v from gone' },
  { name: 'INSERT, unique', run: `insert into parent select i, -i ${series(1000)}` },
  {
    name: 'upsert by unique index',
    run: `insert into parent select -i, -i ${series(1000)} on conflict (code) do update set code = parent.id`,
  },
  { name: 'COPY, foreign key and unique', run: copy('child', (id) => ({ id, u: id, parent: 1 + (id % 200) })) },
  { name: 'single INSERT, foreign key and unique', run: 'insert into child values (1001, 1001, 1)' },
  { name: 'UPDATE, foreign key and unique', run: 'update child set u = -u, parent = parent + 1 where id <= 1000' },
  { name: 'foreign key to a unique index', run: `insert into coded select i, i ${series(1000)}` },
  { name: 'ON UPDATE CASCADE', run: 'update parent set id = id + 2000 where id <= 100' },
  { name: 'ON DELETE CASCADE and SET NULL', run: 'delete from parent where id <= 200' },
  { name: 'cascade from one row', before: 'update child set parent = 900', run: 'delete from parent where id = 900' },
  { name: 'deferred constraints', run: `insert into lazy select i, i, i ${series(1000)}` },
  { name: 'NO ACTION, no index', before: 'delete from lazy where id > 100', run: 'delete from big where id > 5500' },
  { name: 'serial key', run: `insert into numbered (u) select i ${series(1000)}` },
  { name: 'COPY, serial key', run: copy('numbered', (id) => ({ u: -id })) },
  { name: 'single INSERT, serial key', run: 'insert into numbered (u) values (0) returning id', limit: 2 },
  { name: 'generated keys', run: `insert into tokens (v) select i ${series(1000)}` },
  { name: 'exclusion constraint', run: `insert into booking select i, int4range(i, i + 1) ${series(1000)}` },
  { name: 'partitioned INSERT', run: `insert into parted select i, i ${series(1000)}` },
  { name: 'partitioned COPY', before: 'delete from parted', run: copy('parted', (id) => ({ id })) },
  { name: 'partitioned UPDATE, rows move', run: 'update parted set id = id + 1000' },
  { name: 'INSERT with a trigger', run: `insert into stamped select i, i ${series(500)}` },
  { name: 'UPDATE with a trigger', run: 'update stamped set v = -v' },
  { name: 'row-level security', run: `insert into guarded select i ${series(1000)}` },
  { name: 'CREATE TABLE AS', before: filled, run: 'create table copied as select * from t' },
  { name: 'CREATE UNIQUE INDEX', run: 'create unique index on t (v)' },
  { name: 'ADD FOREIGN KEY', run: 'alter table t add foreign key (v) references tree' },
]
