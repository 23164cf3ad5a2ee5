create table mv_order (id int, region int, note text, primary key (id, region)) partition by list (region);
create table mv_order_1 partition of mv_order for values in (1);
create table mv_order_2 partition of mv_order for values in (2, 9);
create table mv_order_3 partition of mv_order for values in (3, 4) partition by list (region);
create table mv_order_33 partition of mv_order_3 for values in (3);
create table mv_order_34 partition of mv_order_3 for values in (4);
create table mv_line (id int, region int, n int, primary key (id, region, n), foreign key (id, region) references mv_order on update cascade on delete cascade) partition by range (region);
create table mv_line_1 partition of mv_line for values from (1) to (2);
create table mv_line_2 partition of mv_line for values from (2) to (5);
create table mv_part (id int, region int, n int, foreign key (id, region, n) references mv_line on update cascade on delete cascade) partition by list ((region % 2));
create table mv_part_0 partition of mv_part for values in (0);
create table mv_part_1 partition of mv_part for values in (1);
create table mv_null (id int, region int, foreign key (id, region) references mv_order on update set null on delete set null) partition by list (region);
create table mv_null_0 partition of mv_null for values in (null);
create table mv_null_1 partition of mv_null default;
create table mv_default (id int default 50, region int default 2, foreign key (id, region) references mv_order on update set default);
create table mv_wait (id int, region int, foreign key (id, region) references mv_order deferrable);
create table mv_strict (id int, region int, foreign key (id, region) references mv_order on update restrict);
create table mv_direct (id int, region int, foreign key (id, region) references mv_order_1 on update cascade on delete cascade);
insert into mv_order select i, 1 + i / 50 from generate_series(1, 50) i;
insert into mv_line select i, 1, n from generate_series(1, 40) i, generate_series(1, 2) n;
insert into mv_part select * from mv_line;
insert into mv_null values (1, 1), (5, 1);
insert into mv_default values (1, 1);
insert into mv_direct values (1, 1), (6, 1);
insert into mv_wait values (2, 1);
insert into mv_strict values (3, 1)

update mv_order set region = 2 where id = 1 returning tableoid::regclass, *

delete from mv_order where id = 5

select tableoid::regclass::text, id, region from mv_line where id = 1 union all select tableoid::regclass::text, id, region from mv_part where id = 1
union all select tableoid::regclass::text, * from mv_null union all select 'default', * from mv_default union all select 'direct', * from mv_direct order by 1, 2

update mv_order set region = 2 where id = 2

update mv_order set region = 2 where id = 3

begin; set constraints all deferred; update mv_order set region = 2 where id = 2; insert into mv_order values (2, 1); commit

begin; set constraints all deferred; update mv_order set region = 3 where (id, region) = (2, 1); update mv_wait set region = 3; commit

do $$ begin update mv_order set region = 9 where id = 4; exception when check_violation then raise notice '%', sqlerrm; end $$

update mv_line set region = 2 where id = 4

update mv_order set region = 2 + id % 3 where id between 10 and 40

update mv_order_3 set region = 7 - region where id >= 10

merge into mv_order o using (values (7), (8)) v (id) on o.id = v.id when matched then update set region = 4

select tableoid::regclass::text, region, count(*), sum(id) from mv_part group by 1, 2 order by 1, 2

create function mv_say() returns trigger language plpgsql as $$ begin raise notice '% % %', tg_when, tg_op, tg_table_name; return coalesce(new, old); end $$;
create function mv_shift() returns trigger language plpgsql as $$ begin new.id = new.id + 100; return new; end $$;
create trigger b before insert or update or delete on mv_line for each row execute function mv_say();
create trigger a after insert or update or delete on mv_line for each row execute function mv_say();
create trigger shift before insert on mv_order_2 for each row execute function mv_shift()

update mv_order set region = 2 where id = 9

select * from mv_part where id % 100 = 9 order by n

create table mv_middle (id int, region int, foreign key (id, region) references mv_order_3)

update mv_order set region = 1 where id = 7

drop table mv_middle, mv_direct, mv_strict, mv_wait, mv_default, mv_null, mv_part, mv_line, mv_order; drop function mv_say, mv_shift
