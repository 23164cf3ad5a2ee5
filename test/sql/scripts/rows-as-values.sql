select array_to_json(array_agg(t)) from (select 1 a, 'x' b) t;

select array_to_json(array_agg(t), true) from (select 1 a, 'x' b) t;

select to_json(array_agg(t)), json_agg(t), to_jsonb(array_agg(t)) from (select 1 a, 'x' b) t;

select array_length(array_agg(t), 1), array[row(1,2)] || row(3,4), row(1,2) = any(array[row(1,2), row(3,4)]), array[row(1,2)] || array[row(5,6)] from (select 1 a, 'x' b) t;

select array_append(array[row(1,2)], row(3,4)), array_position(array[row(1,2)], row(1,2)), unnest(array[row(1,2)]::record[])::text;

with recursive sg(f, t, cyc, path) as (select 1, 2, false, array[row(1, 2)] union all select 2, 1, row(2,1) = any(path), path || row(2,1) from sg where not cyc and array_length(path,1) < 3) select * from sg;

select x.id, count(y.*), count(y) from (values (1), (2)) x(id) left join (select 1 as id) y using (id) group by 1 order by 1;

select x.id, y, y is null, y.* is null, to_json(y) from (values (1), (2)) x(id) left join (select 1 as id, 5 as q) y using (id) order by 1;

select x.id, y from (values (1), (2)) x(id) left join lateral (select x.id as k where x.id = 1) y on true order by 1;

with y as (select 1 id) select x.id, count(y.*), count(y) from (values (1), (2)) x(id) left join y using (id) group by 1 order by 1;

select x.id, count(y.*) from (values (1), (2)) x(id) left join (values (1, 2)) y(id, z) using (id) group by 1 order by 1;

select x.id, count(y.*), count(y) from (values (1), (2)) x(id) left join generate_series(1, 1) y on y = x.id group by 1 order by 1;

select x.id, count(y.*) from (values (1), (2)) x(id) left join json_each('{"a":1}') y on x.id = 1 group by 1 order by 1;

select x.id, count(y.*), array_agg(y) from (values (1), (2)) x(id) left join (select * from (select 1 as id, null::int as n) i) y using (id) group by 1 order by 1;

create view vv as select 1 as id; select x.id, count(vv.*), count(vv) from (values (1), (2)) x(id) left join vv using (id) group by 1 order by 1;


select (date '2020-01-02', 1) < (timestamp '2020-01-01', 1), (timestamptz '2020-01-01', 2) > (date '2020-01-01', 3), (1::float4, 1) < ('NaN'::float8, 1)

select x ~ any ('{a,b,c,d,e,f,g,h}') from (values ('xa')) v (x)

create type two_ends as (a int, b int);
create table stretch (ends two_ends unique);
insert into stretch values (row(null, null)), (null);
set local enable_seqscan = off;
select count(*) from stretch where ends is null
