create table film (id int primary key, title text not null, rate numeric(4,2) default 1.5, kind text default 'new', made int generated always as (id * 2) stored);
insert into film (id, title, rate, kind) values (1, 'Alien', 4.99, 'old'), (2, 'Brazil', 2.99, 'old'), (3, 'Casino', 0.99, 'new');
create view cheap as select title as name, id, rate, upper(title) as loud from film where rate < 3;

insert into cheap (id, name) values (4, 'Dune') returning *;

insert into cheap values ('Eve', 5, 2), ('Far', 6, 9) returning id, loud;

update cheap set rate = rate + 0.5, name = name || '!' where loud like '%A%' returning *;

update cheap c set name = f.title || c.name from film f where f.id = c.id + 1 and c.id = 2 returning c.name, f.id;

delete from cheap where id = 1; delete from cheap where name like 'Eve%' returning cheap.id, cheap.loud; select id, title, rate from film order by id;

insert into cheap (id, name) values (2, 'x'), (7, 'Go') on conflict (id) do update set name = excluded.name || cheap.name where cheap.rate < 9 returning name;

insert into cheap (name, loud) values ('a', 'b');

update cheap set loud = 'b';

update cheap set nothing = 'b';

select * from cheap c where exists (select from film f where f.id = c.id and f.title = c.name and c.loud <> '') order by id;

with moved as (delete from cheap where id = 7 returning *) select name, loud from moved;

update cheap set rate = (select max(f.rate) from film f where f.id <> cheap.id and f.title <> cheap.loud) where id = 3 returning rate;

-- views over views, and what is checked
create view old_cheap as select id, name, loud from cheap where id > 1 with check option; create view plain as select * from old_cheap where id < 100; create view locally as select * from cheap where id > 2 with local check option;

insert into old_cheap values (1, 'too low');

insert into old_cheap values (20, 'fine') returning *; insert into plain values (200, 'not seen') returning *; select count(*) from plain;

insert into plain values (0, 'below');

update old_cheap set id = 0 where id = 20;

insert into locally values ('dear', 30, 9); select id, rate from film where id = 30;

insert into locally values ('dear', 1, 2);

update plain p set name = loud where id = (select min(id) from plain q where q.name <> p.loud); select id, title from film order by id;

select table_name, check_option, is_updatable, is_insertable_into, is_trigger_updatable from information_schema.views where table_schema = 'public' order by 1;

select table_name, column_name, is_updatable from information_schema.columns where table_schema = 'public' order by 1, 2;

select relname, reloptions, pg_relation_is_updatable(oid, true) from pg_class where relkind = 'v' and relnamespace = 'public'::regnamespace order by 1;

alter view cheap alter column name set default 'unnamed'; insert into cheap (id) values (40) returning name;

-- those that are not
create view grouped as select kind, count(*) from film group by kind; create view joined as select f.id from film f join film g on f.id = g.id; create view limited as select * from film limit 1; create view distincts as select distinct id from film; create view unions as select id from film union select 1; create view constants as select 1 as one, id + 1 as two from film; create view summed as select sum(id) from film; create view ranked as select id, rank() over (order by id) from film; create view withs as with x as (select 1) select id from film; create view rows as select generate_series(1, 2) from film; create view no_table as select 1 as a;

insert into grouped values ('a', 1);

update joined set id = 1;

delete from limited;

insert into distincts values (1);

update unions set id = 1;

insert into constants values (1, 2);

delete from constants where two = 41; select count(*) from film where id = 40;

delete from summed;

update ranked set id = 1;

delete from withs;

delete from rows;

delete from no_table;

create view checked as select distinct id from film with check option;

-- triggers instead
create function joined_change() returns trigger language plpgsql as $$ begin
  raise notice '% % % % % %', tg_name, tg_when, tg_level, tg_op, old, new;
  if tg_op = 'INSERT' then if new.id < 0 then return null; end if; insert into film (id, title) values (new.id, coalesce(new.title, 'none')); new.title := 'made ' || new.title; return new; end if;
  if tg_op = 'UPDATE' then update film set title = new.title where id = old.id; return new; end if;
  delete from film where id = old.id; return old; end $$;
create view pairs as select f.id, f.title, g.kind from film f join film g on f.id = g.id; create trigger pairs instead of insert or update or delete on pairs for each row execute function joined_change();

insert into pairs (id, title) values (50, 'a'), (-1, 'b') returning *;

update pairs set title = title || kind where id in (2, 50) and kind = 'new' returning id, title, upper(title);

delete from pairs where id = 50 returning title; select count(*) from film where id = 50;

select table_name, is_updatable, is_trigger_updatable, is_trigger_deletable, is_trigger_insertable_into from information_schema.views where table_name = 'pairs'; select pg_relation_is_updatable('pairs'::regclass, false), pg_relation_is_updatable('pairs'::regclass, true), pg_get_triggerdef(oid) from pg_trigger where tgname = 'pairs';

create trigger wrong instead of insert on pairs for each statement execute function joined_change();

create trigger wrong instead of insert on pairs for each row when (true) execute function joined_change();

create trigger wrong instead of update of id on pairs for each row execute function joined_change();

-- views that read each other
create table ground (i int); create view one as select i from ground; create view two as select one.i from one, ground; create view three as select i from one;
create or replace view one as select i from ground where i in (select i from two);

drop table ground;

drop view one;

drop view three, one cascade;

create view one as select i from ground; create view two as select i from one; create or replace view one as select i from two;

drop table ground cascade; drop view two cascade; select count(*) from pg_class where relname in ('ground', 'one', 'two', 'three');

create table locked (id int primary key); insert into locked values (1), (2);
create view locked_first as select * from locked order by id limit 1;
create view locked_count as select count(*) from locked;
create view locked_twice as select * from locked union select * from locked

select * from locked_first, locked_twice, (values (1)) v order by 2 for update

select * from locked_count for share

select * from (select distinct id from locked) s for update

select * from (select * from locked union select * from locked) s for update
