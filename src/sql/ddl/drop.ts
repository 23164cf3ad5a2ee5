/**
 * DROP: objects and what depends on them. RESTRICT refuses and lists the dependents, CASCADE takes them along.
 */

import { DbError, type Step } from '../../base/index.ts'
import { usesOf } from '../bind/dependencies.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery } from '../bind/scope.ts'
import { findType, formatType, nameParts, resolveTypeName } from '../bind/type-name.ts'
import {
  type Column,
  isConstructor,
  type RelationDescriptor,
  storagesOf,
  type TypeDescriptor,
} from '../catalog/descriptors.ts'
import { extensionOf } from '../catalog/extensions.ts'
import { findRelation, requireSchema, schemaName, schemaNamed } from '../catalog/names.ts'
import { ancestorsOf, withParts } from '../catalog/partitions.ts'
import { referencesTo, referencesToRows } from '../execute/constraints/foreign-keys.ts'
import { relationWords } from '../plan/query-privileges.ts'
import type { Expr, Query } from '../query.ts'
import { dropPolicy, policiesReading, policyWords, removePolicy } from './access/policies.ts'
import { requireDroppable, requireSchemaOwner, typeWords } from './access/privileges.ts'
import { dropCollation } from './collations.ts'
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
import { type DependencyNode, findDependents } from './dependency-walk.ts'
import { dropPublication } from './publication/publications.ts'
import {
  bodiesUsing,
  dropFunctions,
  dropSearchObject,
  dropTypeUsers,
  functionsOf,
  functionWords,
  searchWords,
  type User,
  usersOfFunction,
  withReaders,
} from './routine/function-dependents.ts'
import { findRoutine, partNamed, type RoutineKind, routineOf, wordOf } from './routine/routines.ts'
import { dropRule, removeRule, rulesUsing, ruleWords } from './routine/rules.ts'
import { dropTrigger } from './routine/triggers.ts'
import { dropColumn, removeConstraint } from './table/alter-table.ts'
import { saved } from './table/constraints.ts'
import { leaveParent } from './table/inheritance.ts'
import { leavePartitioning, lockDefaultPartition } from './table/partitions.ts'
import { dropStatistics, removeStatistics, statisticsWords } from './table/statistics.ts'
import { typedTables } from './table/typed-tables.ts'
import { hooksOf } from './table-hooks.ts'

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
  switch (node.removeType) {
    case 'OBJECT_SCHEMA':
      for (const o of node.objects as any[])
        yield* dropSchema(session, o.String.sval, cascade, node.missing_ok === true)
      return { tag: 'DROP SCHEMA' }
    case 'OBJECT_TYPE':
    case 'OBJECT_DOMAIN':
      for (const o of node.objects as any[])
        yield* dropType(session, o.TypeName, cascade, node.missing_ok === true, node.removeType === 'OBJECT_DOMAIN')
      return { tag: node.removeType === 'OBJECT_TYPE' ? 'DROP TYPE' : 'DROP DOMAIN' }
    case 'OBJECT_FUNCTION':
    case 'OBJECT_PROCEDURE':
    case 'OBJECT_ROUTINE':
    case 'OBJECT_AGGREGATE':
      for (const o of node.objects as any[])
        yield* dropRoutine(session, o.ObjectWithArgs, node.removeType, node.missing_ok === true, cascade)
      return { tag: `DROP ${node.removeType.slice('OBJECT_'.length)}` }
    case 'OBJECT_TRIGGER':
      for (const o of node.objects as any[]) yield* dropTrigger(session, o, node.missing_ok === true)
      return { tag: 'DROP TRIGGER' }
    case 'OBJECT_POLICY':
      for (const o of node.objects as any[]) yield* dropPolicy(session, o, node.missing_ok === true)
      return { tag: 'DROP POLICY' }
    case 'OBJECT_RULE':
      for (const o of node.objects as any[]) yield* dropRule(session, o, node.missing_ok === true)
      return { tag: 'DROP RULE' }
    case 'OBJECT_STATISTIC_EXT':
      for (const o of node.objects as any[]) yield* dropStatistics(session, o, node.missing_ok === true)
      return { tag: 'DROP STATISTICS' }
    case 'OBJECT_PUBLICATION':
      for (const o of node.objects) dropPublication(session, o.String.sval, node.missing_ok === true)
      return { tag: 'DROP PUBLICATION' }
    case 'OBJECT_EXTENSION':
      for (const o of node.objects as any[])
        yield* dropExtension(session, o.String.sval, node.missing_ok === true, cascade)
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
  const dropped = new Set(found.map((r) => r.oid))
  for (const { oid } of found) {
    const now = session.catalog.relation(oid)
    if (now !== undefined) yield* dropRelation(session, now, cascade, dropped)
  }
  return { tag: want.tag }
}

/** Relations a bound query reads. */
export function relationsOf(query: Query): Set<number> {
  const out = new Set<number>()
  const visit = (q: Query): void => {
    for (const e of q.entries) if (e.kind === 'relation') out.add(e.relation)
    forEachQueryExpr(q, expr)
    forEachSubquery(q, visit)
  }
  const expr = (e: Expr): void => {
    if (e.kind === 'sublink') visit(e.query)
    if (e.kind === 'nextval') out.add(e.sequence)
    if (e.kind === 'const' && e.type === 2205 && e.text !== undefined && /^\d+$/.test(e.text)) out.add(Number(e.text))
    forEachChild(e, expr)
  }
  visit(query)
  return out
}

export function usesRelation(expr: Expr | undefined, relation: number): boolean {
  if (expr === undefined) return false
  return relationsOf({
    entries: [],
    from: [],
    ctes: [],
    targets: [{ expr, name: '', junk: false }],
    groupBy: [],
    windows: [],
    orderBy: [],
  } as never).has(relation)
}

/** Views that read a relation. */
export function viewsOver(session: DdlContext, relation: number): RelationDescriptor[] {
  return session.catalog
    .mentioning('relation', relation)
    .filter((r) => r.view !== undefined && relationsOf(r.view).has(relation))
}

/** Those that read one of its columns. */
export function viewsReading(session: DdlContext, relation: number, column: number): RelationDescriptor[] {
  return viewsOver(session, relation).filter((v) => usesOf(v.view, undefined).relations.get(relation)?.has(column))
}

const kindNames: Record<string, string> = {
  r: 'table',
  v: 'view',
  m: 'materialized view',
  S: 'sequence',
  i: 'index',
  c: 'type',
}

export function describeRelation(session: DdlContext, r: RelationDescriptor): string {
  const visible = findRelation(session.names, undefined, r.name)?.oid === r.oid
  return `${kindNames[r.relkind]} ${visible ? r.name : `${schemaName(session.names, r.schema)}.${r.name}`}`
}

/** Returns the tables that inherit from a relation and the views that read it, directly or not, by OID. */
function relationsAbove(session: DdlContext, relation: RelationDescriptor): Map<number, Dependent> {
  const nodeOf = (r: RelationDescriptor): DependencyNode => ({
    name: describeRelation(session, r),
    oid: r.oid,
    dependents: () =>
      [...(r.heirs ?? []).map((oid) => session.catalog.relationOf(oid)), ...viewsOver(session, r.oid)].map(nodeOf),
  })
  return new Map(findDependents([nodeOf(relation)]).map((found) => [found.node.oid, found]))
}

/** What depends on something, and what it needs of it, both as errors call them. */
export interface Dependent {
  readonly name: string
  readonly needs: string
}

/**
 * Throws if there are dependents and no CASCADE. With CASCADE, a notice lists them.
 * @param what the dropped object, or undefined for several
 */
export function requireCascade(
  session: DdlContext,
  what: string | undefined,
  dependents: readonly Dependent[],
  cascade: boolean,
): void {
  if (dependents.length === 0) return
  if (!cascade)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop ${what ?? 'desired object(s)'} because other objects depend on ${what === undefined ? 'them' : 'it'}`,
      {
        detail: dependents.map(({ name, needs }) => `${name} depends on ${needs}`).join('\n'),
        hint: 'Use DROP ... CASCADE to drop the dependent objects too.',
      },
    )
  const lines = dependents.map(({ name }) => `drop cascades to ${name}`)
  if (lines.length === 1) session.notice(lines[0])
  else session.notice(`drop cascades to ${lines.length} other objects`, 'NOTICE', { detail: lines.join('\n') })
}

/** @param going objects dropped by the same command: they do not stand in the way. */
export function* dropRelation(
  session: DdlContext,
  relation: RelationDescriptor,
  cascade: boolean,
  going: ReadonlySet<number> = new Set(),
): Generator<Step, void, void> {
  const { catalog } = session
  if (relation.relkind === 'i') return yield* dropIndexWithKeys(session, relation, cascade)
  for (const hooks of hooksOf(relation)) hooks.dropping?.(session, relation)
  const views = viewsOver(session, relation.oid).filter((v) => v.oid !== relation.oid)
  const foreign = referencesToRows(catalog, relation).filter((r) => r.child.oid !== relation.oid)
  requireNoIdentity(session, relation)
  const policies = policiesReading(session, relation.oid)
  const rules = rulesUsing(session, relation.oid).filter((r) => !views.some((v) => v.oid === r.relation.oid))
  const above = relationsAbove(session, relation)
  const relations = [...above].flatMap(([oid, dependent]) => (going.has(oid) ? [] : [dependent]))
  const blocking = [
    ...foreign
      .filter((f) => !going.has(f.child.oid) && f.constraint.partOf === undefined)
      .map((f) => `constraint ${f.constraint.name} on ${describeRelation(session, f.child)}`),
    ...policies.filter((p) => !going.has(p.table.oid)).map((p) => policyWords(session, p)),
    ...rules.filter((r) => !going.has(r.relation.oid)).map((r) => ruleWords(session, r)),
  ]
  const what = describeRelation(session, relation)
  const seen = new Set(going)
  const bodies = [relation, ...views].flatMap((r) => [
    ...bodiesUsing(session, [r.oid], (uses) => uses.relations.has(r.oid), describeRelation(session, r), seen),
  ])
  const rows = new Set([relation.rowType, catalog.type(relation.rowType)?.array ?? 0].filter((t) => t !== 0))
  const callers = [...functionsOf(session, rows, `type ${relation.name}`, seen)]
  const sequences = relation.relkind === 'S' ? [relation] : sequencesOf(session, relation.oid)
  const goes = (r: RelationDescriptor) =>
    [r, ...ancestorsOf(catalog, r)].some(({ oid }) => oid === relation.oid || going.has(oid) || above.has(oid))
  const numbered = [...usersOfSequences(session, sequences, goes)]
  const dependents = [
    ...relations,
    ...blocking.map((name) => ({ name, needs: what })),
    ...numbered,
    ...bodies,
    ...callers,
  ]
  requireCascade(session, what, dependents, cascade)
  const told = above.size === 0 ? going : new Set([...going, ...above.keys()])
  for (const b of [...numbered, ...bodies, ...callers]) yield* b.drop()
  for (const f of foreign) {
    const child = session.catalog.relation(f.child.oid)
    if (child === undefined) continue
    yield* lockRelation(session, child.oid)
    saved(session, { ...child, constraints: child.constraints.filter((c) => c.oid !== f.constraint.oid) })
  }
  for (const { table, policy } of policies) removePolicy(session, table, policy)
  for (const r of rules) removeRule(session, r)
  for (const part of [...(relation.heirs ?? []), ...(relation.partitioning?.parts ?? [])]) {
    yield* lockRelation(session, part)
    if (session.catalog.relation(part) !== undefined)
      yield* dropRelation(session, session.catalog.relationOf(part), cascade, told)
  }
  const rowType = session.catalog.type(relation.rowType)
  if (rowType !== undefined) yield* dropTypeUsers(session, rowType, what, cascade, told)
  removeRelation(session, session.catalog.relation(relation.oid) ?? relation)
  // Views may read each other in a circle: this one is gone before those that read it are looked at.
  for (const v of views)
    if (session.catalog.relation(v.oid) !== undefined)
      yield* dropRelation(session, session.catalog.relationOf(v.oid), true, told)
}

function removeRelation(session: DdlContext, relation: RelationDescriptor): void {
  for (const oid of relation.indexes) {
    const index = session.catalog.relation(oid)
    if (index === undefined) continue
    if (index.storage !== relation.storage) session.catalogWriter.dropStorage(index.storage)
    forget(session, index)
  }
  for (const r of sequencesOf(session, relation.oid)) {
    session.catalogWriter.dropStorage(r.storage)
    forget(session, r)
  }
  const parent = relation.partitionOf && session.catalog.relation(relation.partitionOf.parent)
  if (parent !== undefined) leavePartitioning(session, parent, relation.oid)
  for (const oid of relation.parents ?? []) leaveParent(session, session.catalog.relationOf(oid), relation.oid)
  for (const t of session.catalog.triggersOf(relation.oid)) session.change('trigger', t.oid, undefined)
  if (relation.relkind !== 'v') for (const id of storagesOf(relation)) session.catalogWriter.dropStorage(id)
  forget(session, relation)
  if (session.catalog.statistics(relation.oid) !== undefined) session.change('statistics', relation.oid, undefined)
  if (relation.rowType !== 0) forgetType(session, session.catalog.type(relation.rowType))
}

function forget(session: DdlContext, relation: RelationDescriptor): void {
  for (const column of [{ number: 0 }, ...relation.columns]) {
    if (session.catalog.comment(relation.oid, column.number) !== undefined)
      session.change('comment', relation.oid, undefined, column.number)
  }
  session.change('relation', relation.oid, undefined)
}

/** A range type takes its multirange and the functions that make them along. */
function forgetType(session: DdlContext, type: TypeDescriptor | undefined): void {
  if (type === undefined) return
  if (type.form === 'range' || type.form === 'multirange')
    for (const f of session.catalog.mentioning('function', type.oid))
      if (isConstructor(f) && f.result === type.oid) session.change('function', f.oid, undefined)
  if (type.multirange !== undefined) forgetType(session, session.catalog.type(type.multirange))
  if (type.array !== 0) session.change('type', type.array, undefined)
  session.change('type', type.oid, undefined)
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

/** Defaults and views. @param goes whether a relation, or its column, is dropped anyway */
function* usersOfSequences(
  session: DdlContext,
  sequences: readonly RelationDescriptor[],
  goes: (table: RelationDescriptor, column?: Column) => boolean,
): Iterable<User> {
  for (const sequence of sequences)
    for (const table of session.catalog.mentioning('relation', sequence.oid))
      for (const c of table.columns) {
        if (!usesRelation(c.default, sequence.oid) || goes(table, c)) continue
        yield {
          name: `default value for column ${c.name} of ${describeRelation(session, table)}`,
          needs: describeRelation(session, sequence),
          drop: function* () {
            removeDefault(session, table.oid, c.number)
          },
        }
      }
  for (const sequence of sequences)
    for (const view of viewsOver(session, sequence.oid))
      if (!goes(view)) yield* withReaders(session, view, describeRelation(session, sequence))
}

export function removeDefault(session: DdlContext, table: number, column: number): void {
  const relation = session.catalog.relation(table)
  if (relation === undefined) return
  saved(session, {
    ...relation,
    columns: relation.columns.map((c) => (c.number === column ? { ...c, default: undefined } : c)),
  })
}

/** Foreign keys look their parents up in it. */
function* dropIndexWithKeys(
  session: DdlContext,
  index: RelationDescriptor,
  cascade: boolean,
): Generator<Step, void, void> {
  const what = describeRelation(session, index)
  dropIndex(session, index)
  const keys = referencesTo(session.catalog, index.index!.table).filter((r) => r.constraint.index === index.oid)
  const dependents = keys.map((k) => ({
    name: `constraint ${k.constraint.name} on ${describeRelation(session, k.child)}`,
    needs: what,
  }))
  requireCascade(session, what, dependents, cascade)
  for (const { child, constraint } of keys) {
    yield* lockRelation(session, child.oid)
    removeConstraint(session, child.oid, constraint.oid)
  }
}

export function dropIndex(session: DdlContext, index: RelationDescriptor, byConstraint = false): void {
  const table = session.catalog.relationOf(index.index!.table)
  const owner = table.constraints.find((c) => c.index === index.oid && c.type !== 'f')
  if (owner !== undefined && !byConstraint) {
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop index ${index.name} because constraint ${owner.name} on table ${table.name} requires it`,
      {
        hint: `You can drop constraint ${owner.name} on table ${table.name} instead.`,
      },
    )
  }
  const { partOf } = index.index!
  if (partOf !== undefined && !byConstraint) {
    const { name } = session.catalog.relationOf(partOf)
    throw new DbError(
      'dependent_objects_still_exist',
      `cannot drop index ${index.name} because index ${name} requires it`,
      { hint: `You can drop index ${name} instead.` },
    )
  }
  for (const part of table.partitioning?.parts ?? [])
    for (const oid of session.catalog.relationOf(part).indexes) {
      const own = session.catalog.relationOf(oid)
      if (own.index!.partOf !== index.oid) continue
      if (own.index!.constraint === undefined) dropIndex(session, own, true)
      // A primary key that stood in for the index has the partition's rows under it, and stays.
      else if (own.index!.primary) saved(session, { ...own, index: { ...own.index!, partOf: undefined } })
      else removeConstraint(session, part, own.index!.constraint)
    }
  if (index.storage !== table.storage) session.catalogWriter.dropStorage(index.storage)
  forget(session, index)
  saved(session, { ...session.catalog.relationOf(table.oid), indexes: table.indexes.filter((i) => i !== index.oid) })
}

function* dropSchema(
  session: DdlContext,
  name: string,
  cascade: boolean,
  missingOk: boolean,
): Generator<Step, void, void> {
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
  const { catalog } = session
  const relations = catalog.inSchema('relation', schema.oid).filter((r) => r.relkind !== 'i')
  const types = catalog
    .inSchema('type', schema.oid)
    .filter((t) => t.form === 'enum' || t.form === 'domain' || t.form === 'range')
  const functions = catalog.inSchema('function', schema.oid).filter((f) => !isConstructor(f))
  const extensions = [...catalog.extensions()].filter((e) => e.schema === schema.oid)
  const collations = [...catalog.collations()].filter((c) => c.schema === schema.oid)
  const searchObjects = catalog.searchObjects().filter((o) => o.schema === schema.oid)
  // Those of its own tables go with them.
  const statistics = [...session.catalog.statisticsObjects()].filter(
    ({ object, table }) => object.schema === schema.oid && table.schema !== schema.oid,
  )
  const parts = (r: RelationDescriptor) => r.partitionOf !== undefined || r.sequence?.ownedTable !== undefined
  const inside = [
    ...relations.filter((r) => !parts(r)).map((r) => ({ oid: r.oid, words: describeRelation(session, r) })),
    ...types.map((t) => ({ oid: t.oid, words: `type ${t.name}` })),
    ...functions.map((f) => ({ oid: f.oid, words: functionWords(session, f) })),
    ...collations.map((c) => ({ oid: c.oid, words: `collation ${c.name}` })),
    ...searchObjects.map((o) => ({ oid: o.oid, words: searchWords(session, o) })),
    ...extensions.map((e) => ({ oid: e.oid, words: `extension ${e.name}` })),
    ...statistics.map(({ object }) => ({ oid: object.oid, words: statisticsWords(session, object) })),
  ]
    .sort((a, b) => a.oid - b.oid)
    .map(({ words }) => words)
  const users = [
    ...functions.flatMap((f) => [...usersOfFunction(session, f)]),
    ...relations.flatMap((r) => [
      ...bodiesUsing(session, [r.oid], (uses) => uses.relations.has(r.oid), describeRelation(session, r)),
    ]),
  ]
  const outside = users.filter((u, i) => !inside.includes(u.name) && users.findIndex((o) => o.name === u.name) === i)
  const what = `schema ${name}`
  requireCascade(session, what, [...inside.map((name) => ({ name, needs: what })), ...outside], cascade)
  for (const u of outside) yield* u.drop()
  for (const s of statistics) removeStatistics(session, s)
  const going = new Set([...relations, ...functions, ...types].map((o) => o.oid))
  for (const r of relations) {
    const now = session.catalog.relation(r.oid)
    if (now === undefined) continue
    yield* lockRelation(session, r.oid)
    if (r.relkind === 'S' && r.sequence?.ownedTable !== undefined && going.has(r.sequence.ownedTable)) continue
    yield* dropRelation(session, now, true, going)
  }
  for (const o of searchObjects) yield* dropSearchObject(session, o, true)
  for (const e of extensions) yield* dropExtension(session, e.name, false, true)
  for (const f of functions) session.change('function', f.oid, undefined)
  for (const t of types) yield* dropTypeUsers(session, t, what, true, going)
  for (const t of types) forgetType(session, session.catalog.type(t.oid))
  for (const c of collations) dropCollation(session, c)
  session.change('schema', schema.oid, undefined)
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

function* dropType(
  session: DdlContext,
  node: any,
  cascade: boolean,
  missingOk: boolean,
  domain: boolean,
): Generator<Step, void, void> {
  const context = contextOf(session)
  const parts = nameParts(node.names)
  const missing = missingOk ? missingType(session, node) : undefined
  if (missing !== undefined) return session.notice(`${missing} does not exist, skipping`)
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
  yield* dropTypeWithUsers(session, descriptor, cascade)
}

export function* dropTypeWithUsers(
  session: DdlContext,
  descriptor: TypeDescriptor,
  cascade: boolean,
): Generator<Step, void, void> {
  const type = descriptor.oid
  const several = descriptor.multirange === undefined ? undefined : session.catalog.type(descriptor.multirange)
  const going = new Set([type, descriptor.array, several?.oid ?? type, several?.array ?? type])
  const users = session.catalog
    .mentioning('relation', going)
    .flatMap((r) =>
      r.relkind === 'i' ? [] : r.columns.filter((c) => !c.dropped && going.has(c.type)).map((c) => ({ r, c })),
    )
  const columns = users
    .filter(({ r }) => r.view === undefined)
    .sort((a, b) => Number(a.c.type === type) - Number(b.c.type === type))
  const readers = new Set<RelationDescriptor>()
  const views = new Set(users.filter(({ r }) => r.view !== undefined).map(({ r }) => r))
  const what = `type ${descriptor.name}`
  const seen = new Set<number>()
  const bodies = [
    ...functionsOf(session, going, what, seen),
    ...bodiesUsing(session, [...going], (uses) => [...uses.types].some((t) => going.has(t)), what, seen),
  ]
  const domains = session.catalog.mentioning('type', going).filter((t) => t.form === 'domain' && going.has(t.base!))
  const tables = typedTables(session, type)
  const composite = (r: RelationDescriptor) => (r.relkind === 'c' ? 'composite ' : '')
  const dependents = [
    ...tables.map((t) => ({ name: describeRelation(session, t), needs: what })),
    ...columns.flatMap(({ r, c }) => {
      const name = `column ${c.name} of ${composite(r)}${describeRelation(session, r)}`
      const own = viewsReading(session, r.oid, c.number).filter((v) => !readers.has(v) && readers.add(v))
      return [
        { name, needs: c.type === type ? what : `${what}[]` },
        ...own.map((v) => ({ name: describeRelation(session, v), needs: name })),
      ]
    }),
    ...[...views].filter((v) => !readers.has(v)).map((v) => ({ name: describeRelation(session, v), needs: what })),
    ...domains.map((d) => ({ name: `type ${typeWords(session, d)}`, needs: what })),
    ...bodies,
  ]
  requireCascade(session, what, dependents, cascade)
  for (const b of bodies) yield* b.drop()
  for (const { oid } of [...views, ...readers]) {
    const view = session.catalog.relation(oid)
    if (view !== undefined) yield* dropRelation(session, view, true)
  }
  for (const { r, c } of columns) {
    yield* lockRelation(session, r.oid)
    yield* dropColumn(session, session.catalog.relationOf(r.oid), c.name, true)
  }
  for (const d of domains) yield* dropTypeWithUsers(session, d, true)
  for (const { oid } of tables) {
    yield* lockRelation(session, oid)
    if (session.catalog.relation(oid) !== undefined) yield* dropRelation(session, session.catalog.relationOf(oid), true)
  }
  yield* dropTypeUsers(session, descriptor, what, cascade, going)
  if (descriptor.relation !== undefined && session.catalog.relation(descriptor.relation)?.relkind === 'c')
    session.change('relation', descriptor.relation, undefined)
  forgetType(session, descriptor)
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

function* dropRoutine(
  session: DdlContext,
  node: any,
  kind: RoutineKind,
  missingOk: boolean,
  cascade: boolean,
): Generator<Step, void, void> {
  if (missingOk) {
    const parts = nameParts(node.objname)
    const missing =
      missingSchema(session, parts) ??
      ((node.objargs ?? []) as any[]).map((a) => missingType(session, a.TypeName)).find(Boolean) ??
      (findRoutine(session, node, kind) === undefined
        ? `${wordOf(kind)} ${parts.join('.')}(${writtenTypes(node).join(',')})`
        : undefined)
    if (missing !== undefined) return session.notice(`${missing} does not exist, skipping`)
  }
  const part = partNamed(session, node)
  if (part !== undefined) requireNoPart(part, `function ${session.types.names.display('regprocedure', part)}`)
  const f = routineOf(session, node, kind)
  if (kind === 'OBJECT_FUNCTION' && f.prokind === 'a')
    throw new DbError('wrong_object_type', `"${f.name}" is an aggregate function`, {
      hint: 'Use DROP AGGREGATE to drop aggregate functions.',
    })
  requireDroppable(session, f, `${wordOf(kind)} ${nameParts(node.objname).join('.')}`)
  yield* dropFunctions(session, functionWords(session, f), [f], cascade)
}

/** Types of arguments as the parser has them: int is pg_catalog.int4. */
function writtenTypes(node: any): string[] {
  return ((node.objargs ?? []) as any[]).map(
    ({ TypeName: t }) => nameParts(t.names).join('.') + '[]'.repeat(t.arrayBounds?.length ?? 0),
  )
}
