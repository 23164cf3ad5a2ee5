/** The `ttl` option of quorum and consensus tables. */
import { DbError } from '../../base/index.ts'
import { intervalOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { plainContext, type TypeContext } from '../types/type.ts'
import type { RelationDescriptor } from './descriptors.ts'
import { optionOf } from './table-traits.ts'

const dayMicros = 86_400_000_000
const maxDays = 36_500

/** Returns the lifetime of new rows, or 0 if they do not expire. A month counts as 30 days. */
export function ttlMicros(table: RelationDescriptor, context: TypeContext): number {
  const text = optionOf(table, 'ttl')
  if (text === undefined) return 0
  const { months, days, micros } = builtinType(intervalOid).parse(text, -1, plainContext(context))
  const total = (30 * months + days) * dayMicros + Number(micros)
  if (total > 0 && total <= maxDays * dayMicros) return total
  throw new DbError('invalid_parameter_value', `ttl "${text}" is out of range`, {
    hint: 'Use a positive interval of at most 100 years.',
  })
}
