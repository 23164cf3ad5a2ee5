-- ONLY leaves the children alone.
create table base (id int constraint sane check (id > 0));
create table heir () inherits (base);
alter table only base add primary key (id), validate constraint sane;
insert into heir values (null)

-- A new key or index adopts those of the partitions.
create table whole (id int, n int) partition by list (id);
create table one partition of whole (primary key (id)) for values in (1);
create table two partition of whole (exclude (n with =)) for values in (2);
create index on one (n desc);
insert into whole values (1, 1), (2, 2);
alter table whole add constraint once unique (id);
create index on whole (n);
select inhrelid::regclass::text, inhparent::regclass from pg_inherits order by 1

-- DISABLE TRIGGER ALL covers the foreign keys that exist, in all partitions.
create table line (id int references whole (id), other int) partition by list (id);
create table lines partition of line default;
alter table line disable trigger all;
alter table line add foreign key (other) references base;
insert into line values (9, null)

insert into line values (1, 9)

alter table line enable trigger all

insert into line values (8, null)

create role partition_keeper;
alter table one owner to partition_keeper;
set role partition_keeper

do $$ begin alter table one disable trigger all; exception when insufficient_privilege then raise notice 'denied'; end $$

reset role;
alter table one owner to current_user;
drop role partition_keeper

-- A foreign key that is not valid does not excuse the rows of a new partition.
create table late (id int, other int);
insert into late values (2, 9);
alter table late add foreign key (other) references base not valid

do $$ begin alter table line attach partition late for values in (2); exception when foreign_key_violation then raise notice 'rejected'; end $$

-- Nor does such a check.
alter table lines add constraint small check (id < 5) not valid

do $$ begin
  set local client_min_messages = error;
  alter table line add constraint small check (id < 5);
exception when check_violation or invalid_object_definition then raise notice 'rejected'; end $$

alter table lines drop if exists absent;
alter table only line drop if exists absent

-- OR REPLACE replaces the triggers of the partitions.
create function raised() returns trigger language plpgsql as 'begin new.n := new.n + 1; return new; end';
create trigger once before update on one for each row execute function raised();
create or replace trigger once before update on whole for each row execute function raised();
alter table two disable trigger once;
create or replace trigger once before update on whole for each row execute function raised();
update whole set n = 10 returning n

create or replace trigger once before update on one for each row execute function raised()
