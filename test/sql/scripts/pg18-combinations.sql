create table t (id int primary key, a int, s text, j jsonb, v int generated always as (a + 1), k int generated always as (7), same int generated always as (id), u text collate "en-x-icu" generated always as (s), n int generated always as (json_value(j, '$.n' returning int)));
  insert into t select g, g % 3, chr(65 + g % 2 * 32 + g), json_object('n': g) from generate_series(1, 6) g; analyze t

select k, count(*) from t group by grouping sets ((k), ()) order by 1

select id, same, count(*) from t where id < 3 group by grouping sets ((id), (same)) order by 1, 2

select distinct on (v) v, id, rank() over (partition by k order by n desc) from t order by v, id

select u from t order by u limit 3; select count(*) from t where u < 'c' collate "C"

select v from t union select k from t order by 1

select x.k, y.k, y.same from t x full join t y on x.id = y.n + 5 where coalesce(x.id, y.id) in (1, 6) order by 1, 2, 3

select id from t where v not in (select n from t where n < 3) and id = any (array(select same from t)) order by 1

select v from t group by v having exists (select from t o where o.id = t.v and o.k = 7) order by 1

select v from t where exists (select from t o where o.a = t.v and o.a = 2) group by v

with recursive r (x) as (select 1 union select v from t, r where id = x) select (l.t).v from r, lateral (select t from t where same = x) l order by 1

select v from t where same = 2 for update

do $$ declare r t; c cursor for select * from t where v = 2 order by id; begin select * into r from t where id = 2; raise notice '%', r; for x in c loop raise notice '% %', x.v, (select max(v) from t); end loop; end $$

create function top() returns setof t language sql stable as 'select * from t where v = 3 order by n'; select id, v from top(); create table snap as select v, k from t; create materialized view mv as select sum(v) from t; table mv; select sum(v) from snap

create table log (o int, n int); create rule note as on update to t do also insert into log values (old.v, new.v); update t set a = 10 where v = 3; table log; drop rule note on t

create view low as select id, a, v from t where v < 5 with check option; update low set a = 2 where id = 1 returning old.v, new.v

update low set a = 9 where id = 1

create statistics st on a, v from t

create table w (a int, v int generated always as (a * 1000) not null check (v > 0)); insert into w values (100)

alter table w alter v type smallint

alter table w alter v type bigint; alter table w add primary key (a); table w

alter table w drop a

create table x (a int, b int not null); insert into x values (null, 1); alter table x add constraint nn not null a not valid

update x set b = 2

alter table x add primary key (a)

delete from x; alter table x alter a set not null; select convalidated from pg_constraint where conname = 'nn'

create table c2 (a int null, not null a)

create table c3 (a int primary key not null no inherit)

create table pp (id int primary key) partition by hash (id); create table pp0 partition of pp for values with (modulus 1, remainder 0);
  create table pc (id int references pp not enforced, check (id > 5) not enforced) partition by list (id); create table pc0 partition of pc default; insert into pc values (1)

alter table pc alter constraint pc_id_fkey enforced

insert into pp values (1); alter table pc alter constraint pc_id_fkey enforced

alter table pc0 alter constraint pc_id_fkey not enforced

create table tk (id int4range, p int4range, note text); insert into tk values ('[1,2)', '[1,5)'), ('[1,2)', '[4,6)')

alter table tk add primary key (id, p without overlaps)

delete from tk where p @> 5; alter table tk add primary key (id, p without overlaps) include (note); alter table tk rename p to q; select pg_get_constraintdef(oid) from pg_constraint where conname = 'tk_pkey'

select note from tk group by id, q

insert into tk values ('[1,2)', '[4,6)') on conflict on constraint tk_pkey do update set note = 'x'

alter table tk alter q type text

alter table tk alter q type int4multirange using multirange(q); table tk

create table m (id int primary key, price money); create view mview as table m

with up as (merge into m using json_table('[{"id": 1, "p": "$2"}, {"id": 2, "p": 3}]', '$[*]' columns (id int, p money)) s on m.id = s.id when not matched then insert values (s.id, p) when not matched by source then delete returning m.*)
  insert into log select id, price::numeric from up order by id returning *

merge into m using mview s on m.id = s.id + 1 when not matched by source then update set price = m.price * 2 returning old, new

with d as (merge into m using (select 1 n) s on id = n when not matched by source then delete) select 1; table m

create function f(p int) returns setof m language sql as 'merge into m using (select p) s on id = s.p when not matched then insert values (p, 1) returning new.*'; select * from f(8)

select * from (with d as (merge into m using t on false when matched then delete returning 1) table d) s

insert into m values (1, 1), (20, 1) on conflict (id) do update set price = 9 returning old.id is null, old.ctid is null, (select count(*) from m o where o.id = old.id), exists (select from t where t.id = new.id)

select json_value(j, '$.n' returning int) + 1 from t where json_exists(j, '$.n ? (@ > $x)' passing (select max(id) - 1 from t) as x)

select json_object('id': id, 'all': (select json_arrayagg(json_object('v': o.v) order by o.id) from t o where o.id <= t.id), 'g': generate_series(1, 2)) from t where id = 2

select * from json_object('a': 1), json_value('1', '$')

select json_objectagg(s: json_array(id) returning jsonb) over (order by id rows 1 preceding) from t order by id limit 3

select json_array(t), json_object('r': t.* returning jsonb), json_serialize(json_array(1) format json), json_query(to_json(s), '$') from t where id = 1

create table d (a jsonb default json_object('a': 1), b text check (b is json)); insert into d (b) values ('1') returning *

select json_value('1', '$' returning int default 'x' on error)

select json_value('"a"', '$' returning int default 1 / 0 on empty)

select case when pg_input_is_valid(s, 'int') then s::int end from unnest('{1,x}'::text[]) s

select json_object('a': 1) ->> 'a', json_value('{"a": "x"}', '$.a') collate "C" = 'x', pg_typeof(json_arrayagg(1 returning varchar)), json_exists('{"a":1}', '$.a == 2')
