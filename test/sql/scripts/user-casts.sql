-- with notice details
create type mood as enum ('sad', 'glad'); create table person (m mood, doc json, n int); create type pair as (a int, b int)

insert into person (m) values ('glad'::varchar)

create cast (varchar as mood) with inout as implicit; create cast (varchar as json) without function as assignment; comment on cast (varchar as mood) is 'for JDBC';
prepare add(varchar, varchar) as insert into person values ($1, $2); execute add('glad', '{"a": 1}'); table person

execute add('mad', '1')

create function score(mood) returns int language plpgsql immutable as 'begin return length($1::text); end'; create cast (mood as int) with function score(mood);
select m::int, array[m, null]::int[], score('sad'::varchar) from person

update person set n = m

drop cast (mood as int); create cast (mood as int) with function score as assignment; update person set n = m returning n

do $$ declare n int; begin n := 'sad'::mood; raise notice '%', n; select m into n from person; raise notice '%', n; end $$

create function shown(pair, int, bool) returns varchar language sql as $$ select concat_ws('/', ($1).a, $2, $3) $$

create cast (pair as varchar) with function shown as assignment; create table label (s varchar(20)); insert into label values ((3, 4)::pair) returning s, (1, 2)::pair::varchar(9)

create cast (int as text) with inout as implicit; select length(123); drop cast (int as text)

select length(123)

create cast (bytea as int) with function length(bytea); select 'abc'::bytea::int

select castsource::regtype, casttarget::regtype, castfunc::regprocedure, castcontext, castmethod, obj_description(oid, 'pg_cast'), pg_describe_object(tableoid, oid, 0) from pg_cast where oid >= 16384 order by oid

create view scores as select m::int, (n, n)::pair::varchar(9) as p from person; create index on person ((m::int)); select pg_get_viewdef('scores'); table scores

create table old (m mood default 'sad'); insert into old default values; alter table old alter m type int; insert into old default values; table old; drop table old

drop function score

begin; drop type pair cascade; select count(*) from pg_cast where oid >= 16384; rollback

create cast (mood as int) with inout

create cast (int as bigint) with inout

create cast (mood as date) with function score

create cast (date as int) with function score

create cast (mood as mood) with inout

create cast (text as mood) without function

create cast (anyelement as mood) with inout

create domain small as int; create cast (small as mood) with inout

drop cast (mood as date)

drop cast if exists (mood as date)

begin; create role cast_user; grant create on schema public to cast_user; set local role cast_user; create type own as enum ('x'); create cast (text as own) with inout as assignment; savepoint s

create cast (text as mood) with inout

rollback to s; drop cast (mood as int)

rollback to s; create cast (own as int) without function

rollback
