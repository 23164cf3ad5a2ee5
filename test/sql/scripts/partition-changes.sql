create table sale (region int not null, day int not null, note text, constraint early check (day < 99)) partition by list (region);
create table north (note text, day int not null, region int not null, constraint early check (day < 99)) partition by range (day);
create table north_1 partition of north for values from (0) to (10);
create table rest partition of sale (constraint early check (day < 99)) default;
insert into north values ('a', 5, 1)

alter table sale attach partition north for values in (1); table sale

create table rest partition of sale for values in (7)

-- Plans that are kept learn of other bounds.
prepare to_rest (int) as insert into rest values ($1, 0);
prepare to_north (int) as insert into north_1 (region, day) values ($1, $1);
execute to_rest (9); execute to_north (1)

create table south partition of sale for values in (2)

execute to_rest (2)

drop table south; execute to_rest (2)

alter table sale detach partition north; execute to_north (3)

create temp table brief partition of sale for values in (4)

create temp table brief (like sale); alter table sale attach partition brief for values in (4)

alter table only sale add extra int

alter table only sale drop note

alter table only sale alter note type varchar

alter table only sale alter note set not null

alter table only sale add check (day >= 0)

alter table only sale drop constraint early

alter table sale add check (day >= 0) no inherit

alter table only sale alter note set default 'above'; insert into rest values (8, 8) returning note

-- Keys as pg_dump writes them.
alter table only sale add primary key (region, day);
alter table only rest add primary key (region, day);
create index other on rest (note);
select indisvalid from pg_index where indrelid = 'sale'::regclass

create table refund (region int, day int, foreign key (region, day) references sale)

alter index sale_pkey attach partition other

alter index sale_pkey attach partition sale_pkey

alter index sale_pkey attach partition rest_pkey; select indisvalid from pg_index where indrelid = 'sale'::regclass

create table region (id int primary key); insert into region values (2), (8), (9);
alter table sale add unique nulls not distinct (region, note) include (day), add constraint known foreign key (region) references region;
alter table sale alter constraint known deferrable;
alter table sale rename constraint early to soon;
select conname, conparentid <> 0, pg_get_constraintdef(oid) from pg_constraint where conrelid = 'rest'::regclass order by 1

begin; set constraints known deferred; insert into sale values (5, 5); insert into region values (5); commit

alter table only sale drop constraint sale_pkey; select indexname from pg_indexes where tablename = 'rest' order by 1

alter table sale add constraint once unique (region) deferrable

begin; set constraints once deferred; insert into sale values (5, 6, 'twice'); delete from sale where day = 6; commit
