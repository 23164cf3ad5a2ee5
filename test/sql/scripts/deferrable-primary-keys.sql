create table seat (id int primary key deferrable, guest text); insert into seat values (1, 'a'), (2, 'b'), (3, 'c')

update seat set id = id + 1; update seat set id = 5 - id where id < 4; select * from seat order by id

insert into seat values (2, 'd')

insert into seat values (null, 'd')

begin; set constraints seat_pkey deferred; insert into seat values (2, 'd'); select * from seat where id = 2 order by guest;
delete from seat where guest = 'b'; commit

begin; set constraints all deferred; update seat set id = 2

commit

select pg_get_constraintdef(c.oid), indisprimary, indisunique, indimmediate from pg_constraint c join pg_index on indexrelid = conindid where conname = 'seat_pkey'

alter table seat drop constraint seat_pkey, add primary key (id) initially deferred

alter table seat alter id type bigint

begin; update seat set id = 3 where guest = 'd'; update seat set id = 2 where guest = 'a'; commit; select * from seat order by id

alter table seat drop constraint seat_pkey; create unique index by_id on seat (id); alter table seat add primary key using index by_id deferrable

update seat set id = id + 1; select * from seat where id = 3

update seat set id = 3 where id = 4

create table slot (id int primary key deferrable) partition by range (id);
create table low partition of slot for values from (0) to (3); create table high partition of slot default;
insert into slot values (1), (2), (3); update slot set id = id + 1; select tableoid::regclass, id from slot order by id

insert into slot values (4)
