create table log (words text); create function note() returns trigger language plpgsql as $$ begin insert into log values (tg_name || ' ' || tg_table_name || ' ' || tg_op || ' ' || new.id || ' ' || new.net); return new; end $$;

create table sale (id int not null, gone int, region text, net numeric, gross numeric generated always as (net * 1.2) stored) partition by list (region);

alter table sale drop column gone;

create table person (id int primary key, name text); insert into person values (1, 'Ann');

create table sale_eu (gross numeric generated always as (net * 1.2) stored, net numeric default 5, region text, person int references person on delete set null, id serial);

alter table sale attach partition sale_eu for values in ('eu');

alter table sale_eu drop column person; alter table sale attach partition sale_eu for values in ('eu'); alter table sale detach partition sale_eu; drop table sale_eu;

alter table sale add column person int references person on delete set null;

create table sale_eu (gross numeric generated always as (net * 1.2) stored, net numeric default 5, region text check (region <> 'x'), person int references person on delete set null, id serial);

comment on column sale_eu.net is 'before taxes'; comment on column sale_eu.id is 'which one';

create trigger a_note before insert or update of net, region on sale_eu for each row when (new.net > 1) execute function note();

create trigger b_note after update on sale_eu for each row when (old.net is distinct from new.net) execute function note();

create index on sale_eu (net) where gross is not null; create unique index on sale_eu (lower(region), id);

create view dear as select id as n, s.region || 'x' as place, gross, net from sale_eu s where net > 2; create view narrow as select x, y, region, id from sale_eu as t(x, y); create view paired as select a.id, p.name, a.region, b.gross from sale_eu a join sale_eu b using (id) left join person p on p.id = a.person;

create rule say as on insert to sale_eu where new.net > 100 do also insert into log values ('much ' || new.net || new.region);

create function total() returns numeric begin atomic select sum(gross) from sale_eu where id > 0; end;

create policy p on sale_eu using (net < 1000 and exists (select from person where person.id = sale_eu.person));

insert into sale_eu (net, region, person) values (10, 'eu', 1), (0.5, 'eu', null); analyze sale_eu;

alter table sale attach partition sale_eu for values in ('eu');

select attnum, attname, attgenerated from pg_attribute where attrelid = 'sale_eu'::regclass and attnum > 0 and attname = 'zz';

select * from sale order by id;

select id, region, net, gross, person from sale_eu order by id;

insert into sale (id, region, net, person) values (7, 'eu', 20, 1) returning *;

insert into sale_eu (region, net, person) values ('eu', 101, 1) returning id, gross;

update sale set net = net + 1 where id = 1; update sale set id = id where id = 1;

select * from log; truncate log;

select * from dear order by n; select * from narrow order by x; select * from paired order by id; select total();

select pg_get_triggerdef(oid) from pg_trigger where not tgisinternal order by tgname;

select pg_get_viewdef('dear'); select pg_get_viewdef('paired');

update dear set net = net + 1 where n = 1 returning *;

select a.attname, col_description(a.attrelid, a.attnum) from pg_attribute a where attrelid = 'sale_eu'::regclass and attnum > 0 and not attisdropped order by 1;

select pg_get_indexdef(indexrelid) from pg_index where indrelid = 'sale_eu'::regclass order by 1;

select pg_get_serial_sequence('sale_eu', 'id');

select polname, pg_get_expr(polqual, polrelid) from pg_policy;

select pg_get_ruledef(oid) from pg_rewrite where rulename = 'say';

select attname, n_distinct from pg_stats where tablename = 'sale_eu' order by 1;

delete from person; select id, person from sale order by id;

update sale_eu set net = 3 where id = 2 returning gross; select * from log;

alter table sale_eu drop column net cascade;

drop view dear; drop function total; drop policy p on sale_eu; drop rule say on sale_eu;

create table g (a int, b int generated always as (a * 2) stored) partition by list (a); create table g1 (b int, a int);

alter table g attach partition g1 for values in (1);

create table h (a int, b int) partition by list (a); create table h1 (b int generated always as (a * 2) stored, a int); alter table h attach partition h1 for values in (1);

insert into h values (1, 5);

insert into h (a) values (1) returning *;

create table n (a int, b text, c int) partition by list (b); create table n1 (c int, b text, a int) partition by range ((a + 1), c); create table n1_1 partition of n1 for values from (1, 1) to (5, 5); insert into n1 values (7, 'x', 2); alter table n attach partition n1 for values in ('x'); select * from n; insert into n values (3, 'x', 8) returning tableoid::regclass, *; select pg_get_partkeydef('n1'::regclass);

create table m (a int primary key, b int); create table m1 (b int, a int primary key); create table ref (x int references m1); insert into m1 values (5, 1); insert into ref values (1); create table mm (a int primary key, b int) partition by list (a); alter table mm attach partition m1 for values in (1);

insert into ref values (2);

delete from mm;

delete from m1;

create table bb (a int, b text) partition by range (a); create table bb1 (b text, a int); create function add_b(x int) returns int language sql begin atomic insert into bb1 (b, a) values ('f', x) returning a; end; insert into bb1 values ('z', 3); alter table bb attach partition bb1 for values from (1) to (10); select add_b(4); select * from bb order by a;

create table w (a int, b text); create policy p on w using (exists (select from bb where bb.b = w.b and a > w.a)); select pg_get_expr(polqual, polrelid) from pg_policy;
