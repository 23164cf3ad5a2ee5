select t, f, jsonb_path_query_array(to_jsonb(t), format('$.datetime("%s")', f)::jsonpath, silent => true) from (values ('2024-03-05', 'YYYY-MM-DD'), ('2024/03/05', 'YYYY-MM-DD'),
  ('2024-03', 'YYYY-MM-DD'), ('2024-03-05 12:00', 'YYYY-MM-DD'), ('2024-03-05 +03', 'YYYY-MM-DD TZH'), ('12:30 -03', 'HH24:MI TZH')) v (t, f)

select jsonb_path_query('"2024-03-05 junk"', '$.datetime("YYYY-MM-DD")')
