/** Reads PostgreSQL's catalogs, and writes the files of src/sql/catalog/data. */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

const builtin = 'oid < 16384'

/** File name to query. `*` never: a new column of a new version must not slip in unseen. */
export const queries: Record<string, string> = {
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
  // zone-labels.ts fills in the letters.
  pg_timezone_names: `select name, null as letters
    from pg_timezone_names where name !~ '^(posix|right/|localtime|Factory)' order by name collate "C"`,
}

export function run(url: string, sql: string): string {
  const options = { encoding: 'utf8', maxBuffer: 1 << 28 } as const
  return execFileSync('psql', [url, '-X', '-q', '-v', 'ON_ERROR_STOP=1', '-c', sql], options)
}

export type Dump = Record<string, { columns: string[]; rows: string[] }>

export function dump(at: string, sql: Record<string, string>): Dump {
  const out: Dump = {}
  for (const [name, query] of Object.entries(sql)) {
    const [header, ...rows] = run(at, `copy (${query}) to stdout (format text, header)`).trimEnd().split('\n')
    out[name] = { columns: header.split('\t'), rows }
  }
  return out
}

export const fileOf = (name: string) => join(import.meta.dirname, '../src/sql/catalog/data', `${name}.json`)

export const idOf = (row: string) => row.split('\t', 1)[0]

/** Cells, or numbers of a list in one, that can be ids. */
export const ids = /(?<![^\t ])\d{5,}(?![^\t ])/g

export function write(facts: Dump): void {
  for (const [name, { columns, rows }] of Object.entries(facts)) {
    const lines = rows.map((row) => `    ${JSON.stringify(row)}`).join(',\n')
    const text = `{\n  "columns": ${JSON.stringify(columns)},\n  "rows": [\n${lines}\n  ]\n}\n`
    writeFileSync(fileOf(name), text)
    console.log(`${name}: ${rows.length} rows`)
  }
}
