set timezone = 'UTC'; create table moment (j jsonb);
  insert into moment select to_jsonb(t) from unnest(array['2023-08-15 12:34:56EST', '2023-08-15T12:34:56.5pdt', '2023-08-15T12:34:56Z', '12:34:56IST',
    '12:34:56.25NST', '2023-08-15 12:34:56  CEST', '2023-08-15 EST', '2023-08-15 12:34:56 XYZ', '2023-08-15 12:34:56 UTC', '2023-08-15 12:34:56+02 EST']) t

select j, json_query(j, '$.datetime()'), json_value(j, '$.datetime().type()'), json_value(j, '$.timestamp_tz()' returning timestamptz), json_query(j, '$.time_tz(0)'),
  json_query(j, '$.date()'), jsonb_path_query_first(j, '$.timestamp_tz()', silent => true) from moment where j::text !~ '^"12'

select j, json_query(j, '$.datetime()'), jsonb_path_query(j, '$.time_tz()') from moment where j::text ~ '^"12'

select json_query('"12:30 -03:30"', '$.datetime("HH24:MI OF")'), json_query('"2020-01-02 12:30 MSK"', '$.datetime("YYYY-MM-DD HH24:MI TZ")')

select json_value('"2023-08-15 12:34:56 XYZ"', '$.datetime()' error on error)

create sequence turn; create table allowed (n int primary key); insert into allowed values (1), (2), (3);
  create function slow_next() returns int language plpgsql as $$ begin perform pg_sleep(0.001); return nextval('turn'); end $$;
  create function is_allowed(v int) returns bool language plpgsql as $$ begin perform pg_sleep(0.001); return exists (select from allowed where n = v); end $$;
  create domain listed int check (value is null or is_allowed(value)); create domain needed int check (is_allowed(value))

select * from json_table('[{"a": 5}, {}, {"a": "x", "b": [1, "y"]}]', '$[*]' columns (i for ordinality,
  a int default slow_next() + slow_next() on empty default -slow_next() on error, nested '$.b[*]' columns (b int path '$' default slow_next() * 100 on error)))

select g, t.* from generate_series(1, 2) g, json_table('[1, 7, 2]', '$[*]' columns (n listed path '$', d listed path '$' default 3 on error, e listed path '$.x' default 2 on empty)) t

select * from json_table('[1, 7]', '$[*]' columns (n listed path '$' error on error))

select v, json_value(to_jsonb(v), '$' returning listed), json_value(to_jsonb(v), '$' returning listed default slow_next() % 1 + 1 on error),
  json_query(jsonb_build_array(1, v, 2), '$' returning listed[] empty array on error) from generate_series(3, 4) v

select json_value('7', '$' returning listed error on error)

select json_value('7', '$' returning needed)

select json_value('7', '$.x' returning needed)

select v, pg_input_is_valid(v, 'listed'), pg_input_is_valid('{1,' || v || '}', 'listed[]'), (pg_input_error_info(v, 'listed')).message from unnest('{2,9,x}'::text[]) v

select v, json_query(to_jsonb(v), '$.datetime("dd-mm-yyyy HH24:MI")'), json_query(to_jsonb(v), '$.datetime("dd-mm-yyyy\"T\"HH24:MI TZH:TZM")'), json_query(to_jsonb(v), '$.datetime("dd-mm-yyyy")')
  from unnest(array['10-03-2017 12:34', '10-03-2017', '10-03-2017  ', '10/03/2017', '1-3-2017', '10-03-2017T12:34 -05:20', '10-03-2017t12:34 +05:20', '10-03-2017T12:34', '10-03-2017  12:34', ' 10-03-2017']) v

select json_value('"10-03-2017 12"', '$.datetime("dd-mm-yyyy")' error on error)

select json_value('"10-03"', '$.datetime("dd-mm-yyyy")' error on error)

select json_value('"10.03"', '$.datetime("dd-mm")' error on error)

select json_value('"10x03"', '$.datetime("ddxmm")' error on error)
