create view defs as select conrelid::regclass::text, conname, contype, convalidated, conenforced, conperiod, pg_get_constraintdef(oid)
  from pg_constraint where connamespace = 2200 and conname !~ '_not_null$' order by 1, 2

create table t (a int constraint has_a not null, b int, c int, d int not null, e int, constraint has_b not null b no inherit, not null e); table defs

insert into t values (1, null, 1, 1, 1)

insert into t values (1, 1, 1, 1, null)

create table heir () inherits (t); insert into heir values (1, null, null, 1, 1)

alter table t add constraint has_c not null c

alter table t add constraint has_c not null c not valid; table defs; select count(*) from t where c is null

insert into heir values (1, 1, null, 1, 1)

alter table t validate constraint has_c

alter table t add not null c

alter table t add constraint other not null a

alter table t add not null b

update t set c = 1; alter table t validate constraint has_c; alter table t rename constraint has_c to needs_c; table defs

alter table heir drop constraint has_a

alter table t alter constraint has_b inherit

alter table t alter constraint has_a deferrable

alter table t alter constraint has_a not enforced

alter table t add constraint has_a check (true)

alter table t drop constraint has_a, drop constraint t_d_not_null, alter c drop not null; insert into heir (e) values (1); table defs

comment on constraint t_e_not_null on t is 'needed'; select obj_description(oid) from pg_constraint where conname = 't_e_not_null' and conrelid = 't'::regclass

alter table t add f int constraint has_f not null default 1; create table copy (like t); table defs; drop table heir, t, copy

create table t (a int, not null b)

create table t (a int not null no inherit) partition by list (a)

create table p (a int constraint has_a not null) partition by list (a); create table p1 (a int not null); alter table p attach partition p1 default;
  create table p2 partition of p for values in (2); table defs; alter table p drop constraint has_a; insert into p values (null); drop table p

create table parent (id int primary key); create table child (id int references parent on delete cascade not enforced, n int check (n > 0) not enforced);
  insert into parent values (1); insert into child values (1, 0), (2, -1); delete from parent; table child order by 1; table defs

alter table child add constraint big check (n > 5) not enforced; select constraint_name, enforced from information_schema.table_constraints where table_name = 'child' order by 1

alter table child validate constraint big

alter table child alter constraint big enforced

alter table child alter constraint big no inherit

alter table child alter constraint child_id_fkey enforced

truncate parent

insert into parent values (1), (2); alter table child alter constraint child_id_fkey enforced; delete from parent where id = 1; table child; table defs

insert into child values (7)

alter table child alter constraint child_id_fkey not enforced; insert into child values (7); delete from parent; table child order by 1; drop table child, parent

create table t (a int unique not enforced)

create table t (a int check (a > 0) enforced not enforced)

create extension btree_gist; create table room (id int, during int4range, note text, primary key (id, during without overlaps));
  create table stay (room int, during int4range, foreign key (room, period during) references room);
  create table shift (id int, hours int4multirange, unique (id, hours without overlaps) deferrable); table defs;
  select pg_get_indexdef(indexrelid), indisprimary, indisunique, indisexclusion from pg_index where indrelid = 'room'::regclass

insert into room values (1, '[1,5)'), (1, '[5,9)'), (1, '[12,20)'), (2, '[1,9)')

insert into room values (1, '[8,10)')

insert into room values (1, 'empty')

insert into room values (1, null)

insert into room values (1, '[8,10)') on conflict on constraint room_pkey do nothing

insert into room values (1, '[8,10)') on conflict (id, during) do nothing

insert into shift values (1, '{[1,2),[5,6)}'), (1, '{[2,5)}'), (1, null), (1, null)

insert into shift values (1, '{[0,2)}')

insert into shift values (null, '{}')

insert into stay values (1, '[2,8)'), (3, null)

insert into stay values (1, '[8,13)')

insert into stay values (1, 'empty')

delete from room where during = '[5,9)'

update room set during = '[5,7)' where during = '[5,9)'

update room set during = '[5,8)' where during = '[5,9)'; update room set note = 'x'; delete from room where id = 2 or during @> 12

alter table stay add constraint again foreign key (room, period during) references room (id, period during) not valid

alter table stay validate constraint again; alter table stay drop constraint again

alter table room drop constraint room_pkey

alter table room add primary key (note)

alter table room alter id drop not null

alter table room add unique (note, id without overlaps)

alter table room add unique (during without overlaps)

alter table stay add foreign key (room, during) references room

alter table stay add foreign key (room, during) references room (id, during)

alter table stay add foreign key (room, period during) references room (id, during)

alter table stay add foreign key (room, period during) references room on delete cascade

create table p (like room including all) partition by list (id); create table p1 partition of p default; insert into p table room; table defs

insert into p values (1, '[0,2)')

create domain dn as int; alter domain dn add constraint has not null; create domain dm as int constraint given not null; create domain dp as int not null

select null::dn

alter domain dn add constraint again not null; alter domain dm rename constraint given to kept; comment on constraint dp_not_null on domain dp is 'x';
  select conname, contype, pg_get_constraintdef(oid), obj_description(oid) from pg_constraint where contypid in ('dn'::regtype, 'dm'::regtype, 'dp'::regtype) order by 1

alter domain dn drop constraint has; alter domain dm drop not null; alter domain dp drop constraint dp_not_null; create table nulls as select null::dn, null::dm, null::dp

alter domain dm drop constraint kept

alter domain dn add not null

create table keyed_apart (a int, primary key (a), not null a no inherit)

create table keyed_later (a int not null no inherit); alter table keyed_later add primary key (a)

select quote_ident('system_user')
