-- An update that assigns an equal value is still an update.
  create function slug(text) returns text immutable language sql as 'select lower($1)';
  create table post (id int primary key, title text, n int, path text generated always as (slug(title)) stored);
  insert into post select i, 'A B' from generate_series(1, 5) i

create or replace function slug(text) returns text immutable language sql as $$ select replace(lower($1), ' ', '-') $$

update post set title = title where id = 1; update post set n = 1 where id = 2;
  insert into post values (3, 'A B') on conflict (id) do update set title = excluded.title;
  merge into post using (select 4 as id) s on s.id = post.id when matched then update set title = title

create function pass() returns trigger language plpgsql as 'begin return new; end';
  create trigger pass before update on post for each row execute function pass(); update post set n = 1 where id = 5

select id, path from post order by id

create table page (body text, n int, words tsvector); insert into page values ('quick foxes');
  create trigger words before update on page for each row execute function tsvector_update_trigger(words, 'pg_catalog.english', body)

update page set n = 1 returning words

update page set body = body returning words

create extension citext; create table parent (name citext primary key, price numeric unique, level float8 unique, span interval unique);
  create table child (name citext unique references parent on update cascade, price numeric references parent (price) on update cascade,
  level float8 references parent (level) on update cascade, span interval references parent (span) on update set null);
  create table grandchild (name citext references child (name) on update cascade, plain citext references parent);
  insert into parent values ('ann', 1.0, 0, '1 day'); insert into child table parent; insert into grandchild values ('ann', 'ann')

update parent set name = 'ann', price = 1.0, level = 0, span = '1 day'; table child

update parent set name = 'Ann', price = 1.00, level = '-0', span = '24 hours'; table parent; table child; table grandchild

create table pinned (name citext references parent on update restrict); insert into pinned values ('Ann')

update parent set name = 'Ann'

update parent set name = 'ANN'

create table gauge (id int primary key, site int, level float8, small float4, price numeric); create index on gauge (site) include (level, small, price);
  insert into gauge values (1, 1, 0, '-0', 1.0); set enable_seqscan = off

update gauge set level = '-0'; select level, small, price from gauge where site = 1

update gauge set small = abs(small); select level, small, price from gauge where site = 1

update gauge set price = 1.000; select level, small, price from gauge where site = 1

create materialized view shown as table gauge; create unique index on shown (id); update gauge set price = 1, level = 0

refresh materialized view concurrently shown; table shown
