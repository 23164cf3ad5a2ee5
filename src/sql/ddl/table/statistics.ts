/**
 * CREATE, ALTER and DROP STATISTICS. A table lists its statistics objects, so that whoever has planned by the table learns
 * of them; their names are looked up by schema, as those of other objects.
 *
 * Not here: what ANALYZE finds (commands/multicolumn-statistics.ts), what it is good for (plan/cost/multicolumn-estimate.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { accessShare, shareUpdateExclusive } from '../../../transaction/index.ts'
import { systemColumn } from '../../bind/scope.ts'
import { formatType, nameParts } from '../../bind/type-name.ts'
import type { TableStatistics } from '../../catalog/catalog.ts'
import type { RelationDescriptor, StatisticsObject } from '../../catalog/descriptors.ts'
import { effectivePath, requireSchema, schemaName, schemaNamed, searchedSchema } from '../../catalog/names.ts'
import { hasPart } from '../../catalog/stored-constants.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import { requireCreate, requireNewOwner, requireOwner } from '../access/privileges.ts'
import {
  type Command,
  type CommandTable,
  contextOf,
  type DdlContext,
  lockRelation,
  objectName,
  openRelation,
  targetSchema,
} from '../context.ts'
import { saved } from './constraints.ts'

export const statisticsCommands: CommandTable = {
  CreateStatsStmt: { transactional: 'inside', writes: true, run: create },
  AlterStatsStmt: { transactional: 'inside', writes: true, run: alter },
}

const mostColumns = 8
const highestTarget = 10_000
const kindNames: Readonly<Record<string, 'd' | 'f' | 'm'>> = { ndistinct: 'd', dependencies: 'f', mcv: 'm' }

function statisticsIn(session: DdlContext, schema: number, name: string): TableStatistics | undefined {
  for (const s of session.catalog.statisticsObjects())
    if (s.object.schema === schema && s.object.name === name) return s
  return undefined
}

function findStatistics(session: DdlContext, parts: readonly string[]): TableStatistics | undefined {
  const name = parts.at(-1)!
  if (parts.length > 1) return statisticsIn(session, searchedSchema(session.names, parts.at(-2)!), name)
  for (const schema of effectivePath(session.names)) {
    const found = statisticsIn(session, schema, name)
    if (found !== undefined) return found
  }
  return undefined
}

export function statisticsVisible(session: DdlContext, { oid, name }: StatisticsObject): boolean {
  return findStatistics(session, [name])?.object.oid === oid
}

/** As errors call it. */
export function statisticsWords(session: DdlContext, object: StatisticsObject): string {
  const place = statisticsVisible(session, object) ? '' : `${schemaName(session.names, object.schema)}.`
  return `statistics object ${place}${object.name}`
}

/** Raises undefined_object, and insufficient_privilege for those of others. */
export function ownStatistics(session: DdlContext, parts: readonly string[]): TableStatistics {
  const found = findStatistics(session, parts)
  if (found === undefined)
    throw new DbError('undefined_object', `statistics object "${parts.join('.')}" does not exist`)
  requireOwner(session, found.object.owner, `statistics object ${found.object.name}`)
  return found
}

/** The same, with its table locked. */
function* opened(
  session: DdlContext,
  parts: readonly string[],
  mode = accessShare,
): Generator<Step, TableStatistics, void> {
  yield* lockRelation(session, ownStatistics(session, parts).table.oid, mode)
  return ownStatistics(session, parts)
}

/** Puts an object into its table's list in place of the one with its id. */
export function replaceStatistics(session: DdlContext, table: number, object: StatisticsObject): void {
  const now = session.catalog.relationOf(table)
  const others = (now.statisticsObjects ?? []).filter((s) => s.oid !== object.oid)
  saved(session, { ...now, statisticsObjects: [...others, object] })
}

export function removeStatistics(session: DdlContext, { table, object }: TableStatistics): void {
  if (session.catalog.comment(object.oid) !== undefined) session.change('comment', object.oid, undefined)
  const now = session.catalog.relationOf(table.oid)
  const left = now.statisticsObjects!.filter((s) => s.oid !== object.oid)
  saved(session, { ...now, statisticsObjects: left.length === 0 ? undefined : left })
}

function requireFreeName(session: DdlContext, schema: number, name: string): void {
  if (statisticsIn(session, schema, name) === undefined) return
  const place = schemaName(session.names, schema)
  throw new DbError('duplicate_object', `statistics object "${name}" already exists in schema "${place}"`)
}

/** table_columns_stat, numbered until nothing else has the name. */
function freeStatisticsName(
  session: DdlContext,
  table: RelationDescriptor,
  schema: number,
  columns: readonly number[],
): string {
  const parts = [table.name, ...columns.map((c) => table.columns[c - 1].name)]
  for (let n = 0; ; n++) {
    const name = objectName(parts, n === 0 ? 'stat' : `stat${n}`)
    if (statisticsIn(session, schema, name) === undefined) return name
  }
}

function* create(session: DdlContext, node: any): Command {
  if (node.relations.length !== 1 || node.relations[0].RangeVar === undefined)
    throw new DbError('feature_not_supported', 'only a single relation is allowed in CREATE STATISTICS')
  const table = yield* openRelation(session, node.relations[0].RangeVar, shareUpdateExclusive, '')
  if (table.relkind !== 'r' && table.relkind !== 'm')
    throw new DbError('wrong_object_type', `cannot define statistics for relation "${table.name}"`, {
      detail: `This operation is not supported for ${{ v: 'views', S: 'sequences', i: 'indexes' }[table.relkind as string] ?? 'composite types'}.`,
    })
  requireOwner(session, table.owner, `table ${table.name}`)
  requireCapability(table, 'statistics', 'CREATE STATISTICS')
  const parts = nameParts(node.defnames ?? [])
  const schema = targetSchema(
    session,
    parts.at(-2) ?? (parts.length === 0 ? schemaName(session.names, table.schema) : undefined),
    false,
  )
  const tag = 'CREATE STATISTICS'
  const written = parts.at(-1)
  if (written !== undefined && statisticsIn(session, schema.oid, written) !== undefined) {
    const message = `statistics object "${written}" already exists`
    if (!node.if_not_exists) throw new DbError('duplicate_object', message)
    session.notice(`${message}, skipping`, 'NOTICE', { code: 'duplicate_object' })
    return { tag }
  }
  const columns = columnsWritten(session, table, node.exprs)
  const kinds = ((node.stat_types ?? []) as any[]).map(({ String: { sval } }) => {
    if (!Object.hasOwn(kindNames, sval)) throw new DbError('syntax_error', `unrecognized statistics kind "${sval}"`)
    return kindNames[sval]
  })
  if (columns.length < 2)
    throw new DbError('invalid_object_definition', 'extended statistics require at least 2 columns')
  if (new Set(columns).size < columns.length)
    throw new DbError('duplicate_column', 'duplicate column name in statistics definition')
  replaceStatistics(session, table.oid, {
    oid: session.newOid(),
    name: written ?? freeStatisticsName(session, table, schema.oid, columns),
    owner: session.role,
    schema: schema.oid,
    kinds: (['d', 'f', 'm'] as const).filter((k) => kinds.length === 0 || kinds.includes(k)),
    columns: columns.toSorted((a, b) => a - b),
  })
  return { tag }
}

function columnsWritten(session: DdlContext, table: RelationDescriptor, elements: readonly any[]): number[] {
  if (elements.length > mostColumns)
    throw new DbError('too_many_columns', `cannot have more than ${mostColumns} columns in statistics`)
  return elements.map(({ StatsElem: { name, expr } }) => {
    // (column) is the column.
    const written: string | undefined = name ?? expr?.ColumnRef?.fields.at(-1).String?.sval
    if (written === undefined)
      throw new DbError('feature_not_supported', 'statistics of expressions are not supported', {
        hint: 'Use a generated column for the expression.',
      })
    const column = table.columns.find((c) => !c.dropped && c.name === written)
    if (column === undefined) {
      if (systemColumn(written, 0, 0) !== undefined)
        throw new DbError('feature_not_supported', 'statistics creation on system columns is not supported')
      throw new DbError('undefined_column', `column "${written}" does not exist`)
    }
    if (column.virtual)
      throw new DbError('feature_not_supported', 'statistics creation on virtual generated columns is not supported')
    requireOrderForStatistics(session, column.name, column.type)
    return column.number
  })
}

/** ALTER STATISTICS … SET STATISTICS. */
function* alter(session: DdlContext, node: any): Command {
  const parts = nameParts(node.defnames)
  const tag = 'ALTER STATISTICS'
  const wanted: number = node.stxstattarget === undefined ? -1 : (node.stxstattarget.Integer.ival ?? 0)
  if (wanted < -1) throw new DbError('invalid_parameter_value', `statistics target ${wanted} is too low`)
  if (wanted > highestTarget) session.notice(`lowering statistics target to ${highestTarget}`, 'WARNING')
  if (node.missing_ok && findStatistics(session, parts) === undefined) {
    session.notice(`statistics object "${parts.join('.')}" does not exist, skipping`)
    return { tag }
  }
  const { table, object } = yield* opened(session, parts)
  const target = wanted < 0 ? undefined : Math.min(wanted, highestTarget)
  replaceStatistics(session, table.oid, { ...object, target })
  return { tag }
}

export function* renameStatistics(session: DdlContext, node: any): Generator<Step, void, void> {
  const { table, object } = yield* opened(session, nameParts(node.object.List.items))
  requireFreeName(session, object.schema, node.newname)
  requireCreate(session, session.catalog.schema(object.schema)!)
  replaceStatistics(session, table.oid, { ...object, name: node.newname })
}

export function* moveStatistics(session: DdlContext, node: any, schema: number): Generator<Step, void, void> {
  const { table, object } = yield* opened(session, nameParts(node.object.List.items))
  if (object.schema !== schema) requireFreeName(session, schema, object.name)
  replaceStatistics(session, table.oid, { ...object, schema })
}

export function* giveStatistics(session: DdlContext, node: any, owner: number): Generator<Step, void, void> {
  const { table, object } = yield* opened(session, nameParts(node.object.List.items))
  requireNewOwner(session, owner, object.schema)
  replaceStatistics(session, table.oid, { ...object, owner })
}

export function* dropStatistics(session: DdlContext, object: any, missingOk: boolean): Generator<Step, void, void> {
  const parts = nameParts(object.List.items)
  if (missingOk && parts.length > 1 && schemaNamed(session.names, parts.at(-2)!) === undefined)
    return session.notice(`schema "${parts.at(-2)}" does not exist, skipping`)
  if (parts.length > 1) requireSchema(session.names, parts.at(-2)!)
  if (missingOk && findStatistics(session, parts) === undefined)
    return session.notice(`statistics object "${parts.join('.')}" does not exist, skipping`)
  removeStatistics(session, yield* opened(session, parts, shareUpdateExclusive))
}

/** The table without statistics objects that a column is part of, and without what was found of it. */
export function withoutStatisticsOf(
  session: DdlContext,
  table: RelationDescriptor,
  column: number,
): RelationDescriptor {
  const left = table.statisticsObjects?.filter((s) => !s.columns.includes(column))
  forgetStatisticsOf(session, table, column)
  return left === undefined ? table : { ...table, statisticsObjects: left.length === 0 ? undefined : left }
}

/** What ANALYZE has found of a column together with others does not hold any more. */
export function forgetStatisticsOf(session: DdlContext, table: RelationDescriptor, column: number): void {
  const known = session.catalog.statistics(table.oid)
  const gone = new Set(table.statisticsObjects?.filter((s) => s.columns.includes(column)).map((s) => s.oid))
  if (known === undefined) return
  const { [column]: _own, ...columns } = known.columns
  session.change('statistics', table.oid, {
    ...known,
    columns,
    expressions: undefined,
    joint: known.joint?.filter((j) => !gone.has(j.oid)),
  })
}

/** CREATE TABLE (LIKE … INCLUDING STATISTICS). */
export function likeStatistics(
  session: DdlContext,
  table: RelationDescriptor,
  source: RelationDescriptor,
  numbers: ReadonlyMap<number, number>,
): void {
  for (const object of source.statisticsObjects ?? []) {
    const columns = object.columns.map((c) => numbers.get(c)!)
    replaceStatistics(session, table.oid, {
      ...object,
      oid: session.newOid(),
      name: freeStatisticsName(session, table, table.schema, columns),
      owner: session.role,
      schema: table.schema,
      columns: columns.toSorted((a, b) => a - b),
    })
  }
}

export function requireOrderForStatistics(session: DdlContext, column: string, type: number): void {
  if (!hasPart(session.types.types, type, (part) => !part.ordered)) return
  throw new DbError(
    'feature_not_supported',
    `column "${column}" cannot be used in statistics because its type ${formatType(contextOf(session), type, -1)} has no default btree operator class`,
  )
}
