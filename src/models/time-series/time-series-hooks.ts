/** DDL for `WITH (time_column = …)`. The option orders a table's rows by time; setting or resetting it rewrites the table. */

import { DbError } from '../../base/index.ts'
import type { RelationDescriptor, TimeSeries } from '../../sql/catalog/descriptors.ts'
import { optionOf, replicationOf } from '../../sql/catalog/table-traits.ts'
import { saved } from '../../sql/ddl/table/constraints.ts'
import { rewriteWith } from '../../sql/ddl/table/table-rewrite.ts'
import type { TableHooks } from '../../sql/ddl/table-hooks.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { timestampOid, timestamptzOid } from '../../sql/types/oids.ts'
import { conflictingFeature, isReferenced } from '../row-retention.ts'
import { durationOf, durationOptions, timeColumn } from './chunks.ts'
import { viewOptions } from './view-definition.ts'
import { historyClause } from './view-history.ts'

function refuseWithTimeColumn(table: RelationDescriptor, feature: string): never {
  throw new DbError('feature_not_supported', `"${table.name}" cannot have both a time_column and ${feature}`, {
    hint: 'Use a table without the option time_column.',
  })
}

function unsupportedFeature(table: RelationDescriptor): string | undefined {
  if (replicationOf(table) !== 'consensus') return `replication = ${replicationOf(table)}`
  const option = ['ttl', 'publish.to', 'apply.from'].find((name) => optionOf(table, name) !== undefined)
  return conflictingFeature(table) ?? (option && `the option ${option}`)
}

/** A key without the time could belong to a row in a dropped chunk. */
function requireTimeInKey(table: RelationDescriptor, columns: readonly number[]): void {
  const time = timeColumn(table)
  if (time === undefined || columns.includes(time.number)) return
  throw new DbError(
    'invalid_table_definition',
    `a unique key of "${table.name}" lacks the time column "${time.name}"`,
    {
      hint: 'Add the time column to the key.',
    },
  )
}

function checkTable(table: RelationDescriptor): void {
  const time = timeColumn(table)
  if (time === undefined) return
  const feature = unsupportedFeature(table)
  if (feature !== undefined) refuseWithTimeColumn(table, feature)
  for (const { type, columns } of table.constraints) if (type === 'p' || type === 'u') requireTimeInKey(table, columns)
}

function checkChange(before: RelationDescriptor, after: RelationDescriptor): void {
  checkTable(after)
  const [was, is] = [timeColumn(before), timeColumn(after)]
  if (was === undefined || is?.number !== was.number) return
  if (is.dropped || is.notNull !== was.notNull || is.type !== was.type)
    throw new DbError('invalid_table_definition', `cannot change the time column "${was.name}" of "${after.name}"`, {
      hint: 'Run ALTER TABLE … RESET (time_column) first.',
    })
}

function checkOptions(session: DdlContext, table: RelationDescriptor): void {
  for (const option of durationOptions) {
    if (optionOf(table, option) === undefined) continue
    if (optionOf(table, 'time_column') === undefined)
      throw new DbError('invalid_parameter_value', `the option ${option} of "${table.name}" needs a time_column`, {
        hint: 'Set and reset them together. A continuous view of a time-series table has a time column.',
      })
    durationOf(table, option, session.types)
  }
}

/** Returns the table as its option `time_column` describes it. */
export function withTimeSeries(table: RelationDescriptor): RelationDescriptor {
  const name = optionOf(table, 'time_column')
  if (name === undefined) return { ...table, timeSeries: undefined }
  const time = table.columns.find((column) => !column.dropped && column.name === name)
  if (time === undefined)
    throw new DbError('undefined_column', `the time_column "${name}" of "${table.name}" does not exist`)
  if (time.type !== timestamptzOid && time.type !== timestampOid)
    throw new DbError('datatype_mismatch', `the time_column "${name}" must be of type timestamptz or timestamp`)
  if (time.virtual)
    throw new DbError('feature_not_supported', `the time_column "${name}" cannot be a virtual column`, {
      hint: 'Declare it STORED.',
    })
  const timeSeries: TimeSeries = { column: time.number }
  return { ...table, timeSeries, columns: table.columns.with(time.number - 1, { ...time, notNull: true }) }
}

function checkReferenced(table: RelationDescriptor): void {
  if (table.timeSeries !== undefined) refuseWithTimeColumn(table, 'a foreign key that references it')
}

function checkRelatives(session: DdlContext, table: RelationDescriptor): void {
  if (isReferenced(session.catalog, table)) checkReferenced(table)
  for (const oid of table.indexes) timeSeriesHooks.checkIndex!(table, session.catalog.relationOf(oid).index!)
}

function* applyOptions(session: DdlContext, table: RelationDescriptor, before: RelationDescriptor): Writing {
  if (table.relkind !== 'r' && table.relkind !== 'm') return
  checkOptions(session, table)
  if (optionOf(table, 'time_column') === optionOf(before, 'time_column')) return
  if (table.relkind === 'm')
    throw new DbError('feature_not_supported', `cannot change the time_column of the view "${table.name}"`, {
      hint: 'It is the time bucket of a continuous view.',
    })
  for (const view of session.catalog.relations())
    if (
      view.timeSeries &&
      view.view?.entries.some((entry) => entry.kind === 'relation' && entry.relation === table.oid)
    )
      throw new DbError('dependent_objects_still_exist', `the continuous view "${view.name}" needs the time_column`, {
        hint: 'Drop the view first.',
      })
  const next = withTimeSeries(table)
  checkTable(next)
  if (next.timeSeries !== undefined) checkRelatives(session, next)
  yield* rewriteWith(session, table, next)
}

export const timeSeriesHooks: TableHooks = {
  acceptsOption: (name) => name === 'time_column' || name === 'retention' || name === 'chunk_interval',
  viewParameters: ['time_column', ...durationOptions],
  viewOptions,
  dumpedClause: historyClause,
  *created(session, table) {
    checkOptions(session, table)
    if (optionOf(table, 'time_column') === undefined || table.timeSeries !== undefined) return
    checkRelatives(session, saved(session, withTimeSeries(table)))
  },
  optionsSet: applyOptions,
  optionsReset: applyOptions,
  checkChange,
  checkReferenced,
  adapt(table, event) {
    const time = timeColumn(table)
    if (time === undefined) return table
    if (event === 'emptied') return { ...table, timeSeries: { column: time.number } }
    const options = table.options!.map((one) => (one.startsWith('time_column=') ? `time_column=${time.name}` : one))
    return { ...table, options }
  },
  checkIndex(table, { unique, columns }) {
    if (unique)
      requireTimeInKey(
        table,
        columns.map(({ column }) => column),
      )
  },
}
