-- Cached statements resolve their names again after a rename.
  create schema api; create function api.fee(int) returns int immutable language plpgsql as 'begin return 1; end';
  create function api.flat(int) returns int language sql as 'select 1'; create function api.fees() returns setof int language sql as 'select 1';
  create type api.mood as enum ('a', 'b'); create domain api.amount as numeric(5, 1); create type api.pair as (f1 int);
  create sequence api.counter start 100; create aggregate api.total (int) (sfunc = int4pl, stype = int)

create schema staged; create function staged.fee(int) returns int immutable language plpgsql as 'begin return 2; end';
  create function staged.flat(int) returns int language sql as 'select 2'; create function staged.fees() returns setof int language sql as 'select 2';
  create type staged.mood as enum ('b', 'a'); create domain staged.amount as numeric(5, 2); create type staged.pair as (f2 int);
  create sequence staged.counter start 200; create aggregate staged.total (int) (sfunc = int4mul, stype = int)

prepare fee as select api.fee(0); create function through() returns int language plpgsql as 'begin return api.fee(0); end'

select api.fee(1)

select api.flat(1)

select * from api.fees()

select 'a'::api.mood < 'b'

select 5::api.amount

select to_json('(1)'::api.pair)

select nextval('api.counter')

select api.total(i) from generate_series(2, 3) i

execute fee

select through()

alter schema api rename to retired; alter schema staged rename to api

select api.fee(1)

select api.flat(1)

select * from api.fees()

select 'a'::api.mood < 'b'

select 5::api.amount

select to_json('(1)'::api.pair)

select nextval('api.counter')

select api.total(i) from generate_series(2, 3) i

execute fee

select through()

alter type api.pair rename to old_pair; alter type retired.pair set schema api

select to_json('(1)'::api.pair)

alter type api.pair rename attribute f1 to renamed

select to_json('(1)'::api.pair)

select nextval('api.counter')

alter sequence api.counter rename to old_counter; alter sequence retired.counter set schema api

select nextval('api.counter')

set search_path = api, public; create table public.shape (a int)

select json_populate_record(null::shape, '{"a": 1, "b": 2}')::text, fee(0)

create table api.shape (b int)

select json_populate_record(null::shape, '{"a": 1, "b": 2}')::text, fee(0)

begin; alter schema api rename to staged; alter schema retired rename to api

select fee(0)

rollback

select fee(0)
