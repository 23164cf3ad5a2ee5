select p, array_agg(s order by s) from unnest(array['^(a)?b\1$', '^(a)?b\1?$', '^(a)?b(?:\1)?$', '^(?:(a)|c)b\1$', '^(a?)b\1$', '^(a+)*b\1{0}$', '^((a)b\2|b)$']) p,
unnest('{b,ab,aba,cb,aabaa}'::text[]) s where s ~ p group by 1 order by 1

create extension hstore; create table item (id serial primary key, doc jsonb, span int4range); select hstore(null::item)

select count(distinct v -> 'id'), count(*) from jsonb_path_query('[{"a": 1, "b": 2}, {"a": 1}, {"a": 1}]', '$[*].keyvalue()') v

create index by_hash on item using hash (id); create index by_gin on item using gin (doc); create index by_gist on item using gist (span);
select relname, array_agg(p order by p) from pg_class, unnest('{can_order,can_multi_col,can_exclude,clusterable,index_scan,backward_scan,asc,orderable,returnable,search_nulls}'::text[]) p
where relname ~ '^(by_|item_pkey)' and coalesce(pg_indexam_has_property(relam, p), pg_index_has_property(oid, p), pg_index_column_has_property(oid, 1, p)) group by 1 order by 1

select string_agg(pg_encoding_max_length(g)::text, '') from generate_series(0, 45) g

select pg_opclass_is_visible(5), pg_opclass_is_visible(1978), pg_column_size('abc'::text), pg_column_size('abc'::bytea), has_language_privilege('plpgsql', 'usage'), pg_tablespace_size(5::oid)

select acldefault('r', 10) @> makeaclitem(10, 10, 'select', false), acldefault('r', 10) @> makeaclitem(10, 10, 'select', true), acldefault('r', 10) @> makeaclitem(0, 10, 'select', false)

select has_server_privilege('none', 'usage')

create policy p on item using (true); create rule r as on delete to item do instead nothing; create domain d as int constraint positive check (value > 0);
select pg_describe_object(tableoid, oid, 0), pg_identify_object(tableoid, oid, 0) from (select tableoid, oid from pg_policy union all select tableoid, oid from pg_rewrite where rulename = 'r'
union all select tableoid, oid from pg_constraint where conname = 'positive') o order by 1

begin; create role sequence_reader; set local role sequence_reader; select pg_sequence_last_value('item_id_seq')

rollback

create sequence drawn; select (array_agg(distinct nextval('drawn')))[200], array_agg(distinct floor(random() * 5)) from generate_series(1, 200)

set standard_conforming_strings = off; set escape_string_warning = off

do $$ declare n int; begin execute 'select length(''a' || chr(92) || 'nb'')' into n; raise notice '%', n; end $$
