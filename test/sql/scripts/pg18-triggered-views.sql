create table item (id int primary key, n int, hidden bool default false); insert into item values (1, 1, false), (2, 2, false), (3, 3, false), (4, 4, true);
create table feed (id int, n int); insert into feed values (1, 10), (2, null), (6, 60), (4, 40);
create view joined as select i.id, i.n, 'x' || i.id as tag from item i join (values (false)) v (h) on h = hidden; alter view joined alter n set default 8;
create function write() returns trigger language plpgsql as $$
begin
  if tg_level = 'STATEMENT' then raise notice '% %', tg_when, tg_op; return null; end if;
  if tg_op = 'DELETE' then delete from item where id = old.id; return old; end if;
  if new.n = 40 then return null; end if;
  new.tag := 'written';
  if tg_op = 'INSERT' then insert into item values (new.id, new.n); else update item set n = new.n where id = old.id; end if;
  return new;
end $$;

merge into joined j using feed f on j.id = f.id when matched then delete;

merge into joined j using feed f on j.id = f.id when matched then do nothing;

create trigger u instead of update on joined for each row execute function write();

merge into joined j using feed f on j.id = f.id when matched then update set n = 1 when not matched then insert values (f.id);

create trigger d instead of insert or delete on joined for each row execute function write();
create trigger b before insert or update or delete on joined execute function write();
create trigger a after insert or update or delete on joined execute function write();

begin; merge into joined j using feed f on j.id = f.id when matched and f.n is null then delete when matched then update set n = j.n + f.n when not matched then insert values (f.id, f.n) when not matched by source then update set n = 0; select * from item order by id; rollback;

begin; with m as (merge into joined j using feed f on j.id = f.id when matched and f.n is null then delete when matched then update set n = j.n + f.n when not matched and f.id = 6 then insert (id) values (f.id) when not matched by source then update set n = 0 returning merge_action(), j.*, f.n as given, j::text as whole, old.n as before, new.tag as after, old::text as was) select * from m order by id; rollback;

begin; merge into joined j using (values (1), (1)) f (id) on j.id = f.id when matched then update set n = j.n + 1 returning j.n; rollback;

begin; merge into joined j using (select id from feed where id > 5) f on j.id = f.id when not matched then insert (id) values (f.id) returning *; rollback;

begin; update joined j set n = 5 from feed f where f.id = j.id and f.id = 1 returning j.n, f.n; rollback;

begin; merge into joined j using (select 1 id) f on j.id = f.id when matched then update set n = 5 returning j::text, (select j.n), new::text; rollback;

begin; update joined j set n = 5 where id = 1 returning j::text, (select j.n), new::text; rollback;

begin; merge into joined j using (select 1 id) f on j.id = f.id when not matched by source and j.id = 2 then delete returning j::text, f::text, f.id; rollback;

create view above as select id as k, n from joined where id < 3;

begin; merge into above using (select 1 id) f on k = f.id when matched then update set n = 9 when not matched by source then delete; select * from item order by id; rollback;

create function refill() returns void begin atomic merge into joined j using feed f on j.id = f.id when not matched then insert values (f.id, f.n); end; select pg_get_functiondef('refill'::regproc);

create view plain as select id, n, ''::text as tag from item; create trigger u instead of update on plain for each row execute function write(); create view outer_plain as select * from plain;

merge into plain p using feed f on p.id = f.id when matched then update set n = 1 when not matched then insert (id) values (f.id);

merge into outer_plain p using feed f on p.id = f.id when matched then update set n = 1 when not matched then insert (id) values (f.id);

begin; merge into plain p using feed f on p.id = f.id when not matched then insert (id) values (f.id) returning p.id; rollback;

create role filler; create role viewer; grant select, insert on joined, feed to filler; grant insert on item to filler; alter view joined owner to viewer; set role filler;

merge into joined j using feed f on j.id = f.id when not matched then insert values (f.id, f.n);

reset role; grant select on item to viewer; set role filler;

merge into joined j using feed f on j.id = f.id when matched then delete;

begin; merge into joined j using feed f on j.id = f.id when not matched then insert values (f.id, f.n); rollback;

reset role; drop owned by filler; reassign owned by viewer to current_user; drop owned by viewer; drop role filler, viewer;

create function leak(int) returns bool language plpgsql cost 0.0001 as $$ begin if $1 = 4 then raise 'saw a hidden row'; end if; return true; end $$;
create view guarded with (security_barrier) as select id, n from item where id in (select generate_series(1, 9)) and not exists (select from item o where o.id = item.id and o.hidden) with check option; create view over_guarded as select * from guarded where leak(n);

begin; merge into guarded g using feed f on g.id = f.id and 1 / (g.n - 4) < 9 when matched then delete; rollback;

begin; with m as (merge into guarded g using feed f on leak(g.n) and g.id = f.id when matched then update set n = 0 returning g.id) select * from m order by 1; rollback;

begin; with m as (merge into guarded g using (select * from feed where id <> 4) f on leak(g.n) and g.id = f.id when matched then delete when not matched then insert values (f.id, 5) when not matched by source and leak(g.n) then update set n = -1 returning merge_action(), g.*) select * from m order by id; rollback;

begin; with m as (merge into over_guarded g using feed f on g.id = f.id when not matched by source then delete returning g.id) select * from m; rollback;

merge into guarded g using feed f on g.id = f.id when not matched and f.id = 4 then insert values (f.id);

merge into guarded g using feed f on g.id = f.id when not matched and f.id = 6 then insert values (60);

create view ruled as select id as k, n * 2 as twice, 'c'::text as c from item;
create rule i as on insert to ruled do instead insert into item values (new.k, new.twice / 2) returning id, n * 2, 'c'::text;
create rule u as on update to ruled do instead update item set n = new.twice / 2 where id = old.k returning id, n * 2, 'c'::text;
create rule d as on delete to ruled do instead delete from item where id = old.k returning id, n * 2, 'c'::text;

insert into ruled values (7, 14) returning old.*, new.*, *, old is null, new::text, old::text;

update ruled set twice = 20 where k = 7 returning old.twice, new.twice, twice, (select old.twice + new.k), old::text;

delete from ruled where k = 7 returning with (old as o, new as w) o.*, w.*, w::text, k;

create view twice_ruled as select k, twice from ruled; create rule u as on update to twice_ruled do instead update ruled set twice = new.twice where k = old.k returning k, twice;

update twice_ruled set twice = 30 where k = 1 returning old.twice, new.twice;

create table log (n int); create rule l as on update to item do also insert into log values (old.n);

update item set n = n + 1 where id = 1 returning old.n, new.n; table log;
