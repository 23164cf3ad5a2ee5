/** Table constraints: primary and unique keys with their indexes, checks, foreign keys. */

import { DbError, type Step } from '../../../base/index.ts'
import { shareRowExclusive } from '../../../transaction/index.ts'
import { baseType, canCoerce } from '../../bind/coerce.ts'
import { type BindContext, errorAt } from '../../bind/context.ts'
import { attributeName, attributesOf, columnsOf } from '../../bind/scope.ts'
import { formatType, nameParts } from '../../bind/type-name.ts'
import { isNondeterministic } from '../../catalog/collations.ts'
import type { Column, Constraint, ForeignAction, RelationDescriptor } from '../../catalog/descriptors.ts'
import { copiesOf, declaredType } from '../../catalog/index-traits.ts'
import { findRelation } from '../../catalog/names.ts'
import { isValidIndex, withParts } from '../../catalog/partitions.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import { referencesTo } from '../../execute/constraints/foreign-keys.ts'
import { operatorsByName } from '../../functions/registry.ts'
import { denied } from '../../plan/query-privileges.ts'
import {
  bindCondition,
  columnNamed,
  contextOf,
  type DdlContext,
  freeName,
  objectName,
  openRelation,
  refuseSystemColumns,
} from '../context.ts'
import { isDeferrableKey, refuseDeferrableReference, requireReferenceable } from '../definition-rules.ts'
import { addExclusion, createExclusion } from '../index/exclusion.ts'
import { createIndex, indexColumn } from '../index/indexes.ts'
import { hasPendingEvents, usedByQuery } from '../relation-in-use.ts'
import { checkDescriptor, hooksOf } from '../table-hooks.ts'
import { stripped } from './columns.ts'
import { cannotDefer, hasImmediateParentKey, makeDeferrable, requireDeferrable } from './deferrable-keys.ts'
import { mergeCheck } from './inheritance.ts'
import { lockAndRenew } from './lock-levels.ts'
import { requireKeyColumns } from './partitions.ts'
import { checkTemporalReference, requireSamePeriod, temporalKey } from './temporal-keys.ts'

/** What stands in the way of a constraint's name, and which names this command has given. */
export class ConstraintNames {
  readonly #session: DdlContext
  readonly #relation: RelationDescriptor
  readonly used = new Set<string>()

  constructor(session: DdlContext, relation: RelationDescriptor) {
    this.#session = session
    this.#relation = relation
    for (const c of relation.constraints) this.used.add(c.name)
    for (const { notNullConstraint } of relation.columns) if (notNullConstraint) this.used.add(notNullConstraint.name)
  }

  take(given: string | undefined, parts: readonly string[], suffix: string, isIndex: boolean): string {
    if (given !== undefined) {
      // An index of the name is in the way before the constraint is.
      if (isIndex && this.#session.catalog.relationNamed(this.#relation.schema, given) !== undefined)
        throw new DbError('duplicate_table', `relation "${given}" already exists`)
      if (this.used.has(given))
        throw new DbError(
          'duplicate_object',
          `constraint "${given}" for relation "${this.#relation.name}" already exists`,
        )
      this.used.add(given)
      return given
    }
    let name: string
    if (isIndex) name = freeName(this.#session, this.#relation.schema, parts, suffix, this.used)
    else {
      name = objectName(parts, suffix)
      for (let n = 1; this.used.has(name); n++) name = objectName(parts, `${suffix}${n}`)
    }
    this.used.add(name)
    return name
  }
}

/** A parse node's constraint, with the column it stands at when written there. */
export interface WrittenConstraint {
  readonly node: any
  readonly column: Column | undefined
  readonly isAtCreation?: boolean
  /** Replaces `key` at the end of a generated name. */
  readonly label?: string
  /** Replaces the names of the key's columns in a generated name. */
  readonly words?: readonly string[]
}

/** The table with the constraint added; indexes are created (and filled when the table has rows). */
export function* addConstraint(
  session: DdlContext,
  relation: RelationDescriptor,
  written: WrittenConstraint,
  names: ConstraintNames,
): Generator<Step, RelationDescriptor, void> {
  const { node } = written
  switch (node.contype) {
    case 'CONSTR_PRIMARY':
    case 'CONSTR_UNIQUE':
      return yield* addKey(session, relation, written, names)
    case 'CONSTR_CHECK': {
      const context = contextOf(session, session.latestStatement.text)
      const bound = bindCondition(context, relation, node.raw_expr, 'check', 'CHECK')
      const check = stripped(session, bound)
      refuseSystemColumns(check, 'CHECK')
      const columns = columnsOf(check)
      const validated = node.skip_validation !== true
      const notEnforced = !node.is_enforced || undefined
      const noInherit = node.is_no_inherit === true || undefined
      if (noInherit && relation.partitioning !== undefined)
        throw new DbError(
          'invalid_table_definition',
          `cannot add NO INHERIT constraint to partitioned table "${relation.name}"`,
        )
      const own = relation.constraints.find((c) => c.name === node.conname)
      // CREATE TABLE … PARTITION OF may repeat a check of the parent.
      if (own?.onlyInherited || (own?.partOf !== undefined && written.isAtCreation)) {
        mergeCheck(session, relation, own, { check, noInherit, validated, notEnforced })
        const constraints = relation.constraints.map((c) =>
          c === own
            ? { ...c, onlyInherited: undefined, ...(c.notEnforced && !notEnforced && { notEnforced, validated }) }
            : c,
        )
        return saved(session, { ...relation, constraints })
      }
      const read = attributesOf(check)
      const parts = read.length === 1 ? [relation.name, attributeName(relation, read[0])] : [relation.name]
      const constraint: Constraint = {
        oid: session.newOid(),
        name: names.take(node.conname, parts, 'check', false),
        type: 'c',
        columns,
        deferrable: false,
        deferred: false,
        validated,
        noInherit,
        check,
        notEnforced,
      }
      return saved(session, { ...relation, constraints: [...relation.constraints, constraint] })
    }
    case 'CONSTR_FOREIGN':
      return yield* addForeignKey(session, relation, written, names)
    case 'CONSTR_EXCLUSION':
      return yield* addExclusion(session, relation, node, names)
    default:
      return relation
  }
}

export function saved(session: DdlContext, relation: RelationDescriptor): RelationDescriptor {
  const before = session.catalog.relation(relation.oid)
  checkDescriptor(before, relation)
  if (before !== undefined) checkPendingTriggers(session, before, relation)
  session.change('relation', relation.oid, relation)
  return relation
}

/** The event of a deferred trigger holds its rows, which the function would read by the wrong columns. */
function checkPendingTriggers(session: DdlContext, before: RelationDescriptor, after: RelationDescriptor): void {
  const isSame = (c: Column, i: number) => c.type === after.columns[i]?.type && c.dropped === after.columns[i].dropped
  if (before.columns.every(isSame)) return
  if (session.deferred.hasPending(before.oid)) throw hasPendingEvents('ALTER TABLE', before)
}

export function replaceColumn(session: DdlContext, oid: number, column: Column): void {
  const table = session.catalog.relationOf(oid)
  saved(session, { ...table, columns: table.columns.with(column.number - 1, column) })
}

function* addKey(
  session: DdlContext,
  relation: RelationDescriptor,
  written: WrittenConstraint,
  names: ConstraintNames,
): Generator<Step, RelationDescriptor, void> {
  const { node } = written
  const primary = node.contype === 'CONSTR_PRIMARY'
  if (primary && relation.constraints.some((c) => declaredType(session.catalog, c) === 'p')) {
    const message = `multiple primary keys for table "${relation.name}" are not allowed`
    throw errorAt(
      contextOf(session, session.latestStatement.text),
      node.location,
      new DbError('invalid_table_definition', message),
    )
  }
  if (node.indexname) return yield* adoptIndex(session, relation, node, names, primary)
  const columnNames: string[] =
    node.keys === undefined ? [written.column!.name] : node.keys.map((k: any) => k.String.sval)
  const columns = columnNames.map((n) => columnNamed(relation, n))
  const twice = columnNames.find((n, i) => columnNames.indexOf(n) !== i)
  if (twice !== undefined)
    throw new DbError(
      'duplicate_column',
      `column "${twice}" appears twice in ${primary ? 'primary key' : 'unique'} constraint`,
    )
  const include = ((node.including ?? []) as any[]).map((k) => columnNamed(relation, k.String.sval).number)
  const parts = primary
    ? [relation.name]
    : [relation.name, ...(written.words ?? columnNames), ...include.map((n) => relation.columns[n - 1].name)]
  const name = names.take(node.conname, parts, primary ? 'pkey' : (written.label ?? 'key'), true)

  let table = relation
  if (primary)
    table = {
      ...table,
      columns: table.columns.map((c) => (columns.some((k) => k.number === c.number) ? { ...c, notNull: true } : c)),
    }
  if (node.without_overlaps) {
    const info = temporalKey(session, table, columns, primary ? 'p' : 'u')
    return yield* createExclusion(
      session,
      table,
      name,
      { ...info, include, nullsNotDistinct: node.nulls_not_distinct === true },
      { deferrable: node.deferrable === true, deferred: node.initdeferred === true },
    )
  }
  const constraintOid = session.newOid()
  const constraint: Constraint = {
    oid: constraintOid,
    name,
    type: primary ? 'p' : 'u',
    columns: columns.map((c) => c.number),
    deferrable: node.deferrable === true,
    deferred: node.initdeferred === true,
    validated: true,
  }
  const deferrable = constraint.deferrable && !(primary && hasImmediateParentKey(session, table))
  if (deferrable && primary) requireDeferrable(table, name)
  const info = {
    table: relation.oid,
    columns: columns.map((c) => indexColumn(session, relation, { column: c.number })),
    include,
    unique: !deferrable,
    deferrable,
    nullsNotDistinct: node.nulls_not_distinct === true,
    primary,
    method: 'btree',
    constraint: constraintOid,
  }
  if (relation.partitioning !== undefined) requireKeyColumns(relation, info, primary ? 'PRIMARY KEY' : 'UNIQUE')
  const created = yield* createIndex(session, table, name, info)
  return saved(session, {
    ...created.table,
    constraints: [...created.table.constraints, { ...constraint, index: created.index }],
  })
}

/** A table's primary or unique key as it would be written for another with the same columns. */
export function keyLike(session: DdlContext, table: RelationDescriptor, key: Constraint): WrittenConstraint {
  const { include, nullsNotDistinct, withoutOverlaps } = session.catalog.relationOf(key.index!).index!
  const name = (n: number) => ({ String: { sval: table.columns[n - 1].name } })
  const node = {
    without_overlaps: withoutOverlaps !== undefined,
    contype: (withoutOverlaps ?? key.type) === 'p' ? 'CONSTR_PRIMARY' : 'CONSTR_UNIQUE',
    keys: key.columns.map(name),
    including: include.map(name),
    nulls_not_distinct: nullsNotDistinct,
    deferrable: key.deferrable,
    initdeferred: key.deferred,
  }
  const words = session.catalog.relationOf(key.index!).columns.map((c) => c.name)
  return { node, column: undefined, words, label: withoutOverlaps && 'excl' }
}

/** The index that ADD CONSTRAINT … USING INDEX names. Raises what PostgreSQL does of one that cannot stand for a key. */
export function adoptable(session: DdlContext, relation: RelationDescriptor, node: any): RelationDescriptor {
  const indexName: string = node.indexname
  const refused = (code: ConstructorParameters<typeof DbError>[0], message: string, detail?: string) =>
    errorAt(contextOf(session, session.latestStatement.text), node.location, new DbError(code, message, { detail }))
  const index = session.catalog.relationNamed(relation.schema, indexName)
  if (index?.index === undefined) throw refused('undefined_object', `index "${indexName}" does not exist`)
  const { index: info } = index
  const state = 'object_not_in_prerequisite_state'
  if (info.build) throw refused(state, `index "${indexName}" is not valid`)
  if (info.constraint !== undefined)
    throw refused(state, `index "${indexName}" is already associated with a constraint`)
  if (info.table !== relation.oid)
    throw refused(state, `index "${indexName}" does not belong to table "${relation.name}"`)
  const wrong = (message: string) =>
    refused('wrong_object_type', message, 'Cannot create a primary key or unique constraint using such an index.')
  if (!info.unique) throw wrong(`"${indexName}" is not a unique index`)
  if (info.columns.some((c) => c.column === 0)) throw wrong(`index "${indexName}" contains expressions`)
  if (info.predicate !== undefined) throw wrong(`"${indexName}" is a partial index`)
  const odd = info.columns.findIndex((c) => c.descending || c.nullsFirst)
  if (odd >= 0) throw wrong(`index "${indexName}" column number ${odd + 1} does not have default sorting behavior`)
  if (relation.partitioning !== undefined)
    throw new DbError(
      'feature_not_supported',
      'ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables',
    )
  return index
}

/** ADD CONSTRAINT … USING INDEX: the index takes the constraint's name. The caller has looked for NULLs. */
function* adoptIndex(
  session: DdlContext,
  relation: RelationDescriptor,
  node: any,
  names: ConstraintNames,
  primary: boolean,
): Generator<Step, RelationDescriptor, void> {
  const index = adoptable(session, relation, node)
  const info = index.index!
  const name = node.conname ?? node.indexname
  if (name !== index.name) {
    session.notice(`ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index "${index.name}" to "${name}"`)
    names.take(name, [], '', true)
  } else names.take(name, [], '', false)
  const oid = session.newOid()
  const columns = info.columns.map((c) => c.column)
  session.change('relation', index.oid, { ...index, name, index: { ...info, primary, constraint: oid } })
  const isReferenced = referencesTo(session.catalog, relation.oid).some((key) => key.constraint.index === index.oid)
  if (node.deferrable) {
    if (isReferenced) throw cannotDefer(name, 'A foreign key references its index.')
    if (info.partOf !== undefined) throw cannotDefer(name, 'Its index is part of a unique index.')
    if (copiesOf(session.catalog, index).length > 0) throw cannotDefer(name, 'Its index is being rebuilt concurrently.')
    requireDeferrable(relation, name)
    yield* makeDeferrable(session, index.oid)
  }
  const constraint: Constraint = {
    oid,
    name,
    type: primary ? 'p' : 'u',
    columns,
    deferrable: node.deferrable === true,
    deferred: node.initdeferred === true,
    validated: true,
    index: index.oid,
  }
  const withNotNull = primary
    ? relation.columns.map((c) => (columns.includes(c.number) ? { ...c, notNull: true } : c))
    : relation.columns
  return saved(session, { ...relation, columns: withNotNull, constraints: [...relation.constraints, constraint] })
}

function* addForeignKey(
  session: DdlContext,
  relation: RelationDescriptor,
  written: WrittenConstraint,
  names: ConstraintNames,
): Generator<Step, RelationDescriptor, void> {
  const { node } = written
  const fkNames: string[] =
    node.fk_attrs === undefined ? [written.column!.name] : node.fk_attrs.map((k: any) => k.String.sval)
  const columns = fkNames.map((n) => columnNamed(relation, n))
  // The search path may lead to another table of the same name.
  const { schemaname, relname } = node.pktable
  const self = findRelation(session.names, schemaname, relname)?.oid === relation.oid
  // A statement that is deleting parents does not look for these children.
  const found = self ? relation : yield* openRelation(session, node.pktable, shareRowExclusive, '')
  const parent = found.oid === relation.oid ? relation : found
  if (parent.relkind !== 'r')
    throw new DbError('wrong_object_type', `referenced relation "${parent.name}" is not a table`)
  requireReferenceable(relation, parent)
  if (!self && withParts(session.catalog, relation.oid).some(({ oid }) => oid === parent.oid))
    throw usedByQuery('ALTER TABLE', parent)
  requireCapability(parent, 'foreignKeys', 'a foreign key')
  for (const hooks of hooksOf(parent)) hooks.checkReferenced?.(parent)
  if (node.pk_attrs !== undefined) requireSamePeriod(node.fk_with_period, node.pk_with_period)
  const { referenced, index } = referencedKey(session, parent, node)
  checkTemporalReference(session.catalog.relationOf(index).index!, node)
  if (!self && !referenced.every((c) => session.rights.mayWithColumn(parent, c, 'x'))) throw denied(parent)
  if (referenced.length !== columns.length)
    throw new DbError('invalid_foreign_key', 'number of referencing and referenced columns for foreign key disagree')
  const setColumns = [...new Set(nameParts(node.fk_del_set_cols ?? []))].map((name) => {
    const { number } = columnNamed(relation, name)
    if (fkNames.includes(name)) return number
    throw new DbError(
      'invalid_column_reference',
      `column "${name}" referenced in ON DELETE SET action must be part of foreign key`,
    )
  })
  const writing = /[cnd]/.test(node.fk_upd_action) ? 'UPDATE' : /[nd]/.test(node.fk_del_action) ? 'DELETE' : undefined
  if (writing !== undefined && columns.some((c) => c.generated !== undefined))
    throw new DbError(
      'syntax_error',
      `invalid ON ${writing} action for foreign key constraint containing generated column`,
    )
  if (columns.some((c) => c.virtual))
    throw new DbError('feature_not_supported', 'foreign key constraints on virtual generated columns are not supported')
  const constraint: Constraint = {
    oid: session.newOid(),
    name: names.take(node.conname, [relation.name, ...fkNames], 'fkey', false),
    type: 'f',
    columns: columns.map((c) => c.number),
    deferrable: node.deferrable === true,
    deferred: node.initdeferred === true,
    validated: node.skip_validation !== true,
    notEnforced: !node.is_enforced || undefined,
    period: node.fk_with_period,
    index,
    foreign: {
      table: parent.oid,
      columns: referenced,
      onUpdate: (node.fk_upd_action ?? 'a') as ForeignAction,
      onDelete: (node.fk_del_action ?? 'a') as ForeignAction,
      match: node.fk_matchtype === 'f' ? 'f' : 's',
      setColumns: setColumns.length > 0 ? setColumns : undefined,
    },
  }
  requireComparable(session, relation, parent, constraint)
  if (node.fk_matchtype === 'p') throw new DbError('feature_not_supported', 'MATCH PARTIAL not yet implemented')
  // The parent's schema fence rejects deletes that were planned without this key.
  if (parent !== relation) yield* lockAndRenew(session, parent.oid)
  return saved(session, { ...relation, constraints: [...relation.constraints, constraint] })
}

/** Raises datatype_mismatch for a foreign key whose columns cannot be compared with those that it refers to. */
export function requireComparable(
  session: DdlContext,
  child: RelationDescriptor,
  parent: RelationDescriptor,
  key: Constraint,
): void {
  const context = contextOf(session)
  for (const [i, n] of key.columns.entries()) {
    const [c, p] = [child.columns[n - 1], parent.columns[key.foreign!.columns[i] - 1]]
    if (c.collation !== p.collation && [c, p].some(({ collation }) => isNondeterministic(session.catalog, collation)))
      throw new DbError('collation_mismatch', `foreign key constraint "${key.name}" cannot be implemented`, {
        detail: `Key columns "${c.name}" and "${p.name}" have different collations, and one is nondeterministic.`,
        hint: 'Give both columns the same collation.',
      })
    if (comparable(context, p.type, c.type)) continue
    throw new DbError('datatype_mismatch', `foreign key constraint "${key.name}" cannot be implemented`, {
      detail: `Key columns "${c.name}" and "${p.name}" are of incompatible types: ${formatType(context, c.type, -1)} and ${formatType(context, p.type, -1)}.`,
    })
  }
}

/** Whether a key's index can be searched for values of the type: by an operator for both, or as values of the key's. */
function comparable(context: BindContext, key: number, type: number): boolean {
  const [left, right] = [baseType(context, key), baseType(context, type)]
  return (
    operatorsByName('=').some((o) => o.left === left && o.right === right) ||
    canCoerce(context, right, left, 'implicit')
  )
}

function referencedKey(
  session: DdlContext,
  parent: RelationDescriptor,
  node: any,
): { referenced: number[]; index: number } {
  if (node.pk_attrs === undefined) {
    const primary = parent.constraints.find((c) => declaredType(session.catalog, c) === 'p')
    if (primary === undefined || !isValidIndex(session.catalog, primary.index!))
      throw new DbError('undefined_object', `there is no primary key for referenced table "${parent.name}"`)
    refuseDeferrableReference(parent, primary.index!, 'primary key')
    return { referenced: [...primary.columns], index: primary.index! }
  }
  const referenced: number[] = node.pk_attrs.map((k: any) => {
    const column = parent.columns.find((c) => !c.dropped && c.name === k.String.sval)
    if (column === undefined)
      throw new DbError(
        'undefined_column',
        `column "${k.String.sval}" referenced in foreign key constraint does not exist`,
      )
    return column.number
  })
  if (new Set(referenced).size < referenced.length)
    throw new DbError('invalid_foreign_key', 'foreign key referenced-columns list must not contain duplicates')
  const isDeferrable = (oid: number): number => Number(isDeferrableKey(parent, oid))
  for (const oid of parent.indexes.toSorted((a, b) => isDeferrable(a) - isDeferrable(b))) {
    const index = session.catalog.relation(oid)?.index
    if (index === undefined || index.predicate !== undefined) continue
    if (index.withoutOverlaps === undefined && (!(index.unique || index.deferrable) || node.pk_with_period)) continue
    if (node.pk_with_period && index.columns.at(-1)!.column !== referenced.at(-1)) continue
    if (!isValidIndex(session.catalog, oid)) continue
    const columns = index.columns.map((c) => c.column)
    if (columns.length !== referenced.length || !columns.every((c) => referenced.includes(c))) continue
    refuseDeferrableReference(parent, oid)
    return { referenced, index: oid }
  }
  throw new DbError(
    'invalid_foreign_key',
    `there is no unique constraint matching given keys for referenced table "${parent.name}"`,
  )
}
