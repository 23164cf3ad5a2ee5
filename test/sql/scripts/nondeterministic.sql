create collation ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false); create collation ai (provider = icu, locale = 'und-u-ks-level1', deterministic = false); create collation num (provider = icu, locale = 'und-u-kn-true', deterministic = false); create collation copied from ci; select collname, collisdeterministic from pg_collation where collname in ('ci', 'ai', 'copied', 'C') order by 1;

create collation libc (locale = 'C', deterministic = false);

select a, b, a = b collate ci, a = b collate ai, a <> b collate copied, a < b collate ci, a >= b collate ci, a = b collate num from (values ('abc', 'ABC'), ('é', 'E'), ('É', U&'e\0301'), ('Straße', 'STRASSE'), ('ὈΔΥΣΣΕΎΣ', 'ὀδυσσεύς'), ('Ørsted', 'orsted'), ('Æon', 'aeon'), ('a007', 'a7'), ('ｆｕｌｌ', 'FULL'), ('カナ', 'かな'), (U&'a\00ADb', 'AB'), ('a b', 'ab'), ('ﬁn', 'FIN'), ('Ёж', 'еж'), ('', ' ')) v(a, b);

create table w (id int primary key, n text collate ci, plain text, v varchar(9) collate ai, ch char(6) collate ci, list text[] collate ci); insert into w select i, s, s, s, s, array[s] from unnest('{ann,ANN,Ann,bob,Bób,BOB,cy,NULL}'::text[]) with ordinality u(s, i); create index on w (n); create index on w (plain); create index on w using hash (v); create index on w using gin (list);

select id, n = 'aNN', v = 'BOB', ch = 'ANN ', list = '{BoB}', n in ('ANN', 'x'), n <> all ('{BOB,CY}'), n is distinct from 'ANN', nullif(n, 'ANN'), case n when 'BOB' then 1 when 'CY' then 2 end, (n, id) > ('ANN', 2), (n, 1) = ('CY', 1), n::name = 'CY'::text, n = 'ann' collate "C", n = any ('{a,b,c,d,e,f,g,h,BOB}') from w order by id;

select id, list @> '{ANN}', list <@ '{ANN,CY}', list && '{BOB}', array_position(list, 'ANN'), array_positions(list, 'CY'), array_remove(list, 'BOB'), array_replace(list, 'ANN', 'x') from w order by id;

set enable_seqscan = off; select array_agg(n order by id) from w where n = 'aNN'; select array_agg(id order by id) from w where n in ('BOB', 'bob', 'CY'); select array_agg(id order by id) from w where n = 'ann' collate "C"; select array_agg(id order by id) from w where plain = 'ANN' collate ci; select array_agg(id order by id) from w where v = 'BÖB'; select array_agg(id order by id) from w where list @> '{BOB}'; select array_agg(id order by id) from w where n > 'ANN' and n <= 'BOB'; select n from w where n is not null order by n collate "C" limit 2; select count(*) from w where n in ('BOB', 'bob'); reset enable_seqscan;

select count(*) from w group by n order by min(id); select count(*) from w group by v order by min(id); select count(*) from w group by plain collate ci order by min(id); select count(*) from w group by n collate "C" order by min(id); select count(*) from w group by list, ch order by min(id); select count(*) from w group by rollup (n) order by min(id), 1; select count(*) from w group by row(n, 1) order by min(id);

select count(distinct n), count(distinct v), count(distinct list), count(distinct plain), cardinality(array_agg(distinct n)), lower(min(n)), lower(mode() within group (order by n)) from w; select count(*) from (select distinct n from w) s; select count(*) from (select distinct n from w order by n) s; select distinct on (n) id from w order by n, id desc;

select id, count(*) over (partition by n), rank() over (order by n), dense_rank() over (order by v) from w order by id; select array_agg(id order by n, id desc) from w;

select count(*) from (select n from w union select 'CY') s; select count(*) from (select 'CY' intersect select n from w) s; select count(*) from (select n from w except all select 'ANN') s; select count(*) from (select n from w union all select plain from w) s where n = 'ANN'; select count(*) from (select n, count(*) c from w group by n) s where n = 'ANN' and c = 3;

with recursive r(s) as (select 'a' collate ci union select case when s = 'a' collate "C" then 'A' else 'b' end from r) select count(*) from r;

select count(*) from w a join w b on a.n = b.plain; select count(*) from w a join w b using (n); select count(*) from w a full join w b on a.plain = b.plain collate ai; select count(*) from w a, w b, w c where a.n = b.plain and b.plain = c.plain; select count(*) from w where plain in (select n from w where id = 1); select count(*) from w where n not in (select plain from w where id = 4); select count(*) from w a where exists (select from w b where b.n = upper(a.plain) and b.id <> a.id); select id, (select count(*) from w b where b.plain = a.n), n in (select 'CY') from w a order by id;

set enable_hashjoin = off; set enable_nestloop = off; select count(*) from w a join w b on a.plain = b.n; set enable_mergejoin = off; reset enable_nestloop; select count(*) from w a join w b on a.plain = b.n; reset enable_hashjoin; reset enable_mergejoin;

select count(*) from w where n = v;

select n like 'a%' from w;

select n ilike 'a%' from w;

select n ~ 'a' from w;

select regexp_replace(n, 'a', 'b') from w;

select regexp_split_to_table(n, 'a') from w;

select position('a' in n) from w;

select replace(n, 'a', 'b') from w;

select split_part(n, 'a', 1) from w;

select string_to_array(n, 'a') from w;

select starts_with(n, 'a') from w;

select count(*) from w where n collate "C" like 'A%';

create index on w (n text_pattern_ops);

do $$ begin create unique index on w (n); exception when unique_violation then raise notice 'duplicate'; end $$;

do $$ begin create unique index on w (plain collate ci); exception when unique_violation then raise notice 'duplicate'; end $$;

do $$ begin create unique index on w (trim(n)); exception when unique_violation then raise notice 'duplicate'; end $$;

alter table w add exclude (n with =);

create unique index on w (n collate "C"); create unique index exact on w (plain);

do $$ begin alter table w alter plain type text collate ci; exception when unique_violation then raise notice 'duplicate'; end $$;

create table account (name text collate ci primary key, mail text collate ci unique, visits int default 0); create table login (name text collate ci references account on update cascade on delete cascade); insert into account values ('Ann', 'Ann@Example.com'), ('bob', 'bob@example.com'); insert into login values ('ANN'), ('ann'), ('BOB');

insert into account values ('ANN', 'x');

insert into account values ('x', 'ANN@example.COM');

insert into login values ('cy');

insert into account values ('aNN', 'y') on conflict (name) do update set visits = account.visits + 1 returning *; update account set name = 'ANN', mail = 'ann@example.com' where name = 'ann' returning *; set enable_seqscan = off; select name from account where mail = 'ANN@EXAMPLE.COM'; select mail from account where name = 'Ann'; select name from account order by name desc; reset enable_seqscan;

update account set name = 'Anna' where name = 'ann'; delete from account where name = 'Bob'; select * from login;

merge into account using (values ('ANNA'), ('dee')) s(name) on account.name = s.name when matched then update set visits = 9 when not matched then insert values (s.name); select name, visits from account order by 1;

create domain mail as text collate ci; create type pair as (k text collate ci, v int); create table d (m mail unique, p pair); insert into d values ('A@x', ('K', 1)), ('b@x', ('k', 1)); select m = 'a@X', p = ('k', 1)::pair from d order by m; select count(distinct p) from d;

insert into d values ('B@X');

create function same(a text, b text) returns boolean language plpgsql as $$ begin return a = b; end $$; create function same_sql(a text, b text) returns boolean language sql as 'select a = b'; select same(n, 'ANN'), same_sql(n, 'ANN'), same(plain, 'ANN') from w where id = 1;

create table big (id int primary key, n text collate ci); insert into big select g, (array['key', 'KEY', 'Key'])[g % 3 + 1] || g % 100 from generate_series(1, 6000) g; analyze big; select count(*) from big where n = 'kEy7'; select count(*) from big where n in ('kEy7', 'kEy8'); select count(*), max(c) from (select count(*) c from big group by n) s; select count(*) from big a join big b on a.n = b.n where b.id < 4; create index on big (n); select count(*), count(distinct n collate "C") from big where n = 'kEy7';
