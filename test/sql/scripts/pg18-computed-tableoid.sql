create table u (a int primary key, v oid generated always as (tableoid) virtual not null check (v <> 0), w int8 generated always as (tableoid::int8 + a))

insert into u values (1), (2) returning v::regclass, old.v::regclass, new.v::regclass, w - v::int8

select a, v::regclass, (u).v::regclass, (to_jsonb(u) ->> 'v')::oid::regclass from u where v = 'u'::regclass order by 1

select k, v::regclass from (values (1), (5)) x (k) left join u on a = k order by 1

select v::regclass, count(*), (select max(u.v)::regclass) from u group by rollup (v) order by 1

begin; update u set a = a + 10 where v = tableoid returning v::regclass, old.v::regclass, new.v::regclass, old.w - v::int8, new.w - v::int8; rollback

begin; delete from u returning v::regclass, old.v::regclass, new.v::regclass; rollback

begin; insert into u values (1) on conflict (a) do update set a = 7 where u.v = 'u'::regclass returning v::regclass, old.v::regclass; rollback

begin; with m as (merge into u using (values (1), (5)) x (k) on a = k when matched and v = 'u'::regclass then update set a = 9 when not matched then insert values (k) when not matched by source then delete returning a, v::regclass, old.v::regclass as o, new.v::regclass as n) select * from m order by a; rollback

begin; create view uv as select * from u where v = 'u'::regclass with check option; insert into uv values (8); update uv set a = a + 20 returning v::regclass; select v::regclass from uv; rollback

begin; create table l (x oid); create rule r as on update to u do also insert into l values (old.v); update u set a = a + 5; select x::regclass from l; rollback

begin; create table l (x oid); create rule r as on update to u do also insert into l values (new.v); update u set a = a + 5; select x::regclass from l; rollback

begin; create table l (x oid); create rule r as on insert to u do also insert into l values (new.v); insert into u values (9); select x::regclass from l; rollback

begin; create table k (b int, a int not null, v oid generated always as (tableoid) not null constraint u_v_check check (v <> 0), w int8 generated always as (tableoid::int8 + a)); alter table k inherit u; insert into k (a) values (3); update u set a = a + 10 returning v::regclass, old.v::regclass; select a, v::regclass from u order by a; delete from u where v = 'k'::regclass returning a; rollback

begin; create table k (like u including all); insert into k values (3); select v::regclass from k; rollback

begin; alter table u add z oid generated always as (tableoid) not null check (z = 'u'::regclass); select z::regclass from u; rollback

alter table u add z oid generated always as (nullif(tableoid, 'u'::regclass)) not null

alter table u add z oid generated always as (tableoid) check (z <> 'u'::regclass)

begin; create table e (a int, v oid generated always as (1) not null); insert into e values (1); alter table e alter v set expression as (tableoid); select v::regclass from e; alter table e alter v type int8; select v::regclass from e; rollback

create index on u (v)

create publication filtered for table u where (v <> 0)

create table e (a int, v xid generated always as (xmin))

create table e (a int check (xmin::text <> ''))

create table e (a int check (ctid::text <> ''))

create function show() returns trigger language plpgsql as $$ begin raise notice '% % old % new %', tg_when, tg_op, old.v, new.v; return coalesce(new, old); end $$

begin; create trigger b before insert or update or delete on u for each row execute function show(); create trigger a after insert or update or delete on u for each row execute function show(); insert into u values (3); update u set a = 4 where a = 3; delete from u where a = 4; rollback

begin; create trigger a after insert or update on u for each row when (new.v = 'u'::regclass) execute function show(); insert into u values (3); rollback

begin; create trigger a before update on u for each row when (old.v = 'u'::regclass) execute function show(); update u set a = 3 where a = 1; rollback

create table p (a int, v oid generated always as (tableoid) not null) partition by list (a); create table p1 partition of p for values in (1); create table p2 partition of p default

insert into p values (1), (2) returning v::regclass, new.v::regclass

begin; update p set a = 3 - a returning a, v::regclass, old.v::regclass, new.v::regclass; select a, v::regclass from p order by a; select v::regclass from p1; rollback

begin; merge into p using (values (1), (5)) x (k) on a = k when matched then update set a = 9 when not matched then insert values (k) returning a, v::regclass, old.v::regclass; rollback

begin; create trigger a after insert on p for each row when (new.v = 'p2'::regclass and new.tableoid = new.v) execute function show(); insert into p values (1), (2); rollback

alter table p add check (v <> 'p2'::regclass)

alter table p add check (tableoid <> 'p2'::regclass)

alter table p add check (tableoid <> 'p'::regclass), add constraint small check (tableoid = 'p1'::regclass or a < 10), add constraint computed check (v = 'p1'::regclass or a <> 7)

insert into p values (10)

update p set a = 10 where a = 1

update p set a = 7 where a = 1

merge into p using (values (1)) x (k) on a = k when matched then update set a = 11

create role tableoid_reader; grant all on p, u to tableoid_reader; alter table p enable row level security; create policy first on p using (v = 'p1'::regclass); alter table u enable row level security; create policy own on u using (v = 'u'::regclass and tableoid = v)

set role tableoid_reader; select a, v::regclass from p

insert into p values (1); update p set a = 1

insert into p values (2)

update p set a = 2

merge into p using (values (5)) x (k) on a = k when not matched then insert values (k - 4)

merge into p using (values (5)) x (k) on a = k when not matched then insert values (k)

insert into u values (5); insert into u values (5) on conflict (a) do update set a = 6; merge into u using (values (6)) x (k) on a = k when matched then delete

reset role; drop owned by tableoid_reader; drop role tableoid_reader

create table c (a int, check (tableoid::regclass::text = 'c'), check (a > 0 or tableoid = 0)); create table d () inherits (c)

select conrelid::regclass, conname, conkey, pg_get_constraintdef(oid) from pg_constraint where contype = 'c' and conrelid in ('c'::regclass, 'd'::regclass) order by 1, 2

insert into c values (1); update c set a = 2

insert into d values (1)

insert into c values (0)

alter table c drop constraint c_tableoid_check; insert into d values (1)

alter table c add constraint own check (tableoid = 'c'::regclass)

alter table c add constraint own check (tableoid = 'c'::regclass) not valid

alter table c validate constraint own

update c set a = 3 where a = 2

update c set a = 3

alter table c drop constraint own, add check (tableoid = 'c'::regclass) no inherit; alter table c alter a type bigint; update c set a = 4

create table k (like c including constraints); insert into k values (1)

create table parent (id int primary key); create table child (id int references parent on update cascade, check (tableoid::regclass::text = 'child' and tableoid is not null)); insert into parent values (1); insert into child values (1); update parent set id = 2; table child

select distinct conname, refobjsubid, deptype from pg_depend join pg_constraint c on c.oid = objid where conrelid = 'c'::regclass and refobjid = conrelid and deptype = 'a' order by 1, 2

select adnum, refobjsubid from pg_depend join pg_attrdef a on a.oid = objid and classid = 'pg_attrdef'::regclass where adrelid = 'u'::regclass and deptype = 'n' order by 1, 2

select column_name, dependent_column from information_schema.column_column_usage where table_name = 'u' order by 1, 2

select constraint_name, column_name from information_schema.constraint_column_usage where table_name = 'c' order by 1, 2

create table draft (a int, is_own bool generated always as (tableoid = 'draft'::regclass), check (a > 0 and tableoid = 'public.draft'::regclass))

alter table draft alter a type bigint; alter table draft rename to final; insert into final values (1) returning is_own

select pg_get_constraintdef(oid) from pg_constraint where conrelid = 'final'::regclass
