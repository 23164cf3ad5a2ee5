/**
 * Functions that read the catalog: definitions as text, names of objects, visibility, comments, sizes.
 *
 * Not here: privileges (privilege-functions.ts), relations of pg_catalog (system/views).
 */

import { DbError } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { candidatesNamed, functionRow, isOperatorVisible } from '../../bind/calls.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { formatType, quoteIdentifier } from '../../bind/type-name.ts'
import { collationName } from '../../catalog/collations.ts'
import { numberOfAttnum } from '../../catalog/column-order.ts'
import { schemaOfFact } from '../../catalog/extensions.ts'
import { factOf } from '../../catalog/facts.ts'
import {
  effectivePath,
  findRelation,
  pgCatalog,
  relationVisible,
  schemaName,
  schemaOfFunction,
  schemaOfType,
  typeVisible,
} from '../../catalog/names.ts'
import { operatorRow } from '../../catalog/operators.ts'
import { overriddenTriggers } from '../../catalog/partitions.ts'
import { predefinedRoles } from '../../catalog/privileges.ts'
import { isPublishable, replicaIdentityIndex } from '../../catalog/publications.ts'
import { isSearchObjectVisible, searchObject } from '../../catalog/search-objects.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { statisticsVisible } from '../../ddl/table/statistics.ts'
import { sharedTableHooks } from '../../ddl/table-hooks.ts'
import {
  columnList,
  constraintDefinition,
  deparserOver,
  expressionText,
  functionArguments,
  functionDefinition,
  functionResult,
  indexDefinition,
  ruleDefinition,
  sqlBodyText,
  statisticsDefinition,
  triggerDefinition,
  viewDefinition,
} from '../../deparse/definitions.ts'
import { deparse } from '../../deparse/expression.ts'
import { partitionConstraint, partitionKey } from '../../deparse/partitions.ts'
import { relay, suspendOn } from '../../execute/awaited.ts'
import { aggregateRow, functionByOid, registerCode } from '../../functions/registry.ts'
import { withQuoting } from '../../functions/string/quote.ts'
import type { CatalogAccess, DdlContext } from '../../session/contexts.ts'
import { splitName } from '../../session/reg-names.ts'
import { sessionOf } from '../../session/session-lookup.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { firstUserOid } from '../../types/oids.ts'
import { builtinType, builtinTypes } from '../../types/registry.ts'
import type { RegKind, TypeContext, Value } from '../../types/type.ts'
import { commentOn } from '../views/cluster.ts'
import { systemKeyDefinition } from '../views/constraints.ts'
import { derivedOid } from '../views/relations.ts'
import { sessionFunction } from './session-functions.ts'
import { registerSizeFunctions } from './size-functions.ts'

/** For code of up to three arguments. */
const catalogFunction: typeof sessionFunction = (source, code) =>
  sessionFunction(source, (s, a, b, c) => withQuoting(s.types, () => code(s, a, b, c)))

const contextOf = (s: DdlContext) => s.bindContext('', new ParameterTypes([], false))

/** pg_dump dumps no rows of a materialized view, so its definition carries those that cannot be recomputed. */
function dumpedDefinition(s: DdlContext, oid: number, pretty: boolean): string | null {
  const [view, text] = [s.catalog.relation(oid), viewDefinition(s, oid, pretty) ?? null]
  const clause = [...sharedTableHooks].find((hooks) => hooks.dumpedClause)?.dumpedClause
  if (view?.relkind !== 'm' || clause === undefined || !s.cachedSettings.isDump) return text
  const x = s.running!
  const prefix = suspendOn(x, view, function* () {
    return yield* relay(x, s, clause(s, view))
  })
  return prefix + text
}

export function registerCatalogFunctions(): void {
  definitions()
  functions()
  names()
  visibility()
  comments()
  sizes()
  sequences()
  describe()
}

/** Answers NULL where the first argument is NULL although PostgreSQL's function is not strict. */
function definitions(): void {
  for (const [suffix, pretty] of [
    ['', false],
    ['_ext', true],
  ] as const) {
    const flag = (given: boolean | undefined) => (pretty ? given === true : false)
    catalogFunction(`pg_get_expr${suffix}`, (s, tree: string, relation: number, p?: boolean) =>
      expressionText(s, tree, relation, flag(p)),
    )
    catalogFunction(
      `pg_get_constraintdef${suffix}`,
      (s, oid: number, p?: boolean) => constraintDefinition(s, oid, flag(p)) ?? systemKeyDefinition(oid) ?? null,
    )
    catalogFunction(`pg_get_viewdef${suffix}`, (s, oid: number, p?: boolean) => dumpedDefinition(s, oid, flag(p)))
    catalogFunction(
      `pg_get_viewdef_name${suffix}`,
      (s, name: string, p?: boolean) => viewDefinition(s, s.types.names.lookup('regclass', name), flag(p)) ?? null,
    )
    catalogFunction(`pg_get_ruledef${suffix}`, (s, oid: number, p?: boolean) => {
      if (oid < firstUserOid) return null
      for (const r of oid < derivedOid(0, 0) ? s.catalog.mentioning('relation', oid) : s.catalog.relations()) {
        if (r.view !== undefined && derivedOid(r.oid, 0) === oid) return ruleDefinition(s, r, flag(p))
        const rule = r.rules?.find((x) => x.oid === oid)
        if (rule !== undefined) return ruleDefinition(s, r, flag(p), rule)
      }
      return null
    })
    catalogFunction(`pg_get_triggerdef${suffix}`, (s, oid: number, p?: boolean) => {
      if (oid < firstUserOid) return null
      const t =
        s.catalog.trigger(oid) ??
        s.catalog
          .mentioning('relation', oid)
          .flatMap((r) => overriddenTriggers(s.catalog, r))
          .find((one) => one.oid === oid)
      return t === undefined ? null : triggerDefinition(s, t, flag(p))
    })
  }
  catalogFunction('pg_get_viewdef_wrap', (s, oid: number) => viewDefinition(s, oid, true) ?? null)
  catalogFunction('pg_get_indexdef', (s, oid: number) => indexDefinition(s, oid, 0, false) ?? null)
  catalogFunction(
    'pg_get_indexdef_ext',
    (s, oid: number, column: number, pretty: boolean) => indexDefinition(s, oid, column, pretty) ?? null,
  )
  catalogFunction('pg_get_partkeydef', (s, oid: number) => {
    const table = s.catalog.relation(oid)
    return table === undefined ? null : partitionKey(s, table)
  })
  catalogFunction('pg_get_partition_constraintdef', (s, oid: number) => {
    const table = s.catalog.relation(oid)
    return table === undefined ? null : partitionConstraint(s, table)
  })
  const statistics = (s: DdlContext, oid: number) =>
    [...s.catalog.statisticsObjects()].find(({ object }) => object.oid === oid)
  catalogFunction('pg_get_statisticsobjdef', (s, oid: number) => {
    const found = statistics(s, oid)
    return found === undefined ? null : statisticsDefinition(s, found)
  })
  catalogFunction('pg_get_statisticsobjdef_columns', (s, oid: number) => {
    const found = statistics(s, oid)
    return found === undefined ? null : columnList(found.table, found.object.columns)
  })
  // They are of columns only.
  catalogFunction('pg_get_statisticsobjdef_expressions', () => null)
}

/** The arguments of a built-in function as its declaration would have them. */
function builtinArguments(s: DdlContext, oid: number, defaults: boolean): string | null {
  const f = factOf('pg_proc', oid)
  if (f === undefined) return null
  const types = (f.proallargtypes ?? f.proargtypes ?? '').split(' ').filter((t) => t !== '')
  const modes = f.proargmodes?.split(' ')
  const names = f.proargnames?.split(' ')
  const values = (f.proargdefaults ?? '').split(', ')
  const inputs = Number(f.pronargs)
  // Defaults belong to the last inputs.
  const first = inputs - Number(f.pronargdefaults)
  let input = 0
  const parts: string[] = []
  types.forEach((type, i) => {
    const mode = modes?.[i] ?? 'i'
    const isInput = mode !== 'o' && mode !== 't'
    const value =
      isInput && input >= first && values.length === inputs - first ? ` DEFAULT ${values[input - first]}` : ''
    if (isInput) input++
    if (mode === 't') return
    const word = { o: 'OUT ', b: 'INOUT ', v: 'VARIADIC ' }[mode] ?? ''
    const name = names?.[i] ? `${quoteIdentifier(names[i])} ` : ''
    parts.push(`${word}${name}${formatType(contextOf(s), Number(type), -2)}${defaults ? value : ''}`)
  })
  const aggregate = aggregateRow(oid)
  if (aggregate === undefined || aggregate.kind === 'n') return parts.join(', ')
  // The aggregated arguments of an ordered set; a variadic one stands on both sides.
  const direct = parts.slice(0, aggregate.directArgs)
  const ordered = parts.length > direct.length ? parts.slice(direct.length) : parts.slice(-1)
  return `${direct.join(', ')}${direct.length > 0 ? ' ' : ''}ORDER BY ${ordered.join(', ')}`
}

function functions(): void {
  catalogFunction('pg_get_function_arguments', (s, oid: number) => {
    const f = s.catalog.function(oid)
    if (f !== undefined) return functionArguments(s, f, false)
    return builtinArguments(s, oid, true)
  })
  catalogFunction('pg_get_function_identity_arguments', (s, oid: number) => {
    const f = s.catalog.function(oid)
    return f !== undefined ? functionArguments(s, f, true) : builtinArguments(s, oid, false)
  })
  catalogFunction('pg_get_function_result', (s, oid: number) => {
    const f = s.catalog.function(oid)
    if (f !== undefined) return functionResult(s, f)
    const row = functionByOid(oid)
    return row === undefined ? null : `${row.returnsSet ? 'SETOF ' : ''}${formatType(contextOf(s), row.result, -2)}`
  })
  catalogFunction('pg_get_functiondef', (s, oid: number) => {
    const f = s.catalog.function(oid)
    return f === undefined ? null : functionDefinition(s, f)
  })
  catalogFunction('pg_get_function_sqlbody', (s, oid: number) => {
    const f = s.catalog.function(oid)
    return f === undefined ? null : sqlBodyText(s, f)
  })
  catalogFunction('pg_get_function_arg_default', (s, oid: number, n: number) => {
    const a = s.catalog.function(oid)?.args[n - 1]
    return a?.default === undefined ? null : deparse(deparserOver(s, undefined, false), a.default)
  })
}

/** to_reg*: NULL instead of an error when there is no such object. */
function lookup(kind: RegKind): (s: DdlContext, text: string) => Value {
  return (s, text) => {
    try {
      if (/^\d+$/.test(text)) return Number(text)
      return s.types.names.lookup(kind, text, true) || null
    } catch (error) {
      if (
        error instanceof DbError &&
        [
          'undefined_table',
          'undefined_object',
          'undefined_function',
          'ambiguous_function',
          'invalid_schema_name',
          'syntax_error',
        ].includes(error.code)
      )
        return null
      throw error
    }
  }
}

const encodingAliases: Readonly<Record<string, string>> = {
  UNICODE: 'UTF8',
  ABC: 'WIN1258',
  ALT: 'WIN866',
  KOI8: 'KOI8R',
  SHIFTJIS: 'SJIS',
  WIN: 'WIN1251',
  ...Object.fromEntries([1, 2, 3, 4, 9, 10, 13, 14, 15, 16].map((part, i) => [`ISO8859${part}`, `LATIN${i + 1}`])),
  ...Object.fromEntries([0, 1, 2, 3, 4, 5, 6, 7, 8].map((last) => [`WINDOWS125${last}`, `WIN125${last}`])),
}

const encodings = [
  'SQL_ASCII',
  'EUC_JP',
  'EUC_CN',
  'EUC_KR',
  'EUC_TW',
  'EUC_JIS_2004',
  'UTF8',
  'MULE_INTERNAL',
  'LATIN1',
  'LATIN2',
  'LATIN3',
  'LATIN4',
  'LATIN5',
  'LATIN6',
  'LATIN7',
  'LATIN8',
  'LATIN9',
  'LATIN10',
  'WIN1256',
  'WIN1258',
  'WIN866',
  'WIN874',
  'KOI8R',
  'WIN1251',
  'WIN1252',
  'ISO_8859_5',
  'ISO_8859_6',
  'ISO_8859_7',
  'ISO_8859_8',
  'WIN1250',
  'WIN1253',
  'WIN1254',
  'WIN1255',
  'WIN1257',
  'KOI8U',
  'SJIS',
  'BIG5',
  'GBK',
  'UHC',
  'GB18030',
  'JOHAB',
  'SHIFT_JIS_2004',
]

function names(): void {
  registerCode('format_type', () => (type: number | null, typmod: number | null, types: TypeContext) => {
    if (type === null) return null
    const s = sessionOf(types)
    return withQuoting(types, () => formatType(contextOf(s), type, typmod ?? -2))
  })
  catalogFunction(
    'pg_get_userbyid',
    (s, oid: number) => s.catalog.role(oid)?.name ?? predefinedRoles.get(oid) ?? `unknown (OID=${oid})`,
  )
  catalogFunction('PG_encoding_to_char', (_s, encoding: number) => encodings[encoding] ?? '')
  catalogFunction('PG_char_to_encoding', (_s, name: string) => {
    const plain = name.toUpperCase().replaceAll(/[^A-Z0-9]/g, '')
    return encodings.findIndex((e) => e.replaceAll('_', '') === (encodingAliases[plain] ?? plain))
  })
  catalogFunction('pg_client_encoding', (s) => s.settings.get('client_encoding'))
  catalogFunction('getdatabaseencoding', () => 'UTF8')
  catalogFunction('pg_encoding_max_length_sql', (_s, encoding: number) =>
    encodings[encoding] === undefined
      ? null
      : 2 + multibyteEncodings.findIndex((names) => names.test(encodings[encoding])),
  )
  catalogFunction('text_regclass', (s, text: string) => s.types.names.lookup('regclass', text))
  for (const kind of [
    'regclass',
    'regtype',
    'regproc',
    'regprocedure',
    'regoper',
    'regoperator',
    'regnamespace',
    'regrole',
    'regcollation',
  ] as const) {
    catalogFunction(`to_${kind}`, lookup(kind))
  }
}

/** Those of up to two, three and four bytes. */
const multibyteEncodings = [/^(SJIS|SHIFT_JIS|BIG5|GBK|UHC)/, /^(EUC_(J|KR|CN)|JOHAB)/, /^(UTF8|EUC_TW|MULE|GB18030)/]

/** Whether an object of the data files is there: those of extensions come and go. */
function isThere(s: CatalogAccess, oid: number): boolean {
  return schemaOfFact(s.catalog, oid) !== undefined
}

function inPath(s: CatalogAccess, oid: number): boolean {
  const schema = oid < firstUserOid ? schemaOfFact(s.catalog, oid) : undefined
  return schema !== undefined && effectivePath(s.names).includes(schema)
}

function visibility(): void {
  catalogFunction('pg_table_is_visible', (s, oid: number) => {
    const r = s.catalog.relation(oid) ?? systemRelation(oid)?.descriptor
    if (r !== undefined) return relationVisible(s.names, r)
    return factOf('pg_index', oid) ? true : null
  })
  catalogFunction('pg_type_is_visible', (s, oid: number) => {
    const name = s.catalog.type(oid)?.name ?? (isThere(s, oid) ? builtinTypes.get(oid)?.name : undefined)
    return name === undefined ? null : typeVisible(s.names, oid, name)
  })
  catalogFunction('pg_function_is_visible', (s, oid: number) => {
    const context = contextOf(s)
    const row = isThere(s, oid) ? functionRow(context, oid) : undefined
    if (row === undefined) return null
    const alike = candidatesNamed(context, [row.name]).find(
      (o) => o.args.length === row.args.length && o.args.every((type, i) => type === row.args[i]),
    )
    return alike?.oid === oid
  })
  catalogFunction('pg_operator_is_visible', (s, oid: number) => {
    const row = operatorRow(s.catalog, oid)
    return row === undefined ? null : isOperatorVisible(contextOf(s), row)
  })
  catalogFunction('pg_statistics_obj_is_visible', (s, oid: number) => {
    const found = [...s.catalog.statisticsObjects()].find(({ object }) => object.oid === oid)
    return found === undefined ? null : statisticsVisible(s, found.object)
  })
  catalogFunction('pg_collation_is_visible', (s, oid: number) =>
    collationName(s.catalog, oid) === undefined ? null : true,
  )
  for (const [name, kind] of [
    ['config', 'searchConfiguration'],
    ['dict', 'searchDictionary'],
  ] as const)
    catalogFunction(`pg_ts_${name}_is_visible`, (s, oid: number) => {
      const object = searchObject(s.catalog, kind, oid)
      return object === undefined ? null : isSearchObjectVisible(s.names, object)
    })
  // Of these kinds there are built-in ones only, and those of extensions.
  for (const kind of ['opclass', 'opfamily', 'conversion', 'ts_parser', 'ts_template']) {
    const file = `pg_${kind}`
    catalogFunction(`pg_${kind}_is_visible`, (s, oid: number) =>
      isThere(s, oid) && factOf(file, oid) ? inPath(s, oid) : null,
    )
  }
  catalogFunction(
    'pg_is_other_temp_schema',
    (s, oid: number) => oid !== s.temporarySchema && (s.catalog.schema(oid)?.name.startsWith('pg_temp_') ?? false),
  )
}

function comments(): void {
  const text = (s: DdlContext, oid: number, sub: number, catalog?: string): Value => {
    const c = commentOn(s, oid, sub)
    if (c === undefined) return null
    const relation = catalog === undefined ? undefined : findRelation(s.names, 'pg_catalog', catalog)
    return relation === undefined || relation.oid === c.classOid ? c.text : null
  }
  catalogFunction('obj_description(oid,name)', (s, oid: number, catalog: string) => text(s, oid, 0, catalog))
  catalogFunction('obj_description(oid)', (s, oid: number) => text(s, oid, 0))
  catalogFunction('shobj_description(oid,name)', (s, oid: number, catalog: string) => text(s, oid, 0, catalog))
  catalogFunction('col_description(oid,int4)', (s, oid: number, column: number) =>
    column === 0 ? null : text(s, oid, column, 'pg_class'),
  )
}

function sizes(): void {
  registerSizeFunctions()
  catalogFunction('pg_tablespace_location', () => '')
  catalogFunction('pg_relation_filenode', (s, oid: number) => s.catalog.relation(oid)?.storage || null)
  catalogFunction('pg_relation_filepath', () => null)
  registerCode('pg_column_size', (site, context) => {
    const type = context.types.type(site.argTypes[0])
    return (value: Value) => {
      if (type.length > 0) return type.length
      const out = new ByteWriter(64)
      type.store(value, out)
      // Each variable-width column has a four-byte end offset.
      return out.length + 4
    }
  })
}

function sequences(): void {
  catalogFunction('pg_get_serial_sequence', (s, table: string, column: string) => {
    const parts = splitName(table)
    const r = findRelation(s.names, parts.length > 1 ? parts[parts.length - 2] : undefined, parts[parts.length - 1])
    if (r === undefined) throw new DbError('undefined_table', `relation "${parts.join('.')}" does not exist`)
    const c = r.columns.find((x) => x.name === column && !x.dropped)
    if (c === undefined)
      throw new DbError('undefined_column', `column "${column}" of relation "${r.name}" does not exist`)
    for (const q of s.catalog.mentioning('relation', [r.oid, c.identitySequence ?? 0])) {
      const owned = q.sequence !== undefined && q.sequence.ownedTable === r.oid && q.sequence.ownedColumn === c.number
      if (owned || c.identitySequence === q.oid)
        return `${quoteIdentifier(schemaName(s.names, q.schema))}.${quoteIdentifier(q.name)}`
    }
    return null
  })
  catalogFunction('pg_sequence_parameters', (s, oid: number) => {
    const q = s.catalog.relation(oid)?.sequence
    if (q === undefined) throw new DbError('undefined_table', `relation with OID ${oid} does not exist`)
    const types = [20, 20, 20, 20, 16, 20, 26].map(builtinType)
    const n = (text: string) => types[0].parse(text, -1, s.types)
    return new SqlRecord(
      types,
      [n(q.start), n(q.min), n(q.max), n(q.increment), q.cycle, n(q.cache), q.type],
      ['start_value', 'minimum_value', 'maximum_value', 'increment', 'cycle_option', 'cache_size', 'data_type'],
    )
  })
  catalogFunction('pg_sequence_last_value', (s, oid: number) => {
    const r = s.catalog.relation(oid)
    if (r === undefined) throw new DbError('undefined_table', `could not open relation with OID ${oid}`)
    if (r.sequence === undefined) throw new DbError('wrong_object_type', `"${r.name}" is not a sequence`)
    if (!s.rights.mayWith(r, 'Ur'))
      throw new DbError('insufficient_privilege', `permission denied for sequence ${r.name}`)
    const { last, called } = s.sequences.current(r)
    return called ? last : null
  })
}

const catalogs = {
  relation: 1259,
  type: 1247,
  namespace: 2615,
  proc: 1255,
  operator: 2617,
  cast: 2605,
  method: 2601,
  opclass: 2616,
  opfamily: 2753,
  constraint: 2606,
  attrdef: 2604,
  rewrite: 2618,
  trigger: 2620,
  policy: 3256,
  role: 1260,
  database: 1262,
  extension: 3079,
}

/** pg_describe_object and pg_identify_object: what an object is called in messages. */
function describe(): void {
  catalogFunction('pg_describe_object', (s, classOid: number, oid: number, sub: number) => {
    if (oid === 0) return null
    const found = identify(s, classOid, oid, sub)
    return found === undefined ? null : found.description
  })
  catalogFunction('pg_identify_object', (s, classOid: number, oid: number, sub: number) => {
    const types = [25, 25, 25, 25].map(builtinType)
    const f = identify(s, classOid, oid, sub)
    return new SqlRecord(types, f === undefined ? [null, null, null, null] : [f.type, f.schema, f.name, f.identity], [
      'type',
      'schema',
      'name',
      'identity',
    ])
  })
  catalogFunction('pg_relation_is_publishable', (s, oid: number) => {
    const r = s.catalog.relation(oid)
    return r === undefined ? (systemRelation(oid) === undefined ? null : false) : isPublishable(r)
  })
  catalogFunction('pg_get_replica_identity_index', (s, oid: number) => {
    const table = s.catalog.relation(oid)
    return (table && replicaIdentityIndex(s.catalog, table)?.oid) ?? null
  })
}

interface Identity {
  readonly type: string
  readonly schema: string | null
  readonly name: string | null
  readonly identity: string
  readonly description: string
}

const relationKinds = { r: 'table', v: 'view', m: 'materialized view', S: 'sequence', i: 'index', c: 'composite type' }

function ofMethod(s: CatalogAccess, type: string, oid: number, file: string, prefix: string): Identity | undefined {
  const fact = factOf(file, oid)
  if (fact === undefined) return undefined
  const [name, method] = [fact[`${prefix}name`]!, factOf('pg_am', Number(fact[`${prefix}method`]))!.amname]
  const schema = schemaName(s.names, schemaOfFact(s.catalog, oid) ?? pgCatalog)
  const shown = inPath(s, oid) ? name : `${quoteIdentifier(schema)}.${name}`
  return {
    type,
    schema,
    name,
    identity: `${quoteIdentifier(schema)}.${name} USING ${method}`,
    description: `${type} ${shown} for access method ${method}`,
  }
}

function identify(s: DdlContext, classOid: number, oid: number, sub: number): Identity | undefined {
  const qualified = (schema: number, name: string) =>
    `${quoteIdentifier(schemaName(s.names, schema))}.${quoteIdentifier(name)}`
  switch (classOid) {
    case catalogs.relation: {
      const r = s.catalog.relation(oid) ?? systemRelation(oid)?.descriptor
      if (r === undefined) return undefined
      const kind = relationKinds[r.relkind]
      const shown = relationVisible(s.names, r) ? quoteIdentifier(r.name) : qualified(r.schema, r.name)
      const column = sub === 0 ? undefined : r.columns[numberOfAttnum(r, sub) - 1]?.name
      return {
        type: column === undefined ? kind : `${kind} column`,
        schema: schemaName(s.names, r.schema),
        name: column === undefined ? r.name : null,
        identity: `${qualified(r.schema, r.name)}${column === undefined ? '' : `.${quoteIdentifier(column)}`}`,
        description:
          column === undefined ? `${kind} ${shown}` : `column ${quoteIdentifier(column)} of ${kind} ${shown}`,
      }
    }
    case catalogs.type: {
      const name = formatType(contextOf(s), oid, -1)
      return {
        type: 'type',
        schema: schemaName(s.names, schemaOfType(s.catalog, oid)),
        name,
        identity: name,
        description: `type ${name}`,
      }
    }
    case catalogs.namespace: {
      const name = schemaName(s.names, oid)
      return { type: 'schema', schema: null, name, identity: quoteIdentifier(name), description: `schema ${name}` }
    }
    case catalogs.proc: {
      const row = functionRow(contextOf(s), oid)
      if (row === undefined) return undefined
      const signature = s.types.names.display('regprocedure', oid)
      return {
        type: 'function',
        schema: schemaName(s.names, schemaOfFunction(s.catalog, oid)),
        name: null,
        identity: signature,
        description: `function ${signature}`,
      }
    }
    case catalogs.operator: {
      const signature = s.types.names.display('regoperator', oid)
      return { type: 'operator', schema: null, name: null, identity: signature, description: `operator ${signature}` }
    }
    case catalogs.cast: {
      const own = s.catalog.descriptor('cast', oid, 0)
      const fact =
        own?.kind === 'cast' ? { castsource: own.sourceType, casttarget: own.targetType } : factOf('pg_cast', oid)
      const [from, to] = [fact?.castsource, fact?.casttarget].map((type) => formatType(contextOf(s), Number(type), -2))
      const description = `cast from ${from} to ${to}`
      return fact && { type: 'cast', schema: null, name: null, identity: `(${from} AS ${to})`, description }
    }
    case catalogs.method: {
      const name = factOf('pg_am', oid)?.amname
      const type = 'access method'
      return name ? { type, schema: null, name, identity: name, description: `${type} ${name}` } : undefined
    }
    case catalogs.opclass:
      return ofMethod(s, 'operator class', oid, 'pg_opclass', 'opc')
    case catalogs.opfamily:
      return ofMethod(s, 'operator family', oid, 'pg_opfamily', 'opf')
    case catalogs.constraint:
      for (const r of s.catalog.mentioning('relation', oid)) {
        const c = r.constraints.find((x) => x.oid === oid)
        if (c === undefined) continue
        const on = relationVisible(s.names, r) ? quoteIdentifier(r.name) : qualified(r.schema, r.name)
        return {
          type: 'table constraint',
          schema: schemaName(s.names, r.schema),
          name: null,
          identity: `${quoteIdentifier(c.name)} on ${qualified(r.schema, r.name)}`,
          description: `constraint ${quoteIdentifier(c.name)} on table ${on}`,
        }
      }
      for (const t of s.catalog.mentioning('type', oid))
        for (const { name } of t.checks?.filter((c) => c.oid === oid) ?? [])
          return {
            type: 'domain constraint',
            schema: schemaName(s.names, t.schema),
            name: null,
            identity: `${quoteIdentifier(name)} on ${qualified(t.schema, t.name)}`,
            description: `constraint ${name}`,
          }
      return undefined
    case catalogs.policy:
      for (const r of s.catalog.mentioning('relation', oid))
        for (const { name } of r.policies?.filter((p) => p.oid === oid) ?? [])
          return {
            type: 'policy',
            schema: null,
            name: null,
            identity: `${quoteIdentifier(name)} on ${qualified(r.schema, r.name)}`,
            description: `policy ${name} on ${identify(s, catalogs.relation, r.oid, 0)!.description}`,
          }
      return undefined
    case catalogs.attrdef:
    case catalogs.rewrite:
      for (const r of s.catalog.relations()) {
        const on = qualified(r.schema, r.name)
        if (classOid === catalogs.rewrite && r.view !== undefined && derivedOid(r.oid, 0) === oid) {
          return {
            type: 'rule',
            schema: null,
            name: null,
            identity: `"_RETURN" on ${on}`,
            description: `rule _RETURN on view ${quoteIdentifier(r.name)}`,
          }
        }
        const rule = r.rules?.find((one) => one.oid === oid)?.name
        if (rule !== undefined)
          return {
            type: 'rule',
            schema: null,
            name: null,
            identity: `${quoteIdentifier(rule)} on ${on}`,
            description: `rule ${rule} on ${identify(s, catalogs.relation, r.oid, 0)!.description}`,
          }
        const c = classOid === catalogs.attrdef ? r.columns.find((x) => derivedOid(r.oid, x.number) === oid) : undefined
        if (c !== undefined)
          return {
            type: 'default value',
            schema: null,
            name: null,
            identity: `for ${on}.${quoteIdentifier(c.name)}`,
            description: `default value for column ${quoteIdentifier(c.name)} of table ${quoteIdentifier(r.name)}`,
          }
      }
      return undefined
    default: {
      const named =
        classOid === catalogs.role
          ? s.catalog.role(oid)
          : classOid === catalogs.database
            ? s.catalog.database(oid)
            : classOid === catalogs.extension
              ? s.catalog.extension(oid)
              : s.catalog.trigger(oid)
      const type = {
        [catalogs.role]: 'role',
        [catalogs.database]: 'database',
        [catalogs.extension]: 'extension',
        [catalogs.trigger]: 'trigger',
      }[classOid]
      if (type === undefined)
        throw new DbError(
          'feature_not_supported',
          `describing objects of ${s.types.names.display('regclass', classOid)} is not supported`,
        )
      return named === undefined
        ? undefined
        : {
            type,
            schema: null,
            name: named.name,
            identity: quoteIdentifier(named.name),
            description: `${type} ${named.name}`,
          }
    }
  }
}
