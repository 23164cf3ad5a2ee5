select array_agg(distinct a), array_agg(distinct b), array_agg(distinct c)
from (select random(-2, 3) a, random(0.8, 1) b, random(9223372036854775806, 9223372036854775807) c from generate_series(1, 2000)) s

select pg_typeof(random(1, 2)), pg_typeof(random(1, 2::bigint)), random(1.50, 1.5), random(min => 4, max => 4), random(1, null)

select bool_or(r < -4e18), bool_or(r > 4e18), count(distinct r % 2) from (select random(-9223372036854775808, 9223372036854775807) r from generate_series(1, 500)) s

select setseed(0.5); create table drawn as select random(1, 1e30) r; select setseed(0.5); select r = random(1, 1e30) from drawn

select random(2, 1)

select random('NaN', 1.0)

select random(1.0, 'Infinity')

select uuid_extract_timestamp(u::uuid) from unnest(array['c232ab00-9414-11ec-b3c8-9f6bdeced846', '017f22e2-79b0-7cc3-98c4-dc0c0c07398f', '017f22e2-79b0-7cc3-18c4-dc0c0c07398f',
'919108f7-52d1-4320-9bac-f847db4148a8', 'ffffffff-ffff-7fff-bfff-ffffffffffff', '00000019-0000-1000-8000-000000000000']) u

create table event (id uuid default uuidv7(), at timestamptz generated always as (uuid_extract_timestamp(id)) stored); insert into event default values returning abs(extract(epoch from at - now())) < 600

select to_timestamp('2012-01-01 12:00 MSK', 'YYYY-MM-DD HH24:MI TZ'), jsonb_path_query('"2012-01-01 12:00:00MSK"', '$.timestamp_tz()')
