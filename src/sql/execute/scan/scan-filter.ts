/** The tests that a scan applies to whole batches: its own conditions, and the runtime filters of operators above it. */
import { getOrInsert } from '../../../base/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import type { Execution } from '../execution.ts'
import type { Batch } from '../vector/batch.ts'
import { filter, filterIfReady } from '../vector/evaluate.ts'
import type { StoredBatch } from '../vector/stored-batch.ts'
import type { Expression, Term } from '../vector/term.ts'

export interface RuntimeFilter {
  /** For EXPLAIN. */
  readonly text: string
  /** Returns the rows that the operator may still use. */
  keep(batch: Batch): Batch
}

/** Comparisons of one column with values that are the same for all rows. */
interface Range {
  readonly register: number
  readonly tests: Expression[]
  readonly bounds: { readonly value: Term; readonly test: string }[]
}

const mirrored: Readonly<Record<string, string>> = { eq: 'eq', lt: 'gt', le: 'ge', gt: 'lt', ge: 'le' }
const comparison = /^(?:int\d+|numeric_|date_|time_|timestamp_)(eq|lt|le|gt|ge)$/
const safeCall = /^(int\d+|numeric_|date_|time_|timestamp_|float\d+|bool|uuid_|text|bpchar)(eq|ne|lt|le|gt|ge)$/

export class ScanFilter {
  readonly tests: readonly Expression[]
  /** `tests` and `later` are all of the scan's condition. Otherwise they are its first part, and rows that pass are tested again. */
  readonly whole: boolean
  /** The rest of the condition, which begins with an uncorrelated subquery. */
  readonly later: readonly Expression[]
  /** Their results may depend on the session's settings. */
  readonly readsSession: boolean
  readonly runtimeFilters: RuntimeFilter[] = []
  /** Counts the rows that it has dropped. */
  rejected = 0
  #ranges: readonly Range[] | undefined
  /** The tests that are in no range. */
  #others: readonly Expression[] = []

  constructor(tests: readonly Expression[], later: readonly Expression[] | undefined, readsSession: boolean) {
    this.readsSession = readsSession
    this.tests = tests
    this.whole = later !== undefined
    this.later = later ?? []
  }

  get isEmpty(): boolean {
    return this.tests.length + this.later.length + this.runtimeFilters.length === 0
  }

  get mayFail(): boolean {
    return this.later.length > 0 || !this.tests.every(({ term }) => cannotFail(term!))
  }

  apply(x: Execution, all: StoredBatch): Batch {
    if (this.#ranges === undefined) {
      this.#ranges = leadingRanges(this.tests)
      this.#others = this.tests.filter((test) => !this.#ranges!.some((range) => range.tests.includes(test)))
    }
    let stored = all
    let tests = this.#others
    for (const range of this.#ranges) {
      const narrowed = stored.count === 0 ? stored : within(x, stored, range)
      if (narrowed === undefined) tests = [...range.tests, ...tests]
      else stored = narrowed
    }
    let batch = stored.count === 0 || tests.length === 0 ? stored : filter(x, stored, tests, all.arena)
    if (this.later.length === 0)
      for (const runtime of this.runtimeFilters) if (batch.count > 0) batch = runtime.keep(batch)
    this.rejected += all.count - batch.count
    return batch
  }

  /** Applies `later`. Returns undefined if a subquery has yet to run, or some row has an error. */
  applyLater(x: Execution, all: Batch): Batch | undefined {
    let batch = filterIfReady(x, all, this.later)
    if (batch === undefined) return undefined
    for (const runtime of this.runtimeFilters) if (batch.count > 0) batch = runtime.keep(batch)
    this.rejected += all.count - batch.count
    return batch
  }
}

/** Returns undefined unless the bounds are integers, at the scale of the column's type. */
function within(x: Execution, batch: StoredBatch, { register, bounds }: Range): StoredBatch | undefined {
  const scale = batch.scaleOf(register)
  let [low, high] = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY]
  for (const { value, test } of bounds) {
    const limit = value.eval(x)
    const isShort = limit instanceof Numeric && typeof limit.coefficient === 'number' && limit.scale <= scale
    const number = isShort ? Number(limit.coefficient) * 10 ** (scale - limit.scale) : limit
    if (!Number.isSafeInteger(number) || Math.abs(number) === Number.MAX_SAFE_INTEGER) return undefined
    if (test[0] !== 'l') low = Math.max(low, test === 'gt' ? number + 1 : number)
    if (test[0] !== 'g') high = Math.min(high, test === 'lt' ? number - 1 : number)
  }
  return batch.within(register, low, high, scale)
}

const isKnown = (term: Term): boolean => term.constant !== undefined || term.parameter === true

function cannotFail(term: Term): boolean {
  const { shape } = term
  if (shape === undefined) return isKnown(term) || term.register !== undefined
  if (shape.kind === 'call') return safeCall.test(shape.name ?? '') && shape.args.every(cannotFail)
  if (shape.kind === 'in') return isKnown(shape.list) && cannotFail(shape.arg)
  if (shape.kind === 'and' || shape.kind === 'or') return shape.args.every(cannotFail)
  return (shape.kind === 'not' || shape.kind === 'null' || shape.kind === 'not null') && cannotFail(shape.arg)
}

/** Ranges are tested first, because they need no vector. It stops at a test that may fail, whose errors a later one must not hide. */
function leadingRanges(tests: readonly Expression[]): Range[] {
  const ranges = new Map<number, Range>()
  for (const expression of tests) {
    if (!cannotFail(expression.term!)) break
    const { shape } = expression.term!
    const test = shape?.kind === 'call' ? comparison.exec(shape.name ?? '')?.[1] : undefined
    if (shape?.kind !== 'call' || test === undefined) continue
    const isMirrored = isKnown(shape.args[0])
    const [{ register }, value] = isMirrored ? shape.args.toReversed() : shape.args
    if (register === undefined || !isKnown(value)) continue
    const range = getOrInsert(ranges, register, () => ({ register, tests: [], bounds: [] }))
    range.tests.push(expression)
    range.bounds.push({ value, test: isMirrored ? mirrored[test] : test })
  }
  return [...ranges.values()]
}
