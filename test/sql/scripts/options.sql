create database optioned is_template true connection limit 3 encoding 'UTF8' owner default;

select datistemplate, datallowconn, datconnlimit from pg_database where datname = 'optioned';

drop database optioned;

alter database optioned with is_template false allow_connections off connection limit -1;

select datistemplate, datallowconn, datconnlimit from pg_database where datname = 'optioned';

alter database optioned connection limit -2;

alter database optioned is_template maybe;

alter database optioned is_template true is_template false;

alter database optioned encoding 'UTF8';

create database coloured colour red;

drop database optioned with (force);

create function few() returns setof int language sql cost 5 rows 3 as 'select 1';

alter function few parallel safe cost 0.5 stable;

select procost, prorows, proparallel, pg_get_functiondef(oid) from pg_proc where proname = 'few';

alter function few rows 0;

alter function few parallel perhaps;

create function one() returns int language sql rows 3 as 'select 1';

create extension citext; alter extension citext update;

alter extension citext update to '9';

create materialized view digits as select i % 10 as digit from generate_series(1, 1000) i; analyze digits;

select attname, n_distinct from pg_stats where tablename = 'digits';

