-- A statement has the columns that a row type has now, also of a table that it does not name.
create table shrinking (a int, b int, c int);

insert into shrinking values (1, 2, 3);

create function remaining() returns setof shrinking language plpgsql as $$ begin return query select * from shrinking; end $$;

select * from remaining();

alter table shrinking drop b;

select * from remaining();

select (remaining()).*;

alter table shrinking add d int default 4;

select (remaining()).*;
