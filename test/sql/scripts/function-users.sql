create extension "uuid-ossp"; create table thing (id uuid primary key default uuid_generate_v4(), n int);

drop extension "uuid-ossp";

drop extension "uuid-ossp" cascade; insert into thing (n) values (1);

select count(*) from pg_proc where proname = 'uuid_generate_v4';

create function twice(n int) returns int language sql immutable as 'select n * 2'; create table t (a int default twice(2), b int, constraint small check (twice(b) < 100)); create index t_twice on t (twice(b)); create view v as select twice(a) as a from t; create view w as select a from v; insert into t (b) values (3);

drop function twice;

drop function twice(int) cascade; select * from t; select conname from pg_constraint where conrelid = 't'::regclass; select relname from pg_class where relname in ('t_twice', 'v', 'w');

create function one() returns int language sql immutable as 'select 1'; create view x as select one();

drop function one();

drop view x; drop function one();

create function add_up(a int, b int) returns int language sql as 'select a + b'; create aggregate total (int) (sfunc = add_up, stype = int);

drop function add_up;

drop function add_up cascade; select count(*) from pg_proc where proname = 'total';

create function fine(n int) returns bool language sql as 'select n > 0'; create table guarded (id serial); create policy p on guarded using (fine(id)); create domain good as int check (fine(value)); create table alike (like guarded including defaults);

drop function fine;

drop function fine cascade; select 0::good, count(*) from pg_policy;

drop table guarded;

drop table guarded cascade; select count(*) from pg_attrdef where adrelid = 'alike'::regclass;

create table whole (id serial) partition by list (id); create table piece partition of whole default; create table twin (like whole including defaults); drop table whole, twin;
