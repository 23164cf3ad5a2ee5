create table snippet (id text primary key, body text, exclude using hash (body with =))

insert into snippet select n, repeat('x', n) from (select generate_series(1012, 1024) union all select generate_series(8170, 8195) union all values (100000)) lengths (n)

insert into snippet select 'a much longer primary key ' || id, body from snippet on conflict do nothing

update snippet set id = 'a much longer primary key ' || id

insert into snippet select length(body), body from snippet on conflict do nothing

set enable_seqscan = off; select count(*) from generate_series(8160, 8200) n where (select id from snippet where body = repeat('x', n)) is not null; select id from snippet where body = repeat('x', 100000); reset enable_seqscan

do $$ begin update snippet set body = repeat('x', 100000) where length(body) = 8190; exception when exclusion_violation then raise notice 'excluded'; end $$

insert into snippet values ('differs at the end', repeat('x', 99999) || 'y')

reindex table snippet

delete from snippet where length(body) % 2 = 0

insert into snippet select n, repeat('x', n) from generate_series(8170, 8195) n on conflict do nothing

create table document (id int, body jsonb, raw bytea); insert into document select n, jsonb_build_array(repeat('long', 3000), n), (repeat('long', 3000) || n)::bytea from generate_series(1, 3) n

alter table document add exclude using hash (body with =) deferrable, add exclude using hash (raw with =) where (id > 1)

update document set body = jsonb_set(body, '{1}', to_jsonb(id + 1))

do $$ begin update document set body = jsonb_set(body, '{1}', '3.0') where id = 1; exception when exclusion_violation then raise notice 'excluded'; end $$

do $$ begin insert into document select 4, null, raw from document where id = 2; exception when exclusion_violation then raise notice 'excluded'; end $$

insert into document select 4, null, raw from document where id = 1

create table tiny (body text, exclude using hash (body with =)); insert into tiny values (repeat('x', 9000)), (repeat('x', 9000)) on conflict do nothing
