-- The statements that a rule makes keep their assumptions about parameters.
  create table cart (id int primary key, owner int, name text, state text) with (autovacuum_enabled = false); create table log (id int);
  insert into cart select i, i % 10, 'n' || i, case i % 100 when 0 then 'new' when 1 then 'bad' else 'done' end from generate_series(1, 600) i;
  create index on cart (id) where state = 'new'; create index on cart (name text_pattern_ops); analyze cart

create rule keep as on delete to cart do also insert into log values (old.id);
  create rule note as on update to cart do also insert into log values (-old.id)

prepare purge (int) as delete from cart where $1 is null or owner = $1

begin; execute purge(null); rollback

execute purge(3)

prepare mark (text) as update cart set owner = 99 where state = $1

execute mark('new'); execute mark('bad'); execute mark('none')

delete from cart where name like 'n12%'

delete from cart where name like '%99'

create function touch(who int) returns int language plpgsql as $$ declare n int;
  begin update cart set name = name where who is null or owner = who; get diagnostics n = row_count; return n; end $$

select touch(null), touch(4), touch(null), touch(99)

create view inbox as select 0 as id; create rule put as on insert to inbox do instead insert into log values (new.id) returning id

prepare copy_in (bool, int) as insert into inbox select id from cart where id < 3 and ($1 or id = $2) returning id

execute copy_in(true, 1); execute copy_in(false, 2)

select count(*), sum(id) from log
