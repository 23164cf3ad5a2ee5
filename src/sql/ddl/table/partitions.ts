/**
 * Partitioned tables: PARTITION BY and PARTITION OF, ATTACH and DETACH, and what partitions have of the table above them.
 *
 *   constraint or index of the table ◄─ partOf ─ the partition's own: one that was there and is alike, else a new one
 *
 * `alignParts` sees to that after any change. A table that is attached takes the columns' numbers of its parent; where it
 * had others its rows are written anew.
 *
 * Not here: which rows are whose (execute/modify/partition-router.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { accessExclusive, exclusive, shareRowExclusive, shareUpdateExclusive } from '../../../transaction/index.ts'
import { commonCollation, declaredCollation } from '../../bind/collation.ts'
import { errorAt } from '../../bind/context.ts'
import { relationEntry } from '../../bind/from.ts'
import { columnsOf, exprKey, forEachChild, systemColumn } from '../../bind/scope.ts'
import { formatType, nameParts } from '../../bind/type-name.ts'
import { defaultCollation, effectiveCollation, isIcu, isNondeterministic } from '../../catalog/collations.ts'
import type { Column, Constraint, IndexInfo, Partitioning, RelationDescriptor } from '../../catalog/descriptors.ts'
import { inheritableCheck, liveColumn } from '../../catalog/inheritance.ts'
import { ancestorsOf, leavesOf, withParts } from '../../catalog/partitions.ts'
import { hasPart } from '../../catalog/stored-constants.ts'
import { requireCapability, tableTraits } from '../../catalog/table-traits.ts'
import { referencesTo, referencesToRows } from '../../execute/constraints/foreign-keys.ts'
import { Execution } from '../../execute/execution.ts'
import { PartitionRouter, partitionTest, readByKey, requireHash } from '../../execute/modify/partition-router.ts'
import { keyCompiler } from '../../plan/paths/partition-key.ts'
import type { Expr } from '../../query.ts'
import { asOwner } from '../../session/restricted.ts'
import { requireCurrentKeys } from '../../session/transaction/outdated-keys.ts'
import { jsonbOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { requireRelationOwner } from '../access/privileges.ts'
import {
  bindOver,
  columnNamed,
  contextOf,
  type DdlContext,
  freeName,
  lockRelation,
  openRelation,
  refuseInBlock,
  refuseSubqueries,
  requireFree,
  requireImmutable,
  tableFields,
} from '../context.ts'
import { renumberLike } from '../database/oid-remapping.ts'
import { refuseRepeatedTrigger } from '../definition-rules.ts'
import { createIndex, originalNames } from '../index/indexes.ts'
import { refuseRowTransitions } from '../routine/triggers.ts'
import { addAndCheck } from './alter-table.ts'
import { bindDefault, bindGenerated, refuseNestedGeneration, stripped } from './columns.ts'
import { ConstraintNames, keyLike, saved, type WrittenConstraint } from './constraints.ts'
import { cannotDefer } from './deferrable-keys.ts'
import { requireSameGeneration } from './generated-columns.ts'
import { refuseTwice, requireParentCollation, requireParentNotNull } from './inheritance.ts'
import { lockAndRenew } from './lock-levels.ts'
import { checkEachRow } from './method-scan.ts'
import { copiedNotNull, requireFitForPrimaryKey } from './not-null.ts'
import { inheritNotNulls, withLocality } from './not-null-locality.ts'
import { boundOf, invalid, requireRoom, unfit } from './partition-bounds.ts'
import { addConstraints, newTable } from './tables.ts'
import { checkRows } from './validate-constraint.ts'
import { forEachFound } from './validation-query.ts'

type Running<T = void> = Generator<Step, T, void>

const wrong = (message: string) => new DbError('wrong_object_type', message)
const mismatch = (message: string, detail?: string) => new DbError('datatype_mismatch', message, { detail })

/** PARTITION BY. */
export function partitioningOf(session: DdlContext, table: RelationDescriptor, spec: any): Partitioning {
  requireCapability(table, 'partitioning', 'PARTITION BY')
  const strategy = String(spec.strategy).slice('PARTITION_STRATEGY_'.length).toLowerCase() as Partitioning['strategy']
  if (strategy === 'list' && spec.partParams.length > 1)
    throw invalid('cannot use "list" partition strategy with more than one column')
  const exprs: Expr[] = []
  const collations: number[] = []
  const level = { query: { entries: [relationEntry(table, undefined)], ctes: [] }, parent: undefined }
  const columns = (spec.partParams as any[]).map(({ PartitionElem: e }, i) => {
    let key = e.expr === undefined ? columnOfKey(session, table, e) : expressionOfKey(session, table, e.expr, i + 1)
    const declared = declaredCollation(contextOf(session), key.type, e.collation)
    const collation = e.collation || declared === 0 ? declared : commonCollation(contextOf(session), level, [key])
    collations.push(effectiveCollation(session.catalog, collation))
    // Other operator classes order values as their type does.
    const opclass = nameParts(e.opclass).at(-1)
    if (opclass?.endsWith('_pattern_ops') && isIcu(collations[i]) && spec.strategy === 'PARTITION_STRATEGY_RANGE')
      throw new DbError('feature_not_supported', `${opclass} is not supported in a partition key`, {
        hint: 'Use COLLATE "C" instead.',
      })
    const ordersJsonb =
      spec.strategy === 'PARTITION_STRATEGY_RANGE' &&
      hasPart(session.types.types, key.type, ({ oid }) => oid === jsonbOid)
    if (ordersJsonb && isIcu(effectiveCollation(session.catalog, defaultCollation)))
      throw new DbError('feature_not_supported', "ranges of jsonb are not supported under the database's collation", {
        hint: 'Partition by a field as text, or by list.',
      })
    while (key.kind === 'collate') key = key.arg
    const used = [collation, ...columnsOf(key).map((c) => table.columns[c - 1].collation)]
    if (used.some((one) => isNondeterministic(session.catalog, one)))
      throw new DbError('feature_not_supported', 'nondeterministic collations are not supported for partition keys', {
        hint: 'Partition by a column with a deterministic collation.',
      })
    const generated = columnsOf(key).find((c) => table.columns[c - 1].generated !== undefined)
    if (generated !== undefined)
      throw errorAt(
        contextOf(session, session.latestStatement.text),
        e.location,
        invalid(
          'cannot use generated column in partition key',
          `Column "${table.columns[generated - 1].name}" is a generated column.`,
        ),
      )
    const type = session.types.types.type(key.type)
    const method = strategy === 'hash' ? 'hash' : 'btree'
    if (!type.ordered)
      throw new DbError(
        'undefined_object',
        `data type ${type.name} has no default operator class for access method "${method}"`,
        {
          hint: `You must specify a ${method} operator class or define a default ${method} operator class for the data type.`,
        },
      )
    if (strategy === 'hash') requireHash(type)
    if (key.kind === 'var') return key.column
    exprs.push(key)
    return 0
  })
  return { strategy, columns, exprs: exprs.length === 0 ? undefined : exprs, collations, parts: [] }
}

function columnOfKey(session: DdlContext, table: RelationDescriptor, { name, location }: any): Expr {
  const column = table.columns.find((c) => !c.dropped && c.name === name)
  if (column !== undefined) {
    const { number, type, typmod } = column
    return { kind: 'var', up: 0, entry: 0, column: number, type, typmod }
  }
  const error = systemColumn(name, 0, 0)
    ? invalid(`cannot use system column "${name}" in partition key`)
    : new DbError('undefined_column', `column "${name}" named in partition key does not exist`)
  throw errorAt(contextOf(session, session.latestStatement.text), location, error)
}

function expressionOfKey(session: DdlContext, table: RelationDescriptor, node: any, place: number): Expr {
  const context = contextOf(session, session.latestStatement.text)
  const key = stripped(session, bindOver(context, table, node, 'partition key'))
  refuseSubqueries(key, 'PARTITION')
  if (session.types.types.type(key.type).kind === 'p')
    throw unfit(`partition key column ${place} has pseudo-type ${formatType(context, key.type, -1)}`)
  const requireColumns = (e: Expr): void => {
    if (e.kind === 'var' && e.column < 0)
      throw invalid('partition key expressions cannot contain system column references')
    if (e.kind === 'var' && e.column === 0)
      throw new DbError('feature_not_supported', 'partition keys that read the whole row are not supported')
    forEachChild(e, requireColumns)
  }
  requireColumns(key)
  requireImmutable(context, key, 'functions in partition key expression must be marked IMMUTABLE')
  if (columnsOf(key).length === 0) throw invalid('cannot use constant expression as partition key')
  return key
}

/** Raises invalid_table_definition for a column that decides where rows go. */
export function requireOutsideKey(table: RelationDescriptor, column: Column, verb: 'alter' | 'drop'): void {
  if (table.partitioning === undefined || !readByKey(table).includes(column.number)) return
  const message = `cannot ${verb} column "${column.name}" because it is part of the partition key of relation "${table.name}"`
  throw unfit(message)
}

/** Raises feature_not_supported for a unique key that could hold the same values in two partitions. */
export function requireKeyColumns(table: RelationDescriptor, info: Pick<IndexInfo, 'columns'>, what: string): void {
  const { columns } = table.partitioning!
  if (columns.includes(0))
    throw new DbError('feature_not_supported', `unsupported ${what} constraint with partition key definition`, {
      detail: `${what} constraints cannot be used when partition keys include expressions.`,
    })
  const missing = columns.find((c) => !info.columns.some((k) => k.column === c))
  if (missing === undefined) return
  throw new DbError(
    'feature_not_supported',
    'unique constraint on partitioned table must include all partitioning columns',
    {
      detail: `${what} constraint on table "${table.name}" lacks column "${table.columns[missing - 1].name}" which is part of the partition key.`,
    },
  )
}

// ---- partitions come and go

function requirePartitioned(parent: RelationDescriptor): void {
  if (parent.partitioning === undefined) throw invalid(`table "${parent.name}" is not partitioned`)
}

/** Rows would go with a session while their table stays, or the other way round. */
function requireSameLifetime(parent: RelationDescriptor, temporary: boolean, verb: 'create' | 'attach'): void {
  if (temporary === (parent.persistence === 't')) return
  const [own, other] = temporary ? ['temporary', 'permanent'] : ['permanent', 'temporary']
  throw wrong(`cannot ${verb} a ${own} relation as partition of ${other} relation "${parent.name}"`)
}

/** CREATE TABLE … PARTITION OF. */
export function* createPartition(
  session: DdlContext,
  node: any,
  schema: number,
  temporary: boolean,
): Running<RelationDescriptor> {
  const parent = yield* openRelation(session, node.inhRelations[0].RangeVar)
  if (parent.partitioning === undefined) throw wrong(`"${parent.name}" is not partitioned`)
  const name: string = node.relation.relname
  requireFree(session, schema, name)
  requireSameLifetime(parent, temporary, 'create')
  refuseTwice(node.tableElts)
  const bound = yield* boundOf(session, parent, node.partbound)
  requireRoom(session, parent, name, bound, node.partbound)
  const written: WrittenConstraint[] = []
  const columns = parent.columns.map((c): Column => {
    const { missing: _missing, acl: _acl, identity: _identity, identitySequence: _sequence, ...own } = c
    return withLocality({ ...own, ...copiedNotNull(session, c, parent) }, false)
  })
  for (const element of (node.tableElts ?? []) as any[]) {
    if (element.Constraint) {
      written.push({ node: element.Constraint, column: undefined })
      continue
    }
    const at = columnNamed({ ...parent, name }, element.ColumnDef.colname).number - 1
    for (const { Constraint: c } of (element.ColumnDef.constraints ?? []) as any[]) {
      if (c.contype === 'CONSTR_NOTNULL') columns[at] = { ...columns[at], notNull: true }
      if (c.contype === 'CONSTR_DEFAULT' && columns[at].virtual)
        throw new DbError(
          'invalid_column_definition',
          `column "${columns[at].name}" inherits from generated column but specifies default`,
        )
      if (c.contype === 'CONSTR_DEFAULT')
        columns[at] = { ...columns[at], default: bindDefault(session, columns[at], c.raw_expr) }
      else if (c.contype === 'CONSTR_GENERATED' && (columns[at].generated !== undefined || c.generated_kind === 'v')) {
        requireSameGeneration(
          columns[at],
          { ...columns[at], virtual: c.generated_kind === 'v' || undefined },
          'invalid_column_definition',
        )
        columns[at] = {
          ...columns[at],
          generated: bindGenerated(session, { ...parent, name }, columns[at], c.raw_expr),
        }
        refuseNestedGeneration({ ...parent, columns })
      } else if (c.contype === 'CONSTR_IDENTITY' || c.contype === 'CONSTR_GENERATED')
        throw new DbError(
          'feature_not_supported',
          `${c.contype === 'CONSTR_IDENTITY' ? 'identity' : 'generated'} columns are not supported on partitions`,
        )
      else written.push({ node: c, column: columns[at] })
    }
  }
  const oid = session.newOid()
  const table = newTable(session, oid, name, schema, columns, temporary, node)
  const partitioning = node.partspec ? partitioningOf(session, table, node.partspec) : undefined
  saved(session, { ...table, partitioning, partitionOf: { parent: parent.oid, bound } })
  yield* join(session, parent, oid)
  // A new table has no row that violates a NOT VALID check.
  const joined = session.catalog.relationOf(oid)
  const constraints = joined.constraints.map((c) => (c.check ? { ...c, validated: !c.notEnforced } : c))
  yield* addConstraints(
    session,
    saved(session, { ...joined, constraints }),
    written.map((one) => ({ ...one, isAtCreation: true })),
  )
  return session.catalog.relationOf(oid)
}

/** Makes a table, whose bound is written, one of the parent's partitions. */
function* join(session: DdlContext, parent: RelationDescriptor, oid: number): Running {
  const partitioning = parent.partitioning!
  // This node decides which rows the new bound takes.
  requireCurrentKeys(session.database, session.catalog, parent, true)
  saved(session, { ...parent, partitioning: { ...partitioning, parts: [...partitioning.parts, oid] } })
  const other = defaultPartition(session, parent)
  if (other !== undefined)
    yield* requireRows(
      session,
      other,
      `updated partition constraint for default partition "${other.name}" would be violated by some row`,
    )
  for (const { foreign } of parent.constraints) if (foreign) yield* lockAndRenew(session, foreign.table)
  yield* align(session, session.catalog.relationOf(parent.oid), oid)
}

function defaultPartition({ catalog }: DdlContext, parent: RelationDescriptor): RelationDescriptor | undefined {
  return parent
    .partitioning!.parts.map((p) => catalog.relationOf(p))
    .find((p) => p.partitionOf!.bound.kind === 'default')
}

/** Its bounds change with those of its siblings. */
export function* lockDefaultPartition(session: DdlContext, parent: RelationDescriptor): Running {
  const other = defaultPartition(session, parent)
  if (other !== undefined) yield* lockRelation(session, other.oid)
}

/** Which rows a partition takes depends on the tables above and beside it: plans that write to it must be made anew. */
function renewBounds(session: DdlContext, oid: number): void {
  for (const table of withParts(session.catalog, oid)) saved(session, { ...table })
}

/** Raises check_violation when a partition, whose bounds have narrowed, has rows that belong elsewhere. */
function* requireRows(session: DdlContext, part: RelationDescriptor, message: string): Running {
  for (const { oid } of withParts(session.catalog, part.oid)) yield* lockRelation(session, oid)
  renewBounds(session, part.oid)
  yield* checkPartitionRows(session, part, message)
}

/** Raises check_violation for a row outside the partition's bounds. The caller has locked out writers. */
export function* checkPartitionRows(session: DdlContext, part: RelationDescriptor, message: string): Running {
  for (const leaf of leavesOf(session.catalog, part))
    yield* asOwner(session, (ancestorsOf(session.catalog, leaf).at(-1) ?? leaf).owner, function* () {
      const builder = session.planBuilder(contextOf(session))
      const belongs = partitionTest(session.catalog, leaf, session.types, keyCompiler(builder))!
      const x = new Execution(builder.registers, [], session.transaction(), session)
      builder.running = x
      session.running = x
      yield* checkEachRow(session, leaf, (values) => {
        if (!belongs(x, values)) throw new DbError('check_violation', message, tableFields(session.catalog, part))
        return undefined
      })
    })
}

/** ALTER TABLE … ATTACH PARTITION; of an index: it becomes a part of the other. */
export function* attachPartition(session: DdlContext, parent: RelationDescriptor, command: any): Running {
  const part = yield* openRelation(session, command.name)
  requireRelationOwner(session, part)
  if (parent.index !== undefined) return attachIndex(session, parent, part)
  requirePartitioned(parent)
  if (part.partitionOf !== undefined) throw wrong(`"${part.name}" is already a partition`)
  if (part.relkind !== 'r') throw wrong(`ALTER action ATTACH PARTITION cannot be performed on relation "${part.name}"`)
  if (part.ofType !== undefined) throw wrong('cannot attach a typed table as partition')
  if (part.parents !== undefined) throw wrong('cannot attach inheritance child as partition')
  if (part.heirs !== undefined) throw wrong('cannot attach inheritance parent as partition')
  requireSameLifetime(parent, part.persistence === 't', 'attach')
  if (withParts(session.catalog, part.oid).some((t) => t.oid === parent.oid))
    throw new DbError('duplicate_table', 'circular inheritance not allowed', {
      detail: `"${parent.name}" is already a child of "${part.name}".`,
    })
  requireCapability(part, 'partitioning', 'ATTACH PARTITION')
  const detail = 'ROW triggers with transition tables are not supported on partitions.'
  refuseRowTransitions(session, part, 'a partition', detail)
  requireColumns(session, parent, part)
  const bound = yield* boundOf(session, parent, command.bound)
  requireRoom(session, parent, part.name, bound, command.bound)
  yield* renumberLike(session, parent, part)
  const { constraints } = session.catalog.relationOf(part.oid)
  for (const c of parent.constraints)
    if (c.type === 'c' && !constraints.some((own) => sameConstraint(session, c, own)))
      throw mismatch(`child table is missing constraint "${c.name}"`)
  saved(session, { ...session.catalog.relationOf(part.oid), partitionOf: { parent: parent.oid, bound } })
  for (const table of withParts(session.catalog, part.oid)) refuseRepeatedTrigger(session.catalog, table)
  inheritNotNulls(session, part.oid)
  yield* join(session, session.catalog.relationOf(parent.oid), part.oid)
  yield* requireRows(
    session,
    session.catalog.relationOf(part.oid),
    `partition constraint of relation "${part.name}" is violated by some row`,
  )
}

function attachIndex(session: DdlContext, parent: RelationDescriptor, { oid, name, index }: RelationDescriptor): void {
  if (index === undefined) throw invalid(`"${name}" is not an index`)
  if (index.partOf === parent.oid) return
  const { catalog } = session
  const [above, table] = [catalog.relationOf(parent.index!.table), catalog.relationOf(index.table)]
  const message = `cannot attach index "${name}" as a partition of index "${parent.name}"`
  const refused = (detail: string) => new DbError('object_not_in_prerequisite_state', message, { detail })
  if (table.indexes.some((i) => catalog.relationOf(i).index!.partOf === parent.oid))
    throw refused(`Another index is already attached for partition "${table.name}".`)
  if (index.partOf !== undefined) throw refused(`Index "${name}" is already attached to another index.`)
  if (table.partitionOf?.parent !== above.oid)
    throw refused(`Index "${name}" is not an index on any partition of table "${above.name}".`)
  if (shapeOf(index) !== shapeOf(parent.index!)) throw invalid(message, 'The index definitions do not match.')
  markIndex(session, oid, parent.oid)
  const { constraint } = parent.index!
  if (constraint === undefined) return
  if (index.constraint === undefined)
    throw invalid(
      message,
      `The index "${parent.name}" belongs to a constraint in table "${above.name}" but no constraint exists for index "${name}".`,
    )
  markConstraint(session, table.oid, index.constraint, constraint)
}

function requireColumns(session: DdlContext, parent: RelationDescriptor, part: RelationDescriptor): void {
  const live = (t: RelationDescriptor) => t.columns.filter((c) => !c.dropped)
  for (const c of live(part))
    if (!live(parent).some((p) => p.name === c.name))
      throw mismatch(
        `table "${part.name}" contains column "${c.name}" not found in parent "${parent.name}"`,
        'The new partition may contain only the columns present in parent.',
      )
  for (const p of live(parent)) {
    const c = live(part).find((own) => own.name === p.name)
    if (c === undefined) throw mismatch(`child table is missing column "${p.name}"`)
    const type = (x: Column) => formatType(contextOf(session), x.type, x.typmod)
    if (type(c) !== type(p)) throw mismatch(`child table "${part.name}" has different type for column "${p.name}"`)
    requireParentCollation(part, c, p)
    requireParentNotNull(part, c, p)
    if (c.generated !== undefined) requireSameGeneration(p, c)
    if (p.generated === undefined) continue
    if (c.generated === undefined) throw mismatch(`column "${p.name}" in child table must be a generated column`)
  }
}

/** ALTER TABLE … DETACH PARTITION. */
export function* detachPartition(session: DdlContext, parent: RelationDescriptor, command: any): Running {
  if (command.concurrent) refuseInBlock(session, 'ALTER TABLE ... DETACH CONCURRENTLY')
  requirePartitioned(parent)
  // CONCURRENTLY waits for the partition's users after its commit (jobs/index.ts). Foreign key checks in flight need its parent.
  const isReferenced = referencesToRows(session.catalog, parent).length > 0
  const mode = !command.concurrent ? accessExclusive : isReferenced ? exclusive : shareUpdateExclusive
  const part = yield* openRelation(session, command.name, mode)
  if (part.partitionOf?.parent !== parent.oid)
    throw new DbError('undefined_table', `relation "${part.name}" is not a partition of relation "${parent.name}"`)
  for (const { oid } of withParts(session.catalog, part.oid)) yield* lockRelation(session, oid, mode)
  yield* lockDefaultPartition(session, parent)
  yield* requireUnreferenced(session, parent, part)
  leavePartitioning(session, parent, part.oid)
  for (const oid of part.indexes) {
    const index = session.catalog.relationOf(oid)
    session.change('relation', oid, { ...index, index: { ...index.index!, partOf: undefined } })
  }
  const constraints = part.constraints.map((c) => ({ ...c, partOf: undefined }))
  saved(session, { ...part, partitionOf: undefined, options: detachedOptions(part), constraints })
  renewBounds(session, part.oid)
}

/** Raises foreign_key_violation when rows of other tables refer to some of a partition that is to go, by way of what it is in. */
function* requireUnreferenced(session: DdlContext, parent: RelationDescriptor, part: RelationDescriptor): Running {
  const { catalog, types } = session
  const leaves = new Set(leavesOf(catalog, part).map((t) => t.oid))
  for (const above of [parent, ...ancestorsOf(catalog, parent)]) {
    const router = new PartitionRouter(catalog, above, types)
    for (const { child, constraint } of referencesTo(catalog, above.oid)) {
      if (child.partitioning !== undefined || constraint.notEnforced) continue
      const { columns } = constraint.foreign!
      yield* lockRelation(session, child.oid, shareRowExclusive)
      const own = constraint.columns.map((c) => child.columns[c - 1])
      yield* forEachFound(session, child, { columns: own }, (values) => {
        const key: Value[] = []
        for (const [i, c] of constraint.columns.entries()) key[columns[i] - 1] = values[c - 1]
        const isReferenced =
          constraint.columns.every((c) => values[c - 1] !== null) && leaves.has(router.find(key)?.oid ?? 0)
        if (!isReferenced) return undefined
        const names = columns.map((c) => above.columns[c - 1].name)
        const shown = columns.map((c) => types.types.type(above.columns[c - 1].type).format(key[c - 1], types))
        throw new DbError(
          'foreign_key_violation',
          `removing partition "${part.name}" violates foreign key constraint "${constraint.name}"`,
          {
            detail: `Key (${names.join(', ')})=(${shown.join(', ')}) is still referenced from table "${child.name}".`,
            ...tableFields(catalog, child),
            constraint: constraint.name,
          },
        )
      })
    }
  }
}

export function leavePartitioning(session: DdlContext, parent: RelationDescriptor, part: number): void {
  const partitioning = parent.partitioning!
  saved(session, {
    ...parent,
    partitioning: { ...partitioning, parts: partitioning.parts.filter((p) => p !== part) },
  })
  const other = defaultPartition(session, session.catalog.relationOf(parent.oid))
  if (other !== undefined) renewBounds(session, other.oid)
}

// ---- what partitions have of the table above them

/** Gives all partitions the constraints and indexes that a table has gained since `before`. Older ones may be ON ONLY. */
export function* alignParts(session: DdlContext, before: RelationDescriptor, mode?: number): Running {
  for (const part of session.catalog.relationOf(before.oid).partitioning?.parts ?? []) {
    yield* lockRelation(session, part, mode)
    yield* align(session, session.catalog.relationOf(before.oid), part, mode, before)
  }
}

function* align(
  session: DdlContext,
  parent: RelationDescriptor,
  oid: number,
  mode?: number,
  before?: RelationDescriptor,
): Running {
  const part = session.catalog.relationOf(oid)
  for (const c of parent.constraints)
    if (!before?.constraints.some((old) => old.oid === c.oid))
      yield* alignConstraint(session, parent, c, oid, before !== undefined)
  for (const index of parent.indexes)
    if (!before?.indexes.includes(index)) yield* alignIndex(session, session.catalog.relationOf(index), oid)
  yield* alignParts(session, part, mode)
}

/** @param isNew the constraint is new, not the partition. A unique one then also adopts the partition's primary key, as in PostgreSQL. */
function* alignConstraint(
  session: DdlContext,
  parent: RelationDescriptor,
  c: Constraint,
  oid: number,
  isNew = false,
): Running {
  const part = session.catalog.relationOf(oid)
  if (part.constraints.some((own) => own.partOf === c.oid)) return
  let alike = part.constraints.find(
    (own) =>
      own.partOf === undefined &&
      sameConstraint(session, c, isNew && c.type === 'u' && own.type === 'p' ? { ...own, type: 'u' } : own),
  )
  if (alike === undefined && (c.type === 'c' || c.type === 'f')) {
    const taken = part.constraints.some((own) => own.name === c.name)
    const words = [part.name, ...c.columns.map((n) => part.columns[n - 1].name)]
    const name = new ConstraintNames(session, part).take(
      taken && c.type === 'f' ? undefined : c.name,
      words,
      'fkey',
      false,
    )
    alike = { ...c, oid: session.newOid(), name }
    const table = saved(session, { ...part, constraints: [...part.constraints, alike] })
    if (c.validated) yield* checkRows(session, table, alike)
  } else if (alike === undefined) {
    const known = new Set(part.constraints.map((own) => own.oid))
    yield* addAndCheck(session, part, keyLike(session, parent, c))
    alike = session.catalog.relationOf(oid).constraints.find((own) => !known.has(own.oid))!
  } else if (c.check && (alike.noInherit || (c.validated && !alike.validated))) {
    const [kind, place] = [alike.noInherit ? 'non-inherited' : 'NOT VALID', isNew ? 'relation' : 'child table']
    throw invalid(`constraint "${c.name}" conflicts with ${kind} constraint on ${place} "${part.name}"`)
  }
  markConstraint(session, oid, alike.oid, c.oid)
  if (c.type !== 'c' && c.type !== 'f') markIndex(session, alike.index!, c.index!)
}

function markConstraint(session: DdlContext, table: number, part: number, of: number): void {
  const now = session.catalog.relationOf(table)
  saved(session, { ...now, constraints: now.constraints.map((c) => (c.oid === part ? { ...c, partOf: of } : c)) })
}

function markIndex(session: DdlContext, part: number, of: number): void {
  const index = session.catalog.relationOf(part)
  const whole = session.catalog.relationOf(of)
  if (index.index!.deferrable && whole.index!.unique)
    throw cannotDefer(index.name, `It would be part of "${whole.name}", which is not deferrable.`)
  session.change('relation', part, { ...index, index: { ...index.index!, partOf: of } })
}

function* alignIndex(session: DdlContext, { oid: of, index: info }: RelationDescriptor, oid: number): Running {
  const part = session.catalog.relationOf(oid)
  const own = part.indexes.map((i) => session.catalog.relationOf(i)).filter((i) => !i.index!.build)
  if (info!.constraint !== undefined || own.some((i) => i.index!.partOf === of)) return
  const alike = own.find((i) => i.index!.partOf === undefined && shapeOf(i.index!) === shapeOf(info!))
  if (alike !== undefined) return markIndex(session, alike.oid, of)
  if (info!.unique && part.partitioning !== undefined) requireKeyColumns(part, info!, 'UNIQUE')
  const names = originalNames(part, session.catalog.relationOf(of))
  const name = freeName(session, part.schema, [part.name, ...names], 'idx')
  yield* createIndex(session, part, name, { ...info!, table: oid, partOf: of })
}

/** Equal for indexes of which one can stand for the other. As in PostgreSQL, direction and deferrability do not count. */
function shapeOf({
  columns,
  include,
  unique,
  deferrable,
  exclusion,
  nullsNotDistinct,
  predicate,
  method,
}: IndexInfo): string {
  const keys = columns.map((c) => [c.expr ? exprKey(c.expr) : c.column, c.opclass, c.collation])
  return JSON.stringify([
    keys,
    include,
    exclusion ?? (unique || deferrable === true),
    nullsNotDistinct,
    predicate && exprKey(predicate),
    method,
  ])
}

function sameConstraint(session: DdlContext, a: Constraint, b: Constraint): boolean {
  if (a.type !== b.type || (b.notEnforced && !a.notEnforced)) return false
  if (a.type === 'c') return a.name === b.name && exprKey(a.check!) === exprKey(b.check!)
  if (a.type === 'f')
    return (
      a.deferrable === b.deferrable &&
      a.deferred === b.deferred &&
      (b.validated || !a.validated) &&
      a.columns.join() === b.columns.join() &&
      JSON.stringify(a.foreign) === JSON.stringify(b.foreign)
    )
  const [above, own] = [a, b].map((c) => session.catalog.relationOf(c.index!).index!)
  return shapeOf(above) === shapeOf(own) && own.partOf === undefined
}

/**
 * Whether ALTER TABLE ONLY, which is done to a partitioned table, leaves its partitions alone. Raises what PostgreSQL does of
 * changes that they cannot do without.
 */
export function sparesParts({ catalog }: DdlContext, before: RelationDescriptor, cmd: any): boolean {
  const [table, ...parts] = withParts(catalog, before.oid)
  const referenced = cmd.def?.Constraint?.pktable?.relname
  if (referenced !== undefined)
    throw wrong(
      `cannot use ONLY for foreign key on partitioned table "${table.name}" referencing relation "${referenced}"`,
    )
  if (parts.length === 0) return true
  const hint = 'Do not specify the ONLY keyword.'
  const refused = (message: string, detail?: string) =>
    new DbError('invalid_table_definition', message, { detail, hint })
  const lacking = 'constraint must be added to child tables too'
  switch (cmd.subtype) {
    case 'AT_AddColumn':
      throw unfit('column must be added to child tables too')
    case 'AT_DropColumn':
      if (liveColumn(before, cmd.name) === undefined) return true
      throw refused('cannot drop column from only the partitioned table when partitions exist')
    case 'AT_AlterColumnType':
      throw unfit(`type of inherited column "${cmd.name}" must be changed in child tables too`)
    case 'AT_DropNotNull':
    case 'AT_DropConstraint':
      // A key takes those of the partitions along.
      if (cmd.subtype === 'AT_DropConstraint' && inheritableCheck(before, cmd.name) === undefined) return false
      throw refused('cannot remove constraint from only the partitioned table when partitions exist')
    case 'AT_AddConstraint':
    case 'AT_SetNotNull': {
      const contype = cmd.def?.Constraint.contype
      if (contype === 'CONSTR_CHECK') throw unfit(lacking)
      for (const part of parts) {
        if (contype === 'CONSTR_PRIMARY')
          for (const key of nameParts(cmd.def.Constraint.keys ?? []))
            requireFitForPrimaryKey(part, columnNamed(part, key))
        const c = part.columns.find((own, i) => table.columns[i].notNull && !own.notNull)
        if (c !== undefined)
          throw refused(lacking, `Column "${c.name}" of relation "${part.name}" is not already NOT NULL.`)
      }
      return true
    }
    case 'AT_DropExpression':
      throw new DbError('feature_not_supported', 'ALTER TABLE / DROP EXPRESSION must be applied to child tables too')
    case 'AT_ValidateConstraint':
      if (inheritableCheck(before, cmd.name)?.validated === false)
        throw unfit('constraint must be validated on child tables too')
  }
  return ['AT_ColumnDefault', 'AT_SetStatistics', 'AT_SetStorage', 'AT_SetExpression'].includes(cmd.subtype)
}

/** What a change of a table is to one of its partitions; undefined when it is nothing to it. */
export function partCommand(before: RelationDescriptor, part: RelationDescriptor, cmd: any): any {
  switch (cmd.subtype) {
    case 'AT_AddColumn':
    case 'AT_DropColumn':
    case 'AT_AlterColumnType':
    case 'AT_ColumnDefault':
    case 'AT_SetNotNull':
    case 'AT_DropNotNull':
    case 'AT_SetStatistics':
    case 'AT_SetStorage':
    case 'AT_SetExpression':
    case 'AT_DropExpression':
      return cmd
    case 'AT_DropConstraint':
    case 'AT_AlterConstraint':
    case 'AT_ValidateConstraint': {
      const above = before.constraints.find((c) => c.name === (cmd.name ?? cmd.def.ATAlterConstraint.conname))
      const own = above && part.constraints.find((c) => c.partOf === above.oid)
      return own && { ...cmd, name: own.name }
    }
  }
  return undefined
}

/** A partition of release 0.0.1 may name a replication mode that it does not have. Detaching must not activate it. */
function detachedOptions(part: RelationDescriptor): readonly string[] | undefined {
  if (tableTraits.of(part) === tableTraits.of({ ...part, partitionOf: undefined })) return part.options
  const options = part.options!.filter((option) => !option.startsWith('replication='))
  return options.length > 0 ? options : undefined
}
