-- Functions that wait, in indexes, partition keys, aggregates, domains and commands.
create function slow(n int) returns int immutable language plpgsql as $$ begin perform pg_sleep(0.0003); return n; end $$;
create table t (id int primary key, v int, g int generated always as (slow(v) + 1) stored, exclude (slow(-id) with =));
create unique index t_v on t (slow(v), slow(100 / v)) where slow(v) <> 0;
create index on t using gin ((array[slow(v), slow(id)]));
insert into t values (1, 1), (2, 2), (3, 0), (4, 0)

insert into t values (5, 2)

insert into t values (5, 2), (6, 6) on conflict do nothing returning *

update t set id = id + 10, v = v * 10 returning *

delete from t where id = 11; insert into t values (1, 10); select * from t order by 1

set enable_seqscan = off; select id from t where slow(v) = 20 and slow(v) <> 0; select id from t where array[slow(v), slow(id)] @> '{0}' order by 1

reset enable_seqscan; create unique index on t (slow(v))

create index on t (slow(id), slow(v)); alter table t add exclude (slow(id * 2) with =)

alter table t add w int default slow(7); alter table t alter w type bigint using slow(id) + slow(w); select * from t order by 1

alter table t add check (slow(v) < slow(60))

create materialized view m as select slow(id) as id from t; create index on m (slow(id)); refresh materialized view m; select * from m order by 1

create table p (a int, b int) partition by range (slow(a), slow(b));
create table p1 partition of p for values from (slow(0), slow(0)) to (slow(5), slow(0));
create table p2 (a int, b int); insert into p2 values (6, 6); alter table p attach partition p2 default;
insert into p values (1, 1), (7, 7); insert into p1 values (2, 2); update p set a = 9 where a = 1;
select tableoid::regclass, * from p order by a

insert into p1 values (8, 8)

create function digits(s int, n int) returns int language sql as $$ select coalesce(slow(s), 0) * 10 + slow(n) $$;
create function negated(s int) returns int language sql as $$ select -coalesce(slow(s), 99) $$;
create aggregate digits(int) (sfunc = digits, stype = int, finalfunc = negated);
create aggregate total(int) (sfunc = int4pl, stype = int, finalfunc = slow)

select count(*), digits(i), digits(i order by -i), digits(distinct i / 2), total(nullif(i, 2)), sum(i) from generate_series(1, 4) i

select digits(1), total(1) where false

select i % 2, count(*), digits(i order by i), total(i) from generate_series(1, 4) i group by rollup (1) order by 1

select digits(i) over w, total(i) over w, count(*) over w from generate_series(1, 4) i window w as (order by i rows 1 preceding)

create function plus(s int, n int) returns int language sql as $$ select s + case when n % 499 = 0 then slow(n) else n end $$;
create aggregate plus(int) (sfunc = plus, stype = int, initcond = 0);
set work_mem = 64; select count(*), bool_and(a = b) from (select plus(i) a, sum(i) b from generate_series(1, 6000) i group by i % 2000) s

reset work_mem; prepare pair (int, int) as select $1, $2; execute pair (slow(1), slow(2))

create table made (a, b) as execute pair (slow(3), slow(4)); table made

create domain positive as int check (slow(value) > 0); create type two as (a positive, b positive);
select '{1,2,3}'::positive[]::text, '(1,2)'::two::text, json_populate_record(null::two, '{"a": 1, "b": 2}')::text

select '{1,0,3}'::positive[]

select s::two from (values ('(1,0)')) v (s)

select a + b from jsonb_populate_recordset(null::two, '[{"a": 1, "b": 2}, {"a": 3, "b": 4}]')

select * from json_to_record('{"a": 0}') r (a positive)

create function kept() returns positive language plpgsql as $$
declare n positive; r two; sum int;
begin
  select 1 into n; select 2, 3 into r; r.a := 4;
  begin select 0 into n; exception when check_violation then end;
  sum := n + r.a + r.b;
  return sum;
end $$;
select kept()

create table child (id positive references t on update cascade); insert into child values (1); update t set id = 2 where id = 1; table child

create domain given as int not null

select '{1,null}'::int[]::given[]

do $$ declare n given; begin end $$

do $$ declare n given := 1; begin select null::int into n; end $$
