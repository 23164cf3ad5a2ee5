create table addr (city text, zip int, state text, n int, j json) with (autovacuum_enabled = false); insert into addr select 'c' || i / 10, i, 's' || i / 100, i % 7 from generate_series(0, 999) i;

create statistics addr_all on city, zip, state from addr;

create statistics s_mcv (mcv) on state, n from addr;

create statistics if not exists s_mcv (mcv) on state, n from addr;

create statistics s_mcv (mcv) on state, n from addr;

create statistics bad on city from addr;

create statistics bad on city, city from addr;

create statistics bad on city, nix from addr;

create statistics bad (nix) on city, zip from addr;

create statistics bad on city, j from addr;

create statistics bad on city, zip from nowhere;

create statistics bad on city, tableoid from addr;

create statistics bad on a, b, c, d, e, f, g, h, i from addr;

create view v as select * from addr; create statistics bad on city, zip from v;

create statistics bad on city, zip from addr, v;

select stxname, stxrelid::regclass, stxnamespace::regnamespace, stxowner::regrole::text = current_user, stxstattarget, stxkeys, stxkind, pg_get_expr(stxexprs, stxrelid) from pg_statistic_ext order by 1;

select pg_get_statisticsobjdef(oid), pg_get_statisticsobjdef_columns(oid), pg_get_statisticsobjdef_expressions(oid), pg_statistics_obj_is_visible(oid) from pg_statistic_ext order by 1;

select * from pg_statistic_ext_data;

analyze addr;

select stxname, stxdinherit, stxdndistinct, stxddependencies, stxdmcv is null, stxdexpr is null from pg_statistic_ext_data join pg_statistic_ext on stxoid = oid order by 1;

select statistics_name, values, nulls, frequency from pg_statistic_ext join pg_statistic_ext_data on oid = stxoid, pg_mcv_list_items(stxdmcv) m, lateral (select stxname as statistics_name) x where stxname = 's_mcv' order by values limit 3;

select schemaname, tablename, statistics_schemaname, statistics_name, attnames, exprs, kinds, inherited, n_distinct, dependencies, array_length(most_common_vals, 1), array_length(most_common_vals, 2), array_length(most_common_val_nulls, 2), most_common_freqs[1], most_common_base_freqs[1] > 0 from pg_stats_ext order by 4;

alter statistics s_mcv rename to s_m; alter statistics s_m set statistics 50; comment on statistics s_m is 'hello'; select stxname, stxstattarget, obj_description(oid, 'pg_statistic_ext') from pg_statistic_ext where stxname ~ 's_m';

select pg_get_statisticsobjdef(oid) from pg_statistic_ext where stxname = 's_m';

alter statistics nix set statistics 1;

alter statistics if exists nix set statistics 1;

alter statistics s_m set statistics 20000;

alter statistics s_m set statistics -2;

alter statistics s_m set statistics -1;

create schema other; alter statistics s_m set schema other; select pg_get_statisticsobjdef(oid), pg_statistics_obj_is_visible(oid) from pg_statistic_ext where stxname = 's_m'; create role someone; alter statistics other.s_m owner to someone;

grant all on schema other to someone; alter statistics other.s_m owner to someone; select stxowner::regrole from pg_statistic_ext where stxname = 's_m';

drop role someone;

drop schema other;

drop statistics nix;

drop statistics if exists nix, no.nix;

alter table addr alter column state type varchar; select stxname from pg_statistic_ext order by 1; select stxname, stxdndistinct is null from pg_statistic_ext_data join pg_statistic_ext on stxoid = oid order by 1;

alter table addr drop column state; select stxname from pg_statistic_ext order by 1;

create statistics copied (mcv, ndistinct) on zip, city from addr; create statistics "Copied 2" (dependencies) on zip, n, city from addr;

create table addr2 (like addr including statistics); select pg_get_statisticsobjdef(oid) from pg_statistic_ext where stxrelid = 'addr2'::regclass order by 1;

create table addr3 (like addr including all); select pg_get_statisticsobjdef(oid) from pg_statistic_ext where stxrelid = 'addr3'::regclass order by 1;

create statistics kept on city, zip from addr; select deptype, refobjid::regclass, refobjsubid from pg_depend where classid = 'pg_statistic_ext'::regclass and objid = (select oid from pg_statistic_ext where stxname = 'kept') and refclassid = 'pg_class'::regclass;

drop statistics kept; drop table addr cascade; select count(*) from pg_statistic_ext;

set role someone; create statistics nope on city, zip from addr2;

reset role; drop schema other cascade; drop table addr2, addr3; drop role someone;

create table odds (a int, b text, c bool) with (autovacuum_enabled = false); insert into odds select case when i % 5 > 0 then i % 5 end, case when i % 5 < 3 then 'low' end, i % 5 = 4 from generate_series(1, 50) i; insert into odds values (1, 'high', null), (2, 'low', true); create statistics o on a, b, c from odds; analyze odds; select n_distinct, dependencies, most_common_freqs[1] from (select * from pg_stats_ext) s;

select values, nulls, round(frequency::numeric, 6), round(base_frequency::numeric, 6) from pg_statistic_ext_data, pg_mcv_list_items(stxdmcv) order by frequency desc, values::text;

alter statistics o set statistics 0; analyze odds; select count(*) from pg_statistic_ext_data;

drop statistics o; drop table odds;

select pg_mcv_list_items('{}');
