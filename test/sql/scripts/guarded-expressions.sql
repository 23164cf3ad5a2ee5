-- An expression behind a guard raises no error, whether its operands are variables, parameters or literals.
  create function is_number(text) returns bool immutable language sql as $$ select $1 ~ '^[0-9]+$' $$;
  create function nonzero(n int) returns bool immutable language plpgsql as 'begin return n <> 0; end';
  create table item (id int primary key); insert into item values (1), (12)

create function guarded(t text, n int) returns text language plpgsql as $$ declare r record; a int;
  begin select n > 0 as ok into r;
  if is_number(t) and t::int > 5 then a := 1; end if;
  return concat_ws(' ', a, case when is_number(t) then t::int end, case when r.ok then 100 / n end, not nonzero(n) or 8 / n = 2,
  case nonzero(n) when true then 4 / n end, case when n > 0 or random() > 2 then 4 / n end, coalesce(sign(pg_backend_pid())::int, 1 / n)); end $$

select guarded('12', 4), guarded('x', 0)

select count(distinct guarded(case when i % 2 = 0 then 'x' else '7' end, i % 2)) from generate_series(1, 300) i

create function lookups(t text) returns text language plpgsql as $$ begin return concat_ws(' ',
  (select count(*) from item where is_number(t) and id = t::int), (select count(*) from item where id = case when is_number(t) then t::int end),
  (select count(*) from item where not is_number(t) or id = t::int)); end $$

select lookups('12'), lookups('x')

create function in_sql(t text) returns int8 language sql as 'select sum(case when id > 100 then t::int else id end) from item'

select in_sql('x')

prepare guard (text) as select case when is_number($1) and id > 0 then $1::int else 0 end from item where id = 1

execute guard('5'); execute guard('x')

select case when nonzero(0) then 1 / 0 end, case when (row(false, 1)).f1 then 1 / 0 end, case when not (true or id > 0) then 1 / 0 end from item

select case when ok then 1 / 0 end from (select nonzero(0) as ok from item) s

select case when nonzero(id - id) then 1 / 0 end from item
