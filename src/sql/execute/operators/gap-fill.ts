/**
 * Gap filling: adds a row for each time bucket of a range that a series lacks. The input is sorted by series, then by bucket.
 * An added row has the keys of its series, the bucket, and NULL for each aggregate.
 */
import { DbError, END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { nextBucket } from '../../functions/datetime/time-bucket.ts'
import { addMicros, isInfinite, type Micros } from '../../types/datetime/calendar.ts'
import type { Interval } from '../../types/datetime/interval.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import { OneInput } from './one-input.ts'

/** A call of `locf` or `interpolate`. Its register holds the argument in the input, and the result in the output. */
export interface Fill {
  readonly register: number
  readonly method: 'locf' | 'interpolate'
  /** Whether `locf` also replaces the NULL of an existing row. */
  readonly replacesNull?: Eval | undefined
}

export interface RangeBound {
  readonly value: Eval
  /** 1 turns `>` into `>=`, and `<=` into `<`. */
  readonly shift: 0 | 1
}

export interface GapFillOptions {
  readonly bucket: number
  readonly series: readonly { readonly register: number; readonly type: Type }[]
  readonly fills: readonly Fill[]
  readonly width: Eval
  readonly bucketOf: (x: Execution, time: Micros) => Micros
  /** The range is from the greatest start up to the least finish, which is excluded. */
  readonly starts: readonly RangeBound[]
  readonly finishes: readonly RangeBound[]
}

/** Values by register. */
type Row = Value[]

interface Range {
  readonly first: Micros
  readonly finish: Micros
  readonly after: (bucket: Micros) => Micros
}

export class GapFill extends OneInput {
  readonly options: GapFillOptions
  #registers: readonly number[] = []
  #range: Range | undefined
  /** The first bucket that the current series has not had. */
  #bucket: Micros = 0
  /** The last input row of the current series that was returned, and the input row after it. */
  #previous: Row | undefined
  #pending: Row | undefined
  #ended = false
  #isEmpty = true

  constructor(input: Operator, options: GapFillOptions) {
    super(input)
    this.options = options
  }

  override require(needed: ReadonlySet<number>): void {
    const { bucket, series, fills } = this.options
    const all = new Set([...needed, bucket, ...[...series, ...fills].map(({ register }) => register)])
    this.#registers = [...all].filter((register) => this.input.produced().has(register))
    this.input.require(all)
  }

  override open(x: Execution): void {
    this.input.open(x)
    this.#range = this.#previous = this.#pending = undefined
    this.#ended = false
    this.#isEmpty = true
  }

  next(x: Execution): Step {
    const { first, finish, after } = (this.#range ??= this.#openRange(x))
    if (x.tick()) return YIELD
    if (this.#pending === undefined && !this.#ended) {
      const step = this.#read(x)
      if (step !== ROW && step !== END) return step
    }
    const pending = this.#pending
    if (this.#previous !== undefined && (pending === undefined || !this.#sameSeries(this.#previous, pending))) {
      if (this.#bucket < finish) return this.#fillGap(x, undefined)
      this.#previous = undefined
      this.#bucket = first
    }
    if (pending === undefined)
      return this.#isEmpty && this.options.series.length === 0 && this.#bucket < finish
        ? this.#fillGap(x, undefined)
        : END
    const bucket: Micros | null = pending[this.options.bucket]
    if (this.#bucket < finish && (bucket === null || this.#bucket < bucket)) return this.#fillGap(x, pending)
    if (bucket === this.#bucket) this.#bucket = after(bucket)
    for (const { register, replacesNull } of this.options.fills)
      if (pending[register] === null && replacesNull?.(x) === true)
        pending[register] = this.#previous?.[register] ?? null
    for (const register of this.#registers) x.r[register] = pending[register]
    this.#previous = pending
    this.#pending = undefined
    return ROW
  }

  describe(): NodeDescription {
    return { name: 'Gap Fill' }
  }

  #openRange(x: Execution): Range {
    const { starts, finishes, bucketOf } = this.options
    const evaluate = ({ value, shift }: RangeBound): Micros => {
      const time: Micros | null = value(x)
      if (time === null || isInfinite(time)) throw unbounded()
      return addMicros(time, shift)
    }
    const width: Interval | null = this.options.width(x)
    const start = starts.map(evaluate).reduce((a, b) => (a > b ? a : b))
    const finish = finishes.map(evaluate).reduce((a, b) => (a < b ? a : b))
    const first: Micros | null = bucketOf(x, start)
    if (width === null || first === null)
      throw new DbError('invalid_parameter_value', 'the width and the time zone of time_bucket_gapfill cannot be NULL')
    this.#bucket = first
    return {
      first,
      finish: start < finish ? finish : first,
      after: (at) => nextBucket((time) => bucketOf(x, time), width, at),
    }
  }

  #read(x: Execution): Step {
    const step = this.input.next(x)
    this.#ended = step === END
    if (step !== ROW) return step
    this.#isEmpty = false
    this.#pending = []
    for (const register of this.#registers) this.#pending[register] = x.r[register]
    return ROW
  }

  #sameSeries(a: Row, b: Row): boolean {
    return this.options.series.every(({ register, type }) =>
      a[register] === null || b[register] === null
        ? a[register] === b[register]
        : type.compare(a[register], b[register]) === 0,
    )
  }

  /** @param following the next input row, if it is of the same series */
  #fillGap(x: Execution, following: Row | undefined): Step {
    const { bucket, series, fills } = this.options
    const previous = this.#previous
    for (const register of this.#registers) x.r[register] = null
    for (const { register } of series) x.r[register] = (previous ?? following)![register]
    x.r[bucket] = this.#bucket
    if (previous !== undefined)
      for (const { register, method } of fills)
        x.r[register] = method === 'locf' ? previous[register] : this.#interpolate(register, previous, following)
    this.#bucket = this.#range!.after(this.#bucket)
    return ROW
  }

  #interpolate(register: number, before: Row, after: Row | undefined): number | null {
    const { bucket } = this.options
    if (after === undefined || before[register] === null || after[register] === null) return null
    if (after[bucket] === null || isInfinite(before[bucket]) || isInfinite(after[bucket])) return null
    const from = Number(before[bucket])
    const rise = (after[register] - before[register]) * (Number(this.#bucket) - from)
    return before[register] + rise / (Number(after[bucket]) - from)
  }
}

export function unbounded(): DbError {
  return new DbError('invalid_parameter_value', 'time_bucket_gapfill needs a finite start and finish', {
    hint: 'Pass them as arguments, or bound the time in WHERE on both sides with values of its type.',
  })
}
