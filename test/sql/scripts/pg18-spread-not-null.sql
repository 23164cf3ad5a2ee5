create table a (x int, constraint nn not null x no inherit);
create table p (x int, y int, w int); create table c () inherits (p); create table g () inherits (c);
alter table c add constraint cx not null x no inherit, add constraint cy not null y not valid;
alter table g add constraint gw not null w not valid;
create table r (k int) partition by list (k); create table r1 partition of r default;
alter table r1 add constraint r1k not null k not valid

alter table a alter x set not null

alter table only a alter x set not null

alter table p alter x set not null

alter table p add primary key (x)

alter table p add primary key (y)

alter table p add primary key (w)

alter table r add primary key (k)

alter table c validate constraint cy; alter table p add primary key (y)

create table n (x int, constraint n_x_not_null check (x is not null));
alter table n alter x set not null;
alter table n drop constraint n_x_not_null

insert into n values (null)

alter table n drop constraint n_x_not_null1; insert into n values (null)
