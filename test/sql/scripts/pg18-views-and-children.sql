create table item (id int primary key, n int default 7, hidden bool default false, twice int generated always as (n * 2)); insert into item values (1, 1), (2, 2), (3, 3); insert into item values (4, 4, true), (5, 5, true);

create table feed (id int, n int); insert into feed values (1, 10), (2, null), (6, 60);

create view shown as select n as amount, id, n + 1 as next, twice from item where not hidden and n < 100 with check option; alter view shown alter amount set default 8;

begin; merge into shown s using feed f on s.id = f.id when matched and f.n is null then delete when matched then update set amount = s.next + f.n when not matched then insert (id) values (f.id) when not matched by source then update set amount = 0 returning merge_action(), s.*, old.next, new.next; select * from item order by id; rollback;

merge into shown s using (values (4)) f (id) on s.id = f.id when matched then delete when not matched then insert (id) values (f.id);

merge into shown s using feed f on s.id = f.id when matched then update set amount = 100;

merge into shown s using feed f on s.id = f.id when not matched then insert values (100, f.id);

merge into shown s using feed f on s.id = f.id when matched then update set next = 1;

merge into shown s using feed f on s.id = f.id when not matched then insert (next) values (1);

merge into shown s using feed f on s.id = f.id and s.hidden when matched then delete;

merge into shown using feed f on true when matched then do nothing;

create view above as select id as k, amount from shown where id in (select id from feed); begin; merge into above using (select 2 j) f on k = j when not matched by source then delete returning k, amount; rollback;

create view total as select count(*) from item;

merge into total using feed on true when matched then delete;

create role merger; create role keeper; grant select on feed to merger; alter view shown owner to keeper; grant select (id), update (amount) on shown to merger; set role merger;

merge into shown s using feed f on s.id = f.id when matched then update set amount = 9;

reset role; grant select, update on item to keeper; alter table item enable row level security; create policy own on item to keeper using (id = 1); set role merger;

merge into shown s using feed f on s.id = f.id when matched then update set amount = 9 returning s.id;

merge into shown s using feed f on s.id = f.id when matched then update set amount = 9 returning old.amount;

merge into shown s using feed f on s.id = f.id when matched and next > 0 then update set amount = 9;

merge into shown s using feed f on s.id = f.id when matched then delete;

reset role; drop owned by merger, keeper cascade; drop role merger, keeper;

create table pv (a int, b int generated always as (a + 1), c int generated always as (a + 1) stored) partition by list (a); create table pv1 partition of pv (b generated always as (a + 2), c generated always as (a + 3) stored) for values in (1);

create table pv2 (c int generated always as (a * 10) stored, b int generated always as (a * 20), a int); alter table pv attach partition pv2 for values in (2); insert into pv values (1), (2) returning a, c;

select * from pv order by a;

select * from pv1 union all select a, b, c from pv2;

update pv set a = 3 - a returning a, c;

create table pv3 partition of pv (b generated always as (a) stored) for values in (3);

create table pv3 partition of pv (b generated always as (c)) for values in (3);

create table iv (a int, b int generated always as (a + 1), c int generated always as (a + 1) stored); create table iv1 (a int, b int generated always as (a + 5) check (b < 10), c int generated always as (a + 6) stored) inherits (iv); insert into iv1 values (1);

select * from iv union all select * from iv1;

update iv set a = 2 returning a, c;

update iv set a = 5;

alter table only iv alter b set expression as (a + 9); select * from iv union all select * from iv1;

alter table iv1 alter b set expression as (a);

alter table iv alter b set statistics 5;

alter table iv alter b set default 1;

alter table iv add w text generated always as (iv::text);

alter table iv add w xid generated always as (xmin);

create function note() returns trigger language plpgsql as $$ begin raise notice '%', tg_name; return new; end $$; create trigger of_b after update of b on iv1 for each row execute function note(); create trigger of_c after update of c on iv1 execute function note(); update iv1 set a = 1;

create table first (id int not null, n int not null); create table copied (like first); create table heir () inherits (first);

alter table copied drop constraint copied_n_not_null;

alter table copied drop constraint first_n_not_null; insert into copied values (1, null);

alter table heir drop constraint first_n_not_null;

alter table first rename to second; alter table second rename n to m; alter table second drop constraint first_n_not_null; insert into heir values (1, null);

alter table second add not null m;

delete from heir; alter table second add not null m; alter table second drop constraint second_m_not_null;

alter table second add not null ctid;

alter table second add not null m deferrable;

alter table second add unique (m) not enforced;

create table numbered (id serial not null no inherit);

select * from json_table('{}', '$' || '' columns (a int));

select -0x80000000, pg_typeof(-0x80000000), -0xffffffffff, pg_typeof(10_000_000_000), pg_typeof(-2_147_483_648), 0xffffffffffffffffff;

create type mood as enum ('ok'); create table people (id int, m mood); insert into people values (1, 'ok'); create view ids as select id from people; create view moods as select m from people;

create role user_of_types; grant usage on type mood to user_of_types with grant option; select has_type_privilege('user_of_types', 'mood', 'usage with grant option'), cardinality(typacl) from pg_type where typname = 'mood';

drop role user_of_types;

grant select on type mood to user_of_types;

grant usage on type _mood to user_of_types;

grant usage on domain mood to user_of_types;

grant usage on type nope to user_of_types;

alter default privileges grant usage on types to user_of_types; create type pair as (a int); create domain amount int; select typname, cardinality(typacl) from pg_type where typname in ('pair', 'amount') order by 1;

drop owned by user_of_types; drop role user_of_types;

drop type mood;

drop type mood cascade; select * from ids;

create extension citext; alter table people add c citext; create view again as select id from people; drop extension citext cascade; select * from again;

create table stock (id int primary key, n int); insert into stock values (1, 1), (9, 9); create view v as select * from stock;

merge into v using feed d on v.id = d.id when matched then delete; table stock;

create table gen (i int, j int generated always as (i * 2) stored); create table gen3 (j int generated always as (i * 3) stored) inherits (gen); insert into gen3 values (1); table gen;

create table g (a int, b int generated always as (a * 2) stored) partition by list (a);

create table g2 (b int generated always as (a * 3) stored, a int); insert into g2 values (default, 2); alter table g attach partition g2 for values in (2); select * from g;
