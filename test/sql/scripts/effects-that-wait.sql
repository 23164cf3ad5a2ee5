-- Each call counts once, wherever it stands and however often its expression is taken up again.
create sequence calls;
create function counted(n int) returns int language plpgsql as $$ begin perform nextval('calls'), pg_sleep(0.0001); return n; end $$;
create function calls() returns bigint language sql as $$ select nextval('calls') - setval('calls', 1, false) $$;
create function slow(n int) returns int stable language plpgsql as $$ begin perform pg_sleep(0.0001); return n; end $$;
create function upto(n int) returns setof int language sql as $$ select slow(i) from generate_series(1, n) i $$;
create table t (id int primary key, v int default counted(7), check (slow(id) > 0), check (slow(v) > 0));
create index on t (v)

select counted(1) + counted(counted(2)) + nextval('calls') + counted(3); select calls()

values (counted(1), counted(2)), (counted(3), counted(4)); select calls()

select * from generate_series(counted(1), counted(2)); select calls()

select * from rows from (upto(counted(1)), upto(counted(2))); select calls()

select upto(counted(1)), upto(counted(2)); select calls()

select counted(2) in (select upto(counted(2))), (select counted(1)) + slow(1); select calls()

insert into t (id) values (counted(1)), (2), (3) returning counted(id) + counted(v); select calls()

select id from t where counted(id) > 1 and counted(v) > 0 order by 1; select calls()

update t set v = counted(id) + counted(1); select calls(); select * from t order by 1

insert into t values (1, 1) on conflict (id) do update set v = counted(5) where counted(1) = 1; select calls()

merge into t using (values (2), (4)) s (id) on t.id = s.id when matched and counted(1) = 1 then update set v = counted(6)
when not matched and counted(1) = 1 then insert values (counted(s.id)); select calls(); select * from t order by 1

insert into t values (5, 0)

select id from t order by counted(-id) limit slow(2) offset slow(1); select from t limit counted(2) offset counted(1); select calls()

select lag(slow(id), slow(1), slow(0)) over w, sum(slow(v)) filter (where slow(id) > 1) over w from t
window w as (partition by slow(1) order by slow(id) rows slow(1) preceding) order by id

select sum(counted(id)) over (), sum(counted(v)) over () from t limit 1; select calls()

select percentile_disc(slow(1)) within group (order by counted(id)) from t having counted(1) = 1; select calls()

select count(*) from t a full join t b on a.id = b.id and counted(a.v + b.v) > 9; select calls()

select count(*) from t a, t b where counted(a.id - b.id) > 0; select calls()

select id from t where v between slow(5) and slow(6) or id = any (array[slow(4)]) order by 1

select typname from pg_type where oid = slow(23)::oid

create table part (id int) partition by list (id); create table part1 partition of part for values in (1);
create table part2 partition of part for values in (2); insert into part values (counted(1)); update part set id = counted(2);
select * from part where id = slow(2); select calls()

create table child (id int default slow(2) references t on delete set default); insert into child values (4);
delete from t where id = 4; table child

alter table t add check (slow(id) < 9)

alter table t add w int default counted(1), alter v type int using slow(v); select calls()

select * from t order by 1

create domain checked as int check (slow(value) > 0); select 1::checked, array[counted(1), 2, 3]::checked[]; select calls()

-- A function of SQL is a statement of its own, with its checks.
create function orphan() returns int language sql as $$ with i as (insert into child values (99) returning id) table i $$;
select orphan()

create table seen (id int primary key); insert into seen values (1);
create function see(n int) returns int language sql as $$ insert into seen values (n) returning id $$;
select see(i), (select count(*) from seen where id <= i) from generate_series(2, 3) i

create table pair (id int, a int, b int); insert into pair values (1), (1), (2); select calls() > 0

update pair set (a, b) = (select n, -n from nextval('calls') n where counted(id) = 1) returning a + b; select calls() > 0

update pair set (a, b) = (select n, -n from counted(id) n) returning *; select calls()

update pair set (a, b) = (select n, -n from counted(5) n) returning *; select calls()

select distinct sum(counted(id)), sum(counted(id)) from pair having sum(counted(id)) > 0 order by sum(counted(id)), 2; select calls()
