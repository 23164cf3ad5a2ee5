/** Schemas and comments. */

import { DbError, END, type Step } from '../../../base/index.ts'
import { shareUpdateExclusive } from '../../../transaction/index.ts'
import { lookUpRelation } from '../../bind/from.ts'
import { formatType, nameParts, resolveTypeName } from '../../bind/type-name.ts'
import type { RelationDescriptor, SchemaDescriptor } from '../../catalog/descriptors.ts'
import { informationSchema, pgCatalog } from '../../catalog/names.ts'
import { searchClasses } from '../../catalog/search-objects.ts'
import { systemSchemaNamed } from '../../catalog/system-schema.ts'
import { superuser } from '../../session/database/database.ts'
import { initialAcl } from '../access/grants.ts'
import { policyOf } from '../access/policies.ts'
import {
  requireDatabaseCreate,
  requireMember,
  requireOwner,
  requireRelationOwner,
  requireSchemaOwner,
  requireTypeOwner,
} from '../access/privileges.ts'
import { granteeOf, requireRoleAdmin } from '../access/roles.ts'
import { ownCollation } from '../collations.ts'
import {
  type Command,
  type CommandTable,
  columnNamed,
  contextOf,
  type DdlContext,
  lockRelation,
  objectTitle,
} from '../context.ts'
import { ownPublication } from '../publication/publications.ts'
import { ownCast } from '../routine/casts.ts'
import { ownOperator } from '../routine/operators.ts'
import { ownRoutine } from '../routine/routines.ts'
import { ruleOf } from '../routine/rules.ts'
import { triggerOf } from '../routine/triggers.ts'
import { notNullNamed, recordNotNull } from '../table/not-null.ts'
import { ownStatistics } from '../table/statistics.ts'
import { ownSearchObject, searchObjectTypes } from '../text-search.ts'
import { nameNotNull, namesNotNull } from '../type/domain-not-null.ts'
import { ownDatabase } from './databases.ts'

export const schemaCommands: CommandTable = {
  CreateSchemaStmt: { transactional: 'inside', writes: true, run: createSchema },
  CommentStmt: { transactional: 'inside', writes: true, run: comment },
}

export function schemaOf(session: DdlContext, name: string): SchemaDescriptor {
  const schema = session.catalog.schemaNamed(name)
  if (schema === undefined) throw new DbError('invalid_schema_name', `schema "${name}" does not exist`)
  return schema
}

function* createSchema(session: DdlContext, node: any, text: string): Command {
  const role = node.authrole === undefined ? undefined : granteeOf(session, node.authrole)
  const name: string = node.schemaname ?? role?.name
  requireDatabaseCreate(session)
  if (role !== undefined) requireMember(session, role.oid)
  if (session.catalog.schemaNamed(name) !== undefined || systemSchemaNamed(name) !== undefined) {
    if (!node.if_not_exists) throw new DbError('duplicate_schema', `schema "${name}" already exists`)
    session.notice(`schema "${name}" already exists, skipping`, 'NOTICE', { code: 'duplicate_schema' })
    return { tag: 'CREATE SCHEMA' }
  }
  refuseReservedSchema(name)
  const oid = session.newOid()
  const acl = initialAcl(session, 0, 'schema')
  session.change('schema', oid, { kind: 'schema', oid, name, owner: role?.oid ?? session.role, acl })
  const elements: any[] = node.schemaElts ?? []
  const placeOf = (element: any) => elementOrder.indexOf(Object.keys(element)[0])
  for (const element of elements.toSorted((a, b) => placeOf(a) - placeOf(b)))
    yield* inside(session, name, role?.oid, element, text)
  return { tag: 'CREATE SCHEMA' }
}

/** What may be written inside CREATE SCHEMA, in any order: each needs those before it. */
const elementOrder = ['CreateSeqStmt', 'CreateStmt', 'ViewStmt', 'IndexStmt', 'CreateTrigStmt', 'GrantStmt']

/** Objects written inside CREATE SCHEMA belong to it, and find each other without its name. */
function* inside(
  session: DdlContext,
  schema: string,
  role: number | undefined,
  element: any,
  text: string,
): Generator<Step, void, void> {
  const kind = Object.keys(element)[0]
  const inner = element[kind]
  const field = kind === 'ViewStmt' ? 'view' : kind === 'CreateSeqStmt' ? 'sequence' : 'relation'
  const named = inner[field]?.schemaname ?? schema
  if (named !== schema)
    throw new DbError(
      'invalid_schema_definition',
      `CREATE specifies a schema (${named}) different from the one being created (${schema})`,
    )
  const placed =
    inner[field] === undefined ? element : { [kind]: { ...inner, [field]: { ...inner[field], schemaname: schema } } }
  const portal = session.utilityPortal(placed, text, false, text)
  const path = `search_path="${schema.replaceAll('"', '""')}", ${session.settings.get('search_path')}`
  for (;;) {
    const step = session.actingAs({ role, settings: [path] }, () =>
      portal.run({ row: () => true, copyOut: () => true }, 0),
    )
    if (step === END) return
    yield step
  }
}

/** Which catalog holds an object of a kind, as pg_description.classoid. */
const classes = {
  relation: 1259,
  type: 1247,
  schema: 2615,
  function: 1255,
  constraint: 2606,
  database: 1262,
  role: 1260,
  extension: 3079,
  trigger: 2620,
  policy: 3256,
  rule: 2618,
  statistics: 3381,
  publication: 6104,
  collation: 3456,
}

function* comment(session: DdlContext, node: any): Command {
  const { oid, sub, classOid } = commentTarget(session, node)
  if (classOid === classes.relation && session.catalog.relation(oid) !== undefined)
    yield* lockRelation(session, oid, shareUpdateExclusive)
  const text: string | undefined = node.comment === '' ? undefined : node.comment
  session.change('comment', oid, text === undefined ? undefined : { kind: 'comment', oid, sub, classOid, text }, sub)
  return { tag: 'COMMENT' }
}

/** The relation whose part is commented on. */
function owned(session: DdlContext, relation: RelationDescriptor): RelationDescriptor {
  requireOwner(session, relation.owner, `relation ${relation.name}`)
  return relation
}

function commentTarget(session: DdlContext, node: any): { oid: number; sub: number; classOid: number } {
  if (node.objtype === 'OBJECT_CAST') return { oid: ownCast(session, node.object).oid, sub: 0, classOid: 2605 }
  if (node.objtype === 'OBJECT_OPERATOR') return { oid: ownOperator(session, node.object).oid, sub: 0, classOid: 2617 }
  const context = contextOf(session)
  const parts = node.object?.List
    ? nameParts(node.object.List.items)
    : node.object?.String
      ? [node.object.String.sval as string]
      : []
  const range = (names: readonly string[]) =>
    ({ schemaname: names.length > 1 ? names[names.length - 2] : undefined, relname: names[names.length - 1] }) as never
  switch (node.objtype) {
    case 'OBJECT_TABLE':
    case 'OBJECT_VIEW':
    case 'OBJECT_INDEX':
    case 'OBJECT_SEQUENCE':
    case 'OBJECT_MATVIEW': {
      const relation = lookUpRelation(context, range(parts))
      requireRelationOwner(session, relation)
      return { oid: relation.oid, sub: 0, classOid: classes.relation }
    }
    case 'OBJECT_COLUMN': {
      const table = owned(session, lookUpRelation(context, range(parts.slice(0, -1))))
      return { oid: table.oid, sub: columnNamed(table, parts[parts.length - 1]).number, classOid: classes.relation }
    }
    case 'OBJECT_TYPE':
    case 'OBJECT_DOMAIN': {
      const { type: oid } = resolveTypeName(context, node.object.TypeName)
      const type = session.catalog.type(oid)
      if (type === undefined) requireOwner(session, superuser, `type ${formatType(context, oid, -1)}`)
      else requireTypeOwner(session, type)
      return { oid, sub: 0, classOid: classes.type }
    }
    case 'OBJECT_SCHEMA': {
      const oid = session.catalog.schemaNamed(parts[0])?.oid ?? systemSchemaNamed(parts[0])
      if (oid === undefined || oid === pgCatalog || oid === informationSchema)
        throw new DbError('invalid_schema_name', `schema "${parts[0]}" does not exist`)
      const schema = session.catalog.schema(oid)
      if (schema !== undefined) requireSchemaOwner(session, schema)
      return { oid, sub: 0, classOid: classes.schema }
    }
    case 'OBJECT_DATABASE': {
      const database = ownDatabase(session, parts[0])
      return { oid: database.oid, sub: 0, classOid: classes.database }
    }
    case 'OBJECT_ROLE': {
      const role = session.catalog.roleNamed(parts[0])
      if (role === undefined) throw new DbError('undefined_object', `role "${parts[0]}" does not exist`)
      if (role.superuser) requireRoleAdmin(session, role)
      else if (!session.rights.superuser && !session.rights.role.createRole)
        throw new DbError('insufficient_privilege', 'must have CREATEROLE privilege')
      return { oid: role.oid, sub: 0, classOid: classes.role }
    }
    case 'OBJECT_EXTENSION': {
      const oid = parts[0] === 'plpgsql' ? 13000 + 500 : session.catalog.extensionNamed(parts[0])?.oid
      if (oid === undefined) throw new DbError('undefined_object', `extension "${parts[0]}" does not exist`)
      requireOwner(session, session.catalog.extension(oid)?.owner ?? 10, `extension ${parts[0]}`)
      return { oid, sub: 0, classOid: classes.extension }
    }
    case 'OBJECT_TSCONFIGURATION':
    case 'OBJECT_TSDICTIONARY': {
      const kind = searchObjectTypes[node.objtype as keyof typeof searchObjectTypes]
      return { oid: ownSearchObject(session, kind, parts).oid, sub: 0, classOid: searchClasses[kind] }
    }
    case 'OBJECT_COLLATION':
      return { oid: ownCollation(session, parts.at(-1)!).oid, sub: 0, classOid: classes.collation }
    case 'OBJECT_PUBLICATION':
      return { oid: ownPublication(session, parts[0]).oid, sub: 0, classOid: classes.publication }
    case 'OBJECT_STATISTIC_EXT':
      return { oid: ownStatistics(session, parts).object.oid, sub: 0, classOid: classes.statistics }
    case 'OBJECT_TABCONSTRAINT': {
      const table = owned(session, lookUpRelation(context, range(parts.slice(0, -1))))
      const column = notNullNamed(table, parts.at(-1))
      const constraint = column
        ? recordNotNull(session, table, column)
        : table.constraints.find((c) => c.name === parts.at(-1))
      if (constraint === undefined)
        throw new DbError(
          'undefined_object',
          `constraint "${parts[parts.length - 1]}" for table "${table.name}" does not exist`,
        )
      return { oid: constraint.oid, sub: 0, classOid: classes.constraint }
    }
    case 'OBJECT_DOMCONSTRAINT': {
      const [named, constraint] = node.object.List.items
      const domain = session.catalog.type(resolveTypeName(context, named.TypeName).type)
      if (domain !== undefined) requireTypeOwner(session, domain)
      if (domain !== undefined && namesNotNull(domain, constraint.String.sval))
        return { oid: nameNotNull(session, domain, constraint.String.sval), sub: 0, classOid: classes.constraint }
      const found = domain?.checks?.find((c) => c.name === constraint.String.sval)
      if (found === undefined)
        throw new DbError(
          'undefined_object',
          `constraint "${constraint.String.sval}" for domain ${domain?.name} does not exist`,
        )
      return { oid: found.oid, sub: 0, classOid: classes.constraint }
    }
    case 'OBJECT_POLICY': {
      const { table, policy } = policyOf(session, parts)
      owned(session, table)
      return { oid: policy.oid, sub: 0, classOid: classes.policy }
    }
    case 'OBJECT_RULE': {
      const { relation, rule } = ruleOf(session, parts)
      owned(session, relation)
      return { oid: rule.oid, sub: 0, classOid: classes.rule }
    }
    case 'OBJECT_TRIGGER': {
      const trigger = triggerOf(session, parts)
      owned(session, session.catalog.relationOf(trigger.table))
      return { oid: trigger.oid, sub: 0, classOid: classes.trigger }
    }
    case 'OBJECT_FUNCTION':
    case 'OBJECT_PROCEDURE':
    case 'OBJECT_ROUTINE':
    case 'OBJECT_AGGREGATE': {
      const { oid } = ownRoutine(session, node.object.ObjectWithArgs, node.objtype)
      return { oid, sub: 0, classOid: classes.function }
    }
    default:
      throw new DbError('feature_not_supported', `COMMENT ON ${objectTitle(node.objtype)} is not supported`)
  }
}

/** Dumps omit such schemas. */
export function refuseReservedSchema(name: string): void {
  if (name.startsWith('pg_'))
    throw new DbError('reserved_name', `unacceptable schema name "${name}"`, {
      detail: 'The prefix "pg_" is reserved for system schemas.',
    })
}
