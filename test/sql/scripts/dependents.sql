create table author (id serial primary key, name text, ticket serial);
create view counted as select * from (select id, name, count(*) from author group by id) s;
create view plain as select id, max(name), grouping(id) from author group by id;
select ev_class::regclass from pg_depend join pg_rewrite r on r.oid = objid where refclassid = 'pg_constraint'::regclass

alter table author drop constraint author_pkey

alter table author drop constraint author_pkey cascade; drop view plain

create table guest (ticket int default nextval('author_ticket_seq')); create view upcoming as select nextval('author_id_seq')

alter table author drop ticket

alter table author drop ticket cascade; insert into guest default values returning *

drop table author

drop table author cascade

create function one() returns int return 1; create domain counter as int default one();
create trigger quiet before update on guest for each row when (new.ticket = one()) execute function suppress_redundant_updates_trigger()

drop function one

drop function one cascade; update guest set ticket = 1; select to_regtype('counter')

create table book (gone int, title text, pages int); insert into book values (0, 'a', 7);
create function books() returns setof book language sql as 'table book';
create view titles as select title, (select ordinality) from books() with ordinality

alter table book drop title

alter table book alter title type name

alter table book drop gone; table titles

create table shelf (unread int, title text, place int); insert into shelf values (0, 'a', 3);
create view placed as select place from book join shelf using (title)

alter table shelf drop unread; alter table book alter pages type bigint; table placed; select pg_get_viewdef('placed')

alter table shelf drop title

-- What pg_dump asks of a range type.
create type weights as range (subtype = float8);
select opcname from pg_range join pg_opclass c on c.oid = rngsubopc where rngtypid = 'weights'::regtype;
select classid::regclass::text, count(*) from pg_depend where refobjid = 'weights'::regtype and deptype = 'i' and classid in ('pg_proc'::regclass, 'pg_type'::regclass) group by 1 order by 1
