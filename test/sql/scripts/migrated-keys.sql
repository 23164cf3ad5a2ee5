-- Indexes and keys after a migration.
create table person (id int primary key, name varchar(9) collate "en-x-icu", nick varchar(9), stay int4range);
insert into person values (1, 'a', 'a', '[1,3)'), (2, 'B', 'B', '[2,9)'), (3, 'c', 'c', 'empty');
create index on person (name);
create index on person (nick collate "en-x-icu");
create index on person using gist (stay);
set enable_seqscan = off

alter table person alter name type varchar(20) collate "en-x-icu", alter nick type text, alter stay type int4range

select id from person where name = 'B';
select id from person where nick = 'B';
select id from person where stay = '[1,3)'

alter table person alter name type text collate "de-x-icu", alter nick type varchar(5), alter stay type int8range using stay::text::int8range

select id from person where name > 'a' order by name;
select id from person where nick = 'B';
select id from person where stay @> 5::int8;
select indexdef from pg_indexes where tablename = 'person' order by 1

create type code as (a int);
create table coded (k code primary key, u code unique, many code[]);
create index on coded using gin (many);
create table plain (n int);
create unique index on plain ((row(n)::code));
insert into coded values ('(1)', '(1)', '{(1)}');
insert into plain values (1);
alter type code add attribute b int

insert into coded values ('(1,)')

insert into coded values ('(2,)', '(1,)')

select * from coded where many @> array['(1,)'::code];
select * from plain where row(n, null)::code = '(1,)'::code

alter type code drop attribute b

select * from coded where k = '(1)'::code;
select * from plain where row(n)::code = '(1)'::code

-- Equal keys are one constraint.
create table item (id int primary key unique, a int unique, b int, constraint named unique (a), unique (a, b), unique (b, a));
alter table item add c int unique unique;
select conname from pg_constraint where conrelid = 'item'::regclass order by 1

-- REFERENCES follows the search path, although the new table has the same name.
create schema archive;
create table archive.item (id int primary key, original int references item);
insert into item (id) values (1), (2), (3);
insert into archive.item values (5, 1)

insert into archive.item values (6, 5)

-- A new column's default sees all rows.
create function unranked() returns bigint language plpgsql as 'begin return (select count(*) from item where rank is null); end';
alter table item add rank bigint default unranked();
select id, rank from item order by 1

-- The children of a typed table follow its type.
create type pair as (a int, b int);
create table typed of pair;
create table heir (z int) inherits (typed);
insert into heir values (1, 2, 3);
alter type pair rename attribute a to first cascade;
select first from typed

alter type pair rename attribute b to z cascade

create sequence counter;
alter table counter rename last_value to latest

-- A table that has lost its last column keeps its rows.
create table bare as select generate_series(1, 3) as n;
create function returned() returns setof bare language plpgsql as 'begin return query select * from bare; end';
create function executed() returns setof bare language plpgsql as $$ begin return query execute 'table bare'; end $$;
create function has_row() returns bool language plpgsql as 'declare r record; begin select * into r from bare; return found; end';
alter table bare drop n;
select (select count(*) from returned()), (select count(*) from executed()), has_row()
