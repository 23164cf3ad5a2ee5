create table event (k int, x int, v int) partition by range (k); create table low partition of event for values from (0) to (10) partition by list (k);
create table one partition of low for values in (1); create table two partition of low for values in (2); create table high partition of event default;
create function mark() returns trigger language plpgsql as $$ begin new.v = 1; return new; end $$; create trigger mark before insert on event for each row execute function mark();
create function fired() returns text language sql as $$ with r as (insert into event values (1), (2), (11) returning *) select string_agg(k::text, ',' order by k) from r where v = 1 $$; select fired()

alter table one disable trigger mark; select fired(); insert into one values (1) returning v

alter table high disable trigger user; select fired()

alter table low disable trigger all; alter table two enable always trigger mark; select fired()

select t.tgrelid::regclass::text, t.tgenabled, u.tgrelid::regclass, pg_get_triggerdef(t.oid, true), relhastriggers
from pg_trigger t join pg_trigger u on u.oid = t.tgparentid join pg_class c on c.oid = t.tgrelid where t.tgenabled <> u.tgenabled order by 1

select tgenabled from pg_trigger where oid = (select tgparentid from pg_trigger where tgrelid = 'two'::regclass); select tgrelid::regclass from pg_trigger where tgname = 'mark' and tgenabled = 'A'

alter table event detach partition high; alter table event attach partition high default; select fired()

alter table event enable trigger mark; select fired()

alter table only event disable trigger mark; select fired(); create table late partition of event for values from (20) to (30); insert into event values (20) returning v

alter table event disable trigger mark; select fired()

alter table one enable trigger mark; drop trigger mark on event; select fired(), count(*) from pg_trigger where tgname = 'mark'

alter table one enable trigger mark

create table pending (x int, v int); create constraint trigger late after insert on pending initially deferred for each row execute function mark()

insert into pending values (1, 2); alter table pending drop x

insert into pending values (1, 2); alter table pending alter v type text

insert into pending values (1, 2); set constraints all immediate; alter table pending drop x; table pending
