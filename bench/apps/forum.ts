/** A discussion board: search, paging, threads, reports and the writes of a web application. */
import { type Case, placeholders, times } from './cases.ts'

const accounts = 20_000
const archive = JSON.stringify({ entries: times(1600, (n) => ({ n, note: `entry ${Math.cos(n)}`, seen: [1, 2] })) })
const words = "to_tsvector('english', content)"

export const forum: Case[] = [
  {
    name: 'load',
    once: true,
    sql: `create extension pg_trgm;
      create table account (id int primary key, team int, login text unique, display text, settings jsonb);
      create table topic (id uuid primary key, seq int, owner int references account on delete cascade, subject text,
        content text, labels text[], created timestamptz, votes int);
      create table comment (id int primary key, topic uuid references topic on delete cascade, parent int, owner int, content text);
      insert into account select n, n % 120, 'login' || n, initcap(md5('a' || n)),
        jsonb_build_object('lang', n % 4, 'tier', 'tier' || n % 60, 'badges', jsonb_build_array(n % 5, n % 13))
        from generate_series(1, ${accounts}) n;
      insert into topic select md5('t' || n)::uuid, n, 1 + n % ${accounts}, 'about k' || n % 900,
        repeat('k' || n % 4999 || ' quick brown foxes k' || n % 307 || ' ', 6), array['l' || n % 37, 'l' || n % 101],
        timestamptz '2025-03-01Z' + n * interval '70 sec', hashint4(n) % 1000 from generate_series(1, 100000) n`,
  },
  {
    name: 'load with a foreign key',
    once: true,
    sql: `insert into comment select n, md5('t' || 1 + n % 100000)::uuid, nullif(n / 3, 0), 1 + n % ${accounts}, 'comment ' || n
      from generate_series(1, 200000) n`,
  },
  {
    name: 'build B-trees',
    once: true,
    sql: `create index on topic (owner, created); create index on topic (created, id); create index on comment (topic);
      create index on comment (parent); create index on account (team)`,
  },
  {
    name: 'build GIN',
    once: true,
    sql: 'create index on account using gin (settings); create index on topic using gin (labels)',
  },
  { name: 'build a text index', once: true, sql: `create index on topic using gin (${words})` },
  { name: 'build a trigram index', once: true, sql: 'create index on account using gin (display gin_trgm_ops)' },
  { name: 'vacuum', untimed: true, sql: 'vacuum analyze' },
  { name: 'checkpoint', untimed: true, sql: 'checkpoint' },

  {
    name: 'nested JSON',
    sql: (i) => [
      `select a.*, (select jsonb_agg(jsonb_build_object('subject', t.subject, 'comments',
          (select jsonb_agg(c order by c.id) from comment c where c.topic = t.id)) order by t.seq)
        from topic t where t.owner = a.id) from account a where a.id = $1`,
      [1 + (i % accounts)],
    ],
  },
  {
    name: 'lateral top three',
    sql: (i) => [
      `select a.id, latest.* from account a left join lateral
        (select subject, created from topic where owner = a.id order by created desc limit 3) latest on true
        where team = $1 order by a.id, latest.created limit 50`,
      [i % 120],
    ],
  },
  {
    name: 'keyset page',
    sql: (i) => [
      `select * from topic where (created, id) > (timestamptz '2025-03-01Z' + $1 * interval '2 hours', $2)
        order by created, id limit 25`,
      [i % 700, '00000000-0000-0000-0000-000000000000'],
    ],
  },
  { name: 'OFFSET page', sql: (i) => `select * from topic order by created desc limit 25 offset ${18_000 + i}` },
  { name: 'filtered count', sql: (i) => ['select count(*) from topic where votes > $1', [i]] },
  {
    name: 'jsonb containment',
    sql: (i) => ['select id from account where settings @> $1', [{ tier: `tier${i % 60}`, lang: i % 4 }]],
  },
  {
    name: 'jsonb field filter',
    sql: (i) => ["select count(*) from account where settings ->> 'tier' = $1", [`tier${i % 60}`]],
  },
  {
    name: 'array overlap',
    sql: (i) => ['select id from topic where labels && $1 order by created desc limit 20', [[`l${40 + (i % 60)}`]]],
  },
  {
    name: 'ranked search, rare and common word',
    sql: (i) => [
      `select id from topic where ${words} @@ websearch_to_tsquery('english', $1)
        order by ts_rank(${words}, websearch_to_tsquery('english', $1)) desc, seq limit 10`,
      [`brown k${1 + (i % 300)}`],
    ],
  },
  {
    name: 'ILIKE by trigrams',
    sql: (i) => ['select id from account where display ilike $1', [`%${(4200 + i * 11).toString(16)}%`]],
  },
  { name: 'ILIKE by scan', sql: (i) => ['select count(*) from topic where content ilike $1', [`%K${350 + i} %`]] },
  {
    name: 'recursive thread',
    sql: (i) => [
      `with recursive thread as (select id from comment where id = $1
        union all select c.id from thread join comment c on c.parent = thread.id) select count(*) from thread`,
      [450 + (i % 100)],
    ],
  },
  {
    name: 'window',
    sql: 'select count(*) from (select rank() over (partition by owner order by votes desc) place from topic) t where place = 1',
  },
  {
    name: 'DISTINCT ON',
    sql: 'select count(*) from (select distinct on (owner) * from topic order by owner, created desc) t',
  },
  {
    name: 'three-table report',
    sql: `select a.display, count(*) from account a join topic t on t.owner = a.id join comment c on c.topic = t.id
      group by a.id order by 2 desc, 1 limit 10`,
  },
  {
    name: 'median by local day',
    sql: `select date_trunc('day', created at time zone 'America/Chicago')::text,
      percentile_cont(0.5) within group (order by votes) from topic group by 1`,
  },
  { name: 'group by to_char', sql: "select to_char(created, 'YYYY-MM'), count(*) from topic group by 1" },
  { name: 'export', sql: 'select * from topic' },
  {
    name: 'long IN list',
    sql: (i) => [
      `select * from account where id in (${placeholders(180 + (i % 120))})`,
      times(180 + (i % 120), (k) => k * 9),
    ],
  },
  {
    name: 'statement never seen before',
    sql: (i) => [
      `select a.id as id${i}, t.subject, count(*) over () from account a left join topic t on t.owner = a.id
        where a.id < $1 order by a.id, t.seq limit 5`,
      [3],
    ],
  },

  {
    name: 'upsert by unnest',
    sql: (i) => [
      `insert into account (id, team, login) select n, 2, 'new' || n from unnest($1::int[]) n
        on conflict (id) do update set team = excluded.team`,
      [times(1000, (k) => accounts - 500 + (i % 20) * 500 + k)],
    ],
  },
  {
    name: 'create visits',
    untimed: true,
    sql: 'create table visit (id int primary key, path text, ms int, extra jsonb)',
  },
  {
    name: 'multi-row INSERT',
    sql: (i) => [
      `insert into visit values ${times(880 + (i % 60), (k) => `(${placeholders(4, 4 * k + 1)})`)}`,
      times(880 + (i % 60), (k) => [i * 1000 + k, `/topics/${k}`, k, '{"ok":true}']).flat(),
    ],
  },
  {
    name: 'update an unindexed column',
    sql: (i) => ['update topic set votes = votes + 1 where id = md5($1)::uuid', [`t${i + 1}`]],
  },
  {
    name: 'insert under five indexes',
    sql: (i) => [
      "insert into topic values (gen_random_uuid(), 0, 1, 's', repeat('a few fresh words k' || $1 || ' ', 6), '{x,y}', now(), 0)",
      [i],
    ],
  },
  { name: 'cascading delete', sql: (i) => ['delete from account where id = $1', [2000 + i]] },
  {
    name: 'create a trigger',
    untimed: true,
    sql: `create table history (id bigserial primary key, before jsonb, after jsonb);
      create function remember() returns trigger language plpgsql as
        $$ begin insert into history (before, after) values (to_jsonb(old), to_jsonb(new)); return null; end $$;
      create trigger remember after update on comment for each row execute function remember()`,
  },
  { name: 'audit trigger', sql: "update comment set content = content || '!' where id between 30000 and 39999" },
  {
    name: 'PL/pgSQL arithmetic',
    sql: 'do $$ declare total bigint := 0; begin for n in 1..300000 loop total := total + n % 11; end loop; end $$',
  },
  {
    name: 'materialized view',
    once: true,
    sql: 'create materialized view activity as select owner, count(*), max(created) from topic group by 1',
  },
  {
    name: 'add a column and fill it',
    once: true,
    sql: 'alter table topic add column place int not null default 0; update topic set place = seq',
  },
  { name: 'change a column type', once: true, sql: 'alter table comment alter column owner type bigint' },

  { name: 'create digests', untimed: true, sql: 'create table digest (id int primary key, reads int, content jsonb)' },
  {
    name: 'fill digests',
    untimed: true,
    sql: () => ['insert into digest select n, 0, $1::jsonb from generate_series(0, 299) n', [archive]],
  },
  { name: 'update beside a 90 KB jsonb', sql: (i) => ['update digest set reads = reads + 1 where id = $1', [i % 300]] },
  { name: 'path into a 90 KB jsonb', sql: "select count(*) from digest where content -> 'entries' -> 5 ->> 'n' = '5'" },
  {
    name: 'create partitions',
    untimed: true,
    sql: `create table tally (day int, hits int) partition by range (day);
      ${times(300, (n) => `create table tally_${n} partition of tally for values from (${n * 100}) to (${n * 100 + 100});`).join('')}
      insert into tally select n, n from generate_series(0, 29999) n`,
  },
  { name: 'one of 300 partitions', sql: (i) => ['select * from tally where day = $1', [(i * 89) % 30_000]] },
  {
    name: 'columns after DDL',
    sql: "comment on table tally_0 is 'first'; select attname from pg_attribute where attrelid = 'tally_0'::regclass",
  },
]
