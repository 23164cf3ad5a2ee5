create extension btree_gist;
create table stay (room int, during int4range, unique nulls not distinct (room, during without overlaps));
insert into stay values (1, '[1,5)'), (null, '[1,5)'), (null, '[5,9)'), (1, null), (null, null), (2, null);

insert into stay values (null, '[4,5)');

insert into stay values (1, null);

insert into stay values (null, null);

insert into stay values (1, '[4,6)');

insert into stay values (null, '[0,2)') on conflict do nothing;

update stay set room = null where room = 1 and during is not null;

update stay set during = '[20,30)' where room is null and during is null; insert into stay values (null, null); delete from stay where room = 2; insert into stay values (2, null);

set enable_seqscan = off; select * from stay where room = 1 and during && '[0,99)'; select * from stay where room = 1 order by 2; select * from stay order by 1, 2; reset enable_seqscan;

select pg_get_constraintdef(oid), pg_get_indexdef(conindid), (select indnullsnotdistinct from pg_index where indexrelid = conindid) from pg_constraint where conrelid = 'stay'::regclass;

create table visit (room int, during int4range, foreign key (room, period during) references stay (room, period during)); insert into visit values (1, '[2,3)'), (null, '[70,80)');

insert into visit values (2, '[2,3)');

insert into visit values (1, '[2,7)');

delete from stay where room = 1 and during is null; delete from stay where room is null;

delete from stay where room = 1;

create table late (room int, during int4range); insert into late values (null, '[1,5)'), (null, '[2,3)');

alter table late add unique nulls not distinct (room, during without overlaps);

create table put_off (room int, during int4range, unique nulls not distinct (room, during without overlaps) deferrable); insert into put_off values (null, '[1,2)'), (null, '[2,3)'); update put_off set during = int4range(lower(during) + 1, upper(during) + 1);

insert into put_off values (null, '[2,3)');

create table copied (like stay including all); insert into copied values (null, null), (null, null);

create table rate (id int, during int4range, n int, primary key (id, during without overlaps)); insert into rate values (1, '[1,5)', 0);
create table fee (id int not null, during int4range not null, constraint fee_key unique (id, during without overlaps)); insert into fee values (1, '[1,5)');
create table toll (id int, during int4range, primary key (id, during without overlaps) deferrable);
select pg_get_replica_identity_index('rate'), pg_get_replica_identity_index('fee'), pg_get_replica_identity_index('toll');

alter table fee replica identity using index fee_key; select pg_get_replica_identity_index('fee');

alter table toll replica identity using index toll_pkey;

alter table stay replica identity using index stay_room_during_key;
