/**
 * Operators and functions of ranges, made for the range type of the call.
 *
 * Not here: how ranges are written and ordered (types/container/range.ts).
 */
import { DbError } from '../../base/index.ts'
import { emptyRange, lowerBound, type RangeType, type SqlRange, upperBound } from '../types/container/range.ts'
import type { TypeContext, Value } from '../types/type.ts'
import type { CallSite, FunctionCode, FunctionMaker } from './function.ts'

type Ranges<T = Value> = (type: RangeType, a: SqlRange, b: SqlRange) => T

function rangeTypeOf(context: TypeContext, oid: number): RangeType {
  let type = context.types.type(oid)
  while (type.kind === 'd') type = context.types.type(type.base)
  return type as RangeType
}

/** Code that gets the range type of argument `at`. */
function typed(at: number, code: (type: RangeType) => FunctionCode): FunctionMaker {
  return (site: CallSite, context: TypeContext) => code(rangeTypeOf(context, site.argTypes[at]))
}

function both(operation: Ranges): FunctionMaker {
  return typed(0, (type) => (a, b) => operation(type, a, b))
}

export const containsRange: Ranges<boolean> = (type, a, b) =>
  b.empty || (!a.empty && type.compareBounds(a.lower, b.lower) <= 0 && type.compareBounds(a.upper, b.upper) >= 0)

export function containsValue(type: RangeType, { empty, lower, upper }: SqlRange, value: Value): boolean {
  return (
    !empty &&
    type.compareBounds(lower, lowerBound(value, true)) <= 0 &&
    type.compareBounds(upper, upperBound(value, true)) >= 0
  )
}

const adjacent: Ranges<boolean> = (type, a, b) => type.touches(a.upper, b.lower) || type.touches(b.upper, a.lower)

const union: Ranges<SqlRange> = (type, a, b) => {
  if (!a.empty && !b.empty && !type.overlaps(a, b) && !adjacent(type, a, b))
    throw new DbError('data_exception', 'result of range union would not be contiguous')
  return type.merge(a, b)
}

export const intersectRanges: Ranges<SqlRange> = (type, a, b) =>
  type.overlaps(a, b) ? type.make(type.last(a.lower, b.lower), type.first(a.upper, b.upper)) : emptyRange

const minus: Ranges<SqlRange> = (type, a, b) => {
  if (!type.overlaps(a, b)) return a
  const before = type.compareBounds(a.lower, b.lower) < 0
  const after = type.compareBounds(a.upper, b.upper) > 0
  if (before && after) throw new DbError('data_exception', 'result of range difference would not be contiguous')
  if (before) return type.make(a.lower, upperBound(b.lower.value, !b.lower.inclusive))
  return after ? type.make(lowerBound(b.upper.value, !b.upper.inclusive), a.upper) : emptyRange
}

function construct(site: CallSite, context: TypeContext): FunctionCode {
  const type = rangeTypeOf(context, site.resultType)
  const withBounds = site.argTypes.length === 3
  return (lower: Value, upper: Value, bounds: string | null) => {
    const written = withBounds ? bounds : '[)'
    if (written === null) throw new DbError('data_exception', 'range constructor flags argument must not be null')
    if (!/^[[(][\])]$/.test(written))
      throw new DbError('syntax_error', 'invalid range bound flags', {
        hint: 'Valid values are "[]", "[)", "(]", and "()".',
      })
    return type.make(lowerBound(lower, written[0] === '['), upperBound(upper, written[1] === ']'))
  }
}

/** Operators about where ranges stand; all are false of an empty one. */
export const placements: Readonly<Record<string, Ranges<boolean>>> = {
  before: (type, a, b) => type.compareBounds(a.upper, b.lower) < 0,
  after: (type, a, b) => type.compareBounds(a.lower, b.upper) > 0,
  overleft: (type, a, b) => type.compareBounds(a.upper, b.upper) <= 0,
  overright: (type, a, b) => type.compareBounds(a.lower, b.lower) >= 0,
  adjacent,
}

const compared = (test: (order: number) => Value): FunctionMaker => both((type, a, b) => test(type.compare(a, b)))

export const rangeMakers: Record<string, FunctionMaker> = {
  range_constructor2: construct,
  range_constructor3: construct,
  range_eq: compared((order) => order === 0),
  range_ne: compared((order) => order !== 0),
  range_lt: compared((order) => order < 0),
  range_le: compared((order) => order <= 0),
  range_gt: compared((order) => order > 0),
  range_ge: compared((order) => order >= 0),
  range_cmp: compared(Math.sign),
  range_overlaps: both((type, a, b) => type.overlaps(a, b)),
  range_contains: both(containsRange),
  range_contained_by: both((type, a, b) => containsRange(type, b, a)),
  range_contains_elem: typed(0, (type) => (range, value) => containsValue(type, range, value)),
  elem_contained_by_range: typed(1, (type) => (value, range) => containsValue(type, range, value)),
  range_union: both(union),
  range_merge: both((type, a, b) => type.merge(a, b)),
  range_intersect: both(intersectRanges),
  range_minus: both(minus),
}

for (const [name, holds] of Object.entries(placements))
  rangeMakers[`range_${name}`] = both((type, a, b) => !a.empty && !b.empty && holds(type, a, b))

export const rangeCode: Record<string, FunctionCode> = {
  range_lower: (range: SqlRange) => range.lower.value,
  range_upper: (range: SqlRange) => range.upper.value,
  range_empty: (range: SqlRange) => range.empty,
  range_lower_inc: (range: SqlRange) => range.lower.inclusive,
  range_upper_inc: (range: SqlRange) => range.upper.inclusive,
  range_lower_inf: (range: SqlRange) => !range.empty && range.lower.value === null,
  range_upper_inf: (range: SqlRange) => !range.empty && range.upper.value === null,
}
