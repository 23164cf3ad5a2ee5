create table car (id int primary key, km int, note text); create index on car (km); create table kept (id int, version xid, place tid);
create view stale as select id from kept k where not exists (select from car c where c.id = k.id and c.xmin = k.version and c.ctid = k.place)

with w as (insert into car select g, g, case when g < 3 then repeat(md5(g::text), 9000) end from generate_series(1, 2000) g returning id, xmin, ctid) insert into kept table w

table stale; select count(distinct xmin::text), count(note) from car; select count(*) from car where km < 3 and length(note) > 0 and xmin = (select version from kept limit 1)

update car set km = km where id in (1, 7)

select * from stale order by 1

truncate kept; with w as (update car set id = -id where id < 5 returning id, xmin, ctid) insert into kept table w

table stale

begin; truncate kept; update car set km = 0 where id < 900; insert into kept select id, xmin, ctid from car; select count(*) from car where xmin = pg_current_xact_id()::xid; commit

table stale

begin; truncate kept; insert into car select g, g from generate_series(3001, 9000) g; insert into kept select id, xmin, ctid from car; delete from car where id = 3001; commit

table stale; select count(*) from car

begin; truncate kept; insert into kept values (0, pg_current_xact_id()::xid); update car set km = 1 where id in (-1, 10); commit

select id from car where xmin = (select version from kept) order by 1

begin; savepoint s; update car set km = 2 where id = 10 returning xmin is null; rollback to s; update car set km = 2 where id = 11; commit

insert into car values (10, 3), (11, 3) on conflict (id) do update set km = 3 where car.xmin = (select version from kept) returning id

insert into car values (10, 4), (9001, 4), (11, 4) on conflict (id) do update set km = 4 returning id, xmax = 0, xmax::text::int > 0

update car set km = 5 where id = 20 returning xmax; delete from car where id in (21, 22) returning xmax = 0

select g, c.xmin is null from generate_series(20, 23) g left join car c on c.id = g order by 1

create table plain (n int, s text); insert into plain values (1, 'a') returning xmax, xmin::text::bigint = txid_current() % 4294967296

alter table plain add column m int default 4; update plain set n = 2 returning *, xmin = pg_current_xact_id()::xid

create table part (id int primary key) partition by range (id); create table low partition of part for values from (0) to (9); create table high partition of part default

begin; truncate kept; insert into part values (1), (20); insert into kept select id, xmin from part; commit

select count(*) from part p join kept k on k.id = p.id and k.version = p.xmin

create table named (s text primary key); insert into named select md5(g::text) from generate_series(1, 500) g;
insert into plain (n) select generate_series(1, 66000);
create view pages as select format('(%s,0)', a)::tid as first, format('(%s,0)', b)::tid as last from (values (0, 1), (1, 2), (2, 4294967295)) v (a, b)

select (select count(*) from pages, car where car.ctid between first and last) = (select count(*) from car),
(select count(*) from pages, named where named.ctid >= first and named.ctid < last), (select count(*) from pages, plain where plain.ctid between first and last)

truncate kept; insert into kept select 0, xmin from pg_class where relname = 'named'

select xmin = (select version from kept) from pg_class where relname = 'named'; select count(distinct ctid) = count(*) from pg_namespace

alter table named rename to renamed; select xmin = (select version from kept) from pg_class where relname = 'renamed'

select xmin from stale

select g, pg_visible_in_snapshot(g::text::xid8, '10:13:10,12'), txid_visible_in_snapshot(g, '10:13:11') from generate_series(9, 13) g

select '10:9:'::pg_snapshot

select '10:20:12,12,14'::txid_snapshot, pg_snapshot_send('10:20:12')

create table event (tx xid8 default pg_current_xact_id()); create index on event (tx); insert into event default values

select count(*) from event where tx < pg_snapshot_xmin(pg_current_snapshot()); select txid_current_if_assigned(), count(*) from pg_snapshot_xip(pg_current_snapshot())

begin; insert into event default values; select count(*) from event where tx < pg_snapshot_xmin(pg_current_snapshot()); rollback

do $$ declare a bigint := txid_current(); begin assert a = txid_current(); commit; assert a < txid_current(); end $$

alter table car add column tx bigint default txid_current(); select count(*) from car where tx <> txid_current()

select count(*) from generate_series(txid_current(), txid_current()) limit txid_current()
