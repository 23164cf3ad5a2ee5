create function slow(n int) returns int stable language plpgsql as $$ begin return case when pg_sleep(0.0001) is not null then n end; end $$;
create table a(id int primary key, g int, t text);
create table b(id int primary key, aid int);
insert into a select i, i % 3, 't' || i from generate_series(1, 12) i;
insert into b select i, i % 12 + 1 from generate_series(1, 30) i

select sum(case when pg_sleep(0.0001) is not null then id end), count(*), count(slow(id)) from a

select sum(id) filter (where slow(id) > 6), sum(slow(id)) filter (where id < 3) from a

select sum(1 / slow(id - 1)) filter (where id > 1) from a

select slow(g), count(*), array_agg(slow(id) order by slow(id) desc) from a group by slow(g) order by 1

select slow(g), count(*) from a group by rollup(slow(g)) order by 1

select percentile_cont(0.5) within group (order by slow(id)), count(distinct slow(g)) from a

select sum((select count(*) from b where b.aid = a.id and pg_sleep(0.0001) is not null)) from a

select count(*), sum(b.id) from a join b on slow(a.id) = slow(b.aid)

select count(*), sum(b.id) from a left join b on slow(a.id) = b.aid and slow(b.id) > 10

select count(*) from a where id in (select slow(aid) from b)

select count(*) from a where id not in (select slow(aid) from b where slow(aid) < 5)

select slow(1), generate_series(1, slow(3))

select id, unnest(array[slow(id), 0]) from a where id < 3 order by 1, 2

select string_agg(distinct t, ','), array_agg(distinct g), jsonb_agg(distinct -id) from a

select t from a where id = (select slow(aid) from b where id = 4)

select id, (select t from a where a.id = (select slow(b.aid) from a limit 1)) from b where id < 4 order by 1

select t from a where id between (select slow(3)) and (select slow(5)) order by id desc

update a set t = 'x' where id = (select max(slow(aid)) from b) returning id, t

delete from a where id = (select null::int)

select n, array(select g from generate_series(1, 5) g order by -g limit case n when 1 then 1 else slow(n) end) from generate_series(1, 3) n

select n, (select typname from pg_type where oid = slow(n)::oid) from generate_series(20, 21) n

select n, typname from generate_series(20, 20) n join pg_type on oid = slow(n)::oid
