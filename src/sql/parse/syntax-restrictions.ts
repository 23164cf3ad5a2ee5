/** Unsupported syntax that consists of supported fields: option names, values, and fields that are read only in other places. */
import type { DefElem, Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'

type KeysOf<Union> = Union extends unknown ? keyof Union : never
type NodeOf<Type extends KeysOf<Node>> = Extract<Node, Record<Type, unknown>>[Type]

/** Returns the SQL of the unsupported clause, if the node has one. */
export type Restriction<T> = (node: T, database: string | undefined) => string | false | undefined

function all<Type extends KeysOf<Node>>(type: Type, nodes: readonly (Node | undefined)[] = []): NodeOf<Type>[] {
  return nodes.flatMap((node) => (node !== undefined && type in node ? [node[type as never]] : []))
}

function option(
  nodes: readonly Node[] | undefined,
  test: (name: string, element: DefElem) => boolean,
): string | undefined {
  const found = all('DefElem', nodes).find((element) => test(element.defname!.toLowerCase(), element))
  return found && `option "${found.defname}"`
}

function otherThan(nodes: readonly Node[] | undefined, known: readonly string[]): string | undefined {
  return option(nodes, (name) => !known.includes(name))
}

/** For commands that report misspelled options as PostgreSQL does. These names are valid there. */
function anyOf(nodes: readonly Node[] | undefined, unsupported: readonly string[]): string | undefined {
  return option(nodes, (name) => unsupported.includes(name))
}

/** Throws with PostgreSQL's message if the first part names another database. */
function sameDatabase(parts: readonly (string | undefined)[], database: string | undefined): false {
  if (parts[0] === database) return false
  throw new DbError('feature_not_supported', `cross-database references are not implemented: "${parts.join('.')}"`)
}

/** Checks a name of the form database.schema.object. */
function qualified(parts: readonly Node[] | undefined, database: string | undefined): string | false {
  return (
    parts?.length === 3 &&
    sameDatabase(
      all('String', parts).map(({ sval }) => sval),
      database,
    )
  )
}

const functionOptions = [
  ...['as', 'language', 'strict', 'security', 'volatility', 'parallel', 'cost', 'rows', 'set'],
  // Ignored: they only permit optimizations.
  ...['leakproof', 'support'],
]
const aggregateOptions = [
  ...['sfunc', 'stype', 'basetype', 'finalfunc', 'initcond'],
  // Ignored: they only permit parallel, moving or indexed evaluation, or describe the state's memory.
  ...['parallel', 'combinefunc', 'serialfunc', 'deserialfunc', 'sortop', 'sspace', 'finalfunc_modify'],
  ...['msfunc', 'minvfunc', 'mstype', 'msspace', 'mfinalfunc', 'mfinalfunc_extra', 'mfinalfunc_modify', 'minitcond'],
]
const vacuumOptions = [
  'analyze',
  // Ignored: they tune or report work on heap pages.
  ...['verbose', 'full', 'freeze', 'skip_locked', 'disable_page_skipping', 'index_cleanup', 'truncate', 'parallel'],
  ...['process_main', 'process_toast', 'skip_database_stats', 'only_database_stats', 'buffer_usage_limit'],
]
const sequenceOptions = ['as', 'increment', 'minvalue', 'maxvalue', 'start', 'cache', 'cycle', 'owned_by']
/** LOGGED and UNLOGGED are ignored: every sequence is durable. */
const identityOptions = [...sequenceOptions, 'sequence_name', 'logged', 'unlogged']
const laterSubscriptionOptions = ['origin', 'password_required', 'run_as_owner', 'failover']
const domainConstraints = /^CONSTR_(NULL|NOTNULL|DEFAULT|CHECK)$/
/** Their names have the table as a further part. */
const tableMembers = /^OBJECT_(COLUMN|TRIGGER|RULE|POLICY|TABCONSTRAINT)$/

/** Throws PostgreSQL's error for an attribute that only a table's constraint can have. */
function isDomainConstraint({ contype, is_no_inherit }: NodeOf<'Constraint'>): boolean {
  if (contype!.endsWith('ENFORCED'))
    throw new DbError('invalid_object_definition', 'specifying constraint enforceability not supported for domains')
  if (is_no_inherit) {
    const kind = contype === 'CONSTR_CHECK' ? 'check' : 'not-null'
    throw new DbError('invalid_object_definition', `${kind} constraints for domains cannot be marked NO INHERIT`)
  }
  return domainConstraints.test(contype!)
}

function objectName(object: Node | undefined, type: string | undefined, database: string | undefined): string | false {
  const parts = all('List', [object])[0]?.items
  return qualified(tableMembers.test(type!) ? parts?.slice(0, -1) : parts, database)
}

/** A bare RESTART changes nothing in a new sequence. */
function newSequence(nodes: readonly Node[] | undefined, known: readonly string[]): string | undefined {
  return option(nodes, (name, { arg }) => (name === 'restart' ? arg !== undefined : !known.includes(name)))
}

export const restrictions: { readonly [Type in KeysOf<Node>]?: Restriction<NodeOf<Type>> } = {
  AlterDefaultPrivilegesStmt: ({ action }) => action?.objtype === 'OBJECT_LARGEOBJECT' && 'ON LARGE OBJECTS',
  AlterDomainStmt: ({ typeName }, database) => qualified(typeName, database),
  AlterEnumStmt: ({ typeName }, database) => qualified(typeName, database),
  AlterFunctionStmt: ({ actions }) => otherThan(actions, functionOptions),
  AlterSeqStmt: ({ options }) => otherThan(options, [...sequenceOptions, 'restart']),
  AlterStatsStmt: ({ stxstattarget }) => stxstattarget === undefined && 'SET STATISTICS DEFAULT',
  AlterSubscriptionStmt: ({ options }) => anyOf(options, laterSubscriptionOptions),
  AlterTableCmd: ({ subtype, def }) =>
    subtype === 'AT_SetIdentity'
      ? otherThan(all('List', [def])[0]?.items, [...sequenceOptions, 'restart', 'generated'])
      : subtype === 'AT_SetStatistics' && def === undefined && 'SET STATISTICS DEFAULT',
  CallStmt: ({ funccall }) => funccall?.agg_order && 'ORDER BY in CALL',
  ColumnDef: ({ typeName }) => typeName?.setof && 'SETOF in the type of a column',
  CommentStmt: ({ object, objtype }, database) => objectName(object, objtype, database),
  Constraint: ({ contype, options }) => contype === 'CONSTR_IDENTITY' && newSequence(options, identityOptions),
  CopyStmt: ({ options }) => {
    const starred = option(options, (name, { arg }) => name !== 'force_quote' && all('A_Star', [arg]).length > 0)
    return starred ? `${starred} with *` : anyOf(options, ['default', 'on_error', 'reject_limit', 'log_verbosity'])
  },
  CreateDomainStmt: ({ constraints, domainname }, database) =>
    !all('Constraint', constraints).every(isDomainConstraint)
      ? 'a domain constraint other than CHECK and NOT NULL'
      : qualified(domainname, database),
  CreateEnumStmt: ({ typeName }, database) => qualified(typeName, database),
  CreateExtensionStmt: ({ options }) => otherThan(options, ['schema', 'new_version', 'cascade']),
  CreateFunctionStmt: ({ options, funcname }, database) =>
    otherThan(options, functionOptions) ?? qualified(funcname, database),
  CreateRangeStmt: ({ typeName }, database) => qualified(typeName, database),
  CreateSeqStmt: ({ options }) => newSequence(options, sequenceOptions),
  CreateSubscriptionStmt: ({ options }) => anyOf(options, laterSubscriptionOptions),
  CreatedbStmt: ({ options }) => anyOf(options, ['oid', 'location', 'icu_rules', 'builtin_locale']),
  DefineStmt: ({ kind, definition, args }) => {
    if (kind !== 'OBJECT_AGGREGATE') return kind === 'OBJECT_COLLATION' && anyOf(definition, ['rules'])
    const isVariadic = all('FunctionParameter', all('List', args)[0]?.items).some(
      ({ mode }) => mode === 'FUNC_PARAM_VARIADIC',
    )
    return isVariadic ? 'a VARIADIC aggregate' : otherThan(definition, aggregateOptions)
  },
  DropStmt: ({ objects, removeType }, database) =>
    objects?.map((object) => objectName(object, removeType, database)).find(Boolean),
  ExplainStmt: ({ options }) => anyOf(options, ['generic_plan', 'memory', 'serialize']),
  FuncCall: ({ funcname }, database) => qualified(funcname, database),
  GrantRoleStmt: ({ granted_roles }) =>
    all('AccessPriv', granted_roles).some(({ cols }) => cols) && 'a column list on a role',
  GrantStmt: ({ privileges, objtype }) => {
    const named = all('AccessPriv', privileges)

    return objtype !== 'OBJECT_TABLE' && named.some(({ cols }) => cols) && 'a column privilege on this kind of object'
  },
  ObjectWithArgs: ({ objname }, database) => qualified(objname, database),
  CreatePublicationStmt: ({ options }) => anyOf(options, ['publish_generated_columns']),
  AlterPublicationStmt: ({ options }) => anyOf(options, ['publish_generated_columns']),
  RangeVar: ({ catalogname, schemaname, relname }, database) =>
    catalogname && sameDatabase([catalogname, schemaname, relname], database),
  // VERBOSE and TABLESPACE are ignored: neither changes the index.
  ReindexStmt: ({ params }) => otherThan(params, ['concurrently', 'verbose', 'tablespace']),
  TypeName: ({ names, pct_type }, database) => !pct_type && qualified(names, database),
  VacuumStmt: ({ options }) => otherThan(options, vacuumOptions),
}
