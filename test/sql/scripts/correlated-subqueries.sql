create table person (id int, city text, age int);
insert into person select i, case when i % 9 > 0 then 'city ' || i % 6 end, i % 50 from generate_series(1, 300) i;
create table pet (id bigint, owner bigint, kind text, born numeric);
insert into pet select i, nullif(i * 7 % 400, 21), case i % 4 when 0 then 'cat' when 1 then 'Dog' else 'fish' end, i % 50 from generate_series(1, 400) i;
create table visit (pet int, day int, paid bool);
insert into visit select i * 3 % 450, i, i % 3 = 0 from generate_series(1, 500) i;

select count(*), sum(id) from person p where age = 3 or exists (select from pet where owner = p.id);

select count(*), sum(id) from person p where age = 3 or not exists (select from pet where owner = p.id and kind <> 'cat');

select count(*), sum(id) from person p where exists (select from pet t where t.owner = p.id and exists (select from visit v where v.pet = t.id and paid));

select count(*), sum(id) from person p where not exists (select from pet t where t.owner = p.id and not exists (select from visit v where v.pet = t.id and paid));

select count(*), sum(id) from person p where exists (select 1 from pet t where t.owner = p.id and (kind = 'cat' or exists (select 1 from visit v where v.pet = t.id limit 1)) limit 1);

select count(*), sum(id) from person p where exists (select 1 from pet t where t.owner = p.id limit 0);

select count(*), sum(id) from person where id in (select owner from pet where id in (select pet from visit where paid and day > (select avg(day) from visit)) and born not in (select age from person where city = 'city 2'));

select count(*), sum(id) from person p where exists (select from pet t where t.owner = p.id and exists (select from visit v where v.pet = t.id and v.day > p.age));

select count(*), sum(id) from person p where age = 3 or exists (select from pet t join visit v on v.pet = t.id where t.owner = p.id and paid);

select count(*), sum(id) from person p where age = 3 or 'dog' in (select lower(kind) from pet where owner = p.id);

select count(*), sum(id) from person p where age = 3 or 'dog' not in (select kind from pet where owner = p.id and lower(kind) = 'dog');

select id, (select count(*) from pet where owner = p.id) as pets, (select sum(born) from pet where owner = p.id and born = p.age) as twins from person p where id % 30 = 7 order by id;

select id, (select kind from pet where owner = p.id order by pet.id desc limit 1) from person p where id % 40 = 7 order by id;

select id, array(select t.id from pet t where t.owner % 50 = p.id) from person p where id < 6 order by id;

select id, pets from person p, lateral (select json_agg(json_build_object('id', t.id, 'visits', (select json_agg(day) from visit where pet = t.id))) as pets from pet t where t.owner = p.id) l where id in (14, 70, 7, 77) order by id;

select id, (select kind from pet where owner % 50 = p.id) from person p where id < 4;

select city, (select count(*) from person o where o.city = p.city and o.age = p.age) from person p where id < 20 order by id;

select id, (select count(*) from person o where o.city is not distinct from p.city) from person p where id in (1, 9, 18) order by id;

select count(*) from person a left join person b on a.id = b.age and exists (select from pet where owner = b.id);

select sum((select count(*) from pet where owner = p.id and born > p.age)), sum((select count(*) from pet where owner = p.id + 0.0)) from person p;

create view pets_of as select owner, count(*) as pets, max(born) as youngest from pet group by owner;
select count(*), sum((select pets from pets_of where owner = p.id)), sum((select youngest from pets_of o where o.owner = p.age)) from person p;

select count(*) from person p where age = 3 or exists (select from pets_of where owner = p.id and pets > 0);

select id, (select string_agg(owner || ':' || n, ' ' order by owner) from (select owner, count(*) as n from pet where id % 100 < p.id group by owner) t where t.n = p.age) from person p where id < 5 order by id;

with w as materialized (select * from pet where kind = 'cat') select count(*), (select count(*) from w) from person p where age = 3 or exists (select from w where owner = p.id);

select id, (with w as materialized (select * from pet where born > p.age) select count(*) from person o where o.id < 60 and exists (select from w where w.owner = o.id or w.owner = o.age) and not exists (select from w where owner = o.id)) from person p where id in (1, 20, 45) order by id;

with recursive r as (select 1 as n union all select n + 1 from r where n < 30 and exists (select from person where id = r.n)) select count(*), sum((select count(*) from r s where s.n = r.n + 1)) from r;

prepare owners as select count(*) from person p where age = 3 or exists (select from pet where owner = p.id);
execute owners;
delete from pet where kind = 'cat';
execute owners;

update pet t set born = (select count(*) from pet o where o.owner = t.owner) where id < 200;
select born, count(*) from pet group by born order by born;

create table many as select g.* from person g, generate_series(1, 60);

set work_mem = '64kB';
select sum((select count(*) from many where age = p.age)) from person p where id < 40;
select sum((select count(*) from (select g.* from person g, generate_series(1, 60)) o where o.age = p.age)) from person p where id < 40;
reset work_mem;

delete from person p where not exists (select from pet t where owner = p.id and not exists (select from visit v where v.pet = t.id));
select count(*), sum(id) from person;

create table four (id int primary key, a int, b int);
insert into four values (1, 1, 30), (2, 1, 20), (3, 2, 10), (4, 2, null)

select x, (select sum(id) from four where a = x) from (select a as x from four) q group by rollup (x) order by 1

select to_json(four), count(*) from four group by id order by id

select a, rank() over (partition by grouping(a) order by a) from four group by rollup (a) order by 1

select distinct on (grouping(a)) a from four group by rollup (a) order by grouping(a), a

select id, (select x from (select max(id) as x from four where a = o.id) q) from four o order by 1

select id, array(select id union select 2 union select 2.5 order by 1) from four order by 1

with c as (select 1 as x) select x from c union select 2 union select 2.5 order by 1

select id from four o where exists (select from generate_series(1, o.a) g, four i where g = i.id and i.b = 20) order by 1

select id, (select count(*) over (partition by o.b order by o.id range 1 preceding) from four limit 1) from four o order by 1

select id, sum(100 / (a - 1)) filter (where a > 1) over () from four order by 1

select count(*) from (select distinct a, id from four order by a fetch first 1 row with ties) q

select a from four union all select a from four order by a fetch first 1 row with ties

create sequence drawn;
select id from four order by b limit 1 offset 3 - nextval('drawn')

select count(*) from four where exists (select from four limit 0.4)

select x = x from (select (select nextval('drawn') + id) as x from four) q

create view draw as select nextval('drawn') as n;
with c as (select (select n + id from draw) as x from four) select x = x from c

select setval('drawn', 1);
select x from (select id, (select nextval('drawn') + id) as x from four) q where id = 3 and x > 0

select count(*) from four where nextval('drawn') % 2 in (select id from four)

select x = y from (select distinct nextval('drawn') as x, nextval('drawn') as y from four) q

select count(distinct (select nextval('drawn') + a)) from four

select (with c as materialized (select o.b) select (select b from c) + (select b + 1 from c)) from four o order by id
