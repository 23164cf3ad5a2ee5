/**
 * `ORDER BY distance` by an index that proposes candidates. Their rows are fetched, filtered and queued by their exact distance.
 * Where the index does not help, or no longer does, the scan goes on with a sort of all qualifying rows. It may be read
 * for any number of rows, and their distances never decrease.
 */
import { END, heapPop, heapPush, knobs, ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import { keyText } from '../../transaction/index.ts'
import { type Eval, type Execution, evaluate, type NodeDescription, type Operator } from '../execute/execution.ts'
import { KeyScan } from '../execute/scan/key-scan.ts'
import { FetchingScan, KeyedScan } from '../execute/scan/keyed-scan.ts'
import type { ScanOptions } from '../execute/scan/scan.ts'
import type { IndexAccess } from '../execute/tables.ts'
import type { Value } from '../types/type.ts'

export type Steps<Result = void> = Generator<Step, Result, void>

/** The plan without the index. */
export interface ExactPlan {
  /** The qualifying rows by distance. It sets the two registers. */
  readonly sorted: Operator
  readonly keyRegister: number
  readonly distanceRegister: number
  /** The keys of the rows that it fetches, if another index finds them. */
  readonly keys: KeyScan | undefined
  /** Its estimated cost, in fetched rows. Infinity if the scan has no filter. */
  readonly fetches: number
}

export interface DistanceScanOptions extends ScanOptions {
  readonly index: IndexAccess
  /** The value from which distances are measured. */
  readonly origin: Eval
  /** The distance of the current row. */
  readonly distance: Eval
  /** Conditions of the query that no row passes if a nearer one fails them. */
  readonly bounds: readonly Eval[]
  readonly text: string
  /** The estimated rows of the table. */
  readonly total: number
  readonly exact: ExactPlan
}

interface Queued {
  readonly key: Uint8Array
  readonly distance: number
}

const isNearer = (a: Queued, b: Queued): boolean => a.distance < b.distance
/** Estimate: the memory of a queued row's key. */
const queuedBytes = 200
/** Estimate: beyond this row goal, a sort is cheaper. */
const maxRowGoal = 10_000
/** Estimate: the cost of a search's first candidates, in fetches. */
const startupFetches = 600
/** The exact plan takes over when it costs this many times the wasted fetches. Its own fetches are in key order, and cheaper. */
const wasteFactor = 4

export abstract class DistanceScan extends FetchingScan {
  declare readonly options: DistanceScanOptions
  readonly #rest: KeyedScan
  #steps: Steps<boolean> | undefined
  #state: 'searching' | 'sorting' | 'ended' = 'ended'
  #queue: Queued[] = []
  readonly #queuedKeys = new Set<string>()
  readonly #returnedKeys = new Set<string>()
  /** The distance of the last row returned. */
  protected reached = Number.NEGATIVE_INFINITY
  /** The key of the row in the registers. */
  #current: Uint8Array | undefined
  #fetched = 0
  /** The exact plan's keys that have been counted, or -1 before its key scan opens. */
  #counted = -1

  constructor(options: DistanceScanOptions) {
    super(options)
    const isDone = (key: Uint8Array, distance: number | null): boolean =>
      distance !== null &&
      (distance < this.reached || (distance === this.reached && this.#returnedKeys.has(keyText(key, 0, key.length))))
    this.#rest = new KeyedScan({ ...options, filter: undefined }, new SortedKeys(options.exact, isDone))
  }

  /** Yields ROW through `returnUpTo`. Returns whether the exact plan has to supply the remaining rows. */
  protected abstract search(x: Execution, origin: Value): Steps<boolean>

  override require(needed: ReadonlySet<number>): void {
    super.require(needed)
    const { sorted, keyRegister, distanceRegister } = this.options.exact
    sorted.require(new Set([keyRegister, distanceRegister]))
  }

  open(x: Execution): void {
    x.session.requireFilled(this.options.index.descriptor)
    this.prepare()
    this.close(x)
    this.#state = 'searching'
  }

  next(x: Execution): Step {
    if (this.#state === 'searching') {
      const { done, value } = (this.#steps ??= this.#start(x)).next()
      if (!done) return value
      this.#state = value ? 'sorting' : 'ended'
      this.#rest.rowGoal = this.rowGoal
      if (value) this.#rest.open(x)
    }
    return this.#state === 'sorting' ? this.#rest.next(x) : END
  }

  *#start(x: Execution): Steps<boolean> {
    const [origin] = yield* evaluate(x, [this.options.origin])
    if (origin === null || this.rowGoal > maxRowGoal || (yield* this.prefersExact(x, 0))) return true
    return yield* this.search(x, origin)
  }

  /**
   * Whether so few rows qualify that the exact plan is the cheaper one. If n of N rows qualify, it fetches n, and the search
   * about goal × N / n. Where an index finds them, they are counted rather than estimated.
   * @param wasted the search's work on rejected rows so far, in fetches
   */
  protected *prefersExact(x: Execution, wasted: number): Steps<boolean> {
    const { total, exact } = this.options
    const budget = startupFetches + 2 * Math.sqrt(Math.max(10, this.rowGoal) * total) + wasteFactor * wasted
    const { keys } = exact
    if (keys === undefined) return exact.fetches <= budget
    if (this.#counted < 0) {
      keys.expect(Math.ceil(budget))
      keys.open(x)
      this.#counted = 0
    }
    const count = (): Step => {
      let step: Step = ROW
      while (this.#counted <= budget && (step = keys.next(x)) === ROW) this.#counted++
      return step
    }
    for (;;) {
      const [step] = yield* evaluate(x, [count])
      if (step === ROW || step === END) return step === END
      yield step
    }
  }

  /** Returns the distance of a candidate, whose row is then in the registers, or undefined if it is gone. */
  protected *measure(x: Execution, keys: readonly Uint8Array[], at: number): Steps<number | null | undefined> {
    if (x.tick()) yield YIELD
    if (x.tx.want(keys[at])) {
      const count = Math.min(knobs.prefetchWindowRows, this.rowGoal + 8 * this.#fetched + 8)
      for (const later of keys.slice(at + 1, at + count)) x.tx.want(later)
    }
    this.#fetched++
    return (yield* this.#load(x, keys[at])) ? (yield* evaluate(x, [this.options.distance]))[0] : undefined
  }

  *#load(x: Execution, key: Uint8Array): Steps<boolean> {
    let step: Step
    while ((step = this.fetchRow(x, key)) === WAIT) yield WAIT
    this.#current = key
    return step === ROW
  }

  /** Whether neither the current row nor any farther one can be in the query's result. */
  protected *isBeyondBounds(x: Execution): Steps<boolean> {
    const { bounds } = this.options
    return bounds.length > 0 && (yield* evaluate(x, bounds)).includes(false)
  }

  /** Queues the current row, unless it was queued before. Returns false if the filter rejects it. */
  protected *offer(x: Execution, distance: number): Steps<boolean> {
    const { filter } = this.options
    if (filter !== undefined && (yield* evaluate(x, [filter]))[0] !== true) return false
    const key = this.#current!
    const { size } = this.#queuedKeys
    if (this.#queuedKeys.add(keyText(key, 0, key.length)).size === size) return true
    x.grow(queuedBytes)
    heapPush(this.#queue, { key, distance }, isNearer)
    return true
  }

  /** Whether the rows that have been queued suffice for the row goal. */
  protected get hasEnough(): boolean {
    return this.#queuedKeys.size >= this.rowGoal
  }

  /** Returns the queued rows up to a distance. */
  protected *returnUpTo(x: Execution, limit: number): Steps {
    while (this.#queue.length > 0 && this.#queue[0].distance <= limit) {
      const { key, distance } = heapPop(this.#queue, isNearer)!
      if (key !== this.#current) yield* this.#load(x, key)
      this.#current = undefined
      this.reached = distance
      this.#returnedKeys.add(keyText(key, 0, key.length))
      yield ROW
    }
  }

  close(x: Execution): void {
    this.#steps?.return(false)
    if (this.#state === 'sorting') this.#rest.close(x)
    if (this.#counted >= 0) this.options.exact.keys!.close(x)
    x.shrink(queuedBytes * this.#queuedKeys.size)
    this.#queuedKeys.clear()
    this.#returnedKeys.clear()
    this.#queue = []
    this.#steps = this.#current = undefined
    this.#state = 'ended'
    this.reached = Number.NEGATIVE_INFINITY
    this.#fetched = 0
    this.#counted = -1
  }

  describe(): NodeDescription {
    const { index, text } = this.options
    return {
      name: 'Index Scan',
      index: index.descriptor.name,
      ...this.label,
      properties: { 'Scan Direction': 'Forward' },
      details: [['Order By', text], ...this.details()],
    }
  }
}

/** The keys of the exact plan's rows, without those that the search has passed. */
class SortedKeys extends KeyScan {
  readonly #exact: ExactPlan
  readonly #isDone: (key: Uint8Array, distance: number | null) => boolean

  constructor(exact: ExactPlan, isDone: (key: Uint8Array, distance: number | null) => boolean) {
    super()
    this.#exact = exact
    this.#isDone = isDone
  }

  open(x: Execution): void {
    this.#exact.sorted.open(x)
  }

  next(x: Execution): Step {
    const { sorted, keyRegister, distanceRegister } = this.#exact
    let step: Step
    do step = sorted.next(x)
    while (step === ROW && this.#isDone(x.r[keyRegister], x.r[distanceRegister]))
    if (step !== ROW) return step
    this.bytes = x.r[keyRegister]
    this.start = 4
    this.end = this.bytes.length
    return ROW
  }

  close(x: Execution): void {
    this.#exact.sorted.close(x)
  }

  describe(): NodeDescription {
    return this.#exact.sorted.describe()
  }
}
