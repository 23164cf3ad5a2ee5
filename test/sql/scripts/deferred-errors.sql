create table big as select g as x from generate_series(1, 5000) g;
create table copied (y int);
analyze big

-- An error above a LIMIT is raised, although the LIMIT asks its input for no more rows.
select count(y) from (select 1 / (x - 3) as y from (select x from big order by x limit 6) s offset 0) z

select count(*) from (select x from big order by x limit 6) s where 1 / (x - 3) > -5

select 1 / (x - 500) from (select x from big order by x limit 600) s offset 498

insert into copied select 1 / (x - 500) from (select x from big order by x limit 600) s

select count(*) from copied

select max(total) from (select sum(1 / (x - 3)) over (order by x) as total from (select x from big order by x limit 6) s) z

set enable_nestloop = off; set enable_mergejoin = off

select count(*) from (select x from big order by x limit 600) s join big on big.x = 1000 / (s.x - 500)

select count(*) from (select x from big order by x limit 4000) s join (select x from big order by x limit 600) t on t.x = 1000 / (s.x - 3990)

reset all

-- The rows after a failed one do not take its place.
select y from (select 1000 / (y - 3) as y from (select x + 0 as y from (select x from big order by x offset 0) r offset 0) s offset 0) z
  where y <> 0 limit 4

-- An error beyond a LIMIT is not raised.
select count(y) from (select 1 / (x - 3) as y from (select x from big order by x offset 0) s limit 2) z where y < 5

select count(*) from (select x from (select x from big order by x offset 0) s where 1 / (x - 3) > -5 limit 2) z
