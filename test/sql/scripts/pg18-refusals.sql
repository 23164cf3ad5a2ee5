create table item (a int, g int generated always as (a * 2) stored, v int generated always as (a) virtual); create table box (x item); insert into box values (row(1, 2, 3))

alter table item add z int generated always as (a + 1) virtual

alter table item alter g set expression as (a * 3)

alter table item alter v type bigint

alter table item alter v set expression as (a * 3); table box

create table whole (a int, g int generated always as (a) stored) partition by list (a); create table part partition of whole default; create table crate (x whole)

alter table whole alter g set expression as (a + 2); alter table whole add v int generated always as (a) virtual

create table part_crate (x part)

alter table whole add w int generated always as (a) virtual

create table w (a int, b int generated always as (a * 2) virtual); create view wv as table w; alter view wv alter b set default 100; create view above as table wv

insert into wv (a) values (1)

insert into wv values (1, default), (2, default)

insert into above (a) select 1

update wv set b = default

alter view wv alter b drop default; insert into wv values (1, default) returning *

update wv set b = default

create table s (a int, b int generated always as (a * 2) stored, c int generated always as identity); create view sv as table s; alter view sv alter b set default 100

merge into sv using (select) x on false when not matched then insert (a) values (1)

merge into sv using (select) x on true when matched then update set b = default

alter view sv alter b drop default; alter view sv alter c set default 9

merge into sv using (select) x on false when not matched then insert (a) values (1)

merge into sv using (select) x on false when not matched then insert (a) overriding system value values (1) returning sv.*

merge into sv using (select) x on false when not matched then insert (a) overriding user value values (1) returning sv.*

alter table s alter a set default 5; merge into sv using (select) x on true when matched then update set a = default returning sv.a

create table d (a int, b int generated always as (a * 2) virtual, c int generated always as (a * 3) stored unique); create view db as select b from d; create view dbb as table db; create policy p on d using (b > 0); create table df (x int references d (c)); create view da as select a from d; create view daa as table da

alter table d drop a

alter table d drop a cascade

select count(*) from pg_class where relname in ('db', 'dbb', 'da', 'daa')

create table p (a int constraint nn not null, b int, c int not null); create table c1 () inherits (p); create table c2 (constraint own not null a) inherits (p); alter table p add constraint bb not null b not valid; create table c3 () inherits (p); alter table c1 validate constraint bb; comment on constraint p_c_not_null on c3 is 'inherited'

select conrelid::regclass::text, conname, conislocal, coninhcount, convalidated from pg_constraint where conname in ('nn', 'own', 'bb') or conrelid = 'c3'::regclass order by 1, 2

create table pp (a int constraint pn not null) partition by list (a); create table pp1 (a int constraint mine not null); alter table pp attach partition pp1 default; select conislocal from pg_constraint where conname = 'mine'

select json_object('a': 1 returning bytea format json encoding foo)

create table t (a int, b bool generated always as (a) virtual)

create table t (a int, b bool generated always as (a) stored)

alter table s alter b set expression as ('x'::text)

alter table s alter b set expression as ((s is null)::int)

alter table s alter xmin set expression as (1)

alter table sv alter b set expression as (1)

create table t (a int, not null ctid)

create domain e as int check (value > 0) not enforced

create statistics target on a, b from s; alter statistics target set statistics 5; alter table s alter a set statistics 5

alter statistics target set statistics default; alter table s alter a set statistics default

select coalesce(attstattarget, -1), coalesce(stxstattarget, -1) from pg_attribute, pg_statistic_ext
where attrelid = 's'::regclass and attname = 'a' and stxname = 'target'

create aggregate total (int) (sfunc = int4pl, stype = int, initcnd = 5); select total(n) from generate_series(1, 3) n
