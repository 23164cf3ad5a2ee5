create table parent (id int primary key);
create table child (id int primary key, parent int constraint up references parent initially deferred, note text);
create table other (parent int constraint side references parent initially deferred);
insert into parent values (1), (2)

-- A row that is gone or mended by the commit violates nothing.
insert into child values (1, 9), (2, 9), (3, 9);
delete from child where id = 1;
update child set parent = 1 where id = 2;
update child set parent = null where id = 3

insert into other values (9); delete from other

-- One that has only changed otherwise does.
insert into child values (4, 9); update child set note = 'x', id = 5 where id = 4

-- Checks that were made below a savepoint are due again.
begin; insert into child values (6, 6); savepoint s; insert into parent values (6); set constraints all immediate;
rollback to s

commit

begin; insert into child values (7, 7); savepoint s

set constraints all immediate

rollback to s

insert into child values (8, 8); insert into parent values (8)

commit

-- Only the constraint that is named is checked.
begin; insert into child values (10, 10); set constraints side immediate; insert into parent values (10); commit

rollback

begin; insert into child values (11, 11); set constraints up immediate

rollback

create schema apart; create table apart.child (n int constraint up check (n > 0))

begin; set constraints up deferred; set constraints public.up immediate; commit

rollback

begin; set constraints apart.up deferred

rollback

select * from child order by id

-- What a cascade leaves behind is checked as late as its constraint says.
create table a (id int primary key);
create table b (id int primary key, a int references a on delete cascade);
create table c (b int references b initially deferred);
insert into a values (1); insert into b values (1, 1); insert into c values (1)

delete from a; delete from c

-- Keys of another type are compared by their value.
create table wide (parent bigint references parent on delete cascade)

insert into wide values (4294967297)

insert into wide values (9223372036854775807)

create table big (id bigint primary key);
create table narrow (id smallint references big on delete cascade on update cascade);
create index on narrow (id);
insert into big values (1), (65537), (9223372036854775807); insert into narrow values (1)

delete from big where id > 1; table narrow

do $$ begin update big set id = 70000; exception when others then raise notice '%', sqlerrm; end $$

create table exact (id numeric primary key);
create table whole (id int references exact on delete cascade on update cascade);
insert into exact values (1.0), (1.4), (2)

insert into whole values (1), (2)

delete from exact where id > 1; table whole

update exact set id = 3.00; table whole

update exact set id = 3.3; table whole

create table moment (at timestamp primary key);
create table day (at date references moment);
insert into moment values ('2020-01-01'), ('2020-01-01 12:00')

insert into day values ('2020-01-01')

delete from moment where at > '2020-01-01'

delete from moment

create table padded (code char(4) primary key);
create table short (code varchar(2) references padded on update cascade);
insert into padded values ('ab'); insert into short values ('ab')

delete from padded

update padded set code = 'c'; select code || '|' from short

do $$ begin update padded set code = 'abcd'; exception when others then raise notice '%', sqlerrm; end $$

-- A trigger that changes another key of the child.
create table cascaded (a int references a on delete set null, parent int references parent);
create function astray() returns trigger language plpgsql as 'begin new.parent = 99; return new; end';
create trigger astray before update on cascaded for each row execute function astray();
insert into a values (2); insert into cascaded values (2, 1)

delete from a where id = 2
