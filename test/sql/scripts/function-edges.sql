select text, template, to_number(text, template) from (values ('1 . 5-', '9 . 9 S'), ('1 5-', '9 9 S'), ('1 5 -', '9 9 S'),
  ('15 -', '99S'), ('1-5', '9S9'), ('15-', '99 S'), ('15 -', '99 MI'), ('15-', '99 MI'), ('1.5 -', '9.9 S'), ('1.55-', '9.9S'),
  ('15-', '99PL'), ('15-', '999PL'), ('<15>', '99PR'), ('<15>', '999'), ('12', '9TH9'), ('$ 12', 'L999'), ('USD12', 'L99999'),
  ('1,234.5-', '9G999D9S'), ('1,234', 'FM9,999'), ('- 15', 'SG999')) v(text, template)

select jsonb_path_query_first(j, 'strict $[*].k', silent => true), jsonb_path_query_array(j, 'strict $[*].k', silent => true),
  jsonb_path_match(j, 'strict $[*].k', silent => true), j @@ 'strict $[*].k', j @? 'strict $[*].k',
  array(select jsonb_path_query(j, 'strict $[*].k', silent => true))
from (values ('[{"k": 9}, {}, {"k": 1}]'::jsonb), ('[{"k": true}, {}]'), ('[{}, {"k": true}]')) v(j)

select jsonb_path_query_array('[1, "a", 3]', '-$[*]', silent => true), jsonb_path_query_array('[{"k": 1}, {}]', 'strict -$[*].k', silent => true)

select jsonb_path_query_first('[{"k": 9}, {}]', 'strict $[*].k')

select text, websearch_to_tsquery('simple', text) from unnest(array['portland or', 'portland OR  ', 'a or)', 'a or, ', 'a or or',
  'a or b or', 'a or/b', 'a or"b"', 'or', 'or a', 'a or-b']) text

select to_char(i, 'IYYY IYY IY I IW WW IDDD DDD J W Q'), to_char(i, 'FMIYYY FMIW FMDDD') from unnest('{3 years, 0, 3 years 5 months 17 days,
  -3 years -5 months -17 days, 3 years 5 months 800 days, -2003 years -11 months 800 days, -8 days, -1 year 400 days}'::interval[]) i

select to_char(interval '3 years', 'ID')

create table t (n int); insert into t values (1)

select txid_current_if_assigned() is null, pg_current_xact_id_if_assigned() is null, count(*) from t

begin; select txid_current() > 0; select txid_current_if_assigned() = txid_current(); commit

begin; savepoint s; insert into t values (2); rollback to s; select txid_current_if_assigned() is null; commit

begin; update t set n = 0 where n = 5; select txid_current_if_assigned() is null;
select from t for share; select txid_current_if_assigned() is null; commit

begin; create table u (); select txid_current_if_assigned() is null; rollback

begin; set local search_path = pg_catalog; select current_schema, current_schemas(false), current_schemas(true); rollback

begin; set local search_path = absent, information_schema, public; select current_schema, current_schemas(false); rollback

create temp table mine (); set search_path = pg_temp, public;
select current_schema ~ '^pg_temp_', cardinality(current_schemas(false))

select template, to_char(0, template), to_char(0.5, template), to_char(-12.5, template), to_char(1200.1, template)
from unnest(array['FML9999', '9G999D99', 'FM9G999D90', 'FM9099.99', 'S9999.9', '9999.9S', '9999.9PR', 'FM9999.9PR', '9999PL',
  'MI9999', '99V99', '"n: "9999th']) template
