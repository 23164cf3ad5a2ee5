create table t (a int, b int, c int);
insert into t select nullif(i * 7 % 6, 5), nullif(i * 5 % 7, 6), nullif(i % 4, 3) from generate_series(1, 14) i;
create index on t (a, b);
create table k (a int primary key, b int unique);
insert into k select i, nullif(5 - i, 2) from generate_series(0, 4) i;
analyze t, k

-- An implied equality between a merged subquery's first column and its inner tables is a join condition.
select count(*) from t, (select x.a from (select a from k) x, (select b from t) y, (select c from t) z where x.a = y.b and y.b = z.c) j where j.a = t.a

select count(*) from (select x.a from k x, k y, t z where x.a = y.b and y.b = z.c) j, t where j.a = t.a

-- A subquery cannot sort by a column of the table that it is joined to.
set enable_hashjoin = off

select u.a, s.b from (select a from k union all select a from t) u join t s on s.a = u.a order by u.a, s.b desc limit 6

select u.a, s.b from (select a from k union all select a from t) u left join t s on s.a = u.a order by u.a + s.b, u.a limit 6
