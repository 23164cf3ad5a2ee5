-- Row literals whose domains call a function follow their types.
create table bound (most int);
insert into bound values (7);
create function fits(n int) returns bool stable language plpgsql as 'begin return n <= (select most from bound); end';
create domain small as int check (fits(value));
create type level as enum ('low', 'high');
create type item as (gone int, n small, l level, source regclass);
create table shelf (id int, one item default '(0,1,low,bound)', many item[] default '{"(0,2,high,bound)"}');
create index on shelf (id) where one = '(0,1,low,bound)'::item;
create view sample as select '(0,3,low,shelf)'::item as it;
create function fill() returns void begin atomic insert into shelf values (2, '(0,4,high,shelf)', '{"(0,5,low,shelf)"}'); end

alter type item drop attribute gone, add attribute note text;
alter type level rename value 'low' to 'least';
alter type level rename value 'high' to 'low';
alter table shelf rename to rack

insert into rack (id) values (1);
select fill();
table rack order by id;
table sample;
select id from rack where one = '(1,least,bound,)'::item;
select pg_get_viewdef('sample')

do $$ begin insert into rack values (3, '(8,low,rack,)'); exception when check_violation then raise notice 'rejected'; end $$

-- A row does not depend on the type of a field that it gained later.
create type pair as (a int);
create type extra as enum ('x');
create table holder (p pair default row(1));
create view paired as select row(2)::pair as p;
alter type pair add attribute b extra

drop type extra cascade

insert into holder default values returning p;
table paired

-- ANALYZE does not sort rows that have no order.
alter type pair add attribute path jsonpath;
insert into holder values ('(1,$.a)'), ('(1,$.b)');
analyze holder

-- Nor does any plan join by such values.
create table route as select array[point(n % 2, 0)] as stops from generate_series(1, 100) n;
do $$ begin perform from route a join route b using (stops); exception when undefined_function then raise notice 'rejected'; end $$

-- An upsert's arbiter is checked when it runs.
create table hit (id int constraint positive check (id > 0), n int constraint late unique deferrable);
create function by_check() returns void begin atomic insert into hit values (1) on conflict on constraint positive do nothing; end;
create function by_late() returns void begin atomic insert into hit values (1, 1) on conflict (n) do nothing; end;
alter table hit rename constraint positive to sane;
select pg_get_functiondef('by_check'::regproc) ~ 'ON CONSTRAINT sane DO'

do $$ begin perform by_check(); exception when wrong_object_type then raise notice '%', sqlerrm; end $$

alter table hit drop constraint late, add unique (n);
select by_late(), by_late();
table hit

-- A function without columns has no alias list.
create table bare ();
create function nothing() returns setof bare language plpgsql as 'begin return; end';
create view empty as select from nothing() x;
select pg_get_viewdef('empty')
