create table u(a int primary key, s oid generated always as (tableoid) stored, v oid generated always as (tableoid) stored not null check (v <> 0))

begin; insert into u values (1) returning s::regclass, v::regclass, old.v::regclass, new.v::regclass; rollback

insert into u values (1),(2); select a, s::regclass, v::regclass from u order by 1

begin; update u set a=a+10 returning s::regclass, v::regclass, old.v::regclass, new.v::regclass; rollback

begin; delete from u returning s::regclass, v::regclass, old.v::regclass, new.v::regclass; rollback

begin; insert into u values (1) on conflict (a) do update set a=7 where u.v=u.s returning s::regclass, v::regclass, old.v::regclass; rollback

begin; insert into u values (1) on conflict (a) do update set a=7 where excluded.s=u.s returning a; rollback

begin; merge into u using (values (1),(5)) x(k) on a=k when matched and v=s then update set a=9 when not matched then insert values (k) returning s::regclass, v::regclass, old.v::regclass, new.v::regclass; rollback

begin; create view uv as table u; insert into uv values (8) returning v::regclass, s::regclass; select v::regclass from uv; rollback

begin; alter table u add s2 oid generated always as (tableoid) stored, add v2 oid generated always as (tableoid) stored not null; select s2::regclass, v2::regclass from u; rollback

begin; alter table u alter s set expression as (tableoid::int8+0); select s::regclass from u; rollback

begin; alter table u add check (v=s); alter table u alter a type bigint; select s::regclass from u; rollback

begin; create table l(x oid, y oid); create rule r as on insert to u do also insert into l values (new.s, new.v); insert into u values (20); select x::regclass,y::regclass from l; rollback

begin; create table l(x oid, y oid); create rule r as on update to u do also insert into l values (new.s, old.v); update u set a=a+5; select x::regclass,y::regclass from l; rollback

begin; create table k() inherits (u); insert into k values (3); update u set a=a+10 returning s::regclass, v::regclass, old.v::regclass; select s::regclass, v::regclass from u order by a; rollback

begin; create table k(like u including all); insert into k values (3); select s::regclass, v::regclass from k; rollback

create table p(a int, s oid generated always as (tableoid) stored, v oid generated always as (tableoid) stored not null) partition by list(a); create table p1 partition of p for values in (1); create table p2 partition of p default

begin; insert into p values (1),(2) returning s::regclass, v::regclass, new.v::regclass; update p set a=3-a returning s::regclass, v::regclass, old.v::regclass, new.v::regclass; select s::regclass, v::regclass from p where v=s order by a; rollback

begin; insert into p values (1),(2); alter table p add z oid generated always as (tableoid) stored; select z::regclass from p order by a; rollback

begin; select pg_get_expr(adbin, adrelid) from pg_attrdef where adrelid='p'::regclass; rollback

begin; create table e(a int); insert into e values (1); alter table e add s oid generated always as (tableoid) stored; select s::regclass from e; rollback

begin; create table e(a int); alter table e add s oid generated always as (tableoid) stored; insert into e values (1); select s::regclass from e; rollback

begin; create table e(a int, s oid generated always as (tableoid) stored primary key); insert into e values (1); update e set a=2; select s::regclass from e; rollback

begin; insert into p values (1),(2); alter table p alter s set expression as (tableoid::int8+0); select s::regclass from p order by a; rollback

begin; create table k() inherits (u); insert into k values (3); alter table u add z oid generated always as (tableoid) stored; select z::regclass from u order by a; rollback
