create type stage as enum ('new', 'open', 'done');
create type stages as range (subtype = stage);
create type step as (s stage, note text);
create domain live as stage default 'open' check (value = any ('{new,open}'));
create table kind (s stage primary key); insert into kind values ('new'), ('open'), ('done');
create table task (id int, s stage references kind, past stage[] default '{new,open}', span stages, spans stages_multirange, last step, l live);
create unique index one_open on task (id) where s = 'open';
create index on task using gin (past);
insert into task values (1, 'open', default, '[open,done)', '{[new,open]}', '(open,open)'), (2, 'done', null, 'empty', null, null);
alter table kind add later stage default 'open';
create table listed (s stage) partition by list (s);
create table listed_open partition of listed for values in ('open', null);
create table ranged (s stage) partition by range (s);
create table ranged_late partition of ranged for values from ('open') to (maxvalue);
insert into listed values ('open'); insert into ranged values ('open');
create function is_open(s stage default 'open') returns bool return s = 'open';
create materialized view seen as select s from task where s = 'open';
analyze task; prepare tasks as select * from task order by id; execute tasks

begin; alter type stage rename value 'open' to 'gone'; table seen; rollback; execute tasks

alter type stage rename value 'open' to 'under way'

execute tasks; select * from kind order by s; table seen; select is_open(), is_open('under way'), enum_range(null::stage)

insert into task (id, s) values (3, 'under way') returning *

insert into task (id, s) values (1, 'under way')

insert into task (id, s) values (4, 'open')

set enable_seqscan = off; select id from task where past @> '{under way}' and s > 'new' order by 1

insert into listed values ('under way'); insert into ranged values ('done');
select * from listed where s = 'under way'; select * from ranged order by 1
