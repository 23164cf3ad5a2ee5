create table t (id int primary key, a int, b int, q int generated always as (a / b), c int generated always as (coalesce(a, 7)) virtual not null check (c < 100))

insert into t values (1, 6, 3), (2, null, 1), (3, 8, 4) returning *

insert into t values (4, 1, 0); select id, q from t where b <> 0 order by q desc, id

select q from t

update t set b = 1 where id = 4 returning q, old.c, new.q

insert into t values (5, 100, 1)

insert into t values (5, 1, 1, 1)

update t set q = 1

select t, to_jsonb(t) from t where q = 2 order by id

select n, c, t from generate_series(0, 2) n left join t on id = n order by n

select n, c from generate_series(0, 2) n left join (select id, c from t) s on id = n order by n

select q, count(*), sum(c), (select q + 1) from t group by q order by q

select q, c, count(*) from t group by rollup (q, c) order by 1, 2, 3

select id, q, (select c) from t group by id order by id

select x.id, y.id from t x join t y using (q) where q = 2 and exists (select from t z where z.id = x.q) order by 1, 2

select min(q), max(c), count(distinct q) from t

insert into t values (1, 20, 2) on conflict (id) do update set a = excluded.q + t.q returning *

create view v as select id, a, q from t where q > 1; create function f(n int) returns bigint begin atomic select sum(c) from t where q = n; end;
  select *, f(q) from v order by id

update v set a = a * 2 where q = 2 returning *

alter table t drop constraint t_c_check; alter table t alter q set expression as (a * b); select *, f(q) from v order by id

alter table t alter c set expression as (a)

alter table t alter a set expression as (1)

alter table t alter q drop expression

alter table t alter q set not null

alter table t add n int generated always as (a) not null

alter table t add n text generated always as ('#' || nullif(id, 9)::text) not null, add s int generated always as (id * 2) stored; table t order by id

insert into t values (9, 1, 1)

alter table t alter s set expression as (id * 3); alter table t alter n type varchar(5); select n, s from t order by id

merge into t using (values (1), (6)) s (k) on id = k when matched then delete when not matched then insert values (k, 2, 2) returning c, old.c, new.c

create index on t (q)

create index on t (id) where q > 0

alter table t add unique (q)

alter table t add foreign key (q) references t

create table u (a int, b int generated always as (a) primary key)

create table u (a int, b int generated always as (a), c int generated always as (b))

create function one() returns int immutable return 1; create table u (b int generated always as (one()))

create domain d as int; create table u (b d generated always as (1))

create type e as enum ('a'); create table u (b e generated always as ('a'))

create function say() returns trigger language plpgsql as $$ begin raise notice '% % %', old.id, old.q, new.q; return new; end $$;
  create trigger say after update on t for each row when (new.q > 10) execute function say(); update t set a = a where id in (3, 4)

create table copy (like t including generated); create table heir (z int) inherits (copy); insert into heir values (1, 2, 3); table copy

create table p (k int, v int generated always as (k + 1)) partition by list (k); create table p1 partition of p for values in (1);
  create table p2 (v int generated always as (k + 1), k int); alter table p attach partition p2 default; insert into p values (1), (2);
  alter table p alter v set expression as (k + 2); update p set k = 5 where v = 3 returning *; select k, v from p2 order by k

create table p3 (k int, v int generated always as (k + 2) stored); alter table p attach partition p3 for values in (3)

select attname, attgenerated from pg_attribute where attrelid = 't'::regclass and attnum > 0 order by attnum

create role viewer; grant select (q) on t to viewer; alter table t enable row level security; create policy big on t using (c = 16);
  set role viewer; select q from t; reset role; drop owned by viewer; drop role viewer

alter table t drop n; delete from t where c = 7 returning *
