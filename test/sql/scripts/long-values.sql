-- Each cell of VALUES is evaluated once, on both sides of the length at which lists share a plan.
  create table tag (id serial primary key, n int, code int generated always as identity, twice int generated always as (n * 2) stored)

insert into tag values (default, 1), (default, 2), (default, 3), (default, 4), (default, 5), (default, 6), (default, 7), (default, 8), (default, 9), (default, 10), (default, 11), (default, 12), (default, 13), (default, 14), (default, 15)

insert into tag values (default, 1), (default, 2), (default, 3), (default, 4), (default, 5), (default, 6), (default, 7), (default, 8), (default, 9), (default, 10), (default, 11), (default, 12), (default, 13), (default, 14), (default, 15), (default, 16)

insert into tag (code, n, twice) values (default, 1, default), (default, 2, default), (default, 3, default), (default, 4, default), (default, 5, default), (default, 6, default), (default, 7, default), (default, 8, default), (default, 9, default), (default, 10, default), (default, 11, default), (default, 12, default), (default, 13, default), (default, 14, default), (default, 15, default), (default, 16, default), (default, 17, default) on conflict do nothing

with added as (insert into tag values (default, 1), (default, 2), (default, 3), (default, 4), (default, 5), (default, 6), (default, 7), (default, 8), (default, 9), (default, 10), (default, 11), (default, 12), (default, 13), (default, 14), (default, 15), (default, 16) returning id) select min(id), max(id) from added

create view tags as select id, n from tag

insert into tags values (default, 1), (default, 2), (default, 3), (default, 4), (default, 5), (default, 6), (default, 7), (default, 8), (default, 9), (default, 10), (default, 11), (default, 12), (default, 13), (default, 14), (default, 15), (default, 16)

insert into tag (code, n) overriding user value values (7, 1), (7, 2), (7, 3), (7, 4), (7, 5), (7, 6), (7, 7), (7, 8), (7, 9), (7, 10), (7, 11), (7, 12), (7, 13), (7, 14), (7, 15), (7, 16)

insert into tag (n) select b from (values (0, 1), (0, 2), (0, 3), (0, 4), (0, 5), (0, 6), (0, 7), (0, 8), (0, 9), (0, 10), (0, 11), (0, 12), (0, 13), (0, 14), (0, 15), (0, 16)) v (a, b)

select count(*), max(id), max(code), sum(twice) from tag

insert into tag values (default, currval('tag_id_seq')), (default, currval('tag_id_seq')) returning id, n

create table counter as select 0 as n;
  create function bump() returns int language sql as 'update counter set n = n + 1 returning n';
  create domain numbered as int default bump(); create table invoice (number numbered, cents int)

insert into invoice values (default, 1), (default, 2), (default, 3), (default, 4), (default, 5), (default, 6), (default, 7), (default, 8), (default, 9), (default, 10), (default, 11), (default, 12), (default, 13), (default, 14), (default, 15), (default, 16)

select n, (select max(number) from invoice) from counter

select sum(a) from (values (1, bump()), (2, bump())) v (a, b)

select sum(a) from (values (1, bump()), (2, bump()), (3, bump()), (4, bump()), (5, bump()), (6, bump()), (7, bump()), (8, bump()), (9, bump()), (10, bump()), (11, bump()), (12, bump()), (13, bump()), (14, bump()), (15, bump()), (16, bump())) v (a, b)

table counter
