-- Values at which a shortcut gives another answer.
set timezone = 'America/Los_Angeles';

create domain flag as bool; create type pair as (a int, b int); create type nest as (p pair);

select 'a_b' similar to '[[:alpha:]_]+', 'a.b' similar to '[[:alpha:]_]+', '%' similar to '[]%]', '.' similar to '[^]_]';

select 'a' || inet '1.2.3.4', quote_literal(inet '1.2.3.4'), 'a' || true::flag, quote_literal('a'::char(3));

select timestamptz '2024-02-10 02:30' + interval '1 month 1 day';

select jsonb_populate_record(row(row(1, 2))::nest, '{"p": {"a": 5}}');

select row('a b', E'a\u00a0b', E'\u3000'), array[E'a\u00a0b'], E'{\u00a0a}'::text[];

select length(json_build_object('a', repeat('x', 12000000)) ->> 'a');

select timestamp '2024-01-02 03:04:05.1234565', timestamp '2024-01-02 03:04:05.0000005', time '03:04:05.1234585', interval '0:0:0.0000025';

select interval '1 day, 2 hours', interval '1h30m', interval '1d2h', interval '1.5 years', interval '@ 1 min ago', interval '+1 day -1:00';

select string_to_array(E'a\u3000', ',')::text::text[] = array[E'a\u3000'], length((E'{a\u3000}'::text[])[1]);

select width_bucket(29::float8, 0, 100, 100), width_bucket(42::float8, 100, 0, 100), width_bucket(0.3::float8, 0, 1, 10);

select (select count(distinct a) from (values (inet '1.2.3.4'), (cidr '1.2.3.4/32'), (inet '1.2.3.4/32'), (network(inet '1.2.3.4')), (set_masklen(inet '1.2.3.4/8', 32))) t(a));

select cidr '1.2.3.4/32'::inet, array[cidr '1.2.3.4/32']::inet[] @> array[inet '1.2.3.4'];

select interval '999999999999 seconds', inet '1::/32', cidr '::1/128'::inet;

do $$ begin perform '{"a": "x\u0000y"}'::json ->> 'a'; exception when others then raise notice '%', sqlstate; end $$;

select jsonb_path_query_array('[[], {"a": [1], "b": {"a": 2}}]', p::jsonpath)
from unnest(array['strict $.**.a', 'strict $.**[0]', 'strict $.**.size()', '$.**{last}']) p;

select jsonb_path_query_array('{"a": 1}', 'strict $.**.a + $.b');

begin; set local timezone = 'Europe/Berlin'; select to_char(timestamptz '2024-04-07', 'TZ');
set local timezone = 'Asia/Seoul'; select to_char(timestamptz '2024-04-07', 'TZ'); commit;

select * from pg_timezone_names where name in ('Asia/Kolkata', 'Asia/Dubai', 'US/Arizona') order by name;

select to_tsquery('english', '!(rat <2> the) <-> !(the <-> fat)');

select to_tsvector('simple', t) @@ '(x | y <-> z) <-> q' from unnest(array['x q', 'x y q', 'y z q']) t;
