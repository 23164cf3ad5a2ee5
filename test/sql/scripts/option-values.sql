-- The value of an option counts, and so does the kind of object that a command names.
  create table t (id int primary key, w text) with (autovacuum_enabled = false); insert into t values (1, 'a'), (2, 'B')

do $$ begin execute 'explain (analyze 0) delete from t'; end $$; select count(*) from t

vacuum (analyze false) t

vacuum (analyze maybe) t

select count(*) from pg_stats where tablename = 't'

begin; reindex (concurrently off) table t; commit

create function f() returns int return 1; create procedure p() language sql as 'select 1';
  create view allowed as select has_function_privilege('public', 'f()', 'execute') as f, has_function_privilege('public', 'p()', 'execute') as p

revoke all on all routines in schema public from public; grant execute on all procedures in schema public to public; table allowed

revoke all on all routines in schema public from public; grant execute on all functions in schema public to public; table allowed

select w from json_to_recordset('[{"w": "a"}, {"w": "B"}]') as r (w text collate "en-x-icu") order by w

select w from unnest(array(select w collate "en-x-icu" from t), '{1,2}'::int[]) as r (w, n) order by w

create view listed as select w from json_to_record('{}') as r (w text collate "en-x-icu"); select pg_get_viewdef('listed') ~ 'COLLATE "en-x-icu"'

create type entry as (n int, w text collate "en-x-icu"); create table entries of entry; insert into entries table t; table entries order by w

create table k (id int generated always as identity); merge into k using t on false when not matched then insert overriding user value values (7); table k
