create role evolution_reader

-- Older views follow their tables' columns.
create table task (id int primary key); insert into task values (1); create view tasks as select id from task;
alter table task add state text; create index on task (id) where state = 'open'; select * from tasks where id > 0

create table note (id int); insert into note values (1), (2); create view notes with (security_invoker) as select id from note;
create table post (id int); insert into post values (1), (2); create view posts with (security_invoker) as select id from post;
grant select on note, notes, post, posts to evolution_reader

alter table note add tenant int, enable row level security; update note set tenant = id; create policy own on note using (tenant = 1);
alter table post add hidden_on date, enable row level security; update post set hidden_on = '2024-01-01' where id = 2;
create function is_visible(p post) returns bool stable language sql as 'select p.hidden_on is null';
create policy visible on post using (is_visible(post))

set role evolution_reader; table notes; table posts; reset role

create table person (id int, pin text, name text); insert into person values (1, '4711', 'Ada');
create view people as select to_jsonb(person) - 'pin' as body from person; alter table person drop pin; table people

create table bill (legacy numeric, net numeric, tax numeric); insert into bill values (999, 100, 19);
create function gross(b bill) returns numeric stable language sql as 'select b.net + b.tax';
create view totals as select gross(bill) from bill; alter table bill drop legacy; table totals

create table item (id int); insert into item values (1); create view api as select jsonb_agg(item) from item;
create function items() returns setof item language sql as 'select * from item'; create view ids as select id from items();
alter table item add size int default 7; table api; table ids

-- Constants hold identities.
create sequence keys; create domain key as int default nextval('keys'); create table keyed (id key);
create schema other; create sequence other.keys start 1000

set search_path = other, public; insert into keyed default values returning id; reset search_path

alter sequence keys rename to item_keys; insert into keyed default values returning id

drop sequence item_keys

create table shop (id int); create table log (id int); insert into log values (1);
alter table log add source regclass default 'shop', add sources regclass[] default '{shop}';
create index of_shop on log (id) where source = 'shop'::regclass; alter table shop rename to store

insert into log values (2); table log; select pg_get_indexdef('of_shop'::regclass)

create type price as (cents int, unit text); create table offer (cost price default '(0,EUR)', costs price[] default '{"(1,USD)"}');
alter type price add attribute note text; insert into offer default values returning *

create index on offer (((cost).unit)) where cost <> '(5,EUR,x)'::price; alter type price drop attribute cents;
insert into offer default values; table offer

alter type price drop attribute unit

-- Planning supplies defaults, indexes, views and rules.
create function taxed(net int, rate int default 19, fee int default 0) returns int language sql as 'select net + rate + fee';
create view taxes as select taxed(100) as a, taxed(100, 19) as b, taxed(100, fee => 1) as c;
create or replace function taxed(net int, rate int default 20, fee int default 0) returns int language sql as 'select net + rate + fee';
table taxes; select pg_get_viewdef('taxes')

create table hit (page int, n int); create unique index first on hit (page); insert into hit values (1, 1);
create function visit() returns int begin atomic insert into hit values (1, 1) on conflict (page) do update set n = hit.n + 1 returning n; end;
create unique index second on hit (page); drop index first; select visit()

drop index second

do $$ begin perform visit(); exception when others then raise notice '%', sqlstate; end $$

create table cart (id int, n int default 1, cost price, tags int[]); insert into cart values (1, 0), (2, 0);
create view open_cart as select * from cart where id = 1;
create function refill() returns void begin atomic
  update cart set n = default; insert into cart values (3, default), (4, 0); update open_cart set cost.unit = 'CHF', tags[2] = 5;
end;
alter table cart alter n set default 9; create or replace view open_cart as select * from cart where id = 2;
alter type price add attribute rate int; update cart set cost.rate = 3;
create rule counted as on insert to cart do also insert into hit values (new.id, new.n)

select refill(); select * from cart order by id; select * from hit order by page; select pg_get_functiondef('refill'::regproc)

update open_cart set n = default returning n

-- A rule does not show the rows behind a security barrier.
create table secret (id int, word text); insert into secret values (1, 'open'), (2, 'hidden');
create view shown with (security_barrier) as select * from secret where (select count(*) from generate_series(1, id)) = 1;
create function leak(text) returns bool cost 0.001 language plpgsql as $$ begin raise notice '%', $1; return true; end $$;
create rule kept as on delete to secret do instead insert into hit values (old.id, 0)

delete from shown where leak(word)

delete from shown where 1 / (length(word) - 6) = 0

-- A dump must stay restorable.
create table visitor (who int, seen timestamp); create unique index on visitor (who, (seen::date))

alter table visitor alter seen type timestamptz

create function one() returns int return 1; create function pick(n int default one()) returns int return n

drop function one

drop function one, pick

create domain age as int constraint sane check (value >= 0)

alter domain age add constraint sane check (value < 200)

create collation plain (locale = 'C'); create table word (id int, w text collate plain)

drop collation plain cascade

-- An attached table keeps the order of its columns.
create table mail (id int, sender text, receiver text) partition by range (id);
create table old_mail (id int, receiver text default 'nobody' unique, sender text); comment on column old_mail.receiver is 'to';
create view old_rows as select old_mail::text from old_mail;
create function echo() returns trigger language plpgsql as $$ begin raise notice '%', new; return new; end $$;
create trigger echo before insert on mail for each row execute function echo();
alter table mail attach partition old_mail default

insert into old_mail values (1, 'to', 'from'); table mail; table old_mail; table old_rows; select b from old_mail m(a, b)

select attnum, attname, col_description(attrelid, attnum), pg_get_expr(adbin, adrelid), attnum = any (conkey)
from pg_attribute left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum) join pg_constraint on conrelid = attrelid
where attrelid = 'old_mail'::regclass and attnum > 0 order by 1

create table team (id int primary key); insert into team values (0), (1);
create table member (year int, team int default 0 references team on delete set default) partition by list (year);
create table rest (year int, team int); alter table member attach partition rest default;
insert into member values (2024, 1); delete from team where id = 1; table member

-- USAGE on types.
revoke usage on type price from public; grant all on schema other to evolution_reader; set role evolution_reader

create table other.t (p price[])

create function other.f(price) returns int return 1

create domain other.d as price

select has_type_privilege('price[]', 'usage'), '(a,b,1)'::price; reset role

grant usage on type price to evolution_reader; set role evolution_reader; create table other.t (p price); reset role

set search_path = pg_temp, public; create table scratch (); reset search_path; select relpersistence from pg_class where relname = 'scratch'

-- Deferred triggers of a BEFORE trigger's writes fire first.
create table outer_row (n int); create table inner_row (n int);
create function nest() returns trigger language plpgsql as $$ begin insert into inner_row values (-new.n); return new; end $$;
create trigger nest before insert on outer_row for each row execute function nest();
create constraint trigger echo after insert on outer_row initially deferred for each row execute function echo();
create constraint trigger echo after insert on inner_row initially deferred for each row execute function echo();
insert into outer_row values (1), (2)

drop owned by evolution_reader; drop role evolution_reader

-- A view's definition keeps the field names of a join's whole row.
create view pairs as select (j).id, to_jsonb(j) from (task join item using (id)) j;
do $$ begin execute 'create view restored as ' || pg_get_viewdef('pairs'); end $$; table restored

create rule added as on insert to tasks do instead insert into task values (new.id) returning id;
create or replace view tasks as table task; insert into tasks values (2) returning id

create domain list as int[] check (cardinality(value) = 1); select '{"{1}"}'::list[]

create table own (source regclass default 'own', sources regclass[] default '{own}'); insert into own default values returning *

alter table mail detach partition old_mail finalize
