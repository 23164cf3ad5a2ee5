/** Time-series tables, as the catalog records them: the time column, the chunk options and the retention watermarks. */
import { DbError } from '../../base/index.ts'
import { dayMicros } from '../types/datetime/calendar.ts'
import { intervalOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { plainContext, type TypeContext } from '../types/type.ts'
import type { Column, RelationDescriptor } from './descriptors.ts'
import { optionOf } from './table-traits.ts'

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

/** Returns an option's value or its default, in microseconds. A month counts as 30 days. */
export function durationOf(table: RelationDescriptor, option: DurationOption, context: TypeContext): number {
  const { fallback, most, range } = durations[option]
  const text = optionOf(table, option)
  if (text === undefined) return fallback
  const { months, days, micros } = builtinType(intervalOid).parse(text, -1, plainContext(context))
  const total = (30 * months + days) * dayMicros + Number(micros)
  if (total >= secondMicros && total <= most) return total
  throw new DbError('invalid_parameter_value', `${option} "${text}" is out of range`, {
    hint: `Use an interval of ${range}.`,
  })
}

/** Keeps the option `time_column` in step with a renamed column. */
export function withTimeColumnOption(table: RelationDescriptor): RelationDescriptor {
  const column = timeColumn(table)
  if (column === undefined) return table
  const options = table.options!.map((one) => (one.startsWith('time_column=') ? `time_column=${column.name}` : one))
  return { ...table, options }
}

export function refuseWithTimeColumn(table: RelationDescriptor, feature: string): never {
  throw new DbError('feature_not_supported', `"${table.name}" cannot have both a time_column and ${feature}`, {
    hint: 'Use a table without the option time_column.',
  })
}
