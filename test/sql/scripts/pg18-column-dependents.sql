-- with notice details
create schema s; set search_path = s, public; create function public.noop() returns trigger language plpgsql as 'begin return new; end';
create view public.remaining as select string_agg(o, ', ' order by o collate "C") from (
select 'relation ' || relname from pg_class where relnamespace = to_regnamespace('s')
union all select 'column ' || relname || '.' || attname from pg_class c join pg_attribute on attrelid = c.oid
  where relnamespace = to_regnamespace('s') and relkind in ('r', 'p', 'c') and attnum > 0 and not attisdropped
union all select 'function ' || proname from pg_proc where pronamespace = to_regnamespace('s')
union all select 'constraint ' || conname from pg_constraint where connamespace = to_regnamespace('s') and contype <> 'n' and conparentid = 0
union all select 'domain ' || typname from pg_type where typnamespace = to_regnamespace('s') and typtype = 'd'
union all select 'policy ' || polname from pg_policy union all select 'rule ' || rulename from pg_rules where schemaname = 's'
union all select 'trigger ' || tgname from pg_trigger where not tgisinternal and tgparentid = 0
union all select 'default ' || adrelid::regclass::text from pg_attrdef) objects (o)

create table p (a int, b int); create table k () inherits (p); create table own (a int) inherits (p); create table g () inherits (k, p); create table l () inherits (p);
create view vg as select a from g; create view vp as select a from p; create view vk as select a from k; create view vown as select a from own;
create view vl as select l.a, p.a as b from l, p; create view above as select * from vk join vp using (a); create policy pk on k using (a > 0)

alter table p drop column a

alter table p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int); create table k () inherits (p); create view vk as select a from k

alter table p drop column a

alter table p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int); create table k () inherits (p); create view vk as select a from k; create view vp as select a from p

alter table only p drop column a

alter table only p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int); create table q (a int); create table k () inherits (p, q); create view vk as select a from k; create view vp as select a from p

alter table p drop column a

alter table p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int, g int generated always as (a + 1) stored, v int generated always as (a + 2)); create table k () inherits (p); create view vg as select g from k; create view vv as select v from p

alter table p drop column a

alter table p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int, g int generated always as (a) stored, unique (a, b)) partition by list (b); create table p1 partition of p for values in (1);
create table p2 partition of p default partition by list (b); create table p3 partition of p2 default; insert into p values (1, 1), (2, 2);
create view v3 as select a from p3; create view v1 as select g from p1; create trigger t before update of a on p for each row execute function noop();
create table r (x int, y int, foreign key (x, y) references p (a, b))

alter table p drop column a

alter table p drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table t (a int unique, b int, c int references t (a)); create policy first on t using (a > 0); create table r (x int references t (a));
create function f() returns int begin atomic select a from t; end; create view v as select a from t;
create trigger tr before update of a on t for each row execute function noop(); create rule ru as on insert to r do also update t set a = 1;
set local client_min_messages = error; create publication pub for table t (a, b); alter table t add exclude ((a + 1) with =), add exclude (a with =, (a + b) with =); create policy last on t using (a > 1)

alter table t drop column a

alter table t drop column a cascade; table remaining

set client_min_messages = warning; drop publication pub; drop schema s cascade; create schema s; reset client_min_messages

create table t (a int, b int); create view v as select a from t; create table o (n int);
create function body() returns int begin atomic select a from v; end; create policy po on o using (n in (select a from v));
create rule ru as on insert to o do also delete from t where b in (select a from v); create function arg(v) returns int return 1; create function arr(v[]) returns int return 1;
create table holder (id int, one v, many v[]); create view w as select one from holder; create domain d as v; create type pair as (x d, y int);
create materialized view m as select a from v; create index on m (a);
alter table o alter n set default body(), add check (n > body()); create view calls as select body(); create function outer_body() returns int return body() + 1;
create rule own as on delete to v do instead delete from t where a = old.a

alter table t drop column a

alter table t drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table t (a serial primary key, b int); create table o (n int default nextval('t_a_seq')); create view v as select nextval('t_a_seq');
create view grouped as select b from t group by a; create function f() returns bigint return nextval('t_a_seq'); create table k () inherits (t)

alter table t drop column a

alter table t drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table t (a int, b int, unique (b) include (a)); create table r (x int references t (b)) partition by list (x); create table r1 partition of r default;
create table self (a int unique references self (a))

alter table t drop column a

alter table t drop column a cascade; table remaining

alter table self drop column a

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table t (a int, b int); create view v as select a from t; create view w as select a from v; create or replace view v as select a from t union select a from w

alter table t drop column a

alter table t drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table t (a int, b int); create function f(n int) returns int immutable begin atomic select n + a from t; end;
create function step(int, int) returns int return f($1); create aggregate total (int) (sfunc = step, stype = int); create view v as select total(1);
create table o (n int, g int generated always as (f(n)) stored); create index on o (f(n)); create view w as select g from o; create index on t (f(a))

alter table t drop column a

alter table t drop column a cascade; table remaining

set client_min_messages = warning; drop schema s cascade; create schema s; reset client_min_messages

create table p (a int, b int) partition by list (b); create table p1 partition of p default partition by list (a); create view v as select a from p

alter table p drop column a

create type pair as (a int, b int); create table holder (x pair); create view field as select (x).a from holder

alter type pair drop attribute a
