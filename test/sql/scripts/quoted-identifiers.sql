create type mood as enum ('ok'); create table person (id serial primary key, name text check (length(name) > 1), feels mood default 'ok', boss int references person);
  create index by_name on person (lower(name)); create view names as select id, upper(name) as loud from person p;
  create function twice(n int, t text) returns text language sql as 'select t';
  prepare shown as select format('%I', 'b'), 'person'::regclass, 'twice'::regproc::text, format_type(25, null), format_type(23, null),
    pg_get_serial_sequence('person', 'id'), (select indexdef from pg_indexes where indexname = 'by_name'); execute shown

set quote_all_identifiers = on; execute shown

select quote_ident('a'), pg_get_viewdef('names'), pg_get_function_arguments('twice'::regproc)

select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'person'::regclass order by conname

select pg_get_expr(adbin, adrelid) from pg_attrdef order by adnum

reset quote_all_identifiers; execute shown
