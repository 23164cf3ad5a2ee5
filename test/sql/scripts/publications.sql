create schema ps; create table ps.a (id int primary key, n int, g int generated always as (n + 1) stored); create table b (id int not null, v text); create table kid () inherits (b); create table pt (id int) partition by list (id); create table pt1 partition of pt default

set client_min_messages = error; create publication p for table ps.a (id, n) where (n > 1), b with (publish = 'insert, delete'); create publication q for tables in schema ps, table pt; create publication r for table pt where (id > 0) with (publish_via_partition_root)

select pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot from pg_publication order by 1

select * from pg_publication_tables order by 1, 2, 3

select prrelid::regclass::text, prattrs, pg_get_expr(prqual, prrelid) from pg_publication_rel order by 1, 3

select relid::regclass::text, attrs from pg_get_publication_tables('p') order by 1

create publication p

create publication x with (publish = 'upsert')

create publication x with (speed = 1)

create publication x for table b (nope)

create publication x for table b (id, id)

create publication x for table ps.a (g)

create publication x for tables in schema nope

alter publication p add table only b

alter publication p drop table pt

alter publication q add tables in schema ps

alter publication q drop tables in schema public

alter publication nope set (publish = '')

alter table b set unlogged

alter table ps.a drop column n

alter table ps.a drop column n cascade; drop table kid; alter publication p rename to renamed; alter publication q set table b; select * from pg_publication_tables order by 1, 2, 3

create unique index bv on b (v); alter table b replica identity using index bv

create index bi on b (id); alter table b replica identity using index bi

create unique index bu on b (id); alter table b replica identity using index bu; select pg_get_replica_identity_index('b')

begin; create role publisher; set role publisher; drop publication q

rollback

begin; create role publisher; alter publication q owner to publisher; drop role publisher

rollback

drop publication renamed, q, r; drop publication q
