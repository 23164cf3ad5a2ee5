-- Stable functions follow the settings and definitions that change while a statement runs.
  create table sale as select i % 3 as tenant, i as cents, 1 as shop from generate_series(1, 60) i; analyze sale; set app.tenant = 0;
  create function enter(t int) returns setof int language plpgsql as $$ begin perform set_config('app.tenant', t::text, true); return next 1; end $$;
  create function tenant() returns int stable language sql as $$ select current_setting('app.tenant')::int $$;
  create function next_of(int) returns int immutable language sql as 'select $1 + 1'

select current_setting('app.tenant'), tenant(), next_of(tenant()) from generate_series(0, 2) t, enter(t)

select (select sum(cents) from sale where tenant = tenant() and shop = e) from generate_series(0, 4) t, enter(t % 3) e

select set_config('app.tenant', (t % 3)::text, true), (select sum(cents) from sale where tenant = tenant() and shop = sign(t)::int) from generate_series(1, 5) t

create table item (n int, seen text default current_setting('app.last', true)); set app.last = 0;
  create function note() returns trigger language plpgsql as $$ begin perform set_config('app.last', new.n::text, true); return new; end $$;
  create trigger note before insert or update on item for each row when (current_setting('app.last') <> '3') execute function note()

insert into item select generate_series(1, 5) returning *, current_setting('app.last')

update item set seen = current_setting('app.last') returning *

begin; set local timezone = 'UTC';
  declare c cursor for select current_setting('app.tenant'), to_timestamp(0)::text, extract(hour from to_timestamp(0)) from sale

fetch 1 from c

set local app.tenant = 7; set local timezone = 'Asia/Tokyo'

fetch 1 from c

commit

create function make(i int) returns setof int language plpgsql as $$ begin if i = 2 then create table late (); end if; return next i; end $$

select i, to_regclass('late') from generate_series(1, 3) i, make(i)

create function as_nine() returns text stable set app.tenant = 9 language sql as $$ select current_setting('app.tenant') from sale limit 1 $$

select as_nine(), current_setting('app.tenant') from generate_series(1, 2)

create function visit(t int) returns setof int language sql as 'select e from enter(t) e, generate_series(1, 2)';
  create function enter_late(t int) returns setof int language plpgsql
  as $$ begin if t = 3 then perform set_config('app.tenant', '2', true); end if; return next 1; end $$

select (select sum(cents) from sale where tenant = tenant() and shop = e) from generate_series(0, 2) t, visit(t) e

select (select sum(cents) from sale where tenant = tenant() and shop = e) from generate_series(1, 4) t, enter_late(t) e
