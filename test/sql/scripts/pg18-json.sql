select json_object(), json_array(), json_object(returning jsonb), json_object('a': 1, 2 value null, true: '[1]' format json, 'd': array[1], 'e': date '2020-01-02')

select json_object('b': 1, 'a': null, 'b': 2 absent on null), json_object('b': '1'::jsonb, 'a': null), json_object('b': '{"x":1}'::jsonb returning text), json_object('a': 1 returning bytea)

select json_object('a': null, 'a': 1 absent on null with unique keys)

select json_object('a': 1, 'a': 1 with unique returning jsonb)

select json_object(null: 1)

select json_object(null: 1 returning jsonb)

select json_object(array[1]: 1)

select json_object('a': 1 format json)

select json_object('a': 'x' format json)

select json_object('a': '1' format json encoding utf8)

select json_object('a': 1 returning int)

select json_object('a': 1 returning varchar(3))

select json_object(returning text format json encoding utf8)

select json_object(returning bytea format json encoding utf16)

select json_array(returning record)

select json_array(1, null, 'a', row(1, 2)), json_array(null null on null returning jsonb), json_array(json_array(1), json_array(1 returning text), json_array(1 returning text) format json)

select json_array(select n from generate_series(1, 3) n order by n desc), json_array(values (null), (1) returning jsonb), json_array(select 1 where false)

select json_array(select 1, 2)

select json(' {"a": 1, "a": 2} '), json(null), json('1'::bytea), json('{"a":1}'::jsonb), json_scalar(1.50), json_scalar('a'), json_scalar(null), json_scalar(timestamp '2020-01-02'), json_scalar('[1]'::jsonb)

select json('[{"a": 1, "a": 2}]' with unique keys)

select json(1)

select json('1'::json with unique)

select json_serialize('{ "a" : 1 }'), json_serialize('1'::json returning bytea), json_serialize('1' returning char(3)), json_serialize(null)

select json_serialize('1' returning jsonb)

select json_serialize(1)

select s, s is json, s is not json value, s is json object, s is json array, s is json scalar, s is json with unique keys, s::bytea is json
  from unnest(array[null, '', '1', ' "a"', 'null', '[', '[1]', ' {}', '[{"a":1,"a":2}]', '1 2']) s

select '{"a":1,"a":1}'::json is json with unique, '{"a":1,"a":1}'::jsonb is json object with unique, '1'::jsonb is json array

select 1 is json

create table t (id int primary key, k text, v int, j jsonb); insert into t values (1, 'a', 1, '{"a": 1, "n": [1, 2], "m": [{"y": [3]}]}'), (2, 'b', null, '{"a": "x"}'), (3, 'a', 3, null)

select json_arrayagg(v order by id desc) from t; select json_arrayagg(v null on null returning jsonb), json_arrayagg(j), json_arrayagg(v) filter (where id = 2), json_arrayagg(v) filter (where false), json_arrayagg(row(id) returning text) from t

select json_objectagg(k: v), json_objectagg(k: v absent on null returning jsonb), json_objectagg(id: v with unique), json_objectagg(k: v absent on null) filter (where id = 2), json_agg_strict(v), jsonb_object_agg_unique_strict(id, v) from t

select k, json_objectagg(id: v), json_arrayagg(k) over (order by k) from t group by k order by k

select json_objectagg(k: v with unique) from t

select json_objectagg(k: v with unique returning jsonb) from t

select json_objectagg(v: k absent on null) from t

select json_objectagg(v: k) from t

select id from t where json_arrayagg(id) is null

create type pair as (a int, b text); create domain positive as int check (value > 0); create domain present as text not null;
  create table docs (d jsonb); insert into docs values (null), ('null'), ('1'), ('-1.5'), ('true'), ('"12"'), ('"abc"'), ('"2020-01-02"'), ('"{1,2}"'), ('[]'), ('[1]'), ('[1, 2]'), ('{"a": 1, "b": [2]}')

select d, json_value(d, '$'), json_value(d, '$' returning int), json_value(d, '$' returning bool), json_value(d, '$' returning date), json_value(d, '$' returning numeric(3, 0)), json_value(d, '$' returning char(2)), json_value(d, '$' returning positive), json_value(d, '$' returning int[]) from docs

select d, json_value(d, '$' returning jsonb), json_value(d, '$' returning json) from docs where jsonb_typeof(d) in ('number', 'string', 'boolean')

select d, json_value(d, '$[*]' default 'none' on empty default 'bad' on error), json_value(d, 'strict $.a' returning int default 1 + 1 on error), json_exists(d, '$.a'), json_exists(d, 'strict $.a' unknown on error), json_exists(d, 'strict $[0]' true on error) from docs

select d, json_query(d, '$'), json_query(d, '$' omit quotes), json_query(d, '$' returning text), json_query(d, '$' returning text omit quotes), json_query(d, '$' returning int), json_query(d, '$' returning int omit quotes), json_query(d, '$' returning bytea), json_query(d, '$' returning varchar(3)) from docs

select d, json_query(d, '$' returning int[]), json_query(d, '$' returning int[] omit quotes), json_query(d, '$' returning pair), json_query(d, '$' returning json), json_query(d, '$' returning positive) from docs

select d, json_query(d, '$[*]' empty array on empty empty object on error), json_query(d, '$[*]' with wrapper), json_query(d, '$[*]' with conditional wrapper default '0' on empty) from docs

select json_value('[1, 2]', '$[*]' error on error)

select json_value('[1]', '$' error on error)

select json_value('1', '$.a' error on empty)

select json_value('1', '$.a' error on error)

select json_value('"a"', '$' returning int error on error)

select json_value('0', '$' returning positive error on error)

select json_value('1', '$.a' returning present)

select json_value('null', '$' returning present default 'x' on error)

select json_value('1', '$x')

select json_value('{', '$')

select json_value(1, '$')

select json_value('1', 1)

select json_value('1', null), json_value('1'::json, '$'::text), json_value('1'::bytea format json, '$')

select json_value('1', '$' empty on error)

select json_value('1', '$' returning text format json)

select json_value(j, '$' default k on error) from t

select json_value(j, '$' default k || 'x' on error) from t

select json_value('1', '$' returning date default 1 on error)

select json_value('1', '$.a' returning varchar(2) default 'abc' on empty)

select json_query('[1, 2]', '$[*]' error on error)

select json_query('1', '$' with wrapper omit quotes)

select json_query('1', '$' true on empty)

select json_query('1', '$.a' returning int empty object on empty)

select json_query('1', '$' returning int format json)

select json_query('"a"', '$' returning int[] error on error)

select json_exists('1', 'strict $.a' error on error)

select json_exists('1', '$' null on error)

select json_query('[1, 2, 3]', '$[*] ? (@ > $a && @ < $"B")' passing 1 as a, 2.5::float8 as "B"), json_query('1', '$x' passing '{"a": 1}' format json as x), json_query('1', '$x' passing null::int as x), json_query('1', '$x' passing array[1] as x),
  json_value('1', '$x' passing timestamptz '2020-01-02 03:04+01' as x), json_query('1', '$x' passing timestamp '2020-01-02' as x), json_exists('"2020-01-02"', '$ ? (@.datetime() < $x)' passing timestamptz '2021-01-01' as x)

create sequence s; select json_value(j, '$.a' returning int default nextval('s') on error) from t where id < 3 order by id; select nextval('s')

select * from json_table('[1, "a", null, {"e": [1]}]', '$[*]' columns (o for ordinality, i int path '$', s text path '$', j jsonb path '$', f text format json path '$', q text path '$' omit quotes, e bool exists, n int exists path '$.e', x text exists path 'strict $.e' unknown on error, a int[] path '$.e', d int path '$.z' default 7 on empty))

create view flat as select t.id, q.* from t left join json_table(j, '$' passing id as least, 2 as b columns (nested '$.n[*] ? (@ >= $least)' as nn columns (o for ordinality, z text path '$' error on error), a int default 3 on error, e bool exists path '$.n', g text format json path '$.a' with wrapper,
  nested '$.m[*]' columns (y int[], nested '$.y[*]' columns (deep int path '$'))) error on error) q on true; table flat order by id, o; select pg_get_viewdef('flat')

select x, q from json_table('[1]', '$[*]' columns (a int path '$')) q (x); select count(*) from json_table('1', 'strict $.a' columns (a int))

select (select sum(n) from json_table(j, '$.n[*]' columns (n int path '$')) where n > 0) from t order by id

select * from json_table('1', 'strict $.a' columns (a int) error on error)

select * from json_table('"x"', '$' columns (a int path '$') error on error)

select * from json_table('1', '$' columns (a int error on empty))

select * from json_table('[1]', '$' columns (a int path '$' error on error))

select * from json_table('1', '$' as a columns (a int))

select * from json_table('1', '$' columns (a for ordinality, b for ordinality))

select * from json_table('1', '$' columns (a int true on empty))

select * from json_table('1', '$' columns (a int) null on error)

select * from json_table('1', '$' columns (a date exists))

create view forms as select json_object('a': v, k: v::text format json absent on null with unique returning text) a, json_object() b, json_array(1, 'a', j null on null) c, json_array(), json(v::text with unique) e, json_scalar(v), json_serialize(v::text returning bytea),
  k is not json object with unique i, json_exists(j, '$.a' passing v as x, 'a' as "Y" true on error), json_value(j, k returning int default 1 on empty error on error), json_query('1', '$' returning text with conditional wrapper empty object on empty) from t, docs;
  create view sums as select json_objectagg(k: v absent on null with unique returning jsonb) filter (where v > 0), json_arrayagg(v order by k returning text), json_arrayagg(1) over () x from t, docs;
  select pg_get_viewdef('forms'), pg_get_viewdef('sums', true)

create index on t (json_value(j, '$.a' returning int)); alter table t add check (j is json object), add a text generated always as (json_value(j, '$.a')) stored;
  set enable_seqscan = off; select id, a from t where json_value(j, '$.a' returning int) = 1; reset enable_seqscan; select pg_get_indexdef('t_json_value_idx'::regclass)

create index on t (json_value(j, k))

create index on t (json_exists(j, '$ ? (@.a.datetime() < @.b.datetime())'))

create function pick(doc jsonb, n int) returns text language plpgsql as $$ begin
  return json_object('v': json_value(doc, '$.n[$i]' passing n as i), 'c': (select count(*) from json_table(doc, '$.*' columns (o for ordinality)))); end $$;
  create function wrap(x int) returns jsonb return json_array(x returning jsonb); select pick(j, id), wrap(v) from t order by id

prepare q as select json_value($1, $2 passing $3::int as x); execute q('[5, 6]', '$[$x]', 1); execute q('7', '$', 1)

select json_value(j, '$.a'), count(*) from t group by json_value(j, '$.a') order by 1
