create table fired (n serial, event text); create table outer_rows (id int primary key); create table inner_rows (id int);
create table child (id int references outer_rows on delete cascade); create table late (id int);
create function note() returns trigger language plpgsql as $$ begin
  insert into fired (event) values (tg_table_name || coalesce(new.id, -old.id)); return null; end $$;
create function put(k int) returns int language sql as 'insert into inner_rows values (k) returning id';
create function early() returns trigger language plpgsql as $$ begin
  perform put(new.id);
  if new.id = 12 then set constraints all immediate; end if;
  if new.id = 22 then set constraints all deferred; end if;
  begin perform put(0), 1 / (new.id - new.id); exception when division_by_zero then null; end;
  return new; end $$;
create function later() returns trigger language plpgsql as $$ begin insert into late values (coalesce(new.id, old.id)); return null; end $$;
create function events() returns text language sql as $$
  with gone as (delete from fired returning *) select string_agg(event, ' ' order by n) from gone $$;
create trigger early before insert on outer_rows for each row execute function early();
create trigger later after insert or delete on outer_rows for each row execute function later();
create constraint trigger note_outer after insert or update or delete on outer_rows initially deferred for each row execute function note();
create constraint trigger note_inner after insert on inner_rows initially deferred for each row execute function note();
create constraint trigger note_child after delete on child initially deferred for each row execute function note();
create constraint trigger note_late after insert on late initially deferred for each row execute function note()

insert into outer_rows values (1), (2), (3)

select events()

update outer_rows set id = put(id) returning put(id + 100)

select events()

insert into child values (1), (2), (3); delete from outer_rows

select events()

insert into outer_rows values (11), (12), (13)

select events()

begin; set constraints all immediate; insert into outer_rows values (21), (22), (23); select events(); commit

select events()

begin; insert into outer_rows values (31), (32); savepoint s; insert into outer_rows values (33); rollback to s;
set constraints note_outer immediate; select events(); commit

select events()

with a as (insert into outer_rows values (41), (42) returning id) insert into late select id + 100 from a

select events()
