create table t (id int primary key, s varchar(5), x xid); create table holder (v t); create index part on t (s) where id > 0; create index hashed on t using hash (s); create index words on t using gin ((array[id])); insert into t values (1); create table p (n int) partition by list (n); create table child (id int references t initially deferred); create schema s; create sequence s.q; create sequence q; create table base (n int generated always as identity, m int, g int generated always as (m) stored); create table late (id int primary key deferrable, u int unique deferrable, k int unique); create procedure noop(int) language sql as 'select 1'; create view v as select n, m, m as again, g from base; create materialized view mv as select 1 as n; create type pair as (a int, b int); create table typed of pair (check (a > 0)); create domain d as int check (value > 0); create index on mv (n)

alter table t alter s type varchar(9)

alter table t alter s type varchar(5)

alter table t add k int default 1

alter table t add k int generated always as identity

alter table t add k int generated always as (id) stored

alter table t add k d

alter table t add k int default null; alter table t drop k

alter table t add k int; alter table t alter k set default 1; alter table t drop k

alter table t set unlogged

alter table t validate constraint t_pkey

alter table t cluster on t_pkey

alter table t cluster on part

alter table t cluster on hashed

alter table t cluster on words

create index on t (x)

create index on t ((x::text::cid))

create table keyed (x xid primary key)

create table keyed (x refcursor unique)

create table keyed (x aclitem, y pg_snapshot); create index on keyed (y)

create index by_xid on t using hash (x); drop index by_xid

alter table p set (fillfactor = 50)

create table p2 (n int) partition by list (n) with (fillfactor = 50)

alter table p set without cluster

create index p_n on p (n); alter table p cluster on p_n

alter sequence s.q owned by t.id

create sequence s.r owned by t.id

create role sequence_keeper; alter sequence base_n_seq owner to sequence_keeper

create role sequence_keeper; alter sequence q owner to sequence_keeper; alter sequence q owned by t.id

create role sequence_keeper; alter table t owner to sequence_keeper; create sequence r owned by t.id

alter sequence base_n_seq owner to current_user

alter table base alter n set sequence name other

create sequence named sequence name other

alter sequence q sequence name other

create table named (n int generated always as identity (sequence name other))

insert into child values (1); truncate child

insert into child values (1); alter table child add n int

insert into child values (1); alter table child rename to kid; alter table kid rename to child

insert into child values (1); drop table child

insert into child values (1); create index on child (id)

insert into child values (1); set constraints all immediate; truncate child

insert into child values (1); alter table t alter s set default 'a'

delete from t; alter table t alter s drop default

truncate child; delete from t; alter table child alter id set default 1; insert into t values (1)

insert into late values (1), (2); truncate late

create table later (n int unique initially deferred); insert into later values (1), (2); alter table later add m int; drop table later

declare c cursor for table base; truncate base

declare c cursor for table base; alter table base add k int

declare c cursor for table base; drop table base cascade

declare c cursor for table v; create index on base (m)

declare c cursor for table t; drop index part

declare c cursor for table t; reindex table t

declare c cursor for table mv; refresh materialized view mv

declare c cursor for table base; close c; truncate base

do $$ declare r record; begin for r in select * from t loop alter table t alter s drop default; end loop; end $$

create function run(command text) returns int language plpgsql as 'begin execute command; return 1; end'

select run('alter table t alter s drop default') from t

insert into base (m) values (run('alter table base add k int'))

select run('alter table base alter m drop default') from t

set local search_path = pg_catalog, public; create table placed ()

set local search_path = pg_catalog, public; create view placed as select 1

set local search_path = pg_catalog, public; create sequence placed

set local search_path = absent, pg_catalog, public; create table placed as select 1

set local search_path = pg_catalog, public; create temp table placed (); drop table placed

create table pg_catalog.placed ()

create domain e as int check (value > 0) deferrable

create domain e as int check (value > 0) not deferrable

create domain e as int not null initially immediate

create domain e as int check (value > 0) initially deferred

create domain e as int check (value > 0) no inherit

alter domain d validate constraint absent

create table sets (n setof int)

select n from json_to_record('{"n": 7}') as r (n setof int)

create function e() returns int transform for type int language sql as 'select 7'

create aggregate f (int) (sfunc = int4pl, stype = int, hypothetical)

copy late to stdout (header *)

copy late to stdout (freeze *)

vacuum (thorough) t

analyze (full) t

reindex (thorough) table t

call noop(1 order by 1)

insert into late values (1) on conflict (id) do nothing

insert into late values (1) on conflict on constraint late_pkey do nothing

insert into late values (1) on conflict do nothing

insert into late values (1) on conflict (k) do nothing

create table early (id int references late)

create table early (id int references late (id))

create table early (id int references late (u))

create rule r as on update to t do nothing; alter table t disable rule r; insert into t values (1) on conflict do nothing

create rule r as on insert to t do instead nothing; alter table t disable rule r; insert into t values (1) on conflict do nothing; drop rule r on t

alter view v alter again set default 1; insert into v (m) values (2)

alter view v alter n set default 1; insert into v (m) values (2)

alter view v alter n set default 1; insert into v (m) overriding system value values (2) returning n; alter view v alter n drop default

alter view v alter g set default 1; insert into v (m) values (2)

update v set n = default where false

update v set g = default where false

create view writer as with gone as (delete from base returning m) select * from gone

create materialized view writer as with gone as (delete from base returning m) select * from gone

create table p1 partition of p (unique (n)) default; create table kind (id int primary key)

alter table p add foreign key (n) references p1 (n)

alter table only p add foreign key (n) references kind

alter table p add g int generated always as (n) stored; alter table only p alter g drop expression

alter table p add constraint k check (n > 0) not valid; alter table only p validate constraint k

alter table p1 add primary key (n); alter table p1 drop constraint p1_n_key; alter table p add unique (n); alter table p add primary key (n)

alter table p add constraint k check (n > 0); alter table p1 add constraint k check (n > 0)

alter table p1 add constraint k check (n > 0) not valid; alter table p add constraint k check (n > 0)

alter table p1 add constraint k check (n > 0) no inherit; alter table p add constraint k check (n > 0)

alter table p add constraint k check (n > 0); create table p9 (n int); alter table p9 add constraint k check (n > 0) not valid; alter table p attach partition p9 for values in (9)

alter table p add constraint k check (n > 0); create table p9 (n int constraint k check (n > 0) no inherit); alter table p attach partition p9 for values in (9)

create unique index ready on p (n); alter table p add unique using index ready

create index loose on p (n); alter table p add unique using index loose

alter table p set unlogged; select relpersistence from pg_class where relname = 'p'

create function same() returns trigger language plpgsql as 'begin return new; end'

create trigger g before update on p for each row execute function same(); create trigger g before update on p1 for each row execute function same()

create trigger g before update on p1 for each row execute function same(); create trigger g before update on p for each row execute function same()

create trigger g before update on p for each row execute function same(); create table p9 (n int); create trigger g before update on p9 execute function same(); alter table p attach partition p9 for values in (9)

create trigger g before update on p for each row execute function same(); create trigger h before update on p1 for each row execute function same(); alter trigger h on p1 rename to g

create trigger g before update on p for each row execute function same(); create trigger h before update on p1 for each row execute function same(); alter trigger g on p rename to h

create trigger g before update on p execute function same(); create trigger g before update on p1 execute function same()

create trigger g before update on base for each row when (new is null) execute function same()

create type spot as (p point); create table spots as select 1 n, row(point(1, 1))::spot s; create statistics on_spots on n, s from spots; drop table spots

alter table base alter m set storage external

alter table t alter s set storage somewhere

alter table base alter m set compression pglz

alter table t alter s set compression zip

alter table base alter m set statistics -5

alter table late replica identity using index late_pkey

alter table v force row level security

alter table v alter m set statistics 5

alter table mv alter n set default 1

alter table q set (fillfactor = 50)

alter table words replica identity full

alter table v set unlogged

alter table v enable trigger all

alter table v inherit base

alter table mv validate constraint k

alter table v cluster on part

alter table pair add c int

alter table pair rename to couple

alter table pair set schema s

alter view t rename to plain

alter view t set schema s

alter view t owner to current_user

alter sequence t rename to plain

alter materialized view v rename to plain

alter index t owner to current_user

alter index kind rename to sort; alter table sort rename to kind

alter type t add attribute c int

alter type t rename to simple

alter type t owner to current_user

alter type _t rename to simples

alter type _d set schema s

alter domain pair rename to couple

alter table typed rename constraint typed_a_check to positive

create unlogged table brief (id int primary key); create table lasting (id int references brief)

create temp table passing (id int references kind)

create temp table passing (id int primary key); create unlogged table brief (id int references passing)

create table lasting (id int references kind); alter table kind set unlogged

create unlogged table brief (id int primary key); create unlogged table lasting (id int references brief); alter table lasting set logged

create unlogged table tree (id int primary key, up int references tree); alter table tree set logged; alter table tree set unlogged; drop table tree

create table s.tree (id int primary key, up int references tree)

create role key_keeper; alter table late owner to key_keeper; set local role key_keeper; alter table late disable trigger user; reset role; alter table late owner to current_user; drop role key_keeper

create function broken() returns int language sql as 'select n from absent'

create function broken() returns int language sql as 'select true'

create function broken() returns int language sql as 'selec 1'

create function broken() returns int language sql as 'create table fresh (n int); select n from fresh'

create function sound() returns void language sql as 'create table fresh (n int); drop table fresh'

set local check_function_bodies = off; create function broken() returns int language sql as 'select n from absent'

create role policed; create table looped (n int); alter table looped enable row level security; create policy own on looped using (exists (select from looped)); grant create on schema public to policed; set local role policed; create function loops() returns int language sql as 'select n from looped'

create role policed; create table looped (n int); alter table looped enable row level security; create policy own on looped using (exists (select from looped)); grant create on schema public to policed; set local role policed; create function loops() returns int return (select n from looped)

create table adopter (n int); create unique index adopted on adopter (n); alter table adopter add unique using index adopted initially deferred; insert into adopter values (1), (1); delete from adopter
