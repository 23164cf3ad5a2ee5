set timezone = 'America/Los_Angeles'; create domain plain text check (value <> 'foo'); create table doc (js jsonb)

select json_query('null', '$t' passing timestamptz '2020-03-01 12:00+10' as t), json_value('null', '$t' passing timestamptz '2020-03-01 12:00+10' as t), json_value('null', '$t.string()' passing timestamptz '2020-03-01 12:00+10' as t)

select json_query('1', '$.a' returning char(2) omit quotes default '"bb"'::jsonb on empty), json_value('1', '$.a' default '"x"'::jsonb on empty), json_query('1', '$.a' returning int[] default '[1, 2]'::jsonb on empty),
  json_query('1', '$.a' returning text default '"x"'::jsonb on empty)

select json_value('1', '$.a' returning int default '"x"'::jsonb on empty)

select json_query('{"a": 1}', '$' returning jsonpath), json_value('"absent"', '$' returning regclass), json_value('"a &"', '$' returning tsquery default 'b' on error)

select json_value('1', '$.a' returning plain default 'foo' on empty)

select * from json_table('1', '$' columns (a plain path 'strict $.a' default 'foo'::plain on error))

select json_value('1', '$.a' returning varbit(3) default 1 on error)

select * from json_table('[false, true, "abcde", 12345]', '$[*]' columns (c char(4) path '$', t text path '$', b bool path '$', n numeric path '$'))

create view fallback as select json_value(js, '$.a' returning int default '3'::jsonb on empty) as v from doc; insert into doc values ('{}'); table fallback

create index on doc (json_query(js, '$.a ? (@ < $.datetime())')); create index on doc (json_query(js, '$.datetime("HH:MI TZH") < $x' passing '12:34+01'::timetz as x));
  create index on doc (json_exists(js, '$[*].datetime("YYYY-MM-DD") ? (@ > $d)' passing date '2020-01-01' as d))

create index on doc (json_exists(js, '$.datetime("YYYY-MM-DD") ? (@[0] > $d)' passing timestamptz '2020-01-01' as d))

create index on doc (json_query(js, '$[0 to $.a ? (@.datetime() == $.b.datetime())]'))

create table base (a int, b int); create table heir (a int, b int generated always as (a * 2) virtual) inherits (base)

create table whole (a int, b int, v int generated always as (a + 1) virtual) partition by list (a); create table target (x int, y int, primary key (x), unique (x, y));
  create function pass() returns trigger language plpgsql as $$ begin return new; end $$

create table part partition of whole (b with options generated always as (a) virtual) default

create table part partition of whole (v default 1) default

create trigger t before insert on whole for each row when (new.* is not null) execute function pass()

create table child (a int, v int generated always as (a) virtual references target on delete set null)

create table child (a int, b int, foreign key (a, b) references target (x, x))

create table part partition of whole default; alter table part add constraint given not null a no inherit; alter table only whole add primary key (a)

create table late (a int); alter table late add constraint given not null a not valid; alter table late alter a add generated always as identity

create table late (a int); create table later () inherits (late); alter table late add constraint given not null a not valid; alter table late alter constraint given no inherit;
  alter table late alter constraint given inherit; select conrelid::regclass::text, convalidated from pg_constraint where conname = 'given' order by 1

create table both_ways (a int constraint given not null, constraint given not null a no inherit)

create table source (a int, b int, v int generated always as (a + 1)); create view derived as select v from source; set client_min_messages = warning; alter table source drop a cascade;
  reset client_min_messages; select to_regclass('derived'), array(select attname from pg_attribute where attrelid = 'source'::regclass and attnum > 0 and not attisdropped)
