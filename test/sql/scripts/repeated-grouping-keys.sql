create table v (n int); insert into v values (7)

select n as p, n as q from (values (7)) v(n) group by p, rollup (q) order by 2

select n as p, n as q, n as r, n + 1, grouping(n), count(*) from v group by q, rollup (p) order by 1

select n as p, n as q, n as r, n + 1, grouping(n) from v group by grouping sets ((r), (q)) order by q

select * from (select n + 1 as p, n + 1 as q, n + 1 as r from v group by cube (1, 2, 3)) s order by concat_ws(' ', p is null, q is null, r is null)

select n as p, n as q from v group by n, rollup (n, p) order by 1

select 1 as p, 1 as q, 1 as r from v group by grouping sets ((1), (2)) order by 1

select * from (select n as p, n as q from v group by p, rollup (q)) s where q is null

select n as p, n as q from v group by distinct p, rollup (q), rollup (q) order by 2

select n as p, n as q from v group by p, q
