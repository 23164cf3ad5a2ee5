-- NaN equals NaN wherever rows are grouped, joined or identified.
  create table reading as select v::float8 as f, v::float4 as r, v::numeric as n from unnest('{NaN,1,NaN,Infinity,NaN,Infinity}'::text[]) v

select distinct on (f) f from reading order by f; select distinct on (r, n) r, n from reading order by r, n

select count(distinct f), count(distinct n), count(distinct (f, n)), array_agg(distinct r), mode() within group (order by f) from reading

select count(*) from reading a join reading b on a.f = b.r and a.n = b.n

select count(*) filter (where f in (select r from reading)), count(*) filter (where n in (2, 3, 4, 5, 6, 7, 8, 'NaN')) from reading

select f, count(*) over (partition by n), rank() over (order by f) from reading order by f

set enable_hashagg = off

select f, n, count(*) from reading group by f, n order by f; select n from reading union select 'NaN' order by 1

select f from reading except all select 'NaN' order by 1

create table bucket (bound numeric primary key, f float8 unique, n int); insert into bucket values ('NaN', 'NaN', 1);
  create table hit (bound numeric references bucket on update restrict, f float8 references bucket (f) on update set null on delete cascade);
  insert into hit values ('NaN', null), (null, 'NaN')

update bucket set n = 2 returning n; insert into bucket values ('NaN') on conflict (bound) do update set n = 3, f = 'NaN' returning n; table hit

delete from bucket

delete from hit where f is null; delete from bucket; table hit

insert into hit values ('NaN', null)

create table listed (f float8) partition by list (f); create table listed_nan partition of listed for values in ('NaN');
  insert into listed values ('NaN'); update listed set f = f where f = 'NaN' returning tableoid::regclass

select distinct on (a) a, b from (values (1, 2), (1, 3)) v (a, b) order by a, b desc, a desc

select distinct on (a, a, b) a, b, c from (values (1, 2, 1), (1, 2, 2), (1, 3, 3)) v (a, b, c) order by b, 2, a, c desc, b limit 5

select distinct on (a, b) a from (values (1, 2, 3)) v (a, b, c) order by a, a, c
