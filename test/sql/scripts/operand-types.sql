select to_tsvector('simple', 'red fox') @@ any ('{fox,dog}'), to_tsvector('simple', 'red fox') @@ all ('{fox,dog}')

select '{"a":1}'::jsonb ? any ('{a,b}'), '{"a":1}'::jsonb @? any ('{$.b}'), 'a'::char(3) like any ('{"a  "}'),
  'a'::varchar(1) = any ('{ab}'), '10.0.0.1'::inet << any ('{10.0.0.0/8}'), int4range(1, 5) @> any ('{"[2,3)"}'),
  null = any ('{}'), 'a' = any ('{a}')

select 3 <@ any ('{"[1,5)"}')

select array[1] = any ('{1}')

create type mood as enum ('sad', 'glad'); create domain score as int; create type scores as range (subtype = score)

select 'sad'::mood = any ('{glad,sad}'), 1::score = any ('{1}')

prepare has as select '{"a":1}'::jsonb ? any ($1);
select parameter_types::text from pg_prepared_statements where name = 'has'

select '[1,9)'::scores @> 3::score, 9::score <@ '[1,9)'::scores, '{[1,9)}'::scores_multirange @> 3::score,
  '[1,9)'::scores @> any (array[3::score]), pg_typeof(lower('[1,9)'::scores))

select '[1,9)'::scores @> 3

create function holds(anycompatiblerange, anycompatible) returns bool language sql as 'select $1 @> $2';
select holds('[1,9)'::scores, 3::score)
