create table parent (id int primary key); create table child (id int references parent)

create table made as with w as (insert into child values (1) returning id) select * from w

create table widened (id int not null); insert into widened values (1)

alter table widened add state varchar(5) not null default 'new'

alter table widened alter state type text

select * from widened

