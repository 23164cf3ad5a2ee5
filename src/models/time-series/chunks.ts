/** The chunks of a time-series table: their options, their keys, and how the dropped ones are hidden. */

import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, type TableLayout } from '../../sql/catalog/table-traits.ts'
import { present as presentMarker } from '../../sql/execute/tables.ts'
import type { PlanBuilder } from '../../sql/plan/scope.ts'
import type { Expr } from '../../sql/query.ts'
import { dayMicros, type Micros } from '../../sql/types/datetime/calendar.ts'
import { boolOid, timestampOid, timestamptzOid } from '../../sql/types/oids.ts'
import { builtinType } from '../../sql/types/registry.ts'
import { plainContext, type TypeContext } from '../../sql/types/type.ts'
import { intervalMicros } from '../row-retention.ts'

const secondMicros = 1_000_000
const centuryMicros = 36_500 * dayMicros

const durations = {
  chunk_interval: { fallback: dayMicros, most: centuryMicros, range: '1 second to 100 years' },
  retention: { fallback: Number.POSITIVE_INFINITY, most: centuryMicros, range: '1 second to 100 years' },
  refresh_interval: { fallback: 5 * secondMicros, most: 3600 * secondMicros, range: '1 second to 1 hour' },
} as const

export type DurationOption = keyof typeof durations
export const durationOptions = Object.keys(durations) as DurationOption[]

export function timeColumn(table: RelationDescriptor): Column | undefined {
  return table.timeSeries && table.columns[table.timeSeries.column - 1]
}

/** Returns an option's value or its default, in microseconds. */
export function durationOf(table: RelationDescriptor, option: DurationOption, context: TypeContext): number {
  const { fallback, most, range } = durations[option]
  const text = optionOf(table, option)
  if (text === undefined) return fallback
  const total = intervalMicros(text, context)
  if (total >= secondMicros && total <= most) return total
  throw new DbError('invalid_parameter_value', `${option} "${text}" is out of range`, {
    hint: `Use an interval of ${range}.`,
  })
}

/** The first key of the rows at or after a time. */
export function timeKey(storage: number, time: Micros): Uint8Array {
  const out = new ByteWriter(16)
  out.u32(storage)
  out.u8(presentMarker)
  builtinType(timestampOid).encodeKey(time, out)
  return out.copy()
}

export function chunkLayout({ storage, timeSeries }: RelationDescriptor): TableLayout | undefined {
  if (timeSeries === undefined) return undefined
  const { column, droppedBefore, unindexedBefore } = timeSeries
  const firstKey = droppedBefore === undefined ? undefined : timeKey(storage, droppedBefore)
  return { leadingColumn: column, firstKey, discardsLocally: unindexedBefore !== undefined, packsColumns: true }
}

export function requireChunks(past: RelationDescriptor, present: RelationDescriptor | undefined): void {
  if (present?.timeSeries?.droppedBefore === past.timeSeries?.droppedBefore) return
  throw new DbError('snapshot_too_old', `chunks of "${past.name}" were dropped since`, {
    hint: 'Restore them from a backup. lattice_keep_history() keeps dropped chunks from now on.',
  })
}

const timestampLess = { func: 2054, operator: 2062 }
const timestamptzLess = { func: 1154, operator: 1322 }

/** `(time < droppedBefore) IS FALSE`, which no index takes for a bound. Scans of the table itself skip these rows. */
export function inLiveChunk(table: RelationDescriptor, entry: number, builder: PlanBuilder): Expr | undefined {
  const { timeSeries } = table
  if (timeSeries?.droppedBefore === undefined) return undefined
  // An unordered index may keep the entries of deleted rows, as a vector index does.
  const isUnindexed = timeSeries.droppedBefore === timeSeries.unindexedBefore
  if (isUnindexed && builder.tableAccess(table.oid).unordered.length === 0) return undefined
  const { number: column, type, typmod } = timeColumn(table)!
  const time: Expr = { kind: 'var', up: 0, entry, column, type, typmod }
  const text = builtinType(type).format(timeSeries.droppedBefore, plainContext(builder.context.types))
  const limit: Expr = { kind: 'const', text, type, typmod: -1 }
  const less = type === timestamptzOid ? timestamptzLess : timestampLess
  const arg: Expr = { kind: 'func', ...less, args: [time, limit], type: boolOid, typmod: -1 }
  return { kind: 'booltest', arg, test: 'false', negated: false, type: boolOid, typmod: -1 }
}
