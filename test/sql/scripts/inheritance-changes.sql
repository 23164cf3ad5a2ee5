create table a (id int, v text);
create table b (w int) inherits (a);
create table c (x int) inherits (b);
create table other (y int, v text);
create table d () inherits (a, other);
insert into a values (1, 'a'); insert into b values (2, 'b', 20); insert into c values (3, 'c', 30, 300); insert into d values (4, 'd', 40);

alter table a add column n int default 7 check (n < 100);

select tableoid::regclass, * from a order by id;
select * from b;
select * from c;
select * from d;
select tableoid::regclass, * from other;

alter table only a add column m int;

alter table b add column q text;
alter table a add column q text default 'q';

alter table b add column r text;

alter table a add column r int;

insert into c (id, v, w, x, n, q, r) values (5, 'e', 50, 500, 8, 'x', 'y');
update a set n = n + 1, q = 'changed' where id in (2, 5) returning tableoid::regclass, *;
select * from c order by id;
delete from a where n = 9 returning *;
select * from a where n = 8;

alter table b drop column n;

alter table b drop column q;

alter table b alter column v type varchar(10);

alter table a drop column q;
select attrelid::regclass, attname, attislocal, attinhcount from pg_attribute where attrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) and attnum > 0 and not attisdropped order by 1, attnum;

alter table a drop column v;
select attrelid::regclass, attname, attislocal, attinhcount from pg_attribute where attrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) and attnum > 0 and not attisdropped order by 1, attnum;

alter table only a drop column n;
select attrelid::regclass, attname, attislocal, attinhcount from pg_attribute where attrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) and attnum > 0 and not attisdropped order by 1, attnum;

alter table a rename column id to key;
select key, tableoid::regclass from a order by 1;
select * from c;

alter table b rename column key to id;

alter table only a rename column key to id;

alter table other rename column y to z;
select * from d;

alter table a alter column key type bigint using key * 10;
select * from c;
select * from d;

alter table only a alter column key type int;

alter table a add constraint positive check (key > 0);

insert into c (key) values (-1);

alter table a add constraint small check (key < 25);

alter table only a add constraint large check (key > 1);

alter table only a add constraint large check (key > 1) no inherit;

alter table b add constraint even check (key % 2 = 0);

alter table a add constraint even check (key % 2 = 0);
select conrelid::regclass, conname, conislocal, coninhcount, connoinherit, pg_get_constraintdef(oid) from pg_constraint where contype = 'c' and conname <> 'a_n_check' and conrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) order by 1, 2;

alter table b add constraint large check (key > 1);

alter table b drop constraint positive;

alter table a drop constraint even;
alter table only a drop constraint positive;
alter table a drop constraint large;
select conrelid::regclass, conname, conislocal, coninhcount from pg_constraint where contype = 'c' and conname <> 'a_n_check' and conrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) order by 1, 2;

alter table a add constraint later check (key < 1000) not valid;
alter table a validate constraint later;
alter table a rename constraint later to latest;
select conrelid::regclass, conname, convalidated from pg_constraint where conname like 'late%' order by 1;

alter table b rename constraint latest to later;

alter table only a rename constraint latest to later;

alter table a alter column key set not null;
alter table a alter column key set default 12;
insert into c default values;
select * from c;
alter table only a alter column key drop default;
alter table a alter column key drop not null;
select attrelid::regclass, attnotnull, pg_get_expr(adbin, adrelid) from pg_attribute left join pg_attrdef on adrelid = attrelid and adnum = attnum where attname = 'key' and attrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass) order by 1;

alter table a add primary key (key);

select attrelid::regclass, attnotnull from pg_attribute where attname = 'key' and attrelid in ('a'::regclass, 'b'::regclass, 'c'::regclass, 'd'::regclass, 'a_pkey'::regclass) order by 1;
insert into b (key) select key from a;
select count(*), count(distinct key) from a;

create table ref (key bigint references a);
insert into ref select key from only a;

insert into ref values (20);

delete from a where key = 20;
delete from a;

create table late (x int, key bigint);

alter table late inherit a;

alter table late alter column key set not null;

alter table late inherit a;

alter table late add constraint latest check (key < 1001);

alter table late inherit a;

alter table late drop constraint latest, add constraint latest check (key < 1000);
alter table late inherit a;
insert into late values (9, 99);
select tableoid::regclass, * from a where key = 99;
update a set key = 98 where key = 99;
select * from late;
select attname, attislocal, attinhcount from pg_attribute where attrelid = 'late'::regclass and attnum > 0 order by attnum;

alter table late inherit a;

alter table a inherit late;

alter table a inherit a;

alter table late no inherit b;

alter table late no inherit a;
select tableoid::regclass, * from a where key = 98;
alter table late drop constraint latest;
alter table c no inherit b;
alter table c drop column w;
select attname, attislocal, attinhcount from pg_attribute where attrelid = 'c'::regclass and attnum > 0 and not attisdropped order by attnum;

create table parted (i int) partition by list (i);
create table part partition of parted for values in (1);

create table no () inherits (parted);

create table no () inherits (part);

create table no (i int);

alter table no inherit parted;

alter table part no inherit parted;

alter table parted inherit no;

create table no2 () inherits (no) partition by list (i);

create temp table t (i int);
create table perm () inherits (t);

create temp table t2 () inherits (no);
insert into t2 values (5);
select * from no;

create table gen (i int, j int generated always as (i * 2) stored);
create table gen2 (k int) inherits (gen);
insert into gen2 (i, k) values (1, 1);
update gen set i = 4;
select * from gen2;

create table gen3 (j int default 4) inherits (gen);

alter table gen2 alter column j drop expression;

alter table only gen alter column j drop expression;

alter table gen alter column j drop expression;
insert into gen2 values (1, 1, 1);
select * from gen2 order by i;

create table ident (i int generated always as identity, j serial, k text check (k <> ''));
create table ident2 (l int, check (k <> 'x'), constraint ident_k_check check (k <> '')) inherits (ident);
insert into ident (k) values ('a');
insert into ident2 (k, i) values ('b', 1);
select * from ident;
select conname, conislocal, coninhcount from pg_constraint where conrelid = 'ident2'::regclass order by 1;

alter table ident add column m int generated always as identity;

create table ident3 (constraint ident_k_check check (k <> 'y')) inherits (ident);

drop table ident;
