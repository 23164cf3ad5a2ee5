/** A source with every kind of object and attribute that verification compares, and a change of each. */
export const objects = `create role keeper; comment on role keeper is 'r'; comment on database objects is 'd';
  alter default privileges grant usage on types to keeper; create schema app; comment on schema app is 's'; create extension unaccent; create extension citext; create extension pg_trgm;
  create type mood as enum ('ok'); comment on type mood is 'm'; grant usage on type mood to keeper;
  create domain amount int constraint positive check (value > 0); comment on constraint positive on domain amount is 'p';
  create type pair as (a int, b text); comment on column pair.a is 'a'; create type span as range (subtype = float8);
  create collation folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false); create collation plain from "C";
  create table item (id serial primary key, n int not null constraint small check (n < 9), s text, c citext, g int generated always as identity)
    with (fillfactor = 70, autovacuum_enabled = false);
  alter table item alter n set statistics 50, alter n set (n_distinct = 5), alter s set storage external, cluster on item_pkey;
  create index by_n on item ((n + 1)) with (fillfactor = 60); alter index by_n alter 1 set statistics 7;
  create statistics joint (ndistinct) on n, s from item; alter statistics joint set statistics 20; comment on statistics joint is 'j';
  create table typed of pair (primary key (a)); create sequence ticket cache 5; create view seen with (security_barrier) as select id from item;
  create materialized view kept with (fillfactor = 80) as select 1 as one;
  create function touch() returns trigger language plpgsql as $$ begin return new; end $$;
  create trigger touch before insert on item for each row execute function touch(); create policy own on item using (true);
  create rule quiet as on delete to typed do instead nothing; create aggregate total (int) (sfunc = int4pl, stype = int, initcond = '0');
  create text search dictionary stems (template = snowball, language = english); create text search configuration words (copy = english);
  alter text search configuration words alter mapping for word with unaccent, stems; comment on text search dictionary stems is 't';
  comment on table item is 't'; comment on column item.n is 'c'; comment on index by_n is 'i'; comment on constraint small on item is 'k';
  comment on trigger touch on item is 'g'; comment on policy own on item is 'p'; comment on rule quiet on typed is 'r'; comment on view seen is 'v';
  comment on function touch is 'f'; comment on aggregate total (int) is 'a'; comment on sequence ticket is 's'; comment on collation folded is 'c';
  revoke execute on function pg_sleep(float8) from public`

export const changes = {
  'table public.item: different comment': "comment on table item is 'other'",
  'column n of public.item: different comment': 'comment on column item.n is null',
  'policy own of public.item: different comment': "comment on policy own on item is 'other'",
  'function public.touch(): different comment': "comment on function touch is 'other'",
  'role keeper: different comment': "comment on role keeper is 'other'",
  'table public.item: different storage parameters': 'alter table item set (fillfactor = 50)',
  'index by_n of public.item: different storage parameters': 'alter index by_n reset (fillfactor)',
  'table public.typed: different replica identity': 'alter table typed replica identity full',
  'column n of public.item: different statistics target': 'alter table item alter n set statistics 5',
  'column s of public.item: different storage': 'alter table item alter s set storage main',
  'ownership of sequence public.ticket: only on the source': 'alter sequence ticket owned by item.n',
  'type public.mood: different privileges': 'revoke usage on type mood from keeper',
  'privileges on function pg_sleep(double precision): different privileges':
    'grant execute on function pg_sleep(float8) to keeper',
  'collation public.folded: different locale':
    "drop collation folded; create collation folded (provider = icu, locale = 'und-u-ks-level1', deterministic = false)",
  'statistics public.joint: different columns and kinds':
    'drop statistics joint; create statistics joint on id, n from item',
  'text search configuration public.words: different mappings':
    'alter text search configuration words drop mapping for email',
  'text search dictionary public.stems: different options': 'alter text search dictionary stems (language = german)',
  'function public.total(integer): different aggregation':
    "create or replace aggregate total (int) (sfunc = int4pl, stype = int, initcond = '1')",
}
