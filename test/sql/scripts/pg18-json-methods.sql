create function attempt(item jsonb, method text, zoned bool) returns text language plpgsql as $$ begin
  return case when zoned then jsonb_path_query_array_tz(item, ('$.' || method)::jsonpath) else jsonb_path_query_array(item, ('$.' || method)::jsonpath) end;
  exception when others then return sqlstate || ' ' || sqlerrm; end $$; set timezone = 'Asia/Kolkata'

select m, j, attempt(j, m, false) from unnest('{boolean(),string(),integer(),bigint(),number(),"decimal(4,1)"}'::text[]) m,
  jsonb_array_elements('[null, true, 0, -2.55, 3000000000, 1e20, " 12", "1.5", "YES", "nan", "", {}, [1, "0"], [[1]]]') j order by m collate "C", j::text collate "C"

select m, j, attempt(j, m, false), attempt(j, m, true) from unnest('{date(),time(),time_tz(1),timestamp(2),timestamp_tz()}'::text[]) m,
  jsonb_array_elements('[1, "x", "2023-02-30", "2023-08-15", "12:34:56.789", "12:34:56-03", "2023-08-15 12:34:56.789", "2023-08-15T22:34:56.5Z", "2023-08-15 22:34:56-02:30", "12:34:56 +02"]') j order by m collate "C", j::text collate "C"

select attempt('1234.5', m, false) from unnest('{decimal(),decimal(5),"decimal(+6,-2)",decimal(0),"decimal(1,1001)",integer(1),time(-1),string().type(),INTEGER() + 1}'::text[]) m

select '$.date.decimal( 4, -1 ).Time_tz(2).string'::jsonpath, jsonb_path_query('"2023-08-15 12:00:00"', '$.timestamp().string()'),
  json_value('"2023-08-15"', '$.date()' returning date), json_query('["1", "x", 7]', '$[*] ? (@.integer() > 0)' with wrapper), json_value('"x"', '$.number()')

create table t (j jsonb); create index on t (json_value(j, '$.a.bigint()' returning bigint))

create index on t (json_exists(j, '$.a.date()'))
