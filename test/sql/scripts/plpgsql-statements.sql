-- What a function with this body returns, or the SQLSTATE of its error.
create function run(body text) returns text language plpgsql as $$ declare result text; begin execute format('create or replace function tried() returns text language plpgsql as %L', body); execute 'select tried()' into result; return result; exception when others then return sqlstate; end $$;

select run($b$ declare n int; begin execute 'select $1' using 5 into n; return n; end $b$);

select run($b$ begin return E'it\'s; fine'; end $b$);

select run($b$ declare größe int := 1; a$b int; 数 int; begin größe := größe + 1; select 3, 4 into a$b, 数; return größe + a$b + 数; end $b$);

select run($b$ declare Ä int; begin Ä := 1; return Ä; end $b$);

select run($b$ begin /* a /* nested; */ comment */ return 1 /* and /* another */ ; */; end $b$);

select run($b$ declare a /* = */ int /* default */; b int; begin select 1, 2 into /* here */ a, -- first
  b; return a + b; end $b$);

select run($b$ declare a int; begin a /* is */ := 1; if a = 1 then null /* nothing */; end /* of */ if; return a; end $b$);

select run($b$ begin raise exception 'a %' -- why
  , 1; exception when others /* all */ then return sqlerrm; end $b$);

select run($b$ begin raise exception 'one '
  'two %', 3; exception when others then return sqlerrm; end $b$);

select run($b$ begin raise exception using -- how
  message = 'm', -- and
  hint = 'h'; exception when others then return sqlerrm; end $b$);

select run($b$ declare n int := 0; begin loop n := n + 1; exit when(n > 2); end loop; return n; end $b$);

select run($b$ declare n int := 0; begin loop n := n + 1; exit -- soon
  when n > 2; end loop; return n; end $b$);

select run($b$ begin case 1 when 1 -- one
  then return 'one'; end case; end $b$);

select run($b$ declare n int; begin perform 1; get diagnostics n:=row_count; return n; end $b$);

select run($b$ declare t text collate "C" := 'a'; r pg_class % rowtype; begin return t; end $b$);

select run($b$ declare n int; begin foreach n in array(array[1]) loop end loop; return n; end $b$);

select run($b$ declare n int := 0; begin <<"Outer">> for i in 1..2 loop for i in 5..6 loop n := n + "Outer".i; continue "Outer"; end loop; end loop "Outer"; return n; end $b$);

select run($b$ #print_strict_params on
  begin return 1; end $b$);

select run($b$ declare query text := 'q'; next int; begin return query; end $b$);

select run($b$ declare n int; begin execute 'create table made (a int); insert into made values (1), (2); select count(*) from made' into n; return n; end $b$);

select run($b$ declare n int; begin create table copied as select generate_series(1, 3); get diagnostics n = row_count; return n; end $b$);

select run($b$ declare r record; begin select 5 as a into r; create table of_record as select r.a; return (select a from of_record); end $b$);

select run($b$ declare n int; begin select 1 / (3 - i) into n from generate_series(1, 5) i; return n; end $b$);

select run($b$ declare n int; begin create sequence counted; select nextval('counted') into n from generate_series(1, 5); return currval('counted'); end $b$);

select run($b$ declare c cursor for select 1; begin for i in 1..2 loop <<around>> loop for r in c loop exit around; end loop; end loop; end loop; return 'closed'; end $b$);

create function first_row() returns int language plpgsql as $$ declare c cursor for select 1 as a; begin for r in c loop return r.a; end loop; end $$;

select first_row(), first_row();

select run($b$ declare c cursor for select 1; begin for i in 1..2 loop begin for r in c loop raise 'x'; end loop; exception when raise_exception then end; end loop; return 'closed'; end $b$);

select run($b$ declare n int := 1; c cursor for select n; begin declare n int := 2; begin open c; fetch c into n; close c; return n; end; end $b$);

select run($b$ begin <<around>> loop for i in 1..2 loop exit around; end loop; end loop; return found; end $b$);

select run($b$ begin raise 'outer'; exception when others then loop begin raise 'inner'; exception when others then exit; end; end loop; raise; end $b$);

select run($b$ declare t text; begin raise 'outer'; exception when others then loop begin raise 'inner'; exception when others then exit; end; end loop; get stacked diagnostics t = message_text; return t; end $b$);

select run($b$ begin set local plpgsql.check_asserts = off; assert false; return 'unchecked'; end $b$);

select run($b$ begin begin set local application_name = 'x'; raise 'x'; exception when others then end; return current_setting('application_name') = 'x'; end $b$);

select run($b$ declare c refcursor; n int; begin open c for select 1; fetch c into n; return c is not null; end $b$);

create schema one;

create table logged (a int);

create function count_new() returns trigger language plpgsql as $$ declare n text; begin execute 'select count(*) from fresh' into n; create temp table kept as select * from fresh; if tg_argv is not null then raise 'arguments'; end if; return null; end $$;

create trigger counting after insert on logged referencing new table as fresh execute function count_new();

insert into logged values (1);

create function setter() returns text language plpgsql set search_path = public as $$ begin set search_path = one; perform set_config('app.x', 'y', true); return current_setting('search_path'); end $$;

select setter(), current_setting('app.x'), current_setting('search_path');

reset search_path;

create function stable_writer() returns int stable language plpgsql as $$ begin insert into logged values (1); return 1; end $$;

drop trigger counting on logged;

select stable_writer();

select run($b$ declare c cursor (p int) for select p; a int; begin open c(1); close c; for i in 7..7 loop open c(2); fetch c into a; close c; end loop; return a; end $b$);

select run($b$ declare n int; begin with w as (insert into made select generate_series(1, 5) returning a) select a into n from w; return (select count(*) from made); end $b$);

select run($b$ begin execute 'select ''é''; create view seen as select ''ü'' a; create function f() returns text return (table seen); prepare p as select 1; deallocate p;'; return f(); end $b$);

select run($b$ begin raise ''; exception when others then return sqlerrm; end $b$);

create function waiter() returns text language plpgsql set app.own = clause as $$ begin set local app.own = inner_value; set local app.other = kept; begin set local app.own = undone; set local app.other = undone; perform pg_sleep(0.001); perform pg_sleep(0.001); raise 'x'; exception when others then end; perform pg_sleep(0.001); return current_setting('app.own'); end $$;

select waiter(), current_setting('app.own'), current_setting('app.other');

select current_setting('app.own'), current_setting('app.other');

create function enter(tenant text) returns text language sql security definer set search_path = '' as $$ select set_config('app.tenant', tenant, false) $$;

select enter('a');

select current_setting('app.tenant'), current_setting('search_path');
