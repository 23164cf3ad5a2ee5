-- Which function a call means, and what it is given.
create function f(b text, a text) returns text language sql as 'select b || a';
create function f(a int, b int) returns text language sql as 'select (a - b)::text';
create function many(variadic x int[]) returns int language sql as 'select cardinality(x)';
create function third(a anyelement, c anycompatible default 1.5) returns anycompatible language sql as 'select c';
create function low(r anycompatiblerange, d anycompatible) returns anycompatible language sql as 'select lower(r) + d'

select f(a => 1, b => 2), f(a => 'x', b => 'y'), many('1'), many(variadic x => array[1, 2]), third(1), low(numrange(1, 2), 1)

select many(array[1, 2])

select f(a => 1, 2)

select concat(variadic 1)

select int8send(1), uuid_send('00000000-0000-0000-0000-0000000000ff'), float4send(1)

create table t (id int, name text); insert into t values (1, 'a'), (2, 'b'); set client_min_messages = warning;
create function pair(x t.id%type, out a t.name%type, out b int) language sql as $$ select 'x', x $$;
create function all_t() returns setof t language sql as 'table t';
create function loud(t) returns text language sql as 'select upper($1.name)';
select pair(id(x)), x.loud, pg_typeof(x) from all_t() x

create or replace function pair(x int, out a int, out b int) language sql as 'select 1, 2'

create or replace function f(x int, b int) returns text language sql as 'select null::text'

create function twice(a int, a int) returns int language sql as 'select 1'

create function kept(anyelement, anyelement) returns anyelement language sql strict as 'select $1';
create aggregate first (sfunc = kept, basetype = anyelement, stype = anyelement);
create or replace aggregate first(anyelement) (sfunc = kept, stype = anyelement);
create aggregate list(int) (sfunc = array_append, stype = int[], initcond = '{}');
create aggregate joined(anycompatiblearray) (sfunc = array_cat, stype = anycompatiblearray, initcond = '{}');
select first(name order by id), list(id order by id), joined(array[name] order by id) from t

create aggregate first(anyelement) (sfunc = kept, stype = anyelement)
