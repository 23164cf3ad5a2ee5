create table t (id int primary key, v text); create table s (id int, v text); insert into s values (1, 'x'), (4, 'y'), (null, null)

insert into t values (1, 'a'), (2, 'b'), (3, 'c') returning old.*, new.*, old, new, old is null, old.tableoid, new.tableoid::regclass

update t set v = v || '!' where id = 1 returning old.v, new.v, v, (select old.v || s.v from s where s.id = new.id), to_jsonb(old), old.tableoid::regclass

insert into t values (1, 'n'), (9, 'm') on conflict (id) do update set v = excluded.v returning with (old as o, new as n) o.*, n.*

delete from t where id = 9 returning old.*, new.*, new, *

update t old set v = 'k' where id = 1 returning old.v, new.v

update t set v = v returning with (old as t) *

update t set v = v returning with (old as a, old as b) *

update t set v = v returning with (old as a) old.v

update t set v = old.v

with c as (update t set id = id + 10 returning old.id a, new.id b) table c order by a; update t set id = id - 10

create view w as select id, v, coalesce(v, '') || '?' as q from t; insert into w values (7, 'w') returning old.*, new.*, old; update w set v = 'z' where id = 7 returning old.q, new.q; delete from w where id = 7 returning old, new

create function same() returns trigger language plpgsql as $$ begin return coalesce(new, old); end $$;
  create trigger same instead of insert or update or delete on w for each row execute function same();
  insert into w values (7) returning old, new; update w set v = 'z' where id = 1 returning old.v, new.v; delete from w where id = 1 returning old, new

create table p (k int, v int) partition by list (k); create table p1 partition of p for values in (1); create table p2 partition of p default;
  insert into p values (1, 1) returning old, new; update p set k = 2 returning old.*, new.*, old.tableoid::regclass, new.tableoid::regclass

with m as (merge into p using (values (1)) s (k) on p.k = s.k when not matched then insert values (k, 0) when not matched by source then update set k = 1
  returning merge_action(), old, new, p.tableoid::regclass) table m order by 1

create table base (a int); create table heir (z int, a int); alter table heir inherit base; insert into heir values (5, 1); update base set a = 2 returning old.*, new.*

begin; with m as (merge into t using s on t.id = s.id when matched then update set v = s.v when not matched by target and s.id > 0 then insert values (s.id, s.v)
  when not matched by source and t.id = 2 then delete when not matched by source then update set v = 'stale'
  returning merge_action(), t, s, old, new, (select lower(merge_action()))) table m order by 1, 2; table t order by id; rollback

merge into t using s on t.id = s.id when matched then update set v = 'm' returning *

begin; merge into t using (select null::int k) s on t.id = 1 when not matched by source then delete; table t; rollback

begin; merge into t using (select) s on false when not matched by source then delete; table t; rollback

begin; merge into t using s a join s b using (id) on t.id = a.id when matched then update set v = 'j' when not matched by source then delete; table t; rollback

begin; with c as materialized (select 2 n union all select 8) merge into t using c on id = n when not matched by source then delete when not matched then insert values (n); table t order by 1; rollback

begin; merge into t using generate_series(2, 4) n on id = n when not matched by source then delete when matched then do nothing returning n, id; rollback

merge into t using s on true when not matched by source then delete when not matched by source then do nothing

select merge_action()

update t set v = v returning merge_action()

create function put(k int, x text) returns text begin atomic
  merge into t using (select k as n) s on id = n when matched then update set v = x when not matched then insert values (n, x)
  when not matched by source then do nothing returning with (old as o) merge_action() || coalesce(o.v, '-') || new.v; end;
  select put(5, 'a'); select put(5, 'b'); alter table t rename v to value; select pg_get_functiondef('put'::regproc)

do $$ declare a text; r record; begin
  merge into t using (select 5 n) s on id = n when matched then update set value = 'c' returning old.value into strict a;
  for r in merge into t using (select 5 n) s on id = n when matched then delete returning merge_action(), t.* loop raise notice '% %', a, r; end loop; end $$

create role editor; grant update, select (id) on t to editor

set role editor; update t set value = '' returning old.value

set role editor; merge into t using (select 1 n) s on id = n when matched then update set value = '' returning t.value

alter table t enable row level security; create policy see on t for select using (id < 3); create policy change on t for update using (true);
  set role editor; with u as (update t set value = 'p' returning old.id) table u order by 1;
  merge into t using (select 1 n) s on id = n when not matched by source then update set value = 'q' returning id; reset role; table t order by 1

drop owned by editor; drop role editor
