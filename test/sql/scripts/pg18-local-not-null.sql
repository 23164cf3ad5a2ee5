create view state as select relname, attnotnull, conname, conislocal, coninhcount, convalidated from pg_class r
join pg_attribute on attrelid = r.oid and attname = 'a' left join pg_constraint on conrelid = r.oid and contype = 'n'
where relnamespace = 'public'::regnamespace and relkind in ('r', 'p') order by 1

create table p (a int constraint x not null); create table bare () inherits (p); create table merged (a int) inherits (p);
create table same (a int constraint x not null) inherits (p); create table listed (constraint x not null a) inherits (p);
create table own (a int constraint y not null) inherits (p); create table below () inherits (same); table state

begin; alter table p drop constraint x; table state; rollback

begin; alter table only p drop constraint x; alter table p add constraint z not null a; alter table p drop constraint z; table state; rollback

begin; alter table bare alter a set not null; alter table merged add not null a; table state; alter table p drop constraint x; table state; rollback

begin; alter table bare no inherit p; table state; alter table bare inherit p; alter table p drop constraint x; table state; rollback

begin; alter table p alter constraint x no inherit; alter table p alter constraint x inherit; table state; rollback

begin; drop table own; alter table p rename constraint x to z; table state; rollback

alter table bare add primary key (a); alter table p drop constraint x

alter table same drop constraint x

drop table below, own, listed, same, merged, bare, p

create table p (a int); create table q (a int constraint y not null); create table k () inherits (p, q); create table g () inherits (k, p); alter table p add constraint x not null a; table state

begin; alter table q drop constraint y; table state; alter table p drop constraint x; table state; rollback

begin; alter table only q drop constraint y; table state; rollback

begin; alter table q alter constraint y no inherit; table state; rollback

drop table g, k, q, p

create table p (a int constraint x not null) partition by list (a); create table bare partition of p for values in (1);
create table own partition of p (constraint y not null a) for values in (2); create table same partition of p (a constraint x not null) for values in (3);
create table attached (a int constraint z not null); alter table p attach partition attached for values in (4); table state

begin; alter table p drop constraint x; table state; rollback

begin; alter table only p drop constraint x; table state; rollback

begin; alter table p detach partition bare; alter table p detach partition own; table state; alter table p attach partition own for values in (2); table state; alter table p drop constraint x; table state; rollback

alter table own drop constraint y

drop table p

create table p (a int not null, b int); create table bare () inherits (p); create table keyed (primary key (a)) inherits (p);
create table later () inherits (p); alter table later alter a set not null; alter table p alter b set not null, add c int constraint z not null

alter table bare drop constraint p_b_not_null

select conrelid::regclass::text, conislocal, coninhcount from pg_constraint where conname = 'z' order by 1

alter table p drop constraint p_a_not_null, drop constraint p_b_not_null, drop constraint z;
select attrelid::regclass::text, attname from pg_attribute where attnotnull and attnum > 0 and attrelid in (select inhrelid from pg_inherits) order by 1, 2
