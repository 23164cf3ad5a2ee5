/** The `ttl` option of quorum, stream and consensus tables. */

import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import type { TypeContext } from '../../sql/types/type.ts'
import { intervalMicros } from '../row-retention.ts'

const dayMicros = 86_400_000_000
const maxDays = 36_500

export const isInfinite = (table: RelationDescriptor): boolean => optionOf(table, 'ttl')!.toLowerCase() === 'infinity'

/** Returns the lifetime of new rows, or 0 if they do not expire. */
export function ttlMicros(table: RelationDescriptor, context: TypeContext): number {
  const text = optionOf(table, 'ttl')
  return text === undefined ? 0 : lifetimeMicros(text, context)
}

export function lifetimeMicros(text: string, context: TypeContext): number {
  const total = intervalMicros(text, context)
  if (total > 0 && total <= maxDays * dayMicros) return total
  throw new DbError('invalid_parameter_value', `ttl "${text}" is out of range`, {
    hint: 'Use a positive interval of at most 100 years.',
  })
}
