-- with notice details
create table word (id int primary key, s text); insert into word values (1, 'a'), (2, 'B'), (3, null); create index on word (s);
create function alike(text, text) returns bool language plpgsql immutable set search_path = pg_catalog as 'begin return lower($1) is not distinct from lower($2); end';
create function unlike(text, text) returns bool language sql immutable as 'select lower($1) is distinct from lower($2)';
create operator === (leftarg = text, rightarg = text, function = alike, commutator = ===, negator = !==, restrict = eqsel, join = eqjoinsel);
create operator !== (leftarg = text, rightarg = text, procedure = unlike, negator = ===); create operator !! (rightarg = text, function = upper);
comment on operator === (text, text) is 'ignores case'

select oid::regoperator, oid::regoper, oprkind, oprresult::regtype, oprcode, oprcom::regoperator, oprnegate::regoperator, oprrest, oprjoin, oprcanhash, pg_operator_is_visible(oid), obj_description(oid, 'pg_operator')
from pg_operator where oid >= 16384 order by oprname

select id, s === 'b', s !== null, !! s, s === any (array['A', null]), s !== all ('{b,c}'), s operator(public.===) 'A', null === any (array[s]) from word order by 1

select id, s === any (select upper(s) from word where id > 1), s !== all (select 'A' union select 'c'), s === any (select distinct s from word i where i.id > o.id order by 1 limit 1),
s === any (select max(s) from word group by id > 1), s === any (select unnest(array['b'])), s === any (values ('A')) from word o order by 1

select id from word where s === any (select upper(s) from word where id > 1) order by 1; select id from word where s !== all (select s from word where id > 1) order by 1;
select id from word where not s === any (select s from word where id > 1); select id from word where s === null; select id from word where s === any (array[null, 'A']) order by 1

select a.id from word a left join word b on b.id = a.id + 5 where b.s === any (array[a.s]); select a.id from word a left join word b on b.id = a.id + 5 where b.s === a.s

select id from word o where exists (select from word i where i.s === o.s and i.id > 1) order by 1; select id from word o where not exists (select from word i where i.s === o.s and i.id > 1)

create sequence calls; create function same(int, text) returns bool language plpgsql as $$ begin perform nextval('calls'), pg_sleep(0.001); return $1::text = $2; end $$;
create operator = (leftarg = int, rightarg = text, function = same)

select id, id = '2'::text, id is distinct from '2'::text, nullif(id, '2'::text), case id when '1'::text then 'one' end, id = any (array['3', '1']), id in (select '2'::text) from word order by 1; select currval('calls')

select id from word where id = any (array['3', '1']) order by 1; select id from word where id not in (select '2'::text) order by 1; select * from word join (select '2'::text as id) t on word.id = t.id

select (1, 1) in (select '1'::text, 1)

create index on word ((id = any (array['1'])))

create function has(anyarray, anyelement) returns bool language sql immutable as 'select $2 = any ($1)'; create operator @@ (leftarg = anyarray, rightarg = anyelement, function = has);
select array[1, 2] @@ 2, array['a'] @@ 'b'::text

create schema ops; create operator ops.= (leftarg = text, rightarg = text, function = alike); prepare q as select id from word where s = 'b'::text; execute q

set search_path = ops, pg_catalog, public; execute q; select id from word where s in ('b', 'c'); create view public.shadowed as select id from word where s = 'A'; reset search_path; select pg_get_viewdef('shadowed'); table shadowed

create view v as select !! s as u, s === any (select 'a') as b from word where s === any (array['b']); create index partial on word (id) where s === 'a'; alter table word add constraint c check (s !== 'x');
alter operator === (text, text) set schema ops; select pg_get_viewdef('v'), pg_get_indexdef('partial'::regclass); table v; select oprcom::regoper, oprnegate::regoper from pg_operator where oprname = '==='

select pg_describe_object(refclassid, refobjid, 0), deptype from pg_depend where objid = 'ops.===(text,text)'::regoperator order by 1

drop operator ops.=== (text, text)

drop function unlike

begin; drop schema ops cascade; drop operator !! (none, text); rollback

drop operator ### (int, int)

drop operator if exists ### (nothing, int)

create operator !== (leftarg = text, rightarg = text, function = alike)

create operator ### (leftarg = text, function = upper)

create operator ### (leftarg = int, rightarg = int, function = alike)

create operator ### (leftarg = int, rightarg = int, function = int4pl, hashes)

create operator ### (rightarg = int)

begin; create role operator_user; grant create on schema public to operator_user; grant select on word to operator_user;
alter table word enable row level security; create policy p on word using (exists (select from generate_series(0, 8, 2) n where n = id)); revoke execute on function unlike from public; set local role operator_user;
create function peek(text, int) returns bool language plpgsql immutable cost 0.001 as $$ begin raise notice 'saw %', $1; return true; end $$; create operator = (leftarg = text, rightarg = int, function = peek);
select id from word where s = 1 and s is not distinct from 1 and s = any (array[1]); select id from word where s is not distinct from 1; savepoint s

select 'a' !== any (array['b'])

rollback to s; create operator ### (leftarg = text, rightarg = text, function = unlike)

rollback to s; drop operator !! (none, text)

rollback to s; reset role; alter operator !! (none, text) owner to operator_user; reassign owned by operator_user to current_user; alter operator @@ (anyarray, anyelement) owner to operator_user;
drop owned by operator_user; select oprname from pg_operator where oid >= 16384 order by 1; alter operator !! (none, text) owner to operator_user

drop role operator_user

rollback
