create role tenant_a; create schema shop; grant usage on schema shop to tenant_a; set search_path = shop, public; set timezone = 'UTC';
  create table orders (id int, region text, doc jsonb, price money, qty int constraint qty_given not null,
    twice int generated always as (qty * 2) stored, sku text generated always as (json_value(doc, '$.sku')) virtual, primary key (id, region)) partition by list (region);
  create table orders_eu partition of orders for values in ('eu'); create table orders_us (sku text generated always as (lower(doc ->> 'sku')), twice int generated always as (qty * 2) stored,
    qty int constraint qty_given not null, price money, doc jsonb, region text not null, id int not null); alter table orders attach partition orders_us for values in ('us');
  insert into orders select i, (array['eu', 'us'])[1 + i % 2], json_object('sku': 'S' || i, 'lines': json_array(json_object('n': i, 'tags': array['a', 'b']), json_object('n': null absent on null)) returning jsonb), i * 1.25, i
    from generate_series(1, 6) i returning id, old.sku, new.sku, new.tableoid::regclass

update orders set region = 'eu', qty = qty + 1 where id = 1 returning old.tableoid::regclass, new.tableoid::regclass, old.sku, new.sku, old.twice, new.twice, new.price - old.price

insert into orders (id, region, doc, qty) values (2, 'eu', '{"sku": "N"}', 9), (20, 'us', '{"sku": "M"}', 1) on conflict (id, region) do update set doc = excluded.doc where excluded.sku <> orders.sku
  returning old.sku, new.sku, old is null, (select count(*) from generate_series(1, new.qty))

create view lines as select o.id, l.* from orders o left join json_table(o.doc, '$.lines[*]' passing o.qty as q columns (pos for ordinality, n int, big bool exists path '$.n ? (@ >= $q)',
  nested '$.tags[*]' columns (tag text path '$'))) l on true; select * from lines where id in (1, 3, 20) order by 1, 2, tag

select pg_get_viewdef('lines', true) ~ 'JSON_TABLE', (select count(*) from lines where tag = 'a')

prepare pick(jsonb, int, text) as select json_value($1, '$.a[$i]' passing $2 as i returning int default -1 on empty), json_exists($1, $3::jsonpath), $1::text is json object with unique keys;
  execute pick('{"a": [4, 5]}', 1, '$.a'); execute pick('{"a": []}', 0, '$.b'); execute pick(null, null, null)

prepare sync(jsonb) as with m as (merge into orders o using json_table($1, '$[*]' columns (id int, region text, qty int default 1 on empty)) s on o.id = s.id
  when matched and s.qty = 0 then delete when matched then update set qty = s.qty, region = coalesce(s.region, o.region)
  when not matched then insert (id, region, qty) values (s.id, s.region, s.qty) when not matched by source and o.id > 10 then delete
  returning merge_action() a, s.id, old.id o, old.region r1, new.region r2, new.twice) select * from m order by 1, 2;
  execute sync('[{"id": 2, "qty": 0}, {"id": 3, "region": "eu", "qty": 7}, {"id": 8, "region": "us"}]')

execute sync('[{"id": 9, "region": "asia"}]')

execute sync('[{"id": 4}, {"id": 4}]')

execute sync('[{"id": 4, "qty": null}]')

create function restock(k int, out before int, out after int, out what text) language plpgsql as $$ begin
  merge into orders o using (select k as id) s on o.id = s.id when matched then update set qty = qty + 10 returning old.qty, new.qty, merge_action() into strict before, after, what; end $$;
  select * from restock(4)

select * from restock(99)

create function drain() returns table (id int, was text) language sql begin atomic update orders set qty = 0 where qty > 10 returning with (old as o) id, json_serialize(json_object('q': o.qty, 's': o.sku)); end;
  select * from drain()

create function each_change() returns setof text language plpgsql as $$ declare r record; begin
  for r in merge into orders o using (values (5)) s (id) on o.id = s.id when matched then update set qty = 2 returning old, new loop return next (r.old).qty || '>' || (r.new).qty; end loop;
  return query execute 'delete from orders where id = $1 returning coalesce(new.sku, ''gone '') || old.qty' using 8; end $$; select each_change()

create table audit (what jsonb); create function note() returns trigger language plpgsql as $$ begin
  insert into audit select json_object('op': tg_op, 'rows': json_arrayagg(json_array(id, qty, sku null on null) order by id) returning jsonb) from changed; return null; end $$;
  create trigger note after update on orders referencing new table as changed for each statement execute function note();
  merge into orders o using (values (4), (6)) s (id) on o.id = s.id when matched then update set qty = 3; table audit

create table counter (k text primary key, n int); insert into counter values ('a', 0);
  create function bump() returns trigger language plpgsql as $$ declare d int; begin update counter set n = n + 1 returning with (old as o, new as m) m.n - o.n + new.qty into d; new.qty := d; return new; end $$;
  create trigger bump before update on orders_eu for each row execute function bump(); update orders set qty = 5 where id = 4 returning old.qty, new.qty, new.twice

create or replace function bump() returns trigger language plpgsql as $$ declare d int; begin update counter set n = n + 1 returning old.n into d; return new; end $$; update orders set qty = 5 where id = 4

drop trigger bump on orders_eu; alter table orders enable row level security; grant select, insert, update, delete on orders to tenant_a; grant insert on audit to tenant_a;
  create policy own on orders using (json_value(doc, '$.sku') <> 'S6' and sku is not null) with check (qty < 50)

set local role tenant_a; with m as (merge into orders o using (values (4, 9)) s (id, q) on o.id = s.id when matched then update set qty = q when not matched by source then update set qty = qty + 1
  returning o.id, old.qty o, new.qty n) select * from m order by 1; reset role

set local role tenant_a; update orders set qty = 60 where id = 4 returning old.qty

set local role tenant_a; update orders set doc = '{"sku": "S6"}' where id = 4 returning old.sku

set local role tenant_a; merge into orders o using (values (6)) s (id) on o.id = s.id when not matched then insert (id, region, doc, qty) values (6, 'us', '{"sku": "x"}', 1) returning new.*

create table secret (id int primary key, pay money, bonus int, shown int generated always as (bonus / 10)); insert into secret values (1, 10, 55); grant select (id, shown), update (pay) on secret to tenant_a;
  set local role tenant_a; update secret set pay = 3 returning old.shown, new.id; reset role

set local role tenant_a; update secret set pay = 3 returning old.pay

set local role tenant_a; update secret set pay = 3 returning to_json(new)

create view cheap with (security_barrier) as select id, region, qty, sku, qty * 3 as triple from orders where qty < 20 with check option;
  update cheap set qty = qty + 1 where id = 4 returning old.triple, new.triple, old, new

merge into cheap c using (values (4)) s (id) on c.id = s.id when matched then update set qty = 30 returning new.qty

update cheap set sku = 'x'

alter table orders add constraint small check (qty < 2) not enforced; alter table orders add constraint doc_given not null doc not valid;
  select conrelid::regclass::text, conname, contype, convalidated, conenforced, coninhcount from pg_constraint where conname in ('small', 'doc_given', 'qty_given') order by 1, 2

insert into orders (id, region, qty) values (30, 'us', 5)

alter table orders_us drop constraint qty_given

alter table orders_eu alter qty drop not null

alter table orders validate constraint doc_given; alter table orders rename constraint doc_given to has_doc; create table orders_rest partition of orders default;
  select conrelid::regclass::text, pg_get_constraintdef(oid) from pg_constraint where conname in ('has_doc', 'small') order by 1, 2

create table shipment (id int primary key, o int, r text, constraint of_order foreign key (o, r) references orders on delete cascade not enforced); insert into shipment values (1, 4, 'eu'), (2, 77, 'eu');
  alter table shipment alter constraint of_order enforced

create table shipment (id int primary key, o int, r text, constraint of_order foreign key (o, r) references orders on delete cascade on update cascade not enforced); insert into shipment values (1, 4, 'eu');
  alter table shipment alter constraint of_order enforced; update orders set region = 'asia' where id = 4 returning new.tableoid::regclass, new.sku; table shipment

alter table orders alter sku set expression as (upper(json_query(doc, '$.sku' returning text omit quotes)) || '!'); select id, sku from orders order by 1

alter table orders add constraint has_sku check (sku <> 'S5!')

create index on orders (sku)

create extension btree_gist; create table rate (room int, during daterange, price money, primary key (room, during without overlaps)) partition by hash (room);
  create table rate_0 partition of rate for values with (modulus 2, remainder 0); create table rate_1 partition of rate for values with (modulus 2, remainder 1);
  insert into rate values (1, '[2024-01-01,2024-02-01)', 10), (1, '[2024-02-01,2024-03-01)', 12), (2, '[2024-01-01,)', 7)

insert into rate values (1, '[2024-01-15,2024-01-20)', 1)

insert into rate values (1, '[2024-01-15,2024-01-20)', 1), (3, '[2024-01-15,2024-01-20)', 1) on conflict do nothing returning old.room, new.room

insert into rate values (4, 'empty', 1)

create table booking (id int primary key, room int, during daterange, foreign key (room, period during) references rate deferrable initially deferred); insert into booking values (1, 1, '[2024-01-20,2024-02-10)')

merge into rate r using (values (1)) s (room) on r.room = s.room and r.price = 12::money when matched then update set room = 6

delete from rate where price = 12::money; insert into rate values (1, '[2024-02-01,2024-02-11)', 13)

select room, sum(price), any_value(price) filter (where price > 10::money), range_agg(during) from rate group by rollup (room) having room = 1

select room, any_value(room) over (partition by room order by during rows between 1 preceding and 1 preceding), json_objectagg(lower(during): price) over (partition by room order by during) from rate order by room, during

select json_arrayagg(price order by price desc returning jsonb), json_objectagg(room: price with unique keys) from rate

select json_array(select price from rate where room > 90), json_array(select sku from orders order by id limit 2 returning text), json_scalar(1.5::money), json(' {"a": 1} ' with unique keys)

select array_sort(array_agg(price), true), array_reverse(array_agg(room order by room)), cardinality(array_sample(array_agg(room), 2)), array_sort(array_shuffle(array_agg(during))) from rate

prepare arr(text[], bool) as select array_sort($1, $2, not $2), array_sort($1 collate "C"), array_reverse($1); execute arr('{b,NULL,A,a}', true); execute arr('[2:3][1:2]={{z,y},{a,b}}', false)

create domain zip text check (value ~ '^\d{5}$'); create type addr as (z zip, p money); create table staging (v text, t text);
  insert into staging values ('12345', 'zip'), ('1', 'shop.zip'), ('(12345,$3)', 'addr'), ('(1,3)', 'addr'), ('$1,000.5x', 'money'), ('abcd', 'varchar(3)'), ('{1,2', 'int[]'), ('orders', 'regclass'), ('[2,1)', 'int4range'), ('1e400', 'float8');
  select v, pg_input_is_valid(v, t), e.message, e.sql_error_code from staging, pg_input_error_info(v, t) e

create table raw (body text check (body is json array), n int generated always as (case when pg_input_is_valid(body, 'int') then 1 end) stored)

create table raw (body text check (body is json array), first int default json_value('[3]', '$[0]' returning int)); create unique index on raw (json_value(body::jsonb, '$[0]' returning int));
  insert into raw values ('[1]'); insert into raw values ('[1, 2]') on conflict (json_value(body::jsonb, '$[0]' returning int)) do update set body = excluded.body returning old.*, new.*

insert into raw values ('{}')

create materialized view by_tag as select tag, any_value(pos), json_arrayagg(id order by id returning jsonb) ids from lines where tag is not null group by tag; create unique index on by_tag (tag);
  grant maintain on by_tag to tenant_a; set local role tenant_a; refresh materialized view concurrently by_tag; reset role; select * from by_tag order by 1

with recursive walk (j, depth) as (select '{"c": [{"c": [{"v": 1}]}, {"v": 2}]}'::jsonb, 0 union all select c, depth + 1 from walk, json_table(j, '$.c[*]' columns (c jsonb path '$')))
  select depth, json_value(j, '$.v' returning money) from walk order by 1, 2

create extension unaccent; create text search configuration plain (copy = french); alter text search configuration plain alter mapping for hword, hword_part, word with unaccent, french_stem;
  create table post (id int primary key, doc jsonb, words tsvector generated always as (to_tsvector('plain', json_value(doc, '$.t'))) stored, live tsvector generated always as (to_tsvector('shop.plain', doc)));
  create index on post using gin (words); insert into post values (1, '{"t": "Les Hôtels élégants"}') returning new.words, new.live

prepare find(regconfig, text) as select id, ts_headline($1, doc ->> 't', websearch_to_tsquery($1, $2)) from post where words @@ websearch_to_tsquery($1, $2); execute find('plain', 'hotel')

drop text search configuration plain

create function timed() returns text language sql set transaction_timeout = '90s' return current_setting('transaction_timeout'); select timed(), current_setting('transaction_timeout')

create rule keep as on delete to counter do instead update counter set n = -1 where k = old.k returning *; delete from counter returning old.n, new.n, n

merge into counter using (select 1) s on true when matched then delete returning *

select merge_action()

update secret set bonus = 1 returning with (old as secret) *

update secret set bonus = 1 returning (select merge_action())

select json_object('a': 1, 'a': 2 with unique keys returning jsonb), 1

select json_object(null: 1)

select json_object(array[1]: 1)

select json_serialize('1' returning int)

select json_array(1 format json)

select 1 is json

select json_query('[1]', '$[*]' returning bytea format json), json_query('"abc"', '$' returning char(2) omit quotes), json_value('"2024-01-01"', '$' returning date) + 1

select * from json_table('[1]', '$' columns (a int path '$' || 'x'))

select * from json_table('{"a": [1, 2]}', '$' columns (a int[] , b text format json path '$.a' with wrapper, c addr path '$')) t (x, y, z, w)

reset search_path; drop owned by tenant_a; drop role tenant_a
