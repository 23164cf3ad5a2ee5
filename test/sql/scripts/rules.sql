create table t (id serial primary key, a int, b text default 'none');
create table log (at serial, what text, id int, a int, b text);
create rule added as on insert to t do also insert into log (what, id, a, b) values ('insert', new.id, new.a, new.b);
create rule changed as on update to t where old.a is distinct from new.a do insert into log (what, id, a, b) values ('update', old.id, new.a, old.b);
create rule gone as on delete to t do also insert into log (what, id, a) select 'delete'::text, old.id, old.a;

insert into t (a) values (10);
insert into t (a, b) values (20, 'x'), (30, 'y');
insert into t (a) select a + 100 from t where a > 10;
select * from t order by id;
select * from log order by at;

truncate log;
update t set a = a + 1 where id > 2;
update t set b = 'z';
delete from t where a > 25;
select * from t order by id;
select * from log order by at;

select rulename, ev_type, ev_enabled, is_instead from pg_rewrite where ev_class = 't'::regclass order by 1;
select schemaname, tablename, rulename, definition from pg_rules where tablename = 't' order by 3;
select pg_get_ruledef(oid, true) from pg_rewrite where ev_class = 't'::regclass order by rulename;

alter table t disable rule added;
insert into t (a) values (1);
alter table t enable rule added;
alter rule added on t rename to was_added;
drop rule gone on t;

drop rule gone on t;

drop rule if exists gone on t;

drop table log;

alter table log drop column b;

alter table log alter column b type varchar;

drop table log cascade;
select count(*) from pg_rules where tablename = 't';

create table part (i int, v text);
create table low (check (i < 10)) inherits (part);
create table high (check (i >= 10)) inherits (part);
create rule to_low as on insert to part where new.i < 10 do instead insert into low values (new.*);
create rule to_high as on insert to part where new.i >= 10 do instead insert into high (i, v) values (new.i, new.v);

insert into part values (1, 'one');
insert into part values (5, 'five'), (15, 'fifteen'), (null, 'none');
insert into part select i, 'n' || i from generate_series(8, 11) i;
select tableoid::regclass, * from part order by i;

insert into part values (2, 'two') returning *;

create unique index on part (i);
insert into part values (2, 'two') on conflict do nothing;

with x as (select 3 as i) insert into part select i, 'three' from x;

with x as (insert into part values (4, 'four')) select 1;

merge into part using (values (1)) x (i) on part.i = x.i when matched then delete;

create table shoe (name text primary key, units int);
create table maker (name text primary key, shoe text references shoe);
create view shoes as select s.name, s.units, m.name as maker from shoe s left join maker m on m.shoe = s.name;

insert into shoes values ('sh1', 1, 'x');

create rule ins as on insert to shoes do instead (insert into shoe values (new.name, new.units); insert into maker select new.maker, new.name where new.maker is not null);
create rule upd as on update to shoes do instead update shoe set name = new.name, units = new.units where name = old.name returning name, units, 'changed'::text;
create rule del as on delete to shoes do instead (delete from maker where shoe = old.name; delete from shoe where name = old.name);

insert into shoes values ('sh1', 1, 'x'), ('sh2', 2, null);
insert into shoes (name, units) values ('sh3', 3);
select * from shoes order by name;
update shoes set units = units * 10 where name = 'sh2' returning *;
update shoes set units = units + 1 where name = 'sh3' returning maker, units * 2 as double;
delete from shoes where name in ('sh1', 'sh3');
select * from shoes order by name;
select * from maker;

insert into shoes values ('sh4', 4, null) returning name;

select definition from pg_rules where tablename = 'shoes' order by rulename;

create rule never as on delete to shoe do instead nothing;
delete from shoe;
select count(*) from shoe;
drop rule never on shoe;
create rule few as on delete to shoe where old.units > 5 do instead nothing;
insert into shoe values ('sh5', 5);
delete from shoe;
select * from shoe;
select definition from pg_rules where tablename = 'shoe';

create table ping (i int);
create table pong (i int);
create rule r as on insert to ping do also insert into pong values (new.i + 1);
create rule r as on insert to pong do also insert into ping values (new.i + 1);

insert into ping values (1);

create rule r as on insert to ping do also insert into pong values (new.i);

create or replace rule r as on insert to ping do also update pong set i = i + new.i where i > new.i;
insert into pong values (3);

drop rule r on pong;
insert into pong values (3), (1);
insert into ping values (2);
select * from pong order by i;

create rule bad as on insert to ping do also insert into pong values (old.i);

create rule bad as on delete to ping do also insert into pong values (new.i);

create rule bad as on insert to ping where old.i = 1 do instead nothing;

create rule "_RETURN" as on insert to ping do instead nothing;

create rule bad as on update to ping do also delete from pong returning i;

create rule bad as on update to ping where true do instead delete from pong returning i;

create rule bad as on update to ping do instead delete from pong returning i, i;

create rule bad as on update to ping do instead delete from pong returning 'x'::text;

create rule bad as on update to nowhere do instead nothing;

create rule bad as on update to ping_index do instead nothing;

alter table ping enable rule bad;

alter rule bad on ping rename to good;

prepare add as insert into ping values ($1);
execute add (0);
create function addition(n int) returns void language sql as $$ insert into ping values (n) $$;
select addition(1);
do $$ begin insert into ping values (1); raise notice 'found %', found; update ping set i = i; end $$;
select * from pong order by i;
select count(*) from ping;

create role clerk;
grant insert on ping to clerk;
set role clerk;
insert into ping values (1);

select * from pong;

reset role;
select * from pong order by i;
comment on rule r on ping is 'adds';
select obj_description(oid, 'pg_rewrite') from pg_rewrite where ev_class = 'ping'::regclass;
drop owned by clerk;
drop role clerk;

create table many (i int, j int);
create table sums (n bigint, total bigint);
create rule s as on insert to many do also insert into sums select count(*), sum(new.i + m.j) from many m;
insert into many values (1, 1);
insert into many select i, i from generate_series(2, 3) i;
select * from sums;
create rule u as on update to many do also (update sums set n = old.i from many m where m.i = old.i and sums.n = new.i; delete from sums using many m where m.i = old.i and sums.n = 100 + old.i);
update many set i = i + 1, j = default where j < 10;
select * from sums order by 1, 2;
select definition from pg_rules where tablename = 'many' order by rulename;

create table far (i int, w text);
create table copied (i int, w text, total bigint);
create rule c as on insert to far where new.i % 2 = 0 do also insert into copied values (new.i, new.w, case when new.i % 100 = 0 then (select count(*) from far f where f.i < new.i) end);
insert into far select i, 'w' || i from generate_series(1, 5000) i;
select count(*), sum(i), sum(total) from copied;
create rule d as on delete to far do also delete from copied where copied.i = old.i;
create rule e as on update to far do also update copied set w = new.w, i = new.i where copied.i = old.i;
update far set w = 'even' from generate_series(2, 100, 2) n where far.i = n;
delete from far using copied where copied.i = far.i and copied.i > 50;
select count(*), count(*) filter (where w = 'even'), sum(i) from copied;
select count(*) from far;

create view fars as select i as id, upper(w) as name from far;
create rule v as on update to fars do instead update far set w = lower(new.name) where far.i = old.id returning i, w;
update fars set name = 'New ' || id where id < 3 returning id, name;
select * from fars where id < 4 order by id;
create function stamp() returns trigger language plpgsql as $$ begin raise notice '% % %', tg_op, tg_table_name, new; return new; end $$;
create trigger s before insert on copied for each row execute function stamp();
create trigger s2 after insert on copied for each statement execute function stamp();
insert into far values (2, 'again'), (4, 'again');

select table_name, is_updatable, is_insertable_into from information_schema.views where table_name in ('fars', 'shoes') order by 1;
select pg_relation_is_updatable('shoes'::regclass, false), pg_relation_is_updatable('fars'::regclass, false);
create rule z as on insert to fars do also insert into copied values (1);

create table gone (id int);
create rule q as on insert to far do also insert into gone values (new.i);
alter table gone rename to lost;
alter table lost rename column id to number;
alter table far rename column i to key;
select definition from pg_rules where rulename = 'q';

drop table lost;

alter table far drop column w cascade;

select rulename from pg_rules where tablename = 'far' order by 1;
drop table far cascade;
