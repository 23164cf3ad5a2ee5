-- What a function with this body returns, or the SQLSTATE of its error.
create function run(body text) returns text language plpgsql as $$ declare result text; begin execute format('create or replace function tried() returns text language plpgsql as %L', body); execute 'select tried()' into result; return result; exception when others then return sqlstate; end $$;

create table item (id int, price numeric(6,2), code varchar(3), tags text[], doc jsonb, made date);

insert into item values (1, 2.5, 'a', '{x}', '{}', '2024-01-31'), (2, 3.5, 'b', null, null, null);

create domain short_list as int[] check (cardinality(value) < 3);

create domain small as int check (value < 10);

create domain cheap as item check ((value).price < 3);

select run($b$ declare n int; begin select avg(price) into n from item; return n; end $b$);

select run($b$ declare n bigint; t text; u text; begin select 2.5::float8, true, 'a'::char(3) into n, t, u; return n || t || u || '.'; end $b$);

select run($b$ declare t text; d float8; n numeric; begin execute 'select inet ''1.2.3.4'', 0.1::float4, 0.1::float8 + 0.2' into t, d, n; return concat_ws(' ', t, d, n); end $b$);

select run($b$ declare n int; begin select 3000000000 into n; return n; end $b$);

select run($b$ declare n small; begin select 8.6 into n; return n; end $b$);

select run($b$ declare n small; begin select 9.6 into n; return n; end $b$);

select run($b$ declare a int[]; begin select array[1.5, null] into a; return a; end $b$);

select run($b$ declare r item; begin r.id := 7 / 2.0; r.price := 1 / 3.0; r.made := '2024-02-29'; return r; end $b$);

select run($b$ declare b boolean := true; begin return b; end $b$);

select run($b$ declare n int; s text := ''; begin foreach n in array array[1.4, 1.6] loop s := s || n; end loop; return s; end $b$);

select run($b$ declare a numeric(4,1)[]; begin a[1] := 1.26; return a; end $b$);

select run($b$ declare a varchar(2)[]; begin a[1] := 'abc'; return a; end $b$);

select run($b$ declare a short_list := '{1}'; begin a[2] := 2; return a; end $b$);

select run($b$ declare a short_list := '{1,2}'; begin a[3] := 3; return a; end $b$);

select run($b$ declare a small[]; begin a[1] := 10; return a; end $b$);

select run($b$ declare c cheap; begin select * into c from item where id = 1; c.id := 5; return c; end $b$);

select run($b$ declare c cheap; begin select * into c from item where id = 1; c.price := 5; return c; end $b$);

select run($b$ declare a int[] := '{2,1}'; begin a[a[1]] := 5; return a; end $b$);

select run($b$ declare a int[] := '{1,2,3}'; begin a[2:3] := array[8, 9]; return a; end $b$);

select run($b$ declare a int[]; begin a[null] := 1; return a; end $b$);

select run($b$ declare n int; begin n[1] := 1; return n; end $b$);

select run($b$ declare j jsonb; begin j['a']['b'] := '1'; j['c'][1] := to_jsonb('x'::text); return j; end $b$);

select run($b$ declare r item; begin r.doc['k'] := 'true'; r.tags[2] := 5; return r; end $b$);

select run($b$ declare a item[]; begin a[2].price := 1.239; a[2].id := 1; return a; end $b$);

select run($b$ declare r record; begin select 1 as a, '{1}'::int[] as b into r; r.a := 2.6; r.b[2] := 3; return to_json(r); end $b$);

select run($b$ declare r record; begin r.a := 1; return r; end $b$);

select run($b$ declare r item; n int; begin select 1.6, 2 into r.id, n; return r; end $b$);

select run($b$ declare a int; b text; begin foreach a, b in array array[(1, 'x'::text), null] loop end loop; return concat(a, b); end $b$);

select run($b$ declare c cursor (p numeric(3,1)) for select p; t text; begin open c(1.26); fetch c into t; close c; return t; end $b$);

select run($b$ declare t text; begin execute 'select $1 + 1' into t using '1'; return t; end $b$);

select run($b$ declare r record; t text := ''; begin for i in 1..2 loop if i = 1 then select 1 a into r; else select 1 b, 2 a into r; end if; t := t || r.a; end loop; return t; end $b$);

select run($b$ declare t text := ''; begin declare a int; b a%type; begin t := pg_typeof(b); end; declare a date; b a%type; begin return t || pg_typeof(b); end; end $b$);

create function rounded() returns int language plpgsql as $$ declare n numeric := 2.5; begin return n; end $$;

select rounded();

create function twice(a anyelement) returns anyelement language plpgsql as $$ declare b a%type := a; begin return a + b; end $$;

select twice(1), twice(1.5), twice(interval '1 day');

create function zero(a anyelement) returns anyelement language plpgsql as $$ declare b alias for $0; begin b := a - a; return b; end $$;

select zero(1), zero(1.5);

create function renamed() returns setof item language plpgsql as $$ begin return query select 1 a, 2::numeric(6,2) b, 'c'::varchar(3), null::text[], null::jsonb, null::date; end $$;

select to_json(renamed());

create function pairs() returns table (a int, b int) language plpgsql as $$ begin return query select 1 x, 2 y; end $$;

select to_json(pairs());

select to_json(p) from pairs() p;

create function anything(q text) returns setof record language plpgsql as $$ begin return query execute q; end $$;

select * from anything('select 1, 2') t (a int, b int);

select * from anything('select 1') t (a int);

create function qualified(id int) returns int language plpgsql as $$ begin qualified.id := id + 1; return (select item.id from item where item.id = qualified.id); end $$;

select qualified(1);

select run($b$ declare a int[]; r record; b item[]; begin a[(select 1)] := '5'::text; a[2] := count(*) from item; a[3] := null; a[4] = 1.6; select * into r from item where id = 1; b[1] := r; b[2] := null; b[1].tags[2] := 'y'; return a::text || b::text; end $b$);

create function wrapped() returns table (i item) language plpgsql as $$ begin return query select * from item order by id; end $$;

select * from wrapped();
