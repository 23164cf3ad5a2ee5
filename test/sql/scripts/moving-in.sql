create table pa (id int primary key, v int); create table ch (id int primary key, pa int references pa, w int check (w >= 0));
insert into pa values (1, 0); insert into ch values (1, 1, 0)

set session_replication_role = replica; insert into ch values (2, 9, 0); reset session_replication_role

do $$ declare r record; begin
for r in select format('UPDATE pg_catalog.pg_constraint SET convalidated=false WHERE conname = %L AND connamespace::regnamespace = %L::regnamespace; ALTER TABLE %I VALIDATE CONSTRAINT %I;', constraint_name, table_schema, table_name, constraint_name) as command
from information_schema.table_constraints where constraint_type = 'FOREIGN KEY' and table_name = 'ch' loop execute r.command; end loop; end $$

delete from ch where id = 2; update pg_constraint set convalidated = false where conname in ('ch_pa_fkey', 'ch_w_check')

alter table ch validate constraint ch_pa_fkey; select conname, convalidated from pg_constraint where conrelid = 'ch'::regclass order by 1

create function doubled(pa) returns int language sql as 'select $1.id * 2'; select pa.doubled from pa; select v, pa.count from pa group by v order by pa.count

select id from pa where array[id] = ((string_to_array('9;1;3', ';'))[2:2])::integer[]

select pa.nothing from pa

select pa.name from pa

select oidvectortypes('23 25 1043'), oidvectortypes(''), pg_wal_lsn_diff('0/10', '1/0'), '0/10'::pg_lsn - '0/1', '0/10'::pg_lsn + 16, '0/10'::pg_lsn - 1.6

select '0/1'::pg_lsn - 2

select pg_snapshot_xmin('10:20:12,14'), pg_snapshot_xmax('10:20:12,14'), array(select txid_snapshot_xip('10:20:12,14'))

select setseed(0.5); create temp table drawn as select random() r; select setseed(0.5); select r = random() from drawn

select setseed(2)

select (select count(*) from pg_control_system()), (select timeline_id from pg_control_checkpoint()), (select setting from pg_show_all_settings() where name = 'enable_sort')

select pg_get_expr(proargdefaults, 0) from pg_proc where proname in ('jsonb_set', 'make_interval') order by proname

create view chv as select w + 1 as n, pa from ch;
select m[1]::int = 'ch'::regclass::int, m[2] from pg_rewrite, regexp_matches(ev_action::text, ':resorigtbl (\d+) :resorigcol (\d+)', 'g') m where ev_class = 'chv'::regclass

select to_regclass('pg_catalog."' || repeat('é', 40) || '"'), ('pa' || repeat(' ', 70))::regclass

create table aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa (); select length(repeat('a', 70)::regclass::text)

explain (format yaml, costs off) select 1

explain (format xml, costs off) select 1

create collation natural_order (provider = icu, locale = 'und-u-kn-true'); create collation bytes from "C";
create collation phone (provider = icu, locale = 'de-u-co-phonebk'); create collation if not exists phone (locale = 'C')

create table rack (name text collate natural_order primary key); insert into rack values ('r10'), ('R3'), ('r9'), ('Äb'), ('Ad'), ('Af');
select string_agg(name, ' ' order by name), string_agg(name, ' ' order by name collate bytes), string_agg(name, ' ' order by name collate phone), min(name) filter (where name > 'r4') from rack

create index on rack (name); set enable_seqscan = off; select name from rack where name > 'r4' order by name limit 2; reset enable_seqscan

alter collation phone rename to phonebook; comment on collation phonebook is 'German'; select collname, collprovider, colliculocale, obj_description(oid, 'pg_collation') from pg_collation where collname in ('phonebook', 'natural_order') order by 1

create collation bytes (locale = 'C')

drop table rack; drop collation natural_order, bytes, phonebook; drop collation if exists bytes

create extension btree_gin; create extension btree_gist; create table vis (ns char(8), n numeric, tags jsonb, t text, b bigint, r int4range);
create index on vis using gin (ns, n, tags jsonb_path_ops); create index on vis using spgist (t); create index on vis using gist (r) with (buffering = on);
alter table vis add exclude using gist (r with &&, b gist_int8_ops with =); create index on vis using gin (b int8_ops);
insert into vis select 'n' || g % 3, g % 5 * 1.0, jsonb_build_object('k', g % 2), 't', g, int4range(g, g + 1) from generate_series(1, 60) g

set enable_seqscan = off; select count(*) from vis where ns = 'n1 ' and tags @> '{"k": 1}'; select count(*) from vis where n = 2.00; select count(*) from vis where b = 7::int8; reset enable_seqscan

create extension ltree; create table tree (path ltree primary key); create index on tree using gist (path);
insert into tree values (''), ('Top'), ('Top.Science'), ('Top.Science.Astronomy'), ('Top.Science.Astronomy.Cosmology'), ('Top.Hobbies.Amateurs_Astronomy'), ('Top_2'), ('Top0.a')

select path, nlevel(path), path <@ 'Top.Science', path @> 'Top.Science', path || 'x', 'y' || path from tree order by path

select q, array(select path from tree where path ~ q order by 1) from unnest('{*.Astronomy.*,*.!Hobbies.astro*@,"*{2,}","Top.*{1}",*.astronomy@%,Top|Top0.*,"!Top{1,2}","*{0,}"}'::lquery[]) q

select q, array(select path from tree where path @ q order by 1) from unnest('{Astro*% & !Hobbies,Top0 | Science & Cosmology,!(Top | a) & top_2@,a | b | c}'::ltxtquery[]) q

select subltree('a.b.c.d', 1, 3), subpath('a.b.c.d', 1), subpath('a.b.c.d', -2, 1), subpath('a.b.c.d', 0, -1), index('a.b.a.b', 'a.b', 1), index('a.b', 'c'), lca('a.b.c', 'a.b.d.e'), lca(array['a.b'::ltree, 'c']), ltree2text('a.b'), text2ltree('c')

select array['a.b'::ltree, 'c'] @> 'c.d'::ltree, array['a.b'::ltree, 'c'] ?<@ 'a'::ltree, 'a.b'::ltree ? array['x'::lquery, '*.b'], array['a.b'::ltree] ?~ 'z'::lquery

select subpath('a.b', 5)

drop table tree, vis; drop extension ltree; drop extension btree_gin; drop extension btree_gist
