create domain pos as int check (value > 0); create domain pp as pos check (value < 100) not null; create schema s; create domain s.q as int check (value > 0); create domain nn as text not null; create domain nn2 as nn;

select 0::pp;

select null::pp;

select null::nn2;

select 100::pp;

select 0::s.q;

create table t (a pp, b s.q); insert into t values (0);

insert into t (b) values (0);

create domain low as int default 1; create domain middle as low; create domain high as middle; create domain bare as text; create domain over_bare as bare

create table defaults (n int, a low, b middle, c high, d bare, e over_bare); insert into defaults values (1)

alter domain low set default 2; alter domain bare set default 'x'; insert into defaults values (2)

alter domain middle drop default; insert into defaults values (3); alter domain low drop default; insert into defaults values (4)

alter table defaults add f middle, add g high, add h over_bare; select * from defaults order by n
