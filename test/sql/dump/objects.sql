-- One object of every kind. The roles ann and anon exist.
create schema addons; create schema shop authorization ann;
create extension pg_stat_statements schema addons; create extension citext schema addons;
create extension vector; create extension btree_gist; create extension pg_trgm; create extension hstore;
grant usage on schema addons to anon;
grant select on addons.pg_stat_statements to anon;
revoke select on addons.pg_stat_statements_info from public;
grant select (rolname) on pg_authid to anon;
alter default privileges for role ann in schema shop grant select on tables to anon;

create type mood as enum ('sad', 'glad');
create type pair as (a int, b mood);
create type span as range (subtype = float8);
create domain positive as int default 1 not null check (value > 0);
create sequence ticket start 5 increment 5 cycle maxvalue 100; select nextval('ticket');

create function z_add(a int, b int default 1) returns int immutable strict return a + b;
create aggregate a_total(int) (sfunc = z_add, stype = int, initcond = '0');
create function a_default(n int default z_add(1)) returns int language sql as 'select n';
create function touch() returns trigger language plpgsql security definer set search_path = public, pg_temp as 'begin return new; end';
revoke execute on function touch from public;

create table author (
  id int generated always as identity primary key, n serial, name addons.citext unique, feels mood[], p pair, size positive,
  twice int generated always as (id * 2) stored, gone int, bio text collate "C", notes text, v vector(2), h hstore, s span
) with (fillfactor = 70, compression = 'zstd');
alter table author drop gone, alter bio set statistics 50, alter bio set storage external, alter notes set compression pglz,
  replica identity full, cluster on author_pkey;
insert into author (name, feels, p, bio, v, h, s) values ('Ann', '{sad}', '(1,glad)', e'a\tb\\', '[1,2]', 'a=>b', '[1,2)');
create index on author (lower(bio) desc) include (n) where n > 0;
create index on author using gin (bio gin_trgm_ops);
create index on author using hnsw (v vector_l2_ops) with (m = 8);
create statistics author_stats on n, size from author;
create unlogged table booking (
  author int references author on delete cascade deferrable, during int4range, exclude using gist (author with =, during with &&)
);
insert into booking values (1, '[1,5)');
alter table booking add check (author > 1) not valid, enable row level security;
create policy own on booking to anon using (author = 1);
create trigger touched before update of bio on author for each row when (new.n > 0) execute function touch('x');
create constraint trigger checked after insert on booking deferrable for each row execute function touch();
create rule keep as on delete to booking do instead nothing;
create procedure book(n int) begin atomic insert into booking values (n, 'empty'); end;
create table typed of pair;
create type grown as (a int); create table holder (g grown default row(1)::grown); alter type grown add attribute b int;
create table parent (a int check (a > 0)); create table child (b int) inherits (parent); insert into child values (1, 2);
create temporary table passing () inherits (parent);
create table reading (day int primary key, author int references author) partition by range (day);
create table early partition of reading for values from (minvalue) to (10) with ("publish.to" = 'readings');
create table late partition of reading default;
create index on reading (author);
create trigger touched after insert on reading for each row execute function touch();
insert into reading values (1, 1), (11, 1);
create view named with (security_barrier) as select id, bio from author where bio is not null with check option;
create view grouped as select id, name, a_total(n) from author group by id;
create materialized view counted as select count(*) from author; create unique index on counted (count);
grant select (name), update (bio) on author to anon with grant option;
comment on table author is 'a'; comment on column author.bio is 'b'; comment on constraint author_pkey on author is 'c';
comment on function touch is 'd'; comment on type mood is 'e'; comment on trigger touched on author is 'f';
comment on policy own on booking is 'g'; comment on rule keep on booking is 'h'; comment on schema shop is 'i';

create table orders (customer text, cents numeric check (cents > 0)) with (replication = local);
insert into orders values ('ann', 1.10), ('ann', 9007199254740993);
alter table orders add note text default 'none';
create materialized view spent with (continuous) as select customer, sum(cents) from orders group by 1;
create table shop.todo ("Id, 'x'" int constraint todo_key primary key, key text, votes int, tags text[], old int)
  with (replication = local, "merge.votes" = 'counter', "merge.tags" = 'set', "merge.old" = 'lww');
insert into shop.todo values (1, 'a', 2, '{x}'), (2, 'b', 0, '{}');
update shop.todo set votes = votes + 1; delete from shop.todo where key = 'b';
alter table shop.todo drop old, owner to ann;
-- An event that violates its table's constraint, as HTTP and sync can bring.
create table loose (n int) with (replication = local); insert into loose values (null); drop table loose;
create table loose (n int not null) with (replication = local);
create table shop.account (bank int, id int, cents int, primary key (bank, id)) with ("publish.to" = 'changes', "apply.from" = 'changes');
insert into shop.account values (1, 1, 5);

create table shop.hits (site text, day int, at int, n bigint, note text default 'none' check (note <> ''), old int,
  constraint hits_key primary key (site, day, at))
  with (replication = quorum, replicas = 2, partition_key = 'site, day', clustering_order = 'at desc', "merge.n" = 'counter', ttl = '1 year');
create index on shop.hits (note); alter table shop.hits drop old, add extra int default 4;
insert into shop.hits values ('a', 1, 1, 5), ('a', 1, 2, 0), ('b', 1, 1, 0);
update shop.hits set n = n + 1; delete from shop.hits where site = 'b';

create table published (id int primary key, code text not null, n int);
create unique index published_code on published (code);
alter table published replica identity using index published_code;
create schema published;
create publication everything for all tables with (publish = 'insert, truncate');
create publication listed for table published (id, code) where (n > 1 and code <> 'x') with (publish_via_partition_root);
create publication by_schema for tables in schema published;
comment on publication listed is 'for the warehouse';

create table stock (sku text primary key, count int check (count >= 0)) with (replication = stream);
create function lowest(a stock, b stock) returns stock immutable language sql as 'select a.sku, least(a.count, b.count)';
alter table stock set (conflict = 'lowest');
create index on stock (count);
create table shop.notes (id int primary key, body text) with (replication = stream, conflict = keep_both);
insert into stock values ('tea', 1);

create extension postgis schema addons;
create table sites (id int primary key, spot point, area box, shape addons.geometry(Polygon, 3857), url text,
  place addons.geography(Point) default 'POINT(0 0)' check (addons.st_isvalid(place)));
create index on sites using gist (spot); create index on sites using gist (place); create index on sites using hash (url);
create index on sites using gist (addons.st_centroid(shape));
insert into sites values (1, '1,2', '0,0,1,2', 'POLYGON((0 0,1 0,0.1 1,0 0))', repeat('u', 9000), 'POINT(179.5 -17)');

reset role;
create type public.grade as enum ('low', 'high');
create function public.points(public.grade) returns int language sql immutable return length($1::text);
create function public.is_worth(public.grade, int) returns bool language sql immutable return public.points($1) = $2;
create function public.is_worth(int, public.grade) returns bool language sql immutable return public.points($2) = $1;
create cast (public.grade as int) with function public.points;
create cast (varchar as public.grade) with inout as implicit;
comment on cast (varchar as public.grade) is 'for drivers';
create operator public.== (leftarg = public.grade, rightarg = int, function = public.is_worth, commutator = ==, restrict = eqsel, hashes);
create operator public.== (leftarg = int, rightarg = public.grade, function = public.is_worth);
create operator public.# (rightarg = public.grade, function = public.points);
alter operator public.# (none, public.grade) owner to ann;
comment on operator public.# (none, public.grade) is 'points';
create table public.graded (g public.grade check (g == any (array[3, 4])), n int generated always as (g::int) stored);
create view public.top_grades as select # g as points from public.graded where 4 == g;
