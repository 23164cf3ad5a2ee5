/** `time_bucket`, `first` and `last`. The planner carries out gap filling (plan/clauses/gapfill-plan.ts). */
import { DbError } from '../../../base/index.ts'
import {
  addMicros,
  canonicalMicros,
  checkTimestamp,
  civilOf,
  dayMicros,
  dayOf,
  daysOf,
  isDate,
  isInfinite,
  type Micros,
  midnight,
  negateMicros,
} from '../../types/datetime/calendar.ts'
import { type Interval, negateInterval } from '../../types/datetime/interval.ts'
import type { Type, Value } from '../../types/type.ts'
import type { AggregateCode, FunctionCode } from '../function.ts'
import { formulas } from '../number/formulas.ts'
import { type Int8, toInt8 } from '../number/integer.ts'
import { addToTimestamp, toLocal, zoneNamed } from './datetime.ts'

/** Monday 2000-01-03, so that weeks start on Mondays. Months count from 2000-01-01. */
const bucketOrigin = 2 * dayMicros

function invalidWidth(problem: string): DbError {
  return new DbError('invalid_parameter_value', `the width of a time bucket ${problem}`, {
    hint: "Use a width such as '15 minutes', '1 day' or '3 months'.",
  })
}

/** Returns the microseconds of a width without months, or NaN. */
export function fixedWidth({ months, days, micros }: Interval): number {
  const total = days * dayMicros + Number(micros)
  return months === 0 && total > 0 && Number.isSafeInteger(total) ? total : Number.NaN
}

function floorTo(value: Micros, width: Micros): Micros {
  if (typeof value === 'number' && typeof width === 'number') {
    const rest = value % width
    return addMicros(value - rest, rest < 0 ? -width : 0)
  }
  const rest = BigInt(value) % BigInt(width)
  return canonicalMicros(BigInt(value) - rest - (rest < 0n ? BigInt(width) : 0n))
}

// For batches, whose planner passes the `fixedWidth`.
formulas.set('time_bucket', {
  form: 'number',
  code: (width, time) => `Math.floor((${time} - ${bucketOrigin}) / ${width}) * ${width} + ${bucketOrigin}`,
  // Within 2^52 of the origin, the quotient is not rounded up to the next integer.
  unusable: (_t, width, time) => `!(Math.abs(${time}) + ${width} < ${2 ** 52 - bucketOrigin})`,
})

function monthNumber(value: Micros): number {
  const { year, month } = civilOf(dayOf(value))
  return 12 * year + month - 1
}

function monthBucket({ months, days, micros }: Interval, value: Micros, origin: Micros): Micros {
  if (days !== 0 || micros !== 0) throw invalidWidth('cannot mix months with days or time')
  const first = monthNumber(origin)
  const month = first + Math.floor((monthNumber(value) - first) / months) * months
  const year = Math.floor(month / 12)
  return checkTimestamp(midnight(daysOf(year, month - 12 * year + 1, 1)))
}

function bucket(width: Interval, value: Micros, origin: Micros = bucketOrigin): Micros {
  const micros = fixedWidth(width)
  if (width.months <= 0 && Number.isNaN(micros)) throw invalidWidth('must be positive and below 285 years')
  if (isInfinite(origin)) throw new DbError('invalid_parameter_value', 'the origin of a time bucket must be finite')
  if (isInfinite(value)) return value
  if (width.months > 0) return monthBucket(width, value, origin)
  return checkTimestamp(addMicros(floorTo(addMicros(value, negateMicros(origin)), micros), origin))
}

/**
 * A bucket begins when the local clock reaches a bucket's start or jumps over it, so each is one range of instants.
 * A start that occurs twice begins two buckets if they are shorter than a day, and otherwise one.
 */
function zonedBucket(width: Interval, value: Micros, name: string): Micros {
  const zone = zoneNamed(name)
  if (isInfinite(value)) return bucket(width, value)
  const offsetAt = (instant: Micros): number => Number(addMicros(toLocal(instant, zone), negateMicros(instant)))
  const offset = offsetAt(value)
  const start = bucket(width, addMicros(value, offset))
  const firstOccurrence = (instant: Micros): Micros => {
    if (fixedWidth(width) < dayMicros) return instant
    const before = offsetAt(addMicros(instant, -dayMicros))
    const first = addMicros(start, -before)
    return first < instant && offsetAt(first) === before ? first : instant
  }
  let low = addMicros(start, -offset)
  const earlier = offsetAt(low)
  if (earlier === offset) return firstOccurrence(low)
  const instant = addMicros(start, -earlier)
  const wasReached = earlier > offset && bucket(width, addMicros(value, earlier)) > start
  if (!wasReached && offsetAt(instant) === earlier) return firstOccurrence(instant)
  // The clock changed near a start. A binary search finds the last instant before the change.
  for (let span = Number(addMicros(value, negateMicros(low))); span > 1;) {
    const half = Math.floor(span / 2)
    const isBefore = offsetAt(addMicros(low, half)) !== offset
    if (isBefore) low = addMicros(low, half)
    span = isBefore ? span - half : half
  }
  return toLocal(low, zone) < start ? addMicros(low, 1) : zonedBucket(width, low, name)
}

function dateBucket(width: Interval, date: number): number {
  if (fixedWidth(width) % dayMicros > 0) throw invalidWidth('of dates must be whole days')
  if (isInfinite(date)) return date
  const start = dayOf(bucket(width, midnight(date)))
  if (!isDate(start)) throw new DbError('datetime_field_overflow', 'date out of range')
  return start
}

function integerBucket(width: Int8, value: Int8, least: Int8): Int8 {
  if (width <= 0) throw new DbError('invalid_parameter_value', 'the width of a time bucket must be positive')
  const start = floorTo(value, width)
  if (start < least) throw new DbError('numeric_value_out_of_range', 'the start of the time bucket is out of range')
  return typeof start === 'bigint' ? toInt8(start) : start
}

/** Returns the start of the bucket after the one at `start`. Months and local days vary in length, so it probes. */
export function nextBucket(bucketOf: (time: Micros) => Micros, width: Interval, start: Micros): Micros {
  const length = width.months > 0 ? 31 * width.months * dayMicros : fixedWidth(width)
  for (let step = length; ; step += Math.ceil(length / 2)) {
    let next = bucketOf(addMicros(start, step))
    if (next <= start) continue
    // A clock change can make a bucket so short that the probe skips it.
    for (
      let before = bucketOf(addMicros(next, -1));
      before > start && before < next;
      before = bucketOf(addMicros(next, -1))
    )
      next = before
    return next
  }
}

function misplaced(message: string): FunctionCode {
  return () => {
    throw new DbError('feature_not_supported', message, {
      hint: 'Write SELECT time_bucket_gapfill(…), locf(avg(…)) FROM … GROUP BY 1.',
    })
  }
}

export const timeBucketCode: Record<string, FunctionCode> = {
  time_bucket: (width: Interval, value: Micros) => bucket(width, value),
  time_bucket_origin: (width: Interval, value: Micros, origin: Micros) => bucket(width, value, origin),
  time_bucket_offset: (width: Interval, value: Micros, offset: Interval) => {
    if (offset.months !== 0 && width.months === 0) throw invalidWidth('must be months if its offset has months')
    return addToTimestamp(bucket(width, addToTimestamp(value, negateInterval(offset))), offset)
  },
  time_bucket_zone: zonedBucket,
  time_bucket_date: dateBucket,
  time_bucket_int4: (width: number, value: number) => integerBucket(width, value, -(2 ** 31)),
  time_bucket_int8: (width: Int8, value: Int8) => integerBucket(width, value, -(2n ** 63n)),
  time_bucket_gapfill: misplaced('time_bucket_gapfill must be a GROUP BY expression of its own'),
  gapfill_locf: misplaced('locf needs a query that is grouped by time_bucket_gapfill'),
  gapfill_interpolate: misplaced('interpolate needs a query that is grouped by time_bucket_gapfill'),
}

interface Bookend {
  readonly order: Type
  time: Value
  value: Value
}

/** Rows without a time are skipped. Of rows with equal times, `first` keeps the first one read and `last` the last. */
function bookend(replaces: (order: number) => boolean): AggregateCode<Bookend> {
  return {
    strict: false,
    init({ argTypes }, { types }) {
      const order = types.type(argTypes[1])
      if (!order.ordered)
        throw new DbError('undefined_function', `could not identify an ordering operator for type ${order.name}`)
      return { order, time: null, value: null }
    },
    step(state, value, time) {
      if (time === null || (state.time !== null && !replaces(state.order.compare(time, state.time)))) return state
      state.time = time
      state.value = value
      return state
    },
    finish: (state) => state.value,
  }
}

export const bookendAggregates: Record<string, AggregateCode> = {
  first: bookend((order) => order < 0),
  last: bookend((order) => order >= 0),
}
