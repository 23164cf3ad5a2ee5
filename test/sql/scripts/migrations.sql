create table pair (a int, b int, c text, check (a <> b)); insert into pair values (1, 2, 'x'); create table heir () inherits (pair); insert into heir values (3, 4, 'y'); analyze pair

alter table pair drop c, alter a type text using b || c, alter b type text using a * 10; select * from pair order by 1

alter table pair alter a type varchar, alter a type name

create table item (id serial primary key, n smallint generated always as identity, flag text default 'no', twice int generated always as (7) stored);
alter table item alter flag type bool using flag::bool, alter flag set default true, alter flag drop default;
alter table item alter id type bigint, alter n type int, alter twice type numeric(4, 1); alter sequence item_id_seq as bigint;
select setval('item_id_seq', 3000000000), setval('item_n_seq', 40000); insert into item default values returning *

alter table item alter n type text

alter table item add parent bigint references item deferrable initially deferred

begin; insert into item (parent) values (5); insert into item (id) values (5); commit

alter table item alter parent type text

create sequence down as smallint increment -1 maxvalue 50; alter sequence down as int;
select min_value, max_value from pg_sequences where sequencename = 'down'

create sequence wide maxvalue 70000; alter sequence wide as smallint

create table cover (a int, b int, c int, primary key (a) include (b), unique nulls not distinct (c) include (b)); insert into cover values (1, 2, 3);
create table copy (up int references copy, like cover including indexes);
select conname, pg_get_constraintdef(oid) from pg_constraint where conrelid = 'copy'::regclass order by 1

alter table cover drop b; alter table cover drop c; insert into cover values (1); table cover

alter table copy drop b

create table split (a int, b int, c int, unique (a, b), unique (a, c)) partition by list (a); create table part partition of split default;
alter table split drop constraint split_a_b_key, drop c; select count(*) from pg_constraint where conrelid = 'part'::regclass

create index halves on copy ((a / 2), c); alter index halves alter column 1 set statistics 50;
alter table copy alter a set (n_distinct = -0.5, n_distinct_inherited = 3), alter a reset (n_distinct_inherited), set without oids, cluster on halves, replica identity using index copy_pkey;
select attname, attstattarget, attoptions::text from pg_attribute where attrelid in ('halves'::regclass, 'copy'::regclass) and attname in ('a', 'expr') order by 1;
select indexrelid::regclass::text, indisclustered, indisreplident from pg_index where indrelid = 'copy'::regclass order by 1

alter index halves alter column 2 set statistics 50

alter table if exists nothing rename a to b; alter table if exists nothing rename constraint a to b; alter view if exists nothing set schema nowhere;
drop type if exists nowhere.t; drop function if exists f(int, nothing); drop function if exists f(nowhere.t)

create schema old; create type old.spot as (x int); create type old.state as enum ('a');
alter type old.spot set schema public; alter type old.state set schema public; drop schema old;
alter type state rename to state_old; create type state as enum ('b'); alter table cover rename to _cover;
select typname from pg_type where typname ~ '^_*(state|spot|cover)(_old)?$' order by 1

create view shown as select a from _cover; alter view shown alter a set default 9;
create or replace view shown as select a, 1 as one from _cover; insert into shown default values returning a

create table mother (x int); create table father (x int); create table child () inherits (mother, father);
alter table only mother drop x; alter table father drop x; select x from child
