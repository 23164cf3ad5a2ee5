/** DROP: finds the named objects, and checks that the role may drop them. dependency/drop-objects.ts removes them. */

import { DbError } from '../../base/index.ts'
import { findType, formatType, nameParts, resolveTypeName } from '../bind/type-name.ts'
import type { Descriptor, RelationDescriptor } from '../catalog/descriptors.ts'
import { extensionOf } from '../catalog/extensions.ts'
import { findRelation, requireSchema, schemaNamed } from '../catalog/names.ts'
import { withParts } from '../catalog/partitions.ts'
import { relationWords } from '../plan/query-privileges.ts'
import { dropPolicy } from './access/policies.ts'
import { requireDroppable, requireSchemaOwner, typeWords } from './access/privileges.ts'
import {
  type Command,
  type CommandTable,
  contextOf,
  type DdlContext,
  lockRelation,
  objectTitle,
  refuseInBlock,
  requireUser,
} from './context.ts'
import { dropExtension } from './database/extensions.ts'
import { catalogObject } from './dependency/dependency-graph.ts'
import { dropObjects } from './dependency/drop-objects.ts'
import { dropPublication } from './publication/publications.ts'
import { findRoutine, partNamed, type RoutineKind, routineOf, wordOf } from './routine/routines.ts'
import { dropRule } from './routine/rules.ts'
import { dropTrigger } from './routine/triggers.ts'
import { lockDefaultPartition } from './table/partitions.ts'
import { dropStatistics } from './table/statistics.ts'

export const dropCommands: CommandTable = {
  DropStmt: { transactional: 'inside', writes: true, run: drop },
}

const relkinds: Record<string, { kinds: string; label: string; tag: string }> = {
  OBJECT_TABLE: { kinds: 'r', label: 'table', tag: 'DROP TABLE' },
  OBJECT_VIEW: { kinds: 'v', label: 'view', tag: 'DROP VIEW' },
  OBJECT_MATVIEW: { kinds: 'm', label: 'materialized view', tag: 'DROP MATERIALIZED VIEW' },
  OBJECT_SEQUENCE: { kinds: 'S', label: 'sequence', tag: 'DROP SEQUENCE' },
  OBJECT_INDEX: { kinds: 'i', label: 'index', tag: 'DROP INDEX' },
}

function* drop(session: DdlContext, node: any): Command {
  const cascade = node.behavior === 'DROP_CASCADE'
  if (node.concurrent) refuseInBlock(session, 'DROP INDEX CONCURRENTLY')
  const relation = relkinds[node.removeType]
  if (relation !== undefined) return yield* dropRelations(session, node, relation, cascade)
  const missingOk = node.missing_ok === true
  function* dropAll(find: (name: any) => Descriptor | undefined): Command {
    const found = (node.objects as unknown[]).flatMap((name) => find(name) ?? [])
    yield* dropObjects(
      session,
      found.map((one) => catalogObject(one)),
      cascade,
    )
    return { tag: `DROP ${objectTitle(node.removeType)}` }
  }
  switch (node.removeType) {
    case 'OBJECT_SCHEMA':
      return yield* dropAll((o) => droppedSchema(session, o.String.sval, missingOk))
    case 'OBJECT_TYPE':
    case 'OBJECT_DOMAIN':
      return yield* dropAll((o) => droppedType(session, o.TypeName, missingOk, node.removeType === 'OBJECT_DOMAIN'))
    case 'OBJECT_FUNCTION':
    case 'OBJECT_PROCEDURE':
    case 'OBJECT_ROUTINE':
    case 'OBJECT_AGGREGATE':
      return yield* dropAll((o) => droppedRoutine(session, o.ObjectWithArgs, node.removeType, missingOk))
    case 'OBJECT_TRIGGER':
      for (const o of node.objects as any[]) yield* dropTrigger(session, o, missingOk)
      return { tag: 'DROP TRIGGER' }
    case 'OBJECT_POLICY':
      for (const o of node.objects as any[]) yield* dropPolicy(session, o, missingOk)
      return { tag: 'DROP POLICY' }
    case 'OBJECT_RULE':
      for (const o of node.objects as any[]) yield* dropRule(session, o, missingOk)
      return { tag: 'DROP RULE' }
    case 'OBJECT_STATISTIC_EXT':
      for (const o of node.objects as any[]) yield* dropStatistics(session, o, missingOk)
      return { tag: 'DROP STATISTICS' }
    case 'OBJECT_PUBLICATION':
      for (const o of node.objects) dropPublication(session, o.String.sval, missingOk)
      return { tag: 'DROP PUBLICATION' }
    case 'OBJECT_EXTENSION':
      for (const o of node.objects as any[]) yield* dropExtension(session, o.String.sval, missingOk, cascade)
      return { tag: 'DROP EXTENSION' }
    default:
      if (node.missing_ok && missingWords[node.removeType] !== undefined) return dropMissing(session, node)
      throw new DbError('feature_not_supported', `DROP ${objectTitle(node.removeType).toLowerCase()} is not supported`)
  }
}

/** Kinds of objects of which there are none, as notices call them. */
const missingWords: Readonly<Record<string, string>> = {
  OBJECT_COLLATION: 'collation',
  OBJECT_CONVERSION: 'conversion',
  OBJECT_EVENT_TRIGGER: 'event trigger',
  OBJECT_FDW: 'foreign-data wrapper',
  OBJECT_FOREIGN_SERVER: 'server',
  OBJECT_FOREIGN_TABLE: 'foreign table',
  OBJECT_TSCONFIGURATION: 'text search configuration',
  OBJECT_TSDICTIONARY: 'text search dictionary',
  OBJECT_TSPARSER: 'text search parser',
  OBJECT_TSTEMPLATE: 'text search template',
}

/** DROP … IF EXISTS of what nobody can have made, as generated scripts begin with. */
function dropMissing(session: DdlContext, { objects, removeType }: any): { tag: string } {
  for (const o of objects as any[]) {
    const name = o.String?.sval ?? nameParts(o.List.items).join('.')
    session.notice(`${missingWords[removeType]} "${name}" does not exist, skipping`)
  }
  return { tag: `DROP ${objectTitle(removeType).replaceAll('_', ' ')}` }
}

function* dropRelations(
  session: DdlContext,
  node: any,
  want: { kinds: string; label: string; tag: string },
  cascade: boolean,
): Command {
  const found: RelationDescriptor[] = []
  for (const o of node.objects as any[]) {
    const parts = nameParts(o.List.items)
    const name = parts[parts.length - 1]
    const schema = parts.length > 1 ? parts[parts.length - 2] : undefined
    const relation = findRelation(session.names, schema, name)
    if (relation === undefined) {
      if (!node.missing_ok)
        throw new DbError(
          want.kinds === 'i' ? 'undefined_object' : 'undefined_table',
          `${want.label} "${parts.join('.')}" does not exist`,
        )
      session.notice(`${want.label} "${parts.join('.')}" does not exist, skipping`)
      continue
    }
    requireNoPart(relation.oid, `view ${session.types.names.display('regclass', relation.oid)}`)
    requireUser(relation)
    if (!want.kinds.includes(relation.relkind)) {
      const actual = Object.values(relkinds).find((k) => k.kinds === relation.relkind)
      throw new DbError(
        'wrong_object_type',
        `"${relation.name}" is not a${/^[aeiou]/.test(want.label) ? 'n' : ''} ${want.label}`,
        {
          hint:
            actual === undefined
              ? undefined
              : `Use ${actual.tag} to remove a${/^[aeiou]/.test(actual.label) ? 'n' : ''} ${actual.label}.`,
        },
      )
    }
    requireDroppable(session, relation, relationWords(relation))
    const { catalog } = session
    if (relation.partitionOf !== undefined) {
      yield* lockRelation(session, relation.partitionOf.parent)
      yield* lockDefaultPartition(session, catalog.relationOf(relation.partitionOf.parent))
    }
    for (const { oid } of withParts(catalog, relation.index?.table ?? relation.oid))
      yield* lockRelation(session, oid, undefined, catalog)
    found.push(session.catalog.relationOf(relation.oid))
  }
  for (const relation of found) {
    requireNoIdentity(session, relation)
    if (relation.index !== undefined) requireIndependent(session, relation)
  }
  yield* dropObjects(
    session,
    found.map((relation) => catalogObject(relation)),
    cascade,
  )
  return { tag: want.tag }
}

export function sequencesOf({ catalog }: DdlContext, table: number): RelationDescriptor[] {
  return catalog.mentioning('relation', table).filter((r) => r.sequence?.ownedTable === table)
}

function requireNoIdentity({ catalog }: DdlContext, { oid, name, sequence }: RelationDescriptor): void {
  if (!sequence?.identity) return
  for (const table of catalog.mentioning('relation', oid)) {
    const c = table.columns.find((c) => c.identitySequence === oid)
    if (c !== undefined)
      throw new DbError(
        'dependent_objects_still_exist',
        `cannot drop sequence ${name} because column ${c.name} of table ${table.name} requires it`,
        { hint: `You can drop column ${c.name} of table ${table.name} instead.` },
      )
  }
}

function droppedSchema(session: DdlContext, name: string, missingOk: boolean): Descriptor | undefined {
  const schema = session.catalog.schemaNamed(name)
  if (schema === undefined) {
    if (!missingOk) requireSchema(session.names, name)
    if (!missingOk)
      throw new DbError(
        'insufficient_privilege',
        `cannot drop schema ${name} because it is required by the database system`,
      )
    session.notice(`schema "${name}" does not exist, skipping`)
    return
  }
  requireSchemaOwner(session, schema)
  return schema
}

/** For IF EXISTS: the schema of a name as notices call it, when it is not there. */
function missingSchema(session: DdlContext, parts: readonly string[]): string | undefined {
  const schema = parts.at(-2)
  return schema !== undefined && schemaNamed(session.names, schema) === undefined ? `schema "${schema}"` : undefined
}

function missingType(session: DdlContext, { names, pct_type }: any): string | undefined {
  if (pct_type) return undefined
  const parts = nameParts(names)
  return (
    missingSchema(session, parts) ??
    (findType(contextOf(session), parts) === undefined ? `type "${parts.join('.')}"` : undefined)
  )
}

function droppedType(session: DdlContext, node: any, missingOk: boolean, domain: boolean): Descriptor | undefined {
  const context = contextOf(session)
  const parts = nameParts(node.names)
  const missing = missingOk ? missingType(session, node) : undefined
  if (missing !== undefined) return void session.notice(`${missing} does not exist, skipping`)
  const { type } = resolveTypeName(context, node)
  const descriptor = session.catalog.type(type)
  requireNoPart(type, `type ${formatType(context, type, -1)}`)
  if (descriptor === undefined)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop type ${parts.join('.')} because it is required by the database system`,
    )
  if (domain !== (descriptor.form === 'domain') && domain)
    throw new DbError('wrong_object_type', `"${descriptor.name}" is not a domain`)
  if (descriptor.form === 'composite' && session.catalog.relation(descriptor.relation!)?.relkind !== 'c') {
    const table = session.catalog.relationOf(descriptor.relation!)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop type ${descriptor.name} because table ${table.name} requires it`,
      { hint: `You can drop table ${table.name} instead.` },
    )
  }
  requireDroppable(session, descriptor, `type ${typeWords(session, descriptor)}`)
  const whole = descriptor.element ?? descriptor.range
  if (whole === undefined) return descriptor
  const [part, owner] = [type, whole].map((oid) => `type ${formatType(context, oid, -1)}`)
  throw new DbError('dependent_objects_still_exist', `cannot drop ${part} because ${owner} requires it`, {
    hint: `You can drop ${owner} instead.`,
  })
}

/** What belongs to an extension goes with it, and not alone. */
function requireNoPart(oid: number, what: string): void {
  const extension = extensionOf(oid)
  if (extension !== undefined)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop ${what} because extension ${extension} requires it`,
      { hint: `You can drop extension ${extension} instead.` },
    )
}

function droppedRoutine(session: DdlContext, node: any, kind: RoutineKind, missingOk: boolean): Descriptor | undefined {
  if (missingOk) {
    const parts = nameParts(node.objname)
    const missing =
      missingSchema(session, parts) ??
      ((node.objargs ?? []) as any[]).map((a) => missingType(session, a.TypeName)).find(Boolean) ??
      (findRoutine(session, node, kind) === undefined
        ? `${wordOf(kind)} ${parts.join('.')}(${writtenTypes(node).join(',')})`
        : undefined)
    if (missing !== undefined) return void session.notice(`${missing} does not exist, skipping`)
  }
  const part = partNamed(session, node)
  if (part !== undefined) requireNoPart(part, `function ${session.types.names.display('regprocedure', part)}`)
  const f = routineOf(session, node, kind)
  if (kind === 'OBJECT_FUNCTION' && f.prokind === 'a')
    throw new DbError('wrong_object_type', `"${f.name}" is an aggregate function`, {
      hint: 'Use DROP AGGREGATE to drop aggregate functions.',
    })
  requireDroppable(session, f, `${wordOf(kind)} ${nameParts(node.objname).join('.')}`)
  return f
}

/** Types of arguments as the parser has them: int is pg_catalog.int4. */
function writtenTypes(node: any): string[] {
  return ((node.objargs ?? []) as any[]).map(
    ({ TypeName: t }) => nameParts(t.names).join('.') + '[]'.repeat(t.arrayBounds?.length ?? 0),
  )
}

export function requireIndependent(session: DdlContext, index: RelationDescriptor): void {
  const table = session.catalog.relationOf(index.index!.table)
  const owner = table.constraints.find((c) => c.index === index.oid && c.type !== 'f')
  if (owner !== undefined) {
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop index ${index.name} because constraint ${owner.name} on table ${table.name} requires it`,
      {
        hint: `You can drop constraint ${owner.name} on table ${table.name} instead.`,
      },
    )
  }
  const { partOf } = index.index!
  if (partOf !== undefined) {
    const { name } = session.catalog.relationOf(partOf)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop index ${index.name} because index ${name} requires it`,
      { hint: `You can drop index ${name} instead.` },
    )
  }
}
