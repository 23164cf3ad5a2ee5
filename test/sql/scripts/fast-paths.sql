create table item (id int primary key, kind int, shelf int, name text, doc jsonb, note text);
insert into item select n, n % 3, n % 50, 'name ' || n, jsonb_build_object('list', jsonb_build_array(n, n + 1)), repeat('note ', 10) || n from generate_series(1, 600) n;
create index on item (kind, name); create index on item (shelf); create index on item (name text_pattern_ops);
create table sale (item int, amount int); insert into sale select n * 7, n % 5 from generate_series(1, 40) n;
create table event (day int, what text) partition by range (day);
create table early partition of event for values from (0) to (10); create table late partition of event for values from (10) to (20);
insert into event values (1, 'a'), (11, 'b');
create function is_on(shelf int, wanted int) returns bool immutable language sql as 'select shelf = wanted';
create function triangle(n int) returns int language plpgsql as 'declare s int := 0; begin for i in 1..n loop s := s + i; end loop; return s; end';
analyze

checkpoint

select name from item where id = 7

select name from item where id = 8

select id from item where id in (1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144, 233, 377, 610, 987, 1597) order by id

select min(shelf), max(shelf) from item

select sum(length(note)) from item where shelf = 4

select count(*), sum(id) from item where shelf between 1 and 8 and name like 'name 1%'

select id from item where shelf = 3 or name = 'name 44' order by id

select kind from item where name between 'name 17' and 'name 170' order by 1

select count(*) from item where is_on(shelf, 3)

select id from item where id in (select item from sale order by item limit 1) order by id

select id, note from item order by -id limit 2

select id from item union all select item from sale order by 1 limit 3

select kind, sum(amount) from item join sale on item = id where amount > 2 group by kind order by kind

select amount from item join sale on item = id where id = 14

select sum(length(note)) from sale join item on item = id where amount + 0 = 1

select count(*) from item, sale where (shelf = 1 and amount = 2) or (shelf = 2 and amount = 3)

select * from (select shelf, count(*) from item group by shelf) counts where shelf = 9

select count(*) from item where exists (select from sale where amount = shelf)

select count(*) from item where not exists (select from sale where amount = shelf)

select sum((select max(amount) from sale where item = id)) from item

select doc -> 'list' ->> 1 from item where id = 9

select count(*) from sale where amount < length(current_setting('bytea_output'))

set lattice.distributed_execution = on; select kind, sum(shelf) from item group by kind order by kind; reset lattice.distributed_execution

select what from event where day = 11

select triangle(10), triangle(1000)

update item set shelf = shelf + 1 where id < 20

delete from item where id between 10 and 500

select count(*), sum(shelf), sum(length(note)) from item

create table rack (id int primary key); insert into rack select generate_series(0, 9); create table tool (id int primary key, rack int references rack on delete cascade, tags int[]); create index on tool (rack); insert into tool select n, n % 10, array[n % 3] from generate_series(1, 60) n

delete from rack where id < 5

create index on tool using gin (tags)

select count(*) from tool where tags @> '{1}'
