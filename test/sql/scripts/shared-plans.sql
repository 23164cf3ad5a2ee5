-- Statements that differ in their literals share a plan, and each has its own values.
create table t (s text, a int, b int)

insert into t values ('éé',1,1)

insert into t values ('éé',1,5)

insert into t values ('日本',2,3)

table t

select 'now'::timestamptz = now(), lower('[now,)'::tstzrange) = now(), 1

select 'now'::timestamptz = now(), lower('[now,)'::tstzrange) = now(), 2

select pg_typeof(10000000001)

select pg_typeof(00000000001)

select pg_typeof(-2147483648), pg_typeof(null)
