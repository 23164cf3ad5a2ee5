create role more_a; create role more_b; create role more_c; create schema ring authorization more_a; grant usage on schema ring to more_b; grant all on schema public to more_a; create table common (id int primary key, a int, b text); insert into common values (1, 1, 'x'), (2, 2, 'y')

set role more_a

create type ring.mood as enum ('sad', 'ok'); create domain ring.small as int check (value < 10); create type ring.pair as (x int, y int); create sequence ring.s; create table ring.t (id int generated always as identity primary key, m ring.mood, n int); create materialized view ring.m as select 1 as one; create view ring.v as select id, m, n from ring.t; create function ring.f(int) returns int language sql as 'select $1'; create index i on ring.t (n); create aggregate ring.agg(int) (sfunc = int4pl, stype = int, initcond = '0'); insert into ring.t (m, n) values ('ok', 1)

reset role

set role more_b

select * from ring.m

refresh materialized view ring.m

alter type ring.mood add value 'new'

alter domain ring.small drop constraint small_check

drop type ring.pair

drop domain ring.small

drop sequence ring.s

alter sequence ring.s restart

drop materialized view ring.m

drop index ring.i

alter index ring.i rename to j

reindex index ring.i

reindex table ring.t

drop aggregate ring.agg(int)

select ring.agg(x) from (values (1), (2)) v (x)

alter function ring.f(int) rename to g

alter function ring.f(int) owner to more_b

alter function ring.f(int) set schema public

alter view ring.v rename to w

alter view ring.v set (security_barrier)

alter table ring.t disable trigger all

alter table ring.t alter n type bigint

alter table ring.t enable row level security

truncate ring.t

truncate common, ring.t

comment on column ring.t.n is 'x'

comment on type ring.mood is 'x'

comment on schema ring is 'x'

comment on function ring.f(int) is 'x'

comment on role more_a is 'x'

comment on index ring.i is 'x'

select 'ok'::ring.mood, 5::ring.small, ring.f(3)

reset role

grant insert, select on ring.t to more_b; grant select on ring.v to more_b

set role more_b

insert into ring.t (m, n) values ('sad', 2)

insert into ring.v (m, n) values ('sad', 3)

select n from ring.v order by n

select nextval('ring.t_id_seq')

reset role

revoke usage on schema ring from more_b

set role more_b

select n from ring.t

select ring.f(1)

select 'ok'::ring.mood

drop table if exists ring.nothing

set search_path = ring, public

select n from t

select f(1)

select current_schemas(false)

create table elsewhere (id int)

reset search_path

reset role

grant usage on schema ring to more_b; grant select (id, a) on common to more_b; grant update on common to more_b

set role more_b

select count(*) from common

select 1 from common

select id, a from common natural join (values (1)) v (id)

select x.id from common x join common y using (id)

select x.id from common x join common y on x.b = y.b

select id from common where (select b) is null

select id from (select * from common) s

select id from (select id, a from common) s order by 1

select array(select b from common)

select row(c.*) from common c

select c.ctid is null from common c limit 1

with w as (select b from common) select 1

with w as (select b from common), x as (select * from w) select * from x

with w as (update common set b = 'q') select 1

update common set a = a + 1 where id = 1

update common set b = 'z' where b = 'x'

update common set a = s.id from ring.t s where s.id = common.id

update common c set a = (select max(n) from ring.t) where c.id = 1 returning c.id, c.a

select id from common where id = 1 for update

select * from ring.v for update

create temp view tv as select * from common

create temp view tv2 as select b from common

select * from tv2

select id from tv2

reset role

analyze common; select count(*) from information_schema.tables where table_schema = 'ring'

set role more_b

select table_name from information_schema.tables where table_schema = 'ring' order by 1; select table_name, column_name from information_schema.columns where table_name = 'common' order by 2; select schema_name from information_schema.schemata where schema_name in ('ring', 'public') order by 1

select tablename, attname from pg_stats where tablename = 'common' order by 2

select grantee, table_name, privilege_type from information_schema.table_privileges where table_schema = 'ring' order by 1, 2, 3; select grantee, column_name, privilege_type from information_schema.column_privileges where table_name = 'common' and grantee = 'more_b' order by 1, 2, 3

reset role

set role more_c

select table_name from information_schema.tables where table_schema = 'ring' order by 1

create trigger tr before update on common for each row execute function suppress_redundant_updates_trigger()

select has_table_privilege('common', 'select with grant option'), has_table_privilege('more_a', 'ring.t', 'select with grant option'), has_table_privilege('nobody_here', 'common', 'select')

select has_table_privilege('common', 'reading')

select has_column_privilege('common', 'nothing', 'select')

select has_schema_privilege('nowhere', 'usage')

select pg_has_role('more_a', 'usage'), pg_has_role('more_c', 'member'), pg_has_role('more_c', 'usage with admin option')

reset role

grant more_a to more_b

set role more_b

alter table ring.t add column extra int; drop view ring.v; create table ring.new (id int); alter table ring.new owner to more_a; select relname, relowner::regrole from pg_class where relname in ('new', 't') and relnamespace = 'ring'::regnamespace order by 1; drop index ring.i

do $$ begin alter schema ring owner to more_b; exception when insufficient_privilege then raise notice 'refused'; end $$

do $$ begin alter schema ring rename to rang; exception when insufficient_privilege then raise notice 'refused'; end $$

alter schema ring owner to more_c

set client_min_messages = warning; drop schema ring cascade; reset client_min_messages

reset role

alter role more_b noinherit

create table later (id int); grant select on later to more_a

set role more_b

select * from later

reset role

alter role more_b rename to more_d; select relacl::text like '%more_d%' as renamed from pg_class where relname = 'common'; select attname from pg_attribute where attrelid = 'common'::regclass and attacl::text like '%more_d=r%' order by 1

set role more_d

select id from common order by id

reset role

grant all on all tables in schema public to more_c; grant execute on all functions in schema public to more_c; revoke all on all tables in schema public from more_c; revoke all on schema public from more_c; grant connect, temp on database template1 to more_c; revoke connect, temp on database template1 from more_c

grant foo on common to more_c

grant usage on common to more_c

grant usage on schema nowhere to more_c

grant select on nothing to more_c

grant select on common to nobody_here

grant nobody_here to more_c

grant more_c to nobody_here

grant select (nothing) on common to more_c

grant delete (a) on common to more_c

revoke more_a from more_d

drop role if exists nobody_here

drop role more_c, nobody_here

set role more_c

drop role more_c

reset role

do $$ begin set local role more_c; raise notice '%', current_user; end $$; select current_user = session_user

create function switching() returns int language plpgsql security definer as $$ begin set local role more_c; return 1; end $$; select switching()

create function quiet() returns text language plpgsql as $$ begin perform set_config('role', 'more_c', true); return current_user; end $$; select quiet()

select current_user = session_user

drop owned by more_a, more_c, more_d cascade; drop function if exists switching(), quiet(); drop role more_a, more_c, more_d

create role more_keeper; create schema kept authorization more_keeper; set role more_keeper; create function kept.key(int) returns int language plpgsql immutable as $$ begin raise notice 'key by %', current_user; return $1; end $$; create materialized view kept.seen as select 1 as a; create index on kept.seen (a) where kept.key(a) > 0; reset role

refresh materialized view kept.seen

drop owned by more_keeper cascade; drop role more_keeper

-- what the query of a materialized view calls leaves nothing for the commit, when who refreshes it is back
create table noted (id int primary key, above int references noted deferrable initially deferred); create function noting() returns trigger language plpgsql as $$ begin raise notice 'noted %', new.id; return null; end $$;
create constraint trigger late after insert on noted deferrable initially deferred for each row execute function noting();
create function note(int) returns int language plpgsql as $$ begin insert into noted values ($1); return $1; end $$;

create materialized view notes as select note(1) as n;

create materialized view notes as select note(2) as n with no data; refresh materialized view notes;

create materialized view notes as select note(2) as n with no data;

refresh materialized view notes;

create table plain_notes as select note(3) as n; select * from noted;

set constraints late immediate; alter table noted alter constraint noted_above_fkey not deferrable; begin; set constraints late immediate; refresh materialized view notes; commit; select * from noted order by id;
