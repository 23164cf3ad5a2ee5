select k, any_value(v) is null, any_value(v) filter (where false), any_value(array[k]), any_value(v order by v desc) from (values (1, null), (1, 'a'), (1, 'b'), (2, null)) t (k, v) group by k order by k

select any_value(n) over (order by n rows 1 preceding) from generate_series(1, 3) n

select a, array_sort(a), array_sort(a, true), array_sort(a, false, true), array_sort(a, true, false), array_reverse(a), array_sort(array_shuffle(a)), array_dims(array_sample(a, least(cardinality(a), 2)))
  from (values ('{3,null,1,2}'::int[]), ('{}'), (null), ('[4:6]={2,3,1}'), ('{{2,1},{1,null},{1,5}}')) t (a)

select array_sort(array['b', 'B', 'a'] collate "C"), array_sort(array['b', 'B', 'a'] collate "en-x-icu"), array_sort(array[row(2), row(1)]), array_sort('{1}'::json[])

select array_sort('{1,2}'::json[])

select array_sample('{1}'::int[], 2)

select count(distinct array_shuffle('{1,2,3}'::int[])), count(distinct array_sample('{1,2,3}'::int[], 1)) from generate_series(1, 400)

create domain positive as int check (value > 0); create type mood as enum ('ok');
  select v, t, pg_input_is_valid(v, t), e.* from (values ('1', 'int'), ('x', 'integer'), ('99999', 'smallint'), ('123.4', 'numeric(3,1)'), ('abc', 'varchar(2)'), ('ab', 'char'), ('2020-02-30', 'date'), ('{1,x}', 'int[]'), ('{', 'jsonb'),
  ('0', 'positive'), ('no', 'mood'), ('absent', 'regclass'), ('z', 'uuid'), (null, 'int')) s (v, t), pg_input_error_info(v, t) e

select pg_input_is_valid('1', 'absent')

select s::money from unnest(array['1', '$1,234.567', '-.005', '($5)', '5-', ' $ -1.2 ', '', '92233720368547758.07', '-92233720368547758.08']) s

select '1e3'::money

select '92233720368547758.08'::money

create table price (id int, m money primary key default 0, ms money[]); insert into price values (1, 12.345, '{1,"$1,000"}'), (2, -7, null), (3, '90071992547409.93', null); insert into price (id) values (4); table price order by m

select m + m, m - '1', m * 2, 1.5::float8 * m, m * 0.5::float4, m / 3, m / 2::int8, m / 2.0, m / '2'::money, m::numeric, m::text, to_json(m), cash_words(m), cash_send(m) from price order by id

select sum(m), min(m), max(m), count(distinct m), sum(m) filter (where false) from price where m between '-10' and '100'

select a.id, sum(a.m) over (order by a.id) from price a join price b using (m) where m in ('12.35', '-7') order by 1

select 5::int8::money, cash_words('1.01'), cash_words('1000'), cash_words('-0.2'), cash_words('113120')

select m * 10000 from price

select m / 0 from price

select 1e30::money

select 1.5::float8::money

select m + 1 from price

analyze price; alter table price alter m type numeric; select m from price where m > 1 order by 1

create extension vector; select '[1, 0.1, -65504, 65519, 1e-8, 6e-8, 2049, 2051, -0]'::halfvec, '{1.5,2}'::numeric[]::halfvec(2), '[0.1]'::vector::halfvec::vector, '[0.1]'::halfvec::real[], halfvec_send('[1,-2,6e-8]')

select '[]'::halfvec

select '[65520]'::halfvec

select '[nan]'::halfvec

select '[1,,2]'::halfvec

select '[1] x'::halfvec

select '[1]'::halfvec(2)

select '[1]'::halfvec(0)

select '[70000]'::vector::halfvec

select a <-> b, a <#> b, a <=> a, a <+> b, a + b, a - b, a * b, a || b, a < b, a = '[3]', l2_distance(a, b), inner_product(a, '[1,1]'), l2_norm(a), l2_normalize(a), vector_dims(a), binary_quantize(b), subvector(a, 2, 5), a <-> '[0,0]'::vector from (values ('[3,4]'::halfvec, '[0,8]'::halfvec)) t (a, b)

select '[65504]'::halfvec + '[65504]'

select '[1e-4]'::halfvec * '[1e-4]'

select '[1]'::halfvec <-> '[1,2]'

create table item (id int primary key, h halfvec(2), v vector(2)); insert into item select n, array[n, n % 7], array[n, 1] from generate_series(1, 30) n;
  create index on item using hnsw (h halfvec_l2_ops); create index on item using hnsw (h halfvec_l1_ops); create index on item using hnsw (h halfvec_ip_ops); create index on item (h);
  create index on item using ivfflat ((v::halfvec(2)) halfvec_cosine_ops) with (lists = 1); update item set h = '[9.1,2]' where id = 1; set enable_seqscan = off;
  select id, h from item order by h <-> '[9.2,2]' limit 3; select id from item order by h <+> '[9.2,2]' limit 2; select id from item order by h <#> '[1,0]' limit 2;
  select id from item order by v::halfvec(2) <=> '[1,1]' limit 2; select id from item where h = '[2,2]'; select avg(h), sum(h) from item where id > 1; select indexdef from pg_indexes where tablename = 'item' order by 1

create table wide (a halfvec(4000), b halfvec(4001)); create index on wide using hnsw (a halfvec_l2_ops)

create index on wide using hnsw (b halfvec_l2_ops)

create index on wide using hnsw (a vector_l2_ops)

create function type_error(name text) returns text language plpgsql as
  $$ begin return pg_input_is_valid('1', name); exception when others then return sqlstate; end $$

select name, type_error(name) from unnest(array['int, b int', 'int b', 'int; select 1', 'int from t', 'int::text', 'int), (1', 'numeric(3, 1) -- c']) name
