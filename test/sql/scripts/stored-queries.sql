-- A view answers as its query does, and so does its text, which a dump has.
create table t (id int, name varchar(9)); create table u (id int, n int); insert into t values (1, 'a'); insert into u values (1, 2);
create function answers(query text, change text default '') returns setof text language plpgsql as $$
begin
  execute 'create view v as ' || query;
  if change <> '' then execute change; end if;
  return query execute 'select v::text from v';
  return query execute format('select s::text from (%s) s', rtrim(pg_get_viewdef('v'), ';'));
  drop view v;
end $$

select answers($$ select interval '3' day as a, interval '1' year as b $$)

create table due (span interval default interval '90' minute); insert into due default values returning *

select answers($$ select * from jsonb_each('{"a": 1}') $$)

select answers($$ select * from rows from (json_to_record('{"a": 1}') as (a int)) with ordinality $$)

select answers($$ select * from cast(1 + 1 as int), greatest(1, 2), nullif(1, 2) $$)

select answers($$ select concat(variadic array[1, 2]), jsonb_extract_path('{"a": 1}', variadic array['a']) $$)

select answers($$ select string_agg(distinct name, ',' order by name) from t $$)

select answers($$ select x, y from (t cross join u) j (x, name, z, y) $$)

select answers($$ select row(s.*)::text from (select * from t, u) s $$)

select answers($$ select row(t, 1)::text, 1 = any ((select array[1])::int[]) as found from t $$)

select answers($$ select * from t join u using (id) $$, 'alter table u rename id to owner')
