/**
 * Operators, functions and aggregates of multiranges, alone and together with ranges.
 *
 * Not here: those of ranges alone (ranges.ts).
 */
import { DbError } from '../../base/index.ts'
import type { SqlArray } from '../types/container/array.ts'
import { MultirangeType, rangesIn, SqlMultirange } from '../types/container/multirange.ts'
import { type Bound, lowerBound, RangeType, type SqlRange, upperBound } from '../types/container/range.ts'
import type { TypeContext, Value } from '../types/type.ts'
import type { AggregateCode, CallSite, FunctionCode, FunctionMaker } from './function.ts'
import { containsRange, containsValue, intersectRanges, placements } from './ranges.ts'

type Either = SqlRange | SqlMultirange

function spanOf(value: Either): SqlRange {
  return value instanceof SqlMultirange ? value.span : value
}

function typeAt(context: TypeContext, oid: number): MultirangeType | RangeType | undefined {
  let type = context.types.type(oid)
  while (type.kind === 'd') type = context.types.type(type.base)
  return type instanceof MultirangeType || type instanceof RangeType ? type : undefined
}

function multirangeOf(context: TypeContext, oid: number): MultirangeType {
  return typeAt(context, oid) as MultirangeType
}

/** The type of the ranges in a call's arguments. */
function rangeTypeOf(site: CallSite, context: TypeContext): RangeType {
  const type = site.argTypes.map((oid) => typeAt(context, oid)).find((t) => t !== undefined)!
  return type instanceof MultirangeType ? type.range : type
}

function test(operation: (type: RangeType, a: any, b: any) => Value): FunctionMaker {
  return (site, context) => {
    const type = rangeTypeOf(site, context)
    return (a, b) => operation(type, a, b)
  }
}

/** Merges two ordered lists, and visits pairs that include all overlapping ones. Returns how many pass the test. */
function countPairs(
  type: RangeType,
  a: readonly SqlRange[],
  b: readonly SqlRange[],
  passes: (type: RangeType, a: SqlRange, b: SqlRange) => boolean,
): number {
  let count = 0
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    if (passes(type, a[i], b[j])) count++
    if (type.compareBounds(a[i].upper, b[j].upper) < 0) i++
    else j++
  }
  return count
}

function overlaps(type: RangeType, a: Either, b: Either): boolean {
  return countPairs(type, rangesIn(a), rangesIn(b), (_, x, y) => type.overlaps(x, y)) > 0
}

function contains(type: RangeType, a: Either, b: Either): boolean {
  const wanted = rangesIn(b)
  return countPairs(type, rangesIn(a), wanted, containsRange) === wanted.length
}

const containsElement = (type: RangeType, a: SqlMultirange, value: Value) =>
  a.ranges.some((range) => containsValue(type, range, value))

function intersect(type: RangeType, a: SqlMultirange, b: SqlMultirange): SqlRange[] {
  const out: SqlRange[] = []
  countPairs(type, a.ranges, b.ranges, (_, x, y) => {
    const both = intersectRanges(type, x, y)
    if (!both.empty) out.push(both)
    return !both.empty
  })
  return out
}

/** What lies between the ranges, before the first and after the last. */
function complement(type: RangeType, { ranges }: SqlMultirange): SqlRange[] {
  const out: SqlRange[] = []
  let from: Bound | undefined = lowerBound(null, false)
  for (const { lower, upper } of ranges) {
    if (lower.value !== null) out.push(type.make(from!, upperBound(lower.value, !lower.inclusive)))
    from = upper.value === null ? undefined : lowerBound(upper.value, !upper.inclusive)
  }
  if (from !== undefined) out.push(type.make(from, upperBound(null, false)))
  return out
}

/** An operation whose result is a multirange of the first argument's type. */
function combined(operation: (type: RangeType, a: SqlMultirange, b: SqlMultirange) => SqlRange[]): FunctionMaker {
  return (site, context) => {
    const type = multirangeOf(context, site.argTypes[0])
    return (a, b) => type.make(operation(type.range, a, b))
  }
}

const compared = (result: (order: number) => Value): FunctionMaker => {
  return (site, context) => {
    const type = multirangeOf(context, site.argTypes[0])
    return (a, b) => result(type.compare(a, b))
  }
}

function construct(site: CallSite, context: TypeContext): FunctionCode {
  const type = multirangeOf(context, site.resultType)
  return (given) => type.make(site.argTypes.length === 0 ? [] : [given])
}

function constructOfArray(site: CallSite, context: TypeContext): FunctionCode {
  const type = multirangeOf(context, site.resultType)
  return ({ dimensions, items }: SqlArray) => {
    if (dimensions.length > 1)
      throw new DbError('cardinality_violation', 'multiranges cannot be constructed from multidimensional arrays')
    if (items.includes(null))
      throw new DbError('null_value_not_allowed', 'multirange values cannot contain null members')
    return type.make(items)
  }
}

export const multirangeMakers: Record<string, FunctionMaker> = {
  multirange_constructor0: construct,
  multirange_constructor1: construct,
  multirange_constructor2: constructOfArray,
  multirange_eq: compared((order) => order === 0),
  multirange_ne: compared((order) => order !== 0),
  multirange_lt: compared((order) => order < 0),
  multirange_le: compared((order) => order <= 0),
  multirange_gt: compared((order) => order > 0),
  multirange_ge: compared((order) => order >= 0),
  multirange_cmp: compared(Math.sign),
  multirange_union: combined((_type, a, b) => [...a.ranges, ...b.ranges]),
  multirange_intersect: combined(intersect),
  multirange_minus: combined((type, a, b) => intersect(type, a, new SqlMultirange(complement(type, b)))),
  multirange_contains_elem: test(containsElement),
  elem_contained_by_multirange: test((type, value, a) => containsElement(type, a, value)),
}

for (const [left, right] of [
  ['range', 'multirange'],
  ['multirange', 'range'],
  ['multirange', 'multirange'],
]) {
  multirangeMakers[`${left}_overlaps_${right}`] = test(overlaps)
  multirangeMakers[`${left}_contains_${right}`] = test(contains)
  multirangeMakers[`${left}_contained_by_${right}`] = test((type, a, b) => contains(type, b, a))
  for (const [name, holds] of Object.entries(placements))
    multirangeMakers[`${left}_${name}_${right}`] = test((type, a, b) => {
      const x = spanOf(a)
      const y = spanOf(b)
      return !x.empty && !y.empty && holds(type, x, y)
    })
}

export const multirangeCode: Record<string, FunctionCode> = {
  range_merge_from_multirange: (a: SqlMultirange) => a.span,
  multirange_lower: (a: SqlMultirange) => a.span.lower.value,
  multirange_upper: (a: SqlMultirange) => a.span.upper.value,
  multirange_empty: (a: SqlMultirange) => a.ranges.length === 0,
  multirange_lower_inc: (a: SqlMultirange) => a.span.lower.inclusive,
  multirange_upper_inc: (a: SqlMultirange) => a.span.upper.inclusive,
  multirange_lower_inf: (a: SqlMultirange) => !a.span.empty && a.span.lower.value === null,
  multirange_upper_inf: (a: SqlMultirange) => !a.span.empty && a.span.upper.value === null,
}

export const multirangeSetMakers: Record<string, FunctionMaker> = {
  multirange_unnest: () => (a: SqlMultirange) => a.ranges,
}

interface Gathered {
  readonly type: MultirangeType
  readonly ranges: SqlRange[]
  hasRows: boolean
}

const gather: AggregateCode<Gathered> = {
  init: (site, context) => ({ type: multirangeOf(context, site.resultType), ranges: [], hasRows: false }),
  step(state, value: Either) {
    state.hasRows = true
    state.ranges.push(...(value instanceof SqlMultirange ? value.ranges : [value]))
    return state
  },
  finish: ({ type, ranges, hasRows }) => (hasRows ? type.make(ranges) : null),
  strict: true,
  collects: true,
}

interface Common {
  readonly intersect: (a: Value, b: Value) => Value
  readonly value: Value
}

const common = (code: FunctionMaker): AggregateCode<Common> => ({
  init: (site, context) => ({ intersect: code(site, context), value: null }),
  step: ({ intersect: both, value }, next) => ({ intersect: both, value: value === null ? next : both(value, next) }),
  finish: ({ value }) => value,
  strict: true,
})

export const rangeAggregates: Record<string, AggregateCode> = {
  range_agg: gather,
  'range_intersect_agg(anyrange)': common(test(intersectRanges)),
  'range_intersect_agg(anymultirange)': common(multirangeMakers.multirange_intersect),
}
