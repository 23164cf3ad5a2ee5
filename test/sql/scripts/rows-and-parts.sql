-- Rows in expressions, and parts of values.
create table t (id int, name text); insert into t values (1, 'a'); create type pair as (a int, b text)

select row(t.*) = row(1, 'a'), row(t.*) in (table t), row((t).*) is distinct from row(public.t.*), (1, '2') between (1, 1) and (1, 3.0) from t

select row(1, null)::pair = row(1, null)::pair, coalesce(null::pair, (null, 'a')), to_json(x::pair) from (select 1::bigint as q, 2 as w) x

select x::pair from (select 1) x

with c as (select json_each('{"a": 1}') as e, r from (select 2 as n) r) select (e).*, (r).n from (table c) s

select array[array[1], '{2}'], array[null::int[], null], ('[1]'::jsonb)['']

select array['[2:2]={1}'::int[], '{1}']

select array[[[[[[[1]]]]]]]

create domain document as jsonb; create domain positive as pair check ((value).a > 0);
create table parts (v varchar(2)[], n numeric(4, 1)[], d document, p positive[]);
insert into parts (n[1]) values (1.26); update parts set n[2:2] = '{2.26}', d['a'] = '1' returning n, d, d['a']

update parts set v[1] = 'abc'

update parts set p[1].a = -1
