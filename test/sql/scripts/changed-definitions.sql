create table parent (id int primary key); create table child (id int references parent)

create table made as with w as (insert into child values (1) returning id) select * from w

create table widened (id int not null); insert into widened values (1)

alter table widened add state varchar(5) not null default 'new'

alter table widened alter state type text

select * from widened

alter table widened alter id type bigint using null

alter table widened add a int not null default nullif(1, 1)

alter table widened add b int not null generated always as (nullif(id, 1)) stored

insert into parent values (1); insert into child values (1)

alter table child alter id type bigint using 2

alter table parent alter id type bigint using 2

alter table parent alter id type bigint; alter table child alter id type bigint

create type size as enum ('s', 'l'); create table shirt (size size primary key, others size[]); insert into shirt values ('l', '{s}')

alter type size add value 'm' before 'l'

insert into shirt values ('m', '{m}')

select * from shirt order by size

set client_min_messages = warning; create schema kinds; create type kinds.e as enum ('a'); create type kinds.pair as (a int); create table item (a int)

create table holder (id int, e kinds.e, p kinds.pair, i item); insert into holder values (1, 'a', '(1)', '(1)')

drop table item

drop table item cascade; drop schema kinds cascade; select * from holder

create type word as enum ('a'); create table checked (a text check (a::word = 'a'))

drop type word

create type words as range (subtype = word); alter table checked add w words

drop type word cascade; insert into checked values ('b') returning *

create unique index by_id on holder (id); create table referring (id int references holder (id))

drop index by_id

drop index by_id cascade; insert into referring values (2)

create table counted (id serial primary key)

truncate counted restart identity; insert into counted default values

insert into counted select from generate_series(1, 40)

alter sequence counted_id_seq restart 500; select nextval('counted_id_seq')

