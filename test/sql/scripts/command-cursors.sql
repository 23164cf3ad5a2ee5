create table item (n int); prepare upto(int) as select g, g * 2 as twice from generate_series(1, $1) g;
prepare adding as insert into item values (5) returning n;
create function fetched(command text) returns setof text language plpgsql as $$
declare c refcursor; r record;
begin open c for execute command; loop fetch c into r; exit when not found; return next to_json(r); end loop; close c; end $$

select fetched('execute upto(1 + 2)')

select fetched('execute adding'); table item

select fetched('show datestyle')

select fetched('explain (costs off) select 1')

do $$ declare r record; begin for r in execute 'execute upto(2)' loop raise notice '%', r; end loop; end $$
