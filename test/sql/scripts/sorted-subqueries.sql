create table score (id int primary key, name text, points int);

insert into score select i, 'n' || i, (i * 7) % 10 from generate_series(1, 9) i;

select array_agg(name) from (select name from score order by points desc, id) s;

select string_agg(name, ',') from (select * from score where id > 2 order by points) s where points > 1;

select id % 2 odd, array_agg(points) from (select * from score order by points) s group by odd order by odd;

select * from (select id, points from score order by points desc) s;

select * from (select id, points from score order by points desc) s limit 2;

create view ranked as select id, name, points from score order by points desc, id;

select * from ranked limit 3;

select name from ranked where id < 5;

select id from ranked where name = 'n4' or points = 1;

select json_agg(r) from ranked r where points > 7;

select id from ranked order by id limit 2;

select r.id, s.points from ranked r join score s using (id) where r.id = 3;

with best as (select id, points from score order by points desc) select array_agg(id) from best;

select row_number() over (), id from (select id from score order by points) s limit 3;

select count(*) from (select id, random() r from score order by points) s where r >= 0 and id < 4;

select * from (select id from score order by points for update) s;

select (select array_agg(x) from (select s.id + g as x from generate_series(1, 3) g order by g desc) q) from score s where id < 3 order by id;

create table near as select generate_series(1, 3) as n

select n, abs(n - 1) as distance from near order by distance

select n, abs(n - 3) as distance from near order by distance
