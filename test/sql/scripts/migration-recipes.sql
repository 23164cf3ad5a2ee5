create table item (id int, note text);
insert into item values (1, 'a');
comment on column item.note is 'gone with its column';
alter table item drop note;
select count(*), col_description('item'::regclass, 2) from pg_description where objoid = 'item'::regclass

alter table item add check (size > 0), alter size set not null, alter size set default 2, add size int default 1;
alter table item add foreign key (size) references item, add primary key (id);
table item

create table log (a int, b int, unique (a, b)) partition by list (a);
create index on log (b);
alter table log rename b to c;
create table log_rest partition of log default;
create table log_copy (like log including indexes);
select indexname from pg_indexes where tablename like 'log%' order by 1

create view ping as select 1 as x;
create view pong as table ping;
create or replace view ping as table pong

table ping

insert into ping values (1)

select table_name, is_updatable from information_schema.views where table_name in ('ping', 'pong') order by 1

begin; lock ping; commit

create or replace view ping as select 2 as x;
table pong

create function previous() returns int language plpgsql as 'begin return 0; end';
create materialized view tally as select previous() + 1 as n;
create or replace function previous() returns int language plpgsql as 'begin return (select n from public.tally); end'

refresh materialized view tally;
refresh materialized view tally;
table tally

create function pg_temp.one() returns int return 1;
alter table item alter size set default pg_temp.one()

discard temp

select count(*) from pg_attrdef where adrelid = 'item'::regclass

create table ticket (id int generated always as identity (start 500 increment 10));
alter table ticket alter id restart 900;
create table ticket_copy (like ticket including identity);
insert into ticket_copy values (default), (default) returning id;
alter table item alter size set default nextval('ticket_id_seq')

alter table ticket alter id drop identity

begin;
create role recipe_clerk;
create table account (id int);
create table request (id int);
insert into account values (1), (2);
alter table account enable row level security;
create policy reads on account for select using (true);
create policy writes on account for update using (id = 1);
create rule queue as on update to account do instead insert into request values (old.id);
create type grade as enum ('a');
create table graded (g grade);
alter table graded owner to recipe_clerk;
revoke usage on type grade from public;
grant all on account, request to recipe_clerk;
set local role recipe_clerk;
update account set id = 0;
table request

create temp table regraded () inherits (graded)

rollback

create sequence unused;
alter sequence unused start 7;
select nextval('unused'), setval('unused', 15)

alter sequence unused maxvalue 12

alter table item add low int constraint ordered check (low < high), add high int;
comment on constraint ordered on item is 'on a check';
comment on index item_pkey is 'on an index';
create table item_copy (like item including all);
select description from pg_description where description like 'on a%' order by 1

create view item_count as select count(*) from item

alter view item_count set (check_option = local)

create extension btree_gist;
create table booking (room int, hours int4range, exclude using gist (room with =, hours with &&));
create index on booking using gist (hours)

drop extension btree_gist cascade

create domain amount as int

alter domain amount rename constraint missing to found

create table vehicle (id int);
create table truck (axles int, tags text[]) inherits (vehicle);
create index on truck (id) where axles <> 3;
create index on truck (axles, id);
create index on truck (id, axles);
create index on truck using gin (tags);
insert into truck values (1, 3);
select * from vehicle where id = 1 order by id

create table snapshot as select t, c from truck t, item_count c;
select to_jsonb(s) from snapshot s

alter table vehicle add wheels int;
select t from snapshot

alter table vehicle rename id to number;
select to_jsonb(t) from snapshot

create or replace view item_count as select count(*), max(id) from item;
select c from snapshot

create type mood as enum ('z');
alter type mood add value '' before 'z';
alter type mood add value 'b' after '';
alter type mood add value 'last';
alter type mood rename value '' to 'a'

select enum_range(null::mood)

create table device (serial int not null constraint positive check (serial > 0), spec text, constraint by_serial unique (serial));
alter table device replica identity using index by_serial;
create statistics device_stats on serial, spec from device;
create schema archive

alter table device alter serial drop not null

alter table device alter spec type json using null

alter index by_serial rename to positive

alter schema archive rename to pg_archive

alter table item_count enable row level security

create table payment (cents amount);
insert into payment values (-1), (null);
alter domain amount add constraint positive check (value > 0) not valid;
alter domain amount add check (case value % 2 when 0 then value < 10 else value < 100 end)

alter domain amount add check (value is not null)

alter domain amount validate constraint positive
