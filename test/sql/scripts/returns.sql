create function fee(n int, out due int) language plpgsql as $$ begin return n * 3; end $$

create function f() returns void language plpgsql as $$ begin return 1; end $$

create function f() returns setof int language plpgsql as $$ begin return 1; end $$

create function f(out a int) returns setof int language plpgsql as $$ begin return 1; end $$

create function f() returns int language plpgsql as $$ begin if false then return; end if; return 1; end $$

create function f() returns trigger language plpgsql as $$ begin return; end $$

create function f() returns int language plpgsql as $$ begin return next 1; end $$

create function f() returns int language plpgsql as $$ begin return query select 1; end $$

create function f() returns table (a int) language plpgsql as $$ begin return next 1; end $$

create function f() returns setof int language plpgsql as $$ begin return next; end $$

create procedure p() language plpgsql as $$ begin return next 1; end $$

create procedure p() language plpgsql as $$ begin return 1; end $$

create procedure p(inout a int) language plpgsql as $$ begin return 1; end $$

do $$ begin raise notice 'not reached'; return 1; end $$

do $$ begin return next; end $$

create function fee(n int, out due int) language plpgsql as $$ begin due := n * 3; return; end $$;
create function fees() returns table (a int) language plpgsql as $$ begin a := 1; return next; return query select 2; return; end $$;
select fee(5), fees()
