-- An uncorrelated subquery runs once, also over a CTE. A sequence counts the rows that it visits.
  create sequence visits; create table staff (id int primary key, boss int); insert into staff select i, i / 5 from generate_series(1, 20) i; analyze staff

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where id not in (select boss from a where nextval('visits') > 0);
  select currval('visits')

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where id > (select avg(boss) from a where nextval('visits') > 0);
  select currval('visits')

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where id > all (select boss from staff where nextval('visits') > 0);
  select currval('visits')

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where id = any (array(select boss from a where nextval('visits') > 0));
  select currval('visits')

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where id < 3 or exists (select from a where nextval('visits') < 0);
  select currval('visits')

select setval('visits', 1, false); with a as (select * from staff where id > 0) select count(*) from a where (id, boss) = (select max(id), max(boss) from a where nextval('visits') > 0);
  select currval('visits')

select setval('visits', 1, false); with a as (table staff), b as (table a) select count(distinct (select max(nextval('visits')) from b)) from staff;
  select currval('visits')

select setval('visits', 1, false); with recursive r (n) as (select 1 union all select n + 1 from r where n < 5) select sum((select max(nextval('visits')) from r)) from r;
  select currval('visits')

select setval('visits', 1, false); with a as (table staff) update staff set boss = boss + 0 * (select max(nextval('visits')) from a);
  select currval('visits')

select setval('visits', 1, false); with a as (table staff) select sum((select count(*) from a where a.id < s.id and boss < (select min(nextval('visits')) from a))) from staff s;
  select currval('visits')

select setval('visits', 1, false); with a as (table staff) select count(*) from staff s left join (select nextval('visits') as n from a) v on s.id < v.n;
  select currval('visits')

select setval('visits', 1, false); select (with a as (select * from staff where id <= s.id) select count(*) from a where id not in (select boss from a where nextval('visits') > 0))
  from staff s where id in (4, 11) order by id;
  select currval('visits')

select setval('visits', 1, false); select (with a as (select * from staff where id <= s.id) select sum((select max(nextval('visits')) from a)) from a) from staff s where id in (2, 3) order by id;
  select currval('visits')

-- These depend on the outer row through their CTE.
  select (with a as materialized (select s.id), b as (table a) select (select id from b) + (select max(id) from a) where 2 not in (table b)) from staff s where id < 4 order by id

with recursive r (n) as (select 1 union all (with last as (table r) select (select max(n) from last) + 1 from last where n < 4)) table r
