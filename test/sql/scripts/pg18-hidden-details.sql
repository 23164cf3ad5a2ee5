create table target (x int primary key)

create role guest; create table wage (id int primary key, pay int unique, note text not null check (note <> 'x'), r int references target, during int4range, exclude using gist (during with &&));
  insert into wage values (1, 5000, 'a', null, '[1,5)'), (2, 6000, 'b', null, null); grant select (id, note), update (note, pay, r, during), insert on wage to guest

set role guest; update wage set note = null where id = 1

set role guest; update wage set note = 'x' where id = 1

set role guest; update wage set pay = 6000 where id = 1

set role guest; update wage set r = 9 where id = 1

set role guest; update wage set during = '[2,3)' where id = 2

set role guest; insert into wage (id, note) values (1, 'c')

grant select on wage to guest; alter table wage enable row level security; create policy own on wage using (true)

set role guest; update wage set note = null where id = 1

set role guest; update wage set during = '[2,3)' where id = 2

drop table wage; drop role guest
