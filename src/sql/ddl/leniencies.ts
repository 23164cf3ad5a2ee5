/** DDL that PostgreSQL rejects for the state of the catalog. Earlier releases accepted it and its results are right, so it only draws a warning. */
import type { AlterTableCmd, Node, RangeVar } from '@pgsql/types'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { creationSchemaName, findRelation, isForeignTemporary } from '../catalog/names.ts'
import { triggersFor, withParts } from '../catalog/partitions.ts'
import { hasPart } from '../catalog/stored-constants.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'
import { leniency } from '../parse/lenient-syntax.ts'
import { all, anyOf } from '../parse/syntax-restrictions.ts'
import { Cursor } from '../session/portals/cursor.ts'
import type { Command, DdlContext } from './context.ts'
import { holdersOf } from './table/stored-rows.ts'

type Finding = string | false | undefined

/** They have an order here, and no B-tree operator class in PostgreSQL. */
const unorderedTypes: ReadonlySet<string> = new Set([
  'xid',
  'cid',
  'aclitem',
  'refcursor',
  'pg_snapshot',
  'txid_snapshot',
])
const recursingActions = /^AT_((Add|Drop)Column|AlterColumnType|ColumnDefault|(Set|Drop)NotNull)$/

/** The other kinds of relation on which PostgreSQL has an action. */
const actionsBeyondTables: readonly (readonly [action: RegExp, relkinds: string])[] = [
  [/^AT_ChangeOwner$/, 'vmSi'],
  [/RelOptions$/, 'vmi'],
  [/^AT_ColumnDefault$|Identity$(?<!ReplicaIdentity)/, 'v'],
  [/^AT_(SetStatistics|AttachPartition|SetTableSpace)$/, 'mi'],
  [/^AT_((Set|Reset)Options|SetStorage|SetCompression|ClusterOn|DropCluster|ReplicaIdentity)$/, 'm'],
  [/Logged$/, 'S'],
  [/^AT_((Add|Drop)Column|AlterColumnType)$/, 'c'],
]
/** The kinds of relation that each word after ALTER may name. */
const relkindsByWord: Readonly<Record<string, string>> = {
  OBJECT_TABLE: 'rvmSi',
  OBJECT_VIEW: 'v',
  OBJECT_MATVIEW: 'm',
  OBJECT_SEQUENCE: 'S',
  OBJECT_TYPE: 'c',
}

function named({ names }: DdlContext, { schemaname, relname }: RangeVar): RelationDescriptor[] {
  const relation = findRelation(names, schemaname, relname!)
  return relation === undefined ? [] : [relation]
}

function ofAction(session: DdlContext, table: RelationDescriptor, { subtype, name, def }: AlterTableCmd): Finding {
  const { catalog } = session
  const index = catalog.relationNamed(table.schema, name ?? '')?.index
  const kinds = actionsBeyondTables.find(([action]) => action.test(subtype!))?.[1] ?? ''
  if (!`r${kinds}`.includes(table.relkind)) return `this action on "${table.name}", which is not a table,`
  switch (subtype) {
    case 'AT_AddConstraint': {
      const [{ indexname, conname }] = all('Constraint', [def])
      if (indexname && table.partitioning) return 'USING INDEX on a partitioned table'
      return table.constraints.some((c) => c.name === conname && c.partOf !== undefined) && "repeating a parent's check"
    }
    case 'AT_DropCluster':
      return table.partitioning && 'SET WITHOUT CLUSTER on a partitioned table'
    case 'AT_SetLogged':
    case 'AT_SetUnLogged':
      return (
        table.persistence !== (subtype === 'AT_SetLogged' ? 'p' : 'u') &&
        holdersOf(session, table).length > 0 &&
        'a change of persistence while another table stores the row type'
      )
    case 'AT_SetStatistics':
      return (all('Integer', [def])[0]?.ival ?? 0) < -1 && 'a negative statistics target'
    case 'AT_SetStorage':
    case 'AT_SetCompression': {
      const column = table.columns.find((c) => c.name === name)
      const isFixed = column !== undefined && session.types.types.type(column.type).storage !== 'bytes'
      const known = isFixed ? /^(plain|default)$/i : /^(plain|default|main|external|extended|pglz|lz4)$/i
      return !known.test(all('String', [def])[0].sval!) && `this storage or compression of "${name}"`
    }
    case 'AT_ValidateConstraint':
      return table.constraints.some((c) => c.name === name && 'pux'.includes(c.type)) && 'VALIDATE CONSTRAINT on a key'
    case 'AT_ClusterOn':
      return (
        (table.partitioning ?? index?.predicate ?? !/^(btree|gist)$/.test(index?.method ?? '')) &&
        `CLUSTER ON "${name}"`
      )
    case 'AT_ReplicaIdentity': {
      const [identity] = all('ReplicaIdentityStmt', [def])
      return table.constraints.some((c) => c.name === identity.name && c.deferrable) && 'a deferrable replica identity'
    }
    case 'AT_SetRelOptions':
      return table.partitioning && anyOf(all('List', [def])[0].items, ['fillfactor'])?.concat(' of a partitioned table')
    case 'AT_AlterColumnType':
      return holdersOf(session, table).length > 0 && 'a type change in a row type that another table stores'
    case 'AT_EnableTrigAll':
    case 'AT_DisableTrigAll':
      return (
        !session.rights.superuser &&
        table.constraints.some((c) => c.deferrable) &&
        'TRIGGER ALL beside a deferrable key'
      )
    default:
      return undefined
  }
}

function ignoresOnly(
  { partitioning, constraints }: RelationDescriptor,
  { subtype, name, def }: AlterTableCmd,
): boolean {
  if (partitioning === undefined) return false
  const validates =
    subtype === 'AT_ValidateConstraint' && constraints.some((c) => c.name === name && c.check && !c.validated)
  if (validates || subtype === 'AT_DropExpression') return partitioning.parts.length > 0
  return all('Constraint', [def])[0]?.pktable !== undefined
}

function hasPendingChecks({ deferred }: DdlContext, { constraints, triggers = [] }: RelationDescriptor): boolean {
  return [...constraints.flatMap((c) => (c.type === 'f' ? c.oid : [])), ...triggers].some((oid) =>
    deferred.isPending(oid),
  )
}

function* beforeCommand(session: DdlContext, node: Node): Iterable<Finding> {
  const dropped = all('DropStmt', [node]).flatMap((drop) =>
    drop.removeType === 'OBJECT_TABLE' ? all('List', drop.objects) : [],
  )
  const [alter] = all('AlterTableStmt', [node])
  const tables = [
    ...(alter ? [alter.relation!] : []),
    ...all('TruncateStmt', [node]).flatMap(({ relations }) => all('RangeVar', relations)),
    ...dropped
      .map(({ items }) => all('String', items))
      .map((parts) => ({ schemaname: parts.at(-2)?.sval, relname: parts.at(-1)!.sval })),
  ].flatMap((name) => named(session, name))
  for (const { renameType, relation } of all('RenameStmt', [node]))
    yield renameType === 'OBJECT_TABCONSTRAINT' &&
      named(session, relation!).some((t) => t.ofType) &&
      "renaming a typed table's constraint"
  for (const [word = '', name] of [
    [alter?.objtype, alter?.relation] as const,
    ...all('RenameStmt', [node]).map(({ renameType, relation }) => [renameType, relation] as const),
    ...all('AlterObjectSchemaStmt', [node]).map(({ objectType, relation }) => [objectType, relation] as const),
  ])
    for (const relation of name ? named(session, name) : [])
      yield relkindsByWord[word]?.includes(relation.relkind) === false &&
        `altering "${relation.name}" as another kind of object`
  for (const table of tables) {
    for (const [, portal] of session.portals)
      yield portal instanceof Cursor &&
        portal.isOf(session.block.open()) &&
        portal.tableRead(table.oid) &&
        `DDL on "${table.name}", which an open cursor reads,`
    yield hasPendingChecks(session, table) && `DDL on "${table.name}", which has pending trigger events,`
    for (const action of all('AlterTableCmd', alter?.cmds)) {
      yield ofAction(session, table, action)
      if (!alter.relation!.inh) yield ignoresOnly(table, action) && 'ONLY with an action that covers the partitions too'
      if (alter.relation!.inh && recursingActions.test(action.subtype!))
        yield table.heirs?.some((oid) => isForeignTemporary(session.names, session.catalog.relationOf(oid))) &&
          "altering another session's temporary child table"
    }
  }
}

function repeatsTriggerName(catalog: Catalog, part: RelationDescriptor): boolean {
  return triggersFor(catalog, part).some(({ name }, i, sorted) => sorted[i + 1]?.name === name)
}

function* ofRelation({ catalog, types }: DdlContext, before: Catalog, relation: RelationDescriptor): Iterable<Finding> {
  const old = before.relation(relation.oid)
  if (old === undefined && relation.index?.method === 'btree')
    for (const { name } of relation.columns.map((c) => types.types.type(c.type)))
      yield unorderedTypes.has(name) && `a B-tree index on type ${name}`
  if (relation.partitionOf && repeatsTriggerName(catalog, relation))
    yield !(old && repeatsTriggerName(before, old)) && "a partition's trigger with the name of an inherited one"
  for (const { oid, columns } of relation.statisticsObjects ?? [])
    if (!old?.statisticsObjects?.some((known) => known.oid === oid))
      yield columns.some((n) => hasPart(types.types, relation.columns[n - 1].type, (part) => !part.ordered)) &&
        'CREATE STATISTICS on rows without an order'
  const hasMoved = old !== undefined && old.persistence !== relation.persistence
  const keys = relation.constraints
    .filter((c) => c.foreign && (hasMoved || !old?.constraints.some(({ oid }) => oid === c.oid)))
    .map((constraint) => ({ child: relation, constraint }))
  for (const { child, constraint } of hasMoved ? [...keys, ...referencesTo(catalog, relation.oid)] : keys)
    yield /pu|t[pu]/.test(child.persistence + catalog.relation(constraint.foreign!.table)?.persistence) &&
      'a foreign key between tables of different persistence'
  for (const { constraint } of relation.partitioning ? keys : [])
    yield withParts(catalog, relation.oid)
      .slice(1)
      .some(({ oid }) => oid === constraint.foreign!.table) && "a foreign key to the table's own partition"
  const table = catalog.relation(relation.sequence?.ownedTable ?? 0)
  if (
    table !== undefined &&
    (table.oid !== old?.sequence?.ownedTable || relation.owner !== old.owner) &&
    (old !== undefined || table.schema !== relation.schema)
  )
    yield (table.schema !== relation.schema || table.owner !== relation.owner) &&
      'a sequence owned by a table of another schema or owner'
}

/** PostgreSQL would try to create the relation in the system schema. */
function skipsCatalog({ names }: DdlContext, node: Node): boolean {
  const [name] = [
    ...all('CreateStmt', [node]).map(({ relation }) => relation),
    ...all('CreateSeqStmt', [node]).map(({ sequence }) => sequence),
    ...all('ViewStmt', [node]).map(({ view }) => view),
    ...all('CreateTableAsStmt', [node]).map(({ into }) => into!.rel),
  ]
  if (name === undefined || name.schemaname !== undefined || name.relpersistence === 't') return false
  const at = names.searchPath.indexOf('pg_catalog')
  return at >= 0 && creationSchemaName({ ...names, searchPath: names.searchPath.slice(0, at) }) === undefined
}

/** Runs a command, and warns if it succeeds. */
export function* withLeniencyWarnings(session: DdlContext, node: Node, command: Command): Command {
  const { catalog } = session
  const earlier = session.catalogWriter.changes.length
  const findings = new Set(beforeCommand(session, node))
  const result = yield* command
  findings.add(skipsCatalog(session, node) && 'creating a relation with pg_catalog first in search_path')
  for (const { descriptor } of session.catalogWriter.changes.slice(earlier)) {
    const relation = descriptor?.kind === 'relation' ? session.catalog.relation(descriptor.oid) : undefined
    for (const finding of relation ? ofRelation(session, catalog, relation) : []) findings.add(finding)
  }
  for (const finding of findings) if (finding) session.notice(leniency(finding), 'WARNING')
  return result
}
