create table parent (id int primary key); create table child (id int references parent)

create table made as with w as (insert into child values (1) returning id) select * from w

