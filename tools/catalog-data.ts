/**
 * Dumps the facts of a running PostgreSQL's system catalogs into src/sql/catalog/data/: what types, functions,
 * operators, casts, … there are and what they are called, so that our catalog answers with the same oids and names.
 *
 *   node tools/catalog-data.ts "postgres://postgres@127.0.0.1/postgres"
 *
 * Each file is {"columns": [...], "rows": ["tab-separated values, \\N for null, as COPY writes them", …]}: one row a
 * line, so that differences between versions read well, and one string a row, so that loading is one JSON.parse.
 * Only built-in rows (oid below 16384) are kept; descriptions and view definitions are not.
 *
 * Rows of extensions are added to the same files, under ids that are fixed: the extension's first stands for the schema
 * that it is created in, its objects follow in the order in which CREATE EXTENSION makes them. Those of an extension that
 * this PostgreSQL lacks stay as they are. Their settings are there when their libraries are loaded:
 *
 *   postgres -c shared_preload_libraries=pg_trgm,pg_stat_statements
 *
 * Not here: how the rows are used (src/sql/functions/registry.ts, src/sql/types/registry.ts, src/sql/catalog).
 */

import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { extensionOf, extensions } from '../src/sql/catalog/extensions.ts'
import { firstPostgisOid } from '../src/sql/types/oids.ts'
import { postgisRows } from './postgis-rows.ts'

const builtin = 'oid < 16384'

/** File name to query. `*` never: a new column of a new version must not slip in unseen. */
const queries: Record<string, string> = {
  pg_type: `select oid, typname, typnamespace, typlen, typbyval, typtype, typcategory, typispreferred, typdelim, typrelid,
    typsubscript::text, typelem, typarray, typinput::text, typoutput::text, typreceive::text, typsend::text, typmodin::text,
    typmodout::text, typanalyze::text, typalign, typstorage, typnotnull, typbasetype, typtypmod, typndims, typcollation
    from pg_type where ${builtin} order by oid`,
  pg_proc: `select oid, proname, pronamespace, prolang, procost, prorows, provariadic, prosupport::text, prokind, prosecdef,
    proleakproof, proisstrict, proretset, provolatile, proparallel, pronargs, pronargdefaults, prorettype,
    array_to_string(proargtypes::oid[], ' ') as proargtypes, array_to_string(proallargtypes, ' ') as proallargtypes,
    array_to_string(proargmodes, ' ') as proargmodes, array_to_string(proargnames, ' ', '') as proargnames,
    pg_get_expr(proargdefaults, 0) as proargdefaults, prosrc from pg_proc where ${builtin} order by oid`,
  pg_operator: `select oid, oprname, oprnamespace, oprkind, oprcanmerge, oprcanhash, oprleft, oprright, oprresult, oprcom,
    oprnegate, oprcode::oid, case when oprrest = 0 then '-' else oprrest::text end as oprrest,
    case when oprjoin = 0 then '-' else oprjoin::text end as oprjoin from pg_operator where ${builtin} order by oid`,
  pg_cast: `select oid, castsource, casttarget, castfunc, castcontext, castmethod from pg_cast where ${builtin} order by oid`,
  pg_aggregate: `select aggfnoid::oid, aggkind, aggnumdirectargs, aggtransfn::text, aggfinalfn::text, aggcombinefn::text,
    aggserialfn::text, aggdeserialfn::text, aggmtransfn::text, aggminvtransfn::text, aggmfinalfn::text, aggfinalextra,
    aggmfinalextra, aggfinalmodify, aggmfinalmodify, aggsortop, aggtranstype, aggtransspace, aggmtranstype, aggmtransspace,
    agginitval, aggminitval from pg_aggregate where aggfnoid < 16384 order by 1`,
  pg_am: `select oid, amname, amhandler::text, amtype from pg_am where ${builtin} order by oid`,
  pg_opfamily: `select oid, opfmethod, opfname, opfnamespace from pg_opfamily where ${builtin} order by oid`,
  pg_opclass: `select oid, opcmethod, opcname, opcnamespace, opcfamily, opcintype, opcdefault, opckeytype from pg_opclass
    where ${builtin} order by oid`,
  pg_amop: `select oid, amopfamily, amoplefttype, amoprighttype, amopstrategy, amoppurpose, amopopr, amopmethod,
    amopsortfamily from pg_amop where ${builtin} order by oid`,
  pg_amproc: `select oid, amprocfamily, amproclefttype, amprocrighttype, amprocnum, amproc::oid from pg_amproc
    where ${builtin} order by oid`,
  pg_collation: `select oid, collname, collnamespace, collprovider, collisdeterministic, collencoding, collcollate,
    collctype, colliculocale, collversion from pg_collation where oid < 10000 order by oid`,
  pg_language: `select oid, lanname, lanispl, lanpltrusted, lanplcallfoid, laninline, lanvalidator from pg_language
    where oid < 10000 order by oid`,
  pg_conversion: `select oid, conname, connamespace, conforencoding, contoencoding, conproc::text, condefault
    from pg_conversion where ${builtin} order by oid`,
  pg_range: `select rngtypid, rngsubtype, rngmultitypid, rngcollation, rngsubopc, rngcanonical::text, rngsubdiff::text
    from pg_range where rngtypid < 16384 order by 1`,
  pg_ts_config: `select oid, cfgname, cfgnamespace, cfgparser from pg_ts_config where ${builtin} order by oid`,
  pg_ts_config_map: `select mapcfg, maptokentype, mapseqno, mapdict from pg_ts_config_map where mapcfg < 16384 order by 1, 2, 3`,
  pg_ts_dict: `select oid, dictname, dictnamespace, dicttemplate, dictinitoption from pg_ts_dict where ${builtin} order by oid`,
  pg_ts_parser: `select oid, prsname, prsnamespace, prsstart::text, prstoken::text, prsend::text, prsheadline::text,
    prslextype::text from pg_ts_parser where ${builtin} order by oid`,
  pg_ts_template: `select oid, tmplname, tmplnamespace, tmplinit::text, tmpllexize::text from pg_ts_template
    where ${builtin} order by oid`,
  ts_stop_words: `select replace(file, '.stop', '') as language, array_to_string(regexp_split_to_array(trim(e'\\n' from
    pg_read_file(folder || '/' || file)), '\\s+'), ' ') as words from (select setting || '/tsearch_data' as folder from pg_config
    where name = 'SHAREDIR') s, pg_ls_dir(folder) as file where file ~ '\\.stop$' order by 1`,
  unaccent_rules: `select trim(split_part(line, e'\\t', 2)) as plain, string_agg(split_part(line, e'\\t', 1), '' order by n) as
    letters from (select setting || '/tsearch_data/unaccent.rules' as file from pg_config where name = 'SHAREDIR') s,
    regexp_split_to_table(pg_read_file(file), e'\\n') with ordinality l (line, n) where line <> '' group by 1 order by min(n)`,
  pg_namespace: `select oid, nspname from pg_namespace where ${builtin} and nspname !~ '^pg_(toast|temp)' order by oid`,
  pg_class: `select oid, relname, relnamespace, reltype, relam, relisshared, relkind, relnatts, relreplident
    from pg_class where ${builtin} and relkind in ('r', 'v') order by oid`,
  pg_index: `select indexrelid, c.relname, indrelid, indisunique, indisprimary, indkey::text,
    array_to_string(indclass::oid[], ' ') as indclass, array_to_string(indcollation::oid[], ' ') as indcollation
    from pg_index i join pg_class c on c.oid = indexrelid join pg_class t on t.oid = indrelid
    where indexrelid < 16384 and t.relnamespace = 11 order by 1`,
  pg_attribute: `select attrelid, attname, atttypid, attlen, attnum, attndims, atttypmod, attbyval, attalign, attstorage,
    attnotnull, attcollation from pg_attribute a join pg_class c on c.oid = attrelid where attrelid < 16384
    and relkind in ('r', 'v') and attnum > 0 order by attrelid, attnum`,
  pg_settings: `select name, boot_val as setting, unit, category, context, vartype, min_val, max_val,
    array_to_string(enumvals, ',') as enumvals, boot_val from pg_settings order by name`,
  pg_keywords: `select word, catcode, barelabel from pg_get_keywords() order by word`,
  pg_timezone_abbrevs: `select abbrev, extract(epoch from utc_offset)::int as seconds, is_dst from pg_timezone_abbrevs order by 1`,
  // What each zone has last called each of its offsets: "3600=CET 7200=CEST".
  pg_timezone_names: `select name, (
    select string_agg(label, ' ' order by label) from (
      select distinct on (split_part(label, '=', 1)) label
      from generate_series(timestamptz '1900-01-15Z', '2026-01-15Z', '1000 hours') as t, lateral (
        select case when set_config('timezone', name, true) <> '' then extract(timezone from t) || to_char(t, '=TZ') end
      ) as shown (label)
      order by split_part(label, '=', 1), t desc) as latest
    where label ~ '=[A-Z]' and label !~ 'LMT') as letters
    from pg_timezone_names where name !~ '^(posix|right/|localtime|Factory)' order by name collate "C"`,
}

/** LatticeDB's own functions and views, as lines of COPY. */
const own: Readonly<Record<string, readonly string[]>> = {
  pg_proc: [
    '14400\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t1184\t1186 1184\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket',
    '14401\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t1114\t1186 1114\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket',
    '14402\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t1184\t1186 1184 1184\t\\N\t\\N\tbucket_width ts origin\t\\N\ttime_bucket_origin',
    '14403\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t1114\t1186 1114 1114\t\\N\t\\N\tbucket_width ts origin\t\\N\ttime_bucket_origin',
    '14404\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t1184\t1186 1184 1186\t\\N\t\\N\tbucket_width ts offset\t\\N\ttime_bucket_offset',
    '14405\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t1114\t1186 1114 1186\t\\N\t\\N\tbucket_width ts offset\t\\N\ttime_bucket_offset',
    '14407\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t1184\t1186 1184 25\t\\N\t\\N\tbucket_width ts timezone\t\\N\ttime_bucket_zone',
    '14410\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t1082\t1186 1082\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket_date',
    '14411\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t23\t23 23\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket_int4',
    '14412\ttime_bucket\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t20\t20 20\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket_int8',
    '14420\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t2\t0\t1184\t1186 1184\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket_gapfill',
    '14421\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t4\t0\t1184\t1186 1184 1184 1184\t\\N\t\\N\tbucket_width ts start finish\t\\N\ttime_bucket_gapfill',
    '14422\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t2\t0\t1114\t1186 1114\t\\N\t\\N\tbucket_width ts\t\\N\ttime_bucket_gapfill',
    '14423\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t4\t0\t1114\t1186 1114 1114 1114\t\\N\t\\N\tbucket_width ts start finish\t\\N\ttime_bucket_gapfill',
    '14424\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t3\t0\t1184\t1186 1184 25\t\\N\t\\N\tbucket_width ts timezone\t\\N\ttime_bucket_gapfill',
    '14425\ttime_bucket_gapfill\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ts\ts\t5\t0\t1184\t1186 1184 25 1184 1184\t\\N\t\\N\tbucket_width ts timezone start finish\t\\N\ttime_bucket_gapfill',
    '14430\tlocf\t11\t12\t1\t0\t0\t-\tf\tf\tf\tf\tf\ts\ts\t1\t0\t2283\t2283\t\\N\t\\N\tvalue\t\\N\tgapfill_locf',
    '14431\tlocf\t11\t12\t1\t0\t0\t-\tf\tf\tf\tf\tf\ts\ts\t2\t0\t2283\t2283 16\t\\N\t\\N\tvalue treat_null_as_missing\t\\N\tgapfill_locf',
    '14432\tinterpolate\t11\t12\t1\t0\t0\t-\tf\tf\tf\tf\tf\ts\ts\t1\t0\t701\t701\t\\N\t\\N\tvalue\t\\N\tgapfill_interpolate',
    '14440\tfirst\t11\t12\t1\t0\t0\t-\ta\tf\tf\tf\tf\ti\ts\t2\t0\t2283\t2283 2276\t\\N\t\\N\t\\N\t\\N\taggregate_dummy',
    '14441\tlast\t11\t12\t1\t0\t0\t-\ta\tf\tf\tf\tf\ti\ts\t2\t0\t2283\t2283 2276\t\\N\t\\N\t\\N\t\\N\taggregate_dummy',
    '14450\tlattice_chunks\t11\t12\t1\t1000\t0\t-\tf\tf\tf\tt\tt\tv\tu\t1\t0\t2249\t2205\t2205 1184 1184 20\ti o o o\trelation range_start range_end bytes\t\\N\tlattice_chunks',
    '14451\tlattice_drop_chunks\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t0\t2278\t2205 1184\t\\N\t\\N\trelation older_than\t\\N\tlattice_drop_chunks',
    '14500\tlattice_create_graph\t11\t12\t1\t0\t0\t-\tf\tf\tf\tf\tf\tv\tu\t2\t0\t2278\t25 3802\t\\N\t\\N\tname definition\t\\N\tlattice_create_graph',
    '14501\tlattice_graph_labels\t11\t12\t1\t10\t0\t-\tf\tf\tf\tt\tt\ts\tu\t1\t0\t2249\t2205\t2205 25 25 25 25 25 25 25 25 25 25\ti o o o o o o o o o o\tgraph label kind table_schema table_name key_column key_type source_label source_column target_label target_column\t\\N\tlattice_graph_labels',
    "14502\tgraph_shortest_path\t11\t12\t1\t10\t0\t-\tf\tf\tf\tf\tt\ts\tu\t9\t4\t2249\t2205 25 25 25 25 1009 25 25 23\t2205 25 25 25 25 1009 25 25 23 23 25 25 25 25 701\ti i i i i i i i i o o o o o o\tgraph source_label source_key target_label target_key edge_labels direction weight max_hops step label key edge_label edge_key cost\t'{}'::text[], 'out'::text, ''::text, 2147483647\tlattice_graph_shortest_path",
    "14503\tgraph_reachable\t11\t12\t1\t100\t0\t-\tf\tf\tf\tf\tt\ts\tu\t7\t4\t2249\t2205 25 25 1009 25 23 23\t2205 25 25 1009 25 23 23 25 25 23\ti i i i i i i o o o\tgraph source_label source_key edge_labels direction min_hops max_hops label key hops\t'{}'::text[], 'out'::text, 1, 2147483647\tlattice_graph_reachable",
    '14504\tlattice_graph_compare\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t16\t3802 25 3802\t\\N\t\\N\t\\N\t\\N\tgraph_compare',
    '14505\tlattice_graph_sort_key\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t1\t0\t3807\t3802\t\\N\t\\N\t\\N\t\\N\tgraph_sort_key',
    '15001\tulid\t11\t12\t1\t0\t0\t-\tf\tf\tt\tt\tf\tv\ts\t0\t0\t25\t\t\\N\t\\N\t\\N\t\\N\tulid',
    '15002\trow_ctid\t11\t12\t1\t0\t0\t-\tf\tf\tt\tt\tf\ti\ts\t1\t0\t27\t17\t\\N\t\\N\t\\N\t\\N\trow_ctid',
    '15003\tlattice_cancel_job\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t16\t20\t\\N\t\\N\t\\N\t\\N\tlattice_cancel_job',
    '15005\ttoken\t11\t12\t1\t0\t2276\t-\tf\tf\tf\tt\tf\ti\ts\t1\t0\t20\t2276\t2276\tv\t\\N\t\\N\tlattice_token',
    '15006\tlattice_drop_hints\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t20\t\t\\N\t\\N\t\\N\t\\N\tlattice_drop_hints',
    '14700\tlattice_scrub\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t20\t\t\\N\t\\N\t\\N\t\\N\tlattice_scrub',
    '15095\tlattice_finalize_upgrade\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t23\t\t\\N\t\\N\t\\N\t\\N\tlattice_finalize_upgrade',
    '15020\tlattice_changes\t11\t12\t1\t1000\t0\t-\tf\tf\tf\tf\tt\tv\tu\t3\t2\t2249\t2205 25 23\t2205 25 23 25 1184 25 16 25 114 114 114\ti i i o o o o o o o o\trelation after wait_ms position committed_at operation ends_commit table_name new_row old_row column_types\tNULL::text, 0\tlattice_changes',
    '15021\tlattice_subscribe\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t0\t23\t25 1009\t\\N\t\\N\tquery parameters\t\\N\tlattice_subscribe',
    '15024\tlattice_subscribe\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t3\t0\t23\t25 1009 1009\t\\N\t\\N\tquery parameters identity\t\\N\tlattice_subscribe',
    '15025\tlattice_live_sync\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t2278\t1007\t\\N\t\\N\tsubscriptions\t\\N\tlattice_live_sync',
    '15022\tlattice_unsubscribe\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t16\t23\t\\N\t\\N\tsubscription\t\\N\tlattice_unsubscribe',
    '15023\tlattice_live_results\t11\t12\t1\t10\t0\t-\tf\tf\tf\tt\tt\tv\tu\t0\t0\t2249\t\t23 25 25\to o o\tsubscription position message\t\\N\tlattice_live_results',
    '15045\tlattice_cancel_backend\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t0\t16\t23 23\t\\N\t\\N\tnode_id pid\t\\N\tlattice_cancel_backend',
    '15046\tlattice_cpu_profile\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t0\t114\t23 701\t\\N\t\\N\tnode_id seconds\t\\N\tlattice_cpu_profile',
    '15060\tlattice_rotate_master_key\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t25\t\t\\N\t\\N\t\\N\t\\N\tlattice_rotate_master_key',
    '15061\tlattice_rotate_data_key\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t23\t\t\\N\t\\N\t\\N\t\\N\tlattice_rotate_data_key',
    '15062\tlattice_encryption_status\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t114\t\t\\N\t\\N\t\\N\t\\N\tlattice_encryption_status',
    '15064\tlattice_resolve_conflict\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t3\t0\t16\t2205 3802 25\t\\N\t\\N\t\\N\t\\N\tlattice_resolve_conflict',
    '15065\tlattice_stream_position\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t25\t\t\\N\t\\N\t\\N\t\\N\tlattice_stream_position',
    '15066\tlattice_stream_wait\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t16\t25\t\\N\t\\N\t\\N\t\\N\tlattice_stream_wait',
    '15067\tlattice_stream_check\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t20\t\t\\N\t\\N\t\\N\t\\N\tlattice_stream_check',
    '15068\tlattice_stream_remove\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t16\t25\t\\N\t\\N\t\\N\t\\N\tlattice_stream_remove',
    '15069\tlattice_stream_leave\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t16\t\t\\N\t\\N\t\\N\t\\N\tlattice_stream_leave',
    '15070\tlattice_stream_join\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t16\t\t\\N\t\\N\t\\N\t\\N\tlattice_stream_join',
    "15080\tlattice_backup\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t1\t114\t25 114\t\\N\t\\N\tdestination options\t'{}'::json\tlattice_backup",
    '15081\tlattice_restore\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t2\t0\t114\t25 114\t\\N\t\\N\tsource options\t\\N\tlattice_restore',
    "15082\tlattice_schedule_backup\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t4\t1\t1184\t25 25 25 114\t\\N\t\\N\tname cron destinations options\t'{}'::json\tlattice_schedule_backup",
    '15083\tlattice_unschedule_backup\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t16\t25\t\\N\t\\N\tname\t\\N\tlattice_unschedule_backup',
    '15084\tlattice_keep_history\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t23\t23\t\\N\t\\N\tseconds\t\\N\tlattice_keep_history',
    '15098\tlattice_id\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t20\t\t\\N\t\\N\t\\N\t\\N\tlattice_id',
    '14600\tlattice_document_matches\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t16\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_matches',
    '14601\tlattice_document_update\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_update',
    '14602\tlattice_document_upsert\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_upsert',
    '14603\tlattice_document_project\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_project',
    '14604\tlattice_document_sort_key\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t17\t3802 25 16\t\\N\t\\N\t\\N\t\\N\tdocument_sort_key',
    '14605\tlattice_document_key\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 25\t\\N\t\\N\t\\N\t\\N\tdocument_key',
    '14606\tlattice_document_elements\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 25\t\\N\t\\N\t\\N\t\\N\tdocument_elements',
    '14607\tlattice_document_single\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t16\t3802 25\t\\N\t\\N\t\\N\t\\N\tdocument_single',
    '14608\tlattice_document_text\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t25\t3802 25\t\\N\t\\N\t\\N\t\\N\tdocument_text',
    '14609\tlattice_document_valid\t11\t12\t1\t0\t0\t-\tf\tf\tf\tf\tf\ts\tu\t2\t0\t16\t3802 25\t\\N\t\\N\t\\N\t\\N\tlattice_document_valid',
    '14610\tlattice_document_evaluate\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_evaluate',
    '14611\tlattice_document_stage\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t3802\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_stage',
    '14612\tlattice_document_put\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t3802\t3802 25 3802\t\\N\t\\N\t\\N\t\\N\tdocument_put',
    '14613\tlattice_document_values\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t3\t0\t3802\t3802 25 25\t\\N\t\\N\t\\N\t\\N\tdocument_values',
    '14614\tlattice_document_expiry\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t2\t0\t1184\t3802 3802\t\\N\t\\N\t\\N\t\\N\tdocument_expiry',
    '14615\tlattice_document_order\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t1\t0\t17\t3802\t\\N\t\\N\t\\N\t\\N\tdocument_order',
    '14616\tlattice_document_words\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\ti\ts\t1\t0\t25\t25\t\\N\t\\N\t\\N\t\\N\tdocument_words',
    '14617\tlattice_document_id\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t1\t0\t3802\t16\t\\N\t\\N\t\\N\t\\N\tdocument_id',
    '14618\tlattice_document_require_bson\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tu\t0\t0\t16\t\t\\N\t\\N\t\\N\t\\N\tdocument_require_bson',
    '14801\tuuidv7\t11\t12\t1\t0\t0\t-\tf\tf\tf\tt\tf\tv\tr\t0\t0\t2950\t\t\\N\t\\N\t\\N\t\\N\tuuidv7',
  ],
  pg_aggregate: [
    '14440\tn\t0\t-\t-\t-\t-\t-\t-\t-\t-\tf\tf\tr\tr\t0\t2281\t0\t0\t0\t\\N\t\\N',
    '14441\tn\t0\t-\t-\t-\t-\t-\t-\t-\t-\tf\tf\tr\tr\t0\t2281\t0\t0\t0\t\\N\t\\N',
  ],
  pg_class: [
    '15004\tlattice_jobs\t11\t0\t0\tf\tv\t13\tn',
    '15007\tlattice_ring\t11\t0\t0\tf\tv\t8\tn',
    '15008\tlattice_hints\t11\t0\t0\tf\tv\t3\tn',
    '15009\tlattice_repairs\t11\t0\t0\tf\tv\t5\tn',
    '15010\tlattice_tombstones\t11\t0\t0\tf\tv\t4\tn',
    '15030\tlattice_metrics\t11\t0\t0\tf\tv\t4\tn',
    '15031\tlattice_metrics_history\t11\t0\t0\tf\tv\t4\tn',
    '15032\tlattice_latency_histogram\t11\t0\t0\tf\tv\t4\tn',
    '15033\tlattice_alerts\t11\t0\t0\tf\tv\t9\tn',
    '15034\tlattice_alert_rules\t11\t0\t0\tf\tv\t7\tn',
    '15035\tlattice_capacity_forecast\t11\t0\t0\tf\tv\t12\tn',
    '15036\tlattice_slow_queries\t11\t0\t0\tf\tv\t18\tn',
    '15037\tlattice_index_advice\t11\t0\t0\tf\tv\t10\tn',
    '15038\tlattice_cluster_activity\t11\t0\t0\tf\tv\t12\tn',
    '15039\tlattice_cluster_statements\t11\t0\t0\tf\tv\t12\tn',
    '15040\tlattice_lock_waits\t11\t0\t0\tf\tv\t14\tn',
    '15041\tlattice_logs\t11\t0\t0\tf\tv\t6\tn',
    '15042\tlattice_sstables\t11\t0\t0\tf\tv\t10\tn',
    '15043\tlattice_problems\t11\t0\t0\tf\tv\t6\tn',
    '15044\tlattice_memory\t11\t0\t0\tf\tv\t4\tn',
    '15060\tlattice_peers\t11\t0\t0\tf\tv\t9\tn',
    '15061\tlattice_stream_tables\t11\t0\t0\tf\tv\t6\tn',
    '15062\tlattice_conflicts\t11\t0\t0\tf\tv\t9\tn',
    '15063\tlattice_quarantine\t11\t0\t0\tf\tv\t6\tn',
    '15085\tlattice_backup_schedules\t11\t0\t0\tf\tv\t5\tn',
    '15086\tlattice_archives\t11\t0\t0\tf\tv\t4\tn',
    '15087\tlattice_standby\t11\t0\t0\tf\tv\t5\tn',
    '15096\tlattice_nodes\t11\t0\t0\tf\tv\t26\tn',
    '15097\tlattice_partitions\t11\t0\t0\tf\tv\t12\tn',
    '15098\tlattice_estimate_errors\t11\t0\t0\tf\tv\t7\tn',
    '14800\tlattice_subscriptions\t11\t0\t0\tf\tv\t12\tn',
  ],
  pg_attribute: [
    '15004\tid\t20\t8\t1\t0\t-1\tt\td\tp\tf\t0',
    '15004\tkind\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15004\tdescription\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15004\tdatabase\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15004\towner\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15004\tstate\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15004\tphase\t25\t-1\t7\t0\t-1\tf\ti\tx\tf\t100',
    '15004\trows_done\t20\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '15004\tnode\t23\t4\t9\t0\t-1\tt\ti\tp\tf\t0',
    '15004\tattempts\t23\t4\t10\t0\t-1\tt\ti\tp\tf\t0',
    '15004\tcreated\t1184\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15004\tfinished\t1184\t8\t12\t0\t-1\tt\td\tp\tf\t0',
    '15004\terror\t25\t-1\t13\t0\t-1\tf\ti\tx\tf\t100',
    '15007\treplicas\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15007\tepoch\t20\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15007\tnode\t23\t4\t3\t0\t-1\tt\ti\tp\tf\t0',
    '15007\tlocality\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15007\tcapacity\t701\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15007\tup\t16\t1\t6\t0\t-1\tt\tc\tp\tf\t0',
    '15007\tranges\t23\t4\t7\t0\t-1\tt\ti\tp\tf\t0',
    '15007\tnext_ranges\t23\t4\t8\t0\t-1\tt\ti\tp\tf\t0',
    '15008\tnode\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15008\thints\t20\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15008\tbytes\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15009\treplicas\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15009\tranges\t23\t4\t2\t0\t-1\tt\ti\tp\tf\t0',
    '15009\tunrepaired_ranges\t23\t4\t3\t0\t-1\tt\ti\tp\tf\t0',
    '15009\tstreaming_ranges\t23\t4\t4\t0\t-1\tt\ti\tp\tf\t0',
    '15009\trepaired_until\t1184\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15010\trelid\t26\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15010\trelname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15010\tlive_rows\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15010\ttombstones\t20\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15030\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15030\tat\t1184\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15030\tname\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15030\tvalue\t701\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15031\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15031\tat\t1184\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15031\tname\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15031\tvalue\t701\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15032\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15032\tname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15032\tupper_ms\t701\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15032\tcount\t20\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15033\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15033\tname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15033\tseverity\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15033\tstate\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15033\tsince\t1184\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15033\tmetric\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15033\tvalue\t701\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '15033\tthreshold\t701\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '15033\tsummary\t25\t-1\t9\t0\t-1\tf\ti\tx\tf\t100',
    '15034\tname\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15034\tseverity\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15034\tmetric\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15034\toperator\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15034\tthreshold\t701\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15034\tfor_seconds\t23\t4\t6\t0\t-1\tt\ti\tp\tf\t0',
    '15034\tbuiltin\t16\t1\t7\t0\t-1\tt\tc\tp\tf\t0',
    '15035\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15035\tused_bytes\t20\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15035\tcapacity_bytes\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15035\tgrowth_bytes_per_day\t701\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15035\tdays_until_full\t701\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15035\tfull_at\t1184\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15035\tnodes_to_add\t23\t4\t7\t0\t-1\tt\ti\tp\tf\t0',
    '15035\tmodel\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15035\thistory_days\t701\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '15035\tbacktest_error_bytes\t701\t8\t10\t0\t-1\tt\td\tp\tf\t0',
    '15035\tnaive_error_bytes\t701\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15035\tsummary\t25\t-1\t12\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15036\tat\t1184\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15036\tpid\t23\t4\t3\t0\t-1\tt\ti\tp\tf\t0',
    '15036\tdatname\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tusename\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tapplication_name\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tqueryid\t20\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '15036\tquery\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tduration_ms\t701\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '15036\tsqlstate\t25\t-1\t10\t0\t-1\tf\ti\tx\tf\t100',
    '15036\testimated_rows\t20\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15036\tactual_rows\t20\t8\t12\t0\t-1\tt\td\tp\tf\t0',
    '15036\tanalyzed\t16\t1\t13\t0\t-1\tt\tc\tp\tf\t0',
    '15036\tplan\t25\t-1\t14\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tplan_json\t114\t-1\t15\t0\t-1\tf\ti\tx\tf\t0',
    '15036\tsuggestions\t1009\t-1\t16\t1\t-1\tf\ti\tx\tf\t100',
    '15037\tdatname\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15037\tschemaname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15037\ttablename\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15037\tcolumns\t1009\t-1\t4\t1\t-1\tf\ti\tx\tf\t100',
    '15037\tstatement\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15037\tslow_calls\t20\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15037\testimated_speedup\t701\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '15037\testimated_saving_ms\t701\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '15037\testimated_bytes\t20\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '15037\tquery\t25\t-1\t10\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15038\tpid\t23\t4\t2\t0\t-1\tt\ti\tp\tf\t0',
    '15038\tdatname\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tusename\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tapplication_name\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tclient\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tstate\t25\t-1\t7\t0\t-1\tf\ti\tx\tf\t100',
    '15038\twait_event_type\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15038\tbackend_start\t1184\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '15038\txact_start\t1184\t8\t10\t0\t-1\tt\td\tp\tf\t0',
    '15038\tquery_start\t1184\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15038\tquery\t25\t-1\t12\t0\t-1\tf\ti\tx\tf\t100',
    '15039\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15039\tdatname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15039\tusename\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15039\tqueryid\t20\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15039\tquery\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15039\tcalls\t20\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15039\trows\t20\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '15039\ttotal_ms\t701\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '15039\tmean_ms\t701\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '15039\tmin_ms\t701\t8\t10\t0\t-1\tt\td\tp\tf\t0',
    '15039\tmax_ms\t701\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15039\tstddev_ms\t701\t8\t12\t0\t-1\tt\td\tp\tf\t0',
    '15040\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15040\tpid\t23\t4\t2\t0\t-1\tt\ti\tp\tf\t0',
    '15040\tusename\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tquery\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tquery_start\t1184\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15040\tlocktype\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tmode\t25\t-1\t7\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tdatname\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15040\trelation\t25\t-1\t9\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tblocking_node_id\t23\t4\t10\t0\t-1\tt\ti\tp\tf\t0',
    '15040\tblocking_pid\t23\t4\t11\t0\t-1\tt\ti\tp\tf\t0',
    '15040\tblocking_usename\t25\t-1\t12\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tblocking_state\t25\t-1\t13\t0\t-1\tf\ti\tx\tf\t100',
    '15040\tblocking_query\t25\t-1\t14\t0\t-1\tf\ti\tx\tf\t100',
    '15041\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15041\tat\t1184\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15041\tlevel\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15041\tevent\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15041\tfields\t114\t-1\t5\t0\t-1\tf\ti\tx\tf\t0',
    '15041\tmessage\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15043\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15043\tkind\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15043\tsubject\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15043\tsince\t1184\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15043\tcause\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15043\thint\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15044\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15044\tpart\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15044\tlimit_bytes\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15044\tused_bytes\t20\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15042\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15042\tlevel\t23\t4\t2\t0\t-1\tt\ti\tp\tf\t0',
    '15042\tfile\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15042\tbytes\t20\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15042\tentries\t20\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15042\tdeletions\t20\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15042\tstart_key\t25\t-1\t7\t0\t-1\tf\ti\tx\tf\t100',
    '15042\tend_key\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15042\tstart_relation\t25\t-1\t9\t0\t-1\tf\ti\tx\tf\t100',
    '15042\tend_relation\t25\t-1\t10\t0\t-1\tf\ti\tx\tf\t100',
    '15060\tid\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15060\tname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15060\tself\t16\t1\t3\t0\t-1\tt\tc\tp\tf\t0',
    '15060\tstate\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15060\tlast_seen\t1184\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15060\tapplied\t1184\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15060\tacknowledged\t1184\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '15060\tlag_seconds\t701\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '15060\tproblem\t25\t-1\t9\t0\t-1\tf\ti\tx\tf\t100',
    '15061\trelid\t26\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15061\trelname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15061\tstream_name\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15061\tconflict\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15061\tstate\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15061\tproblem\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15062\trelid\t26\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15062\trelname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15062\tkey\t3802\t-1\t3\t0\t-1\tf\ti\tx\tf\t0',
    '15062\tversion\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15062\tpeer\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15062\tcommitted\t1184\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15062\tdeleted\t16\t1\t7\t0\t-1\tt\tc\tp\tf\t0',
    '15062\twinner\t16\t1\t8\t0\t-1\tt\tc\tp\tf\t0',
    '15062\tdata\t3802\t-1\t9\t0\t-1\tf\ti\tx\tf\t0',
    '15063\ttopic\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15063\tbroker_offset\t20\t8\t2\t0\t-1\tt\td\tp\tf\t0',
    '15063\treceived\t1184\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15063\treason\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15063\tsize\t23\t4\t5\t0\t-1\tt\ti\tp\tf\t0',
    '15063\tfirst_bytes\t17\t-1\t6\t0\t-1\tf\ti\tx\tf\t0',
    '15085\tname\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15085\tcron\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15085\tdestination\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15085\toptions\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15085\tnext_run\t1184\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15086\tdestination\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15086\tnode\t23\t4\t2\t0\t-1\tt\ti\tp\tf\t0',
    '15086\tarchived_until\t1184\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15086\terror\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15087\tsource\t25\t-1\t1\t0\t-1\tf\ti\tx\tf\t100',
    '15087\tstate\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15087\tcurrent_as_of\t1184\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15087\tlag_seconds\t701\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15087\terror\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15096\taddress\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tsql_address\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15096\thttp_address\t25\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tlocality\t25\t-1\t5\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tregion\t25\t-1\t6\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tliveness\t25\t-1\t7\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tstate\t25\t-1\t8\t0\t-1\tf\ti\tx\tf\t100',
    '15096\trole\t25\t-1\t9\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tis_region_leader\t16\t1\t10\t0\t-1\tt\tc\tp\tf\t0',
    '15096\treplicas\t23\t4\t11\t0\t-1\tt\ti\tp\tf\t0',
    '15096\tleases\t23\t4\t12\t0\t-1\tt\ti\tp\tf\t0',
    '15096\tload\t701\t8\t13\t0\t-1\tt\td\tp\tf\t0',
    '15096\tused_bytes\t20\t8\t14\t0\t-1\tt\td\tp\tf\t0',
    '15096\tfree_bytes\t20\t8\t15\t0\t-1\tt\td\tp\tf\t0',
    '15096\tcapacity_bytes\t20\t8\t16\t0\t-1\tt\td\tp\tf\t0',
    '15096\tcpu_rating\t701\t8\t17\t0\t-1\tt\td\tp\tf\t0',
    '15096\tcoordinates\t1022\t-1\t18\t0\t-1\tf\td\tx\tf\t0',
    '15096\tround_trip_ms\t701\t8\t19\t0\t-1\tt\td\tp\tf\t0',
    '15096\tunreliability\t701\t8\t20\t0\t-1\tt\td\tp\tf\t0',
    '15096\tunreliability_history\t1022\t-1\t21\t0\t-1\tf\td\tx\tf\t0',
    '15096\tidentifiers\t20\t8\t22\t0\t-1\tt\td\tp\tf\t0',
    '15096\tidentifier_ranges\t1009\t-1\t23\t0\t-1\tf\ti\tx\tf\t100',
    '15096\tlast_commit\t1184\t8\t24\t0\t-1\tt\td\tp\tf\t0',
    '15096\tstarted_at\t1184\t8\t25\t0\t-1\tt\td\tp\tf\t0',
    '15096\tversion\t25\t-1\t26\t0\t-1\tf\ti\tx\tf\t100',
    '15097\tpartition_id\t20\t8\t1\t0\t-1\tt\td\tp\tf\t0',
    '15097\tstart_key\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15097\tend_key\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '15097\ttables\t1009\t-1\t4\t0\t-1\tf\ti\tx\tf\t100',
    '15097\tis_catalog\t16\t1\t5\t0\t-1\tt\tc\tp\tf\t0',
    '15097\tleaseholder\t23\t4\t6\t0\t-1\tt\ti\tp\tf\t0',
    '15097\treplicas\t1007\t-1\t7\t0\t-1\tf\ti\tx\tf\t0',
    '15097\tlearners\t1007\t-1\t8\t0\t-1\tf\ti\tx\tf\t0',
    '15097\twanted_replicas\t23\t4\t9\t0\t-1\tt\ti\tp\tf\t0',
    '15097\tbytes\t20\t8\t10\t0\t-1\tt\td\tp\tf\t0',
    '15097\tload\t701\t8\t11\t0\t-1\tt\td\tp\tf\t0',
    '15097\tproblem\t25\t-1\t12\t0\t-1\tf\ti\tx\tf\t100',
    '15098\tnode_id\t23\t4\t1\t0\t-1\tt\ti\tp\tf\t0',
    '15098\toperator\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '15098\tobservations\t20\t8\t3\t0\t-1\tt\td\tp\tf\t0',
    '15098\tmean_error\t701\t8\t4\t0\t-1\tt\td\tp\tf\t0',
    '15098\tworst_error\t701\t8\t5\t0\t-1\tt\td\tp\tf\t0',
    '15098\tunderestimates\t20\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '15098\toverestimates\t20\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '14800\tjob_id\t20\t8\t1\t0\t-1\tt\td\tp\tf\t0',
    '14800\tname\t25\t-1\t2\t0\t-1\tf\ti\tx\tf\t100',
    '14800\tstate\t25\t-1\t3\t0\t-1\tf\ti\tx\tf\t100',
    '14800\ttables\t23\t4\t4\t0\t-1\tt\ti\tp\tf\t0',
    '14800\ttables_copied\t23\t4\t5\t0\t-1\tt\ti\tp\tf\t0',
    '14800\tapplied_lsn\t3220\t8\t6\t0\t-1\tt\td\tp\tf\t0',
    '14800\tapply_until\t3220\t8\t7\t0\t-1\tt\td\tp\tf\t0',
    '14800\tchanges\t20\t8\t8\t0\t-1\tt\td\tp\tf\t0',
    '14800\tlast_commit\t1184\t8\t9\t0\t-1\tt\td\tp\tf\t0',
    '14800\tsqlstate\t25\t-1\t10\t0\t-1\tf\ti\tx\tf\t100',
    '14800\terror\t25\t-1\t11\t0\t-1\tf\ti\tx\tf\t100',
    '14800\thint\t25\t-1\t12\t0\t-1\tf\ti\tx\tf\t100',
    '15036\tlock_wait_ms\t701\t8\t17\t0\t-1\tt\td\tp\tf\t0',
    '15036\tblocking_pid\t23\t4\t18\t0\t-1\tt\ti\tp\tf\t0',
  ],
}

function run(url: string, sql: string): string {
  const options = { encoding: 'utf8', maxBuffer: 1 << 28 } as const
  return execFileSync('psql', [url, '-X', '-q', '-v', 'ON_ERROR_STOP=1', '-c', sql], options)
}

const url = process.argv[2]
if (url === undefined) throw new Error('usage: catalog-data.ts <connection URL of a PostgreSQL>')

type Dump = Record<string, { columns: string[]; rows: string[] }>

function dump(at: string, sql: Record<string, string>): Dump {
  const out: Dump = {}
  for (const [name, query] of Object.entries(sql)) {
    const [header, ...rows] = run(at, `copy (${query}) to stdout (format text, header)`).trimEnd().split('\n')
    out[name] = { columns: header.split('\t'), rows }
  }
  return out
}

const ofExtensions =
  'pg_namespace pg_type pg_proc pg_operator pg_cast pg_aggregate pg_am pg_opfamily pg_opclass pg_amop pg_amproc pg_ts_template pg_ts_dict pg_class pg_attribute'.split(
    ' ',
  )

const fileOf = (name: string) => join(import.meta.dirname, '../src/sql/catalog/data', `${name}.json`)

/** What the files have of an extension that this PostgreSQL lacks. */
function keptRows(name: string): Dump {
  const out: Dump = {}
  for (const file of ofExtensions) {
    const { columns, rows } = JSON.parse(readFileSync(fileOf(file), 'utf8'))
    out[file] = { columns, rows: rows.filter((row: string) => extensionOf(Number(idOf(row))) === name) }
  }
  return out
}

const idOf = (row: string) => row.split('\t', 1)[0]

/** Cells, or numbers of a list in one, that can be ids. */
const ids = /(?<![^\t ])\d{5,}(?![^\t ])/g

/** What an extension adds to a new database, its ids counted from `first`. */
function extensionRows(name: string, first: number): Dump {
  const scratch = 'extension_facts'
  const at = new URL(url)
  at.pathname = scratch
  run(url, `create database ${scratch} template template0`)
  try {
    run(at.href, `alter database ${scratch} set search_path = ${scratch}`)
    run(at.href, `create schema ${scratch}; create extension "${name}" schema ${scratch}`)
    const added = ofExtensions.map((file) => [file, queries[file].replaceAll('< 16384', '>= 16384')])
    const rows = dump(at.href, Object.fromEntries(added))
    const fixed = new Map<string, string>()
    // Index methods come last: the ids of what was there before them stay.
    const idsOf = (files: (name: string) => boolean) =>
      Object.entries(rows)
        .flatMap(([file, d]) => (files(file) ? d.rows.map(idOf) : []))
        .sort((a, b) => Number(a) - Number(b))
    const others = idsOf((file) => !['pg_aggregate', 'pg_attribute', 'pg_am'].includes(file))
    for (const id of [...others, ...idsOf((file) => file === 'pg_am')]) fixed.set(id, String(first + fixed.size))
    for (const d of Object.values(rows)) d.rows = d.rows.map((row) => row.replace(ids, (id) => fixed.get(id) ?? id))
    return rows
  } finally {
    run(url, `drop database ${scratch}`)
  }
}

const available = run(url, 'copy (select name from pg_available_extensions) to stdout').split('\n')
const facts = dump(url, queries)
for (const [name, rows] of [...Object.entries(postgisRows), ...Object.entries(own)]) facts[name].rows.push(...rows)
// Each view of ours gets a row type under the view's own OID.
const viewType = facts.pg_type.rows.find((row) => row.includes('\tpg_stat_activity\t'))!.split('\t')
facts.pg_class.rows = facts.pg_class.rows.map((row) => {
  const cells = row.split('\t')
  const [oid, name, schema] = cells
  if (cells[3] !== '0' || Number(oid) < firstPostgisOid) return row
  facts.pg_type.rows.push(
    [oid, name, schema, ...viewType.slice(3, 9), oid, '-', '0', '0', ...viewType.slice(13)].join('\t'),
  )
  return cells.with(3, oid).join('\t')
})
for (const [name, { first }] of extensions) {
  if (first === undefined || name === 'postgis') continue
  const added = available.includes(name) ? extensionRows(name, first) : keptRows(name)
  for (const [file, { rows }] of Object.entries(added)) if (file !== 'pg_namespace') facts[file].rows.push(...rows)
}
for (const [name, { columns, rows }] of Object.entries(facts)) {
  const lines = rows.map((row) => `    ${JSON.stringify(row)}`).join(',\n')
  const text = `{\n  "columns": ${JSON.stringify(columns)},\n  "rows": [\n${lines}\n  ]\n}\n`
  writeFileSync(fileOf(name), text)
  console.log(`${name}: ${rows.length} rows`)
}
