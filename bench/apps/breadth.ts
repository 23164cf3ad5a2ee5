/** Everyday SQL that no benchmark names: expressions, aggregates, query shapes, writes and wire formats, each over `rows` rows. */
import type { Case, Statement } from './cases.ts'

const each = (prefix: string, list: readonly string[], sql: (item: string) => string): Case[] =>
  list.map((item) => ({ name: `${prefix} ${item}`.slice(0, 60), sql: sql(item) }))

export const breadth = (rows: number): Case[] => [
  {
    name: 'tables',
    untimed: true,
    sql: `
    create extension if not exists pg_trgm; create extension if not exists citext; create extension if not exists pgcrypto; create extension if not exists hstore;
    create type stage as enum ('new', 'open', 'won', 'lost');
    create table firm (id int primary key, name text not null, parent int, region text);
    create table deal (id bigint primary key, ref uuid not null, firm int not null references firm, stage stage, amount numeric(12,2), ratio float8, big bigint,
      title text, email citext, notes text, at timestamptz, day date, took interval, tags text[], nums int[], doc jsonb, raw bytea, ip inet, span tstzrange)`,
  },
  {
    name: 'insert select',
    once: true,
    sql: `
    insert into firm select g, 'Firm ' || g, nullif(g / 5, 0), (array['north','south','east','west'])[1 + g % 4] from generate_series(1, ${rows / 50}) g;
    insert into deal select g, md5(g::text)::uuid, 1 + (g * 7919::bigint) % ${rows / 50}, (enum_range(null::stage))[1 + g % 4], (g * 31 % 100000) / 100.0, (g % 977) / 7.0, g % 900000 * 1000000007::bigint * 9973,
      initcap(substr(md5(g::text), 1, 7)) || ' renewal für Köln ' || g % 311, 'User' || g || '@Example.org', repeat('called the buyer about pricing ', 1 + g % 5) || md5(g::text),
      '2025-01-01'::timestamptz + g * interval '311 s', '2025-01-01'::date + g % 700, g % 9000 * interval '1 s', array['t' || g % 17, 'u' || g % 101], array[g % 7, g % 13, g % 29],
      jsonb_build_object('plan', 'p' || g % 5, 'seats', g % 200, 'owner', jsonb_build_object('id', g % 300, 'name', 'n' || g % 300), 'items', jsonb_build_array(g % 3, g % 11)),
      decode(md5(g::text), 'hex'), '10.0.0.0'::inet + g, tstzrange('2025-01-01'::timestamptz + g * interval '1 min', '2025-01-02'::timestamptz + g * interval '1 min')
    from generate_series(1, ${rows}) g`,
  },
  { name: 'analyze', once: true, sql: 'analyze' },
  ...each(
    'index',
    [
      '(firm, at)',
      '(ref)',
      '(lower(title))',
      'using gin (tags)',
      'using gin (title gin_trgm_ops)',
      "using gin (to_tsvector('english', notes))",
    ],
    (on) => `create index on deal ${on}`,
  ).map((c) => ({ ...c, once: true })),
  ...each(
    'expr',
    [
      'amount * 1.19',
      'amount / 3',
      'round(amount * ratio::numeric, 1)',
      'sqrt(amount)',
      'ln(amount + 1)',
      'power(amount, 2)',
      'big % 1000',
      'big::text',
      'amount::text',
      'ratio::text',
      "to_char(amount, 'FM999G990D00')",
      'upper(title)',
      'initcap(title)',
      'length(notes)',
      "split_part(email, '@', 2)",
      "replace(notes, 'buyer', 'x')",
      "translate(title, 'öü', 'ou')",
      "lpad(id::text, 12, '0')",
      "format('%s: %L', id, title)",
      "concat_ws(',', id, title, day)",
      "nullif(notes ilike '%PRICING a%', false)",
      "regexp_replace(notes, '[0-9]+', '#', 'g')",
      "regexp_match(title, '(\\d+)$')",
      "string_to_array(notes, ' ')",
      'md5(notes)',
      'sha256(raw)',
      "encode(raw, 'base64')",
      'hashtext(title)',
      "similarity(title, 'renewal')",
      "to_tsvector('english', notes)",
      "date_trunc('week', at)",
      "date_trunc('day', at, 'Europe/Berlin')",
      "at at time zone 'America/New_York'",
      'extract(dow from at)',
      'extract(epoch from took)',
      "to_char(at, 'YYYY-MM-DD HH24:MI')",
      "at + interval '1 month'",
      'age(at, day)',
      "date_bin('15 min', at, '2020-01-01')",
      'at::text',
      'at::text::timestamptz',
      'at::date',
      "doc->>'plan'",
      "(doc->'owner'->>'id')::int",
      'nullif(doc @> \'{"plan":"p1"}\', false)',
      "jsonb_path_query_first(doc, '$.items[*] ? (@ > 1)')",
      'doc || \'{"x":1}\'',
      'doc::text',
      'doc::text::jsonb',
      'to_jsonb(deal)',
      'row_to_json(deal)',
      "json_build_object('a', id, 'b', title, 'c', at)",
      'array_position(nums, 3)',
      "array_to_string(tags, ',')",
      "tags || 'x'::text",
      'ref::text',
      'ref::text::uuid',
      'host(ip)',
      "nullif(ip << '10.0.4.0/22', false)",
      'upper(span) - lower(span)',
      'gen_random_uuid()',
      "case stage when 'won' then 1 when 'lost' then 2 end",
    ],
    (e) => `select count(${e}) from deal`,
  ),
  ...each(
    'agg',
    [
      'avg(amount)',
      'sum(big)',
      'round(stddev(amount), 2)',
      'round(corr(ratio, id)::numeric, 6)',
      'max(title collate "C")',
      'count(distinct firm)',
      'count(distinct ref)',
      'count(distinct email)',
      'percentile_cont(0.95) within group (order by ratio)',
      'mode() within group (order by day)',
      "length(string_agg(title, ',' order by id))",
      'cardinality(array_agg(distinct day))',
      'jsonb_array_length(jsonb_agg(doc))',
      'length(json_agg(title)::text)',
      "sum(amount) filter (where stage = 'won')",
      'sum(took)',
    ],
    (e) => `select ${e} from deal`,
  ),
  ...Object.entries({
    'group by many keys':
      'select count(*) from (select day, firm, sum(amount) s from deal group by 1, 2) x where s > 0',
    'group by text': 'select count(*) from (select title from deal group by 1) x',
    cube: 'select count(*) from (select stage, day, sum(amount) from deal group by cube (1, 2)) x',
    'distinct on': 'select sum(id) from (select distinct on (firm) id from deal order by firm, at desc) x',
    'top three of each':
      'select sum(id) from (select id, row_number() over (partition by firm order by amount desc, id) n from deal) x where n <= 3',
    'moving average': 'select sum(a)::int from (select avg(amount) over (order by id rows 30 preceding) a from deal) x',
    'range frame':
      "select sum(a) from (select count(*) over (order by at range interval '1 day' preceding) a from deal) x",
    lag: 'select sum(a) from (select at - lag(at) over (partition by firm order by at) a from deal) x',
    'lateral latest':
      'select sum(d.id) from firm f, lateral (select id from deal where firm = f.id order by at desc limit 2) d',
    'correlated sum': 'select sum((select sum(amount) from deal where firm = f.id)) from firm f',
    'self join on uuid': 'select count(*) from deal a join deal b using (ref) where a.id <= b.id',
    'full join': 'select count(*) from deal a full join deal b on a.big = b.big + 1',
    except: 'select count(*) from (select title from deal except select title from deal where id % 3 = 0) x',
    'not in': 'select count(*) from firm where id not in (select firm from deal where id % 40 = 0)',
    'recursive tree':
      'with recursive t(id, path) as (select id, array[id] from firm where parent is null union all select f.id, path || f.id from firm f join t on f.parent = t.id) select count(*) from t',
    'sort by text': `select id from deal order by title collate "C", id offset ${rows - 1}`,
    'sort by numeric': `select id from deal order by amount, id offset ${rows - 1}`,
    'deep offset': `select id, title from deal order by ref offset ${rows / 2} limit 10`,
    'unnest and group': 'select t, count(*) from deal, unnest(tags) t group by 1',
    jsonb_each: 'select count(*) from deal, jsonb_each(doc)',
    'nested json':
      "select length(jsonb_agg(jsonb_build_object('f', f.name, 'd', (select jsonb_agg(jsonb_build_object('id', id, 'a', amount, 't', title)) from deal where firm = f.id)))::text) from firm f",
    'ranked search':
      "select count(*), sum(ts_rank(to_tsvector('english', notes), q))::int from deal, websearch_to_tsquery('english', 'buyer pricing') q where to_tsvector('english', notes) @@ q and id <= 5000",
    'trigram search': "select count(*) from deal where title ilike '%köln 31%'",
    'index range': 'select sum(amount) from deal where firm between 1 and 100',
    'covering count': 'select count(*) from deal where firm < 500',
    'send rows': `select id, ref, stage, amount, title, at, tags, doc from deal where id <= ${rows / 10}`,
  }).map(([name, sql]) => ({ name, sql })),
  {
    name: 'list of 2,000 keys',
    sql: (i: number): Statement => [
      'select sum(amount) from deal where id = any($1)',
      [Array.from({ length: 2000 }, (_, k) => 1 + ((k * 7919 + i) % rows))],
    ],
  },
  {
    name: 'new statement',
    sql: (i: number): Statement =>
      `select d.id as a${i}, f.name from deal d join firm f on f.id = d.firm where d.id = 7 and d.stage is not null`,
  },
  {
    name: 'loop in PL/pgSQL',
    sql: `do $$ declare n numeric := 0; r record; begin for r in select amount, title from deal loop n := n + r.amount + length(r.title); end loop; end $$`,
  },
  ...Object.entries({
    'create table as': 'create table copy as select * from deal',
    'add a primary key': 'alter table copy add primary key (id)',
    'add a foreign key': 'alter table copy add foreign key (firm) references firm',
    'materialized view':
      'create materialized view totals as select firm, day, sum(amount) from deal group by 1, 2; create unique index on totals (firm, day)',
    'refresh concurrently': 'refresh materialized view concurrently totals',
    'upsert all': 'insert into copy select * from deal on conflict (id) do update set amount = excluded.amount + 1',
    merge: 'merge into copy c using deal d on c.id = d.id when matched and d.id % 2 = 0 then update set ratio = 0',
    'audit trigger': `create table audit (id serial primary key, old jsonb);
      create function audit() returns trigger language plpgsql as $$ begin insert into audit(old) values (to_jsonb(old)); return null; end $$;
      create trigger audit after update on copy for each row execute function audit(); update copy set ratio = 1 where id % 4 = 0`,
    'inserts in a loop': `create table line (id int primary key, v text); do $$ begin for i in 1..${rows / 2} loop insert into line values (i, 'v'); end loop; end $$`,
    'exception blocks': `do $$ begin for i in 1..${rows / 10} loop begin insert into line values (i, 'v'); exception when unique_violation then null; end; end loop; end $$`,
    'temporary table':
      'create temp table scratch as select id, title from deal; update scratch set title = upper(title); drop table scratch',
    'roll back a large update': 'begin; update deal set ratio = 0; rollback',
    'update under six indexes': "update deal set title = title || '!' where id % 5 = 0",
  }).map(([name, sql]) => ({ name, sql, once: true })),
  { name: 'delete', untimed: true, sql: 'delete from deal where id % 2 = 0' },
  ...Object.entries({
    'scan after the delete': 'select count(*), sum(amount) from deal',
    'index scan after the delete': 'select sum(amount) from deal where firm between 1 and 100',
  }).map(([name, sql]) => ({ name, sql, once: true })),
  { name: 'delete half', once: true, sql: 'vacuum deal', cleansUpAfter: 'delete' },
]
