create table t (id int primary key, n int, v int generated always as (n * 2) virtual); create extension btree_gist; create role crew; create role hand;

insert into t values (1, 1, 1);

create index on t (v);

alter table t add unique (v);

alter table t alter v set not null; insert into t values (1, null);

alter table t alter v drop expression;

alter table t alter n set expression as (1);

alter table t add foreign key (v) references t;

alter table t add unique (n) not enforced;

alter table t add constraint c check (n > 0) not enforced; alter table t validate constraint c;

alter table t alter constraint c enforced;

alter table t add constraint nn not null nope;

alter table t drop constraint t_id_not_null;

create table u (a int, b int, primary key (a, b without overlaps));

select json_value('{"a":[1]}', '$.a' error on error);

select json_value('{"a":"x"}', '$.a' returning int error on error);

select json_value('{}', '$.a' error on empty);

select json_query('[1,2]', '$[*]' error on error);

select json_query('1', '$' with wrapper omit quotes);

select json_exists('1', 'strict $.a' error on error);

select json_object('a': 1, 'a': 2 with unique keys);

select json_object(null: 1);

select json('{"a":1,"a":2}' with unique keys);

select json_serialize('1' returning int);

select 1 is json;

select * from json_table('[1]', '$[*]' columns (a int path '$', a int path '$'));

select * from json_table('["x"]', '$[*]' columns (a int path '$' error on error));

select * from json_table('1', '$' columns (a for ordinality, b for ordinality));

select json_value('1', '$x');

select merge_action();

update t set n = 1 returning with (old as t) 1;

select array_sample('{1}'::int[], 2);

select array_sort('{{2},{1}}'::int[]), array_reverse('{1,2}'::int[]);

select array_sort(array['{}'::json, '{}']);

select pg_input_is_valid('1', 'nope');

select * from pg_input_error_info('99999999999', 'int');

grant crew to hand with set false; set session authorization hand; set role crew;

reset session authorization; grant crew to hand with nope true;

grant maintain on schema public to crew;

reset role; drop role crew, hand;
