-- The SQL of PostgreSQL 16 to 18, money, text search and halfvec. It runs on PostgreSQL 18 and on LatticeDB.
create extension btree_gist;
create extension unaccent;
create extension vector;
create schema app;
create text search dictionary app.stops (template = simple, stopwords = english, accept = false);
create text search configuration app.words (copy = french);
alter text search configuration app.words alter mapping for word, asciiword with unaccent, app.stops, french_stem;
alter text search configuration app.words owner to ann;
comment on text search dictionary app.stops is 'English only';

create table draft (
  id serial primary key,
  token uuid default uuidv7(),
  title text constraint has_title not null,
  price money default 1 check (price > '5') not enforced,
  count int not null no inherit,
  each money generated always as (price / count),
  words tsvector generated always as (to_tsvector('app.words', title)) stored,
  doc jsonb default json_object('n': json_array(1, 2) returning jsonb) check (doc is json object),
  near halfvec(2),
  owner int references draft not enforced
);
alter table draft rename to item;
create index on item using gin (to_tsvector('app.words', title));
create index on item using hnsw (near halfvec_cosine_ops);
create index on item (json_value(doc, '$.n[0]' returning int));
insert into item (token, title, price, count, near, owner) values (null, 'the Hôtels', '1,234.50', 2, '[0.1,1]', 9), (null, 'none', 1, 0, null, null);
create table heir (more int constraint has_more not null) inherits (item);
alter table item add constraint has_near not null near not valid;
comment on constraint has_title on item is 'shown';

create table log (id int generated always as identity, day int constraint has_day not null, next int generated always as (day + 1), during int4range,
  unique (day, during without overlaps)) partition by list (day);
create table log_1 partition of log default;
insert into log (day) values (1);
create table ticket (id int constraint has_number not null generated always as identity primary key);
create table room (id int, during daterange, primary key (id, during without overlaps));
create table stay (room int, during daterange, foreign key (room, period during) references room deferrable);
insert into room values (1, '[2020-01-01,2020-02-01)');
insert into stay values (1, '[2020-01-05,2020-01-06)');

create view numbers as
  select any_value(title), json_arrayagg(n order by n desc), json_objectagg(o: json_query(doc, '$.n[*]' with wrapper)), array_sort(array_agg(n), true)
  from item, json_table(doc, '$' columns (nested '$.n[*]' columns (o for ordinality, n int path '$' default 0 on empty))) j
  where id = 1 and not pg_input_is_valid(title, 'int');
create function recount() returns setof text begin atomic
  merge into only item using (select 1 k) s on id = k when matched then update set count = 3 when not matched by source then do nothing
  returning with (old as o) concat(merge_action(), o.each, new.each);
end;

grant all on item, room to ann;
revoke truncate on item from ann;
grant maintain on stay to ann;
grant select, insert, update, delete, truncate, references, trigger on log to ann;
alter default privileges grant maintain on tables to ann;
create domain amount as int constraint given not null check (value > 0);
comment on constraint given on domain amount is 'always';
create table shift (post int, during int4range, unique nulls not distinct (post, during without overlaps));
insert into shift values (null, '[1,2)'), (null, null);
create table rate (id int not null, during int4range not null, constraint rate_key unique (id, during without overlaps));
alter table rate replica identity using index rate_key;
create view shifts as select distinct post from shift;
create function skip() returns trigger language plpgsql as 'begin return null; end';
create trigger skip instead of delete on shifts for each row execute function skip();
create view rates as select id as k from rate;
create rule u as on update to rates do instead update rate set id = new.k where id = old.k returning id;
create type phase as enum ('draft', 'sent');
create table letter (p phase default 'draft', seen phase[]);
insert into letter values ('draft', '{draft,sent}');
alter type phase rename value 'draft' to 'open';
alter type phase add value 'draft';
create table origin (n int, home oid generated always as (tableoid) not null,
  is_root bool generated always as (tableoid = 'origin'::regclass), check (tableoid::regclass::text ~ 'origin'));
create table origin_heir (constraint own check (home = 'origin_heir'::regclass)) inherits (origin);
alter table origin add constraint here check (tableoid = 'origin'::regclass) no inherit;
insert into origin values (1);
insert into origin_heir values (2);
create table base (n int constraint has_n not null, m int, k int);
create table base_bare () inherits (base);
create table base_same (n int constraint has_n not null) inherits (base);
create table base_own (constraint own_n not null n) inherits (base);
alter table base add constraint has_m not null m, alter k set not null;
comment on constraint base_k_not_null on base is 'plain in the children';
alter table base_own alter m set not null;
create table log_2 (id int not null, day int constraint own_day not null, next int generated always as (day + 1), during int4range);
alter table log attach partition log_2 for values in (2);
