create table w (id int primary key, n text collate "de-x-icu", plain text, sv varchar(20) collate "sv-x-icu", ch char(8) collate "de-x-icu", list text[] collate "de-x-icu"); insert into w select i, s, s, s, s, array[s] from unnest('{apple,Zest,Éclair,Banana,Äpfel,banana,NULL}'::text[]) with ordinality u(s, i); create unique index on w (n); create index on w (plain);

select n from w where n between 'a' and 'f' order by 1;

select array_agg(id order by n), array_agg(id order by plain), array_agg(id order by sv desc), array_agg(id order by ch), array_agg(id order by list), array_agg(id order by n collate "C"), array_agg(id order by plain collate "und-x-icu"), array_agg(distinct n) from w;

select min(n), max(n) from w; select min(sv), max(sv), max(ch), min(list), max(plain), max(n || 'x'), max(plain collate "en-x-icu") from w;

select id, n < 'b', ch <= 'banana', list > '{b}', greatest(n, 'c'), least('c', sv), (n, id) < ('b', 0), n < any ('{a,b}'), n ~<~ 'b', n::name < 'b'::text, width_bucket(n, '{b,f}'), case when id > 0 then n end < 'b', coalesce(n, '') < 'b', list[1] < 'b' from w order by id;

select id, rank() over (order by n), min(n) over (order by id rows 1 preceding), lag(n) over (order by id) < 'b' from w order by id;

select percentile_disc(0.5) within group (order by n), mode() within group (order by n), rank('c') within group (order by n) from w;

select distinct on (n) n from w order by n limit 2; select n from w group by n having n > 'c' order by n limit 2; select n from w order by n fetch first 1 row with ties;

select array(select x from (select n as x from w offset 0) s order by x), array(select plain from w union select n from w order by 1), array(with c as materialized (select n from w) select n from c order by n), array(select u from w, unnest(list) u order by u), array(select x from (values ('a' collate "de-x-icu"), ('B')) v(x) order by x), array(select n from w full join w v using (n) order by n);

select count(*) from (select plain as x from w union all select n from w) s where x < 'b'; select count(*) from (select plain as x from w union select n from w) s where x < 'b'; select count(*) from (select plain collate "C" as x from w union all select n from w) s where x < 'b';

with recursive r(x, i) as (select n, 1 from w where id = 1 union all select x, i + 1 from r where x < 'B' and i < 3) select count(*) from r;

select 'zz' > all (select n from w where n is not null), 'B' > (select n from w where id = 1), ('B', 1) > (select n, id from w where id = 1); select id, (select count(*) from w v where v.plain < w.n) from w where plain < any (select n from w where id = 4) order by id;

with u as (update w set id = id returning n) select max(n) from u; insert into w (id, n) values (1, 'B') on conflict (id) do update set id = 1 where excluded.n > 'a' returning id;

set enable_seqscan = off; set enable_sort = off; select n from w order by n limit 3; select count(*) from w where n >= 'b'; select count(*) from w where (n, id) > ('b', 0); select id from w where n = 'Éclair'; select id from w where n like 'B%'; select count(*) from w where plain < 'b' collate "de-x-icu"; select n from w where n collate "C" < 'b' order by n collate "C"; reset all;

set enable_hashjoin = off; set enable_nestloop = off; select a.n from w a join w b on a.n = b.plain order by a.n limit 10; reset all;

create index on w (id) where n < 'a'; set enable_seqscan = off; select id from w where n = 'Zest' and id = 2; reset all;

select U&'\00E9' = U&'e\0301' collate "und-x-icu", U&'\00E9' > U&'e\0301' collate "und-x-icu";

select n < sv from w;

select 'a' collate "de-x-icu" < 'b' collate "C";

select n || sv, n < sv collate "C", pg_collation_for(n), pg_collation_for(n || sv), pg_collation_for(plain) from w where id = 1;

create table bad (n text collate "nowhere");

create table bad (n int collate "C");

create view v as select n, plain collate "sv-x-icu" as s from w; create table copied as table v; create table alike (like w); insert into alike table w; select max(n), max(s) from v; select max(n), max(s) from copied; select max(n) from alike; select pg_get_viewdef('v');

create or replace view v as select n, plain as s from w;

create table child (n text collate "sv-x-icu") inherits (copied);

create domain word as text collate "de-x-icu" check (value < 'f' collate "de-x-icu"); create type pair as (n text collate "de-x-icu", i int); create table typed (d word, p pair); insert into typed select n, row(n, id)::pair from w where n < 'f'; select min(d), min((p).n), array_agg((p).i order by p), array_agg((p).i order by row(d, 1)), count(*) filter (where p < '(b,0)'::pair) from typed;

select 'Zest'::word;

create table checked (n text check (n < 'f'), early bool); insert into checked values ('Zest'), ('Banana'), ('apple'); create index on checked (n) where n > 'b';

alter table checked alter n type text collate "de-x-icu";

delete from checked where n = 'Zest'; alter table checked alter n type text collate "de-x-icu"; set enable_seqscan = off; select n from checked where n > 'b'; reset all; alter table checked alter n type text; select min(n) from checked;

create table parted (n text collate "de-x-icu") partition by range (n); create table early partition of parted for values from ('a') to ('F'); create table late partition of parted default; insert into parted select n from w; select count(*) from early; select count(*) from parted where n < 'c'; select count(*) from parted where n collate "C" < 'a'; select count(*) from parted where n like 'Z%';

create table loose (n text); alter table parted attach partition loose for values from ('g') to ('h');

create table keyed (n text) partition by range (n collate "sv-x-icu"); create index named on w (plain collate "fr-x-icu", lower(plain) collate "sv-x-icu"); select pg_get_partkeydef('keyed'::regclass), pg_get_indexdef('named'::regclass);

create function less(a text, b text) returns bool language sql as 'select a < b'; create function sorted(a text[]) returns setof text language sql as 'select unnest(a) order by 1'; create function tests(a text) returns text language plpgsql as $$ declare b text collate "de-x-icu" := a; c w.n%type := a; begin return (a < 'B', b < 'B', c < 'B')::text; end $$; select less(n, 'B'), less(plain, 'B'), tests(n), tests(plain), array(select sorted(array['B', n])) from w where id = 1;

create function early_only() returns trigger language plpgsql as $$ begin return case when new.n < 'c' then new end; end $$; create trigger t before insert on copied for each row when (new.n > 'b') execute function early_only(); insert into copied select n from w order by id returning n;

create extension citext; select max(plain::citext collate "de-x-icu"), count(*) filter (where n::citext <= 'BANANA') from w;

select column_name, collation_name from information_schema.columns where table_name in ('v', 'typed') order by 1; select collation_name from information_schema.domains where domain_name = 'word'; select collprovider, colliculocale, oid::regcollation from pg_collation where oid = '"de-x-icu"'::regcollation; select to_regcollation('nowhere');

create table big as select g, n || g as n from w, generate_series(1, 1500) g; analyze big; set work_mem = '64kB'; select count(*), min(n), max(n) from big where n < 'f'; select md5(string_agg(n, '')) from (select n from big order by n) s; select md5(string_agg(distinct n, '')) from big; reset all;
