/**
 * Prefetching by dry runs (transaction/batched-access.ts). A Prefetcher serves a window of items, such as the outer rows
 * of a join or the rows of an UPDATE:
 *
 *   dry-run every item ─► fetch ─► dry-run those that stopped early ─► fetch ─► … ─► the caller runs each item
 *
 * So the round trips follow the depth of one item's dependent reads, not the number of items.
 *
 * Not here: buffering an operator's rows (lookahead.ts), side effects (speculation.ts).
 */
import { DbError, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import { abandoned, type BatchedAccess, deferred, rerunStatement } from '../../transaction/index.ts'
import { type Execution, type Operator, suspended } from './execution.ts'

export type DryRun = Generator<Step, unknown, void>

/** SQLSTATE classes of failures that do not depend on the row: connection, resources, cancel, system. */
const failureClasses = /^(08|53|57|58|72|XX|55P03)/

export interface PrefetchOptions {
  /** Returns undefined for an item with nothing to prefetch. */
  dryRun(x: Execution, item: number): DryRun | undefined
  /** The items lock rows. */
  readonly locking: boolean
  /** One item may need several independent requests, so even a window of one is worth a dry run. */
  readonly single?: boolean
}

export class Prefetcher {
  readonly #options: PrefetchOptions
  #count = 0
  #quota: number | undefined
  #prefetching: Generator<Step, void, void> | undefined
  #locking: BatchedAccess | undefined
  #quiet = false
  /** The transaction's request count at the last call; -1 at the start of a window. */
  #requests = -1
  /** Items that have made their own requests since the last prefetch, and how many of them trigger the next. */
  #misses = 0
  #patience = 1
  #lastFrom = 0

  constructor(options: PrefetchOptions) {
    this.#options = options
  }

  /** Begins a window of items. For `quota`, see `BatchedAccess.beginLocking`. */
  start(count: number, quota?: number): void {
    this.finish()
    this.#count = count
    this.#quota = quota
    this.#requests = -1
    this.#misses = this.#lastFrom = 0
    this.#patience = 1
  }

  /** Call before running an item. Returns ROW, or WAIT or YIELD to be called again. Dry runs overwrite registers. */
  before(x: Execution, item: number): Step {
    const batch = x.tx.batch!
    if (this.#prefetching === undefined && this.#count - item > (this.#options.single ? 0 : 1) && this.#isDue(batch))
      this.#prefetching = this.#prefetch(x, batch, item)
    const step = this.#prefetching?.next().value
    if (step !== undefined) return step
    this.#prefetching = undefined
    this.#requests = batch.traffic.requests
    return ROW
  }

  /** Ends the window and releases the locks that it did not use. */
  finish(): void {
    this.#prefetching?.return()
    this.#prefetching = undefined
    this.#locking?.endLocking()
    this.#locking = undefined
  }

  /** A lock wait, a snapshot refresh or the byte budget can leave the rest of a window without its data. */
  #isDue({ traffic, mode }: BatchedAccess): boolean {
    if (!knobs.dryRunPrefetch) return false
    if (this.#requests < 0) return !this.#quiet || mode === 'dry'
    return this.#requests !== traffic.requests && ++this.#misses >= this.#patience
  }

  *#prefetch(x: Execution, batch: BatchedAccess, from: number): Generator<Step, void, void> {
    probe('dryRunPrefetch')
    const { requests, bytes } = batch.traffic
    if (this.#options.locking && this.#locking === undefined) (this.#locking = batch).beginLocking(this.#quota)
    let items = Array.from({ length: this.#count - from }, (_, i) => from + i)
    for (
      let pass = 0;
      items.length > 0 && pass < knobs.maxPrefetchPasses && batch.traffic.bytes - bytes < knobs.maxPrefetchBytes;
      pass++
    ) {
      const { stopped, assumed } = yield* this.#pass(x, batch, items)
      if (stopped.length + assumed.length === 0) break
      while (fetchWanted(x) === WAIT) yield WAIT
      items = batch.mispredicted ? stopped.concat(assumed).sort((a, b) => a - b) : stopped
    }
    const fetched = batch.traffic.requests > requests
    this.#quiet = !fetched && this.#count - from >= knobs.quietPrefetchItems
    this.#patience = from === 0 || (fetched && from - this.#lastFrom >= 4) ? 1 : 2 * this.#patience
    this.#misses = 0
    this.#lastFrom = from
  }

  *#pass(
    x: Execution,
    batch: BatchedAccess,
    items: readonly number[],
  ): Generator<Step, { stopped: number[]; assumed: number[] }, void> {
    const { mode, assumed: outerAssumed } = batch
    const resume = x.tx.suspendStatement(true)
    const stopped: number[] = []
    const assumed: number[] = []
    for (const item of items) {
      if (x.tick()) yield YIELD
      const run = this.#options.dryRun(x, item)
      if (run === undefined) continue
      batch.assumed = false
      try {
        for (;;) {
          batch.mode = 'dry'
          const { done, value } = run.next()
          batch.mode = mode
          if (done) break
          yield value
        }
      } catch (error) {
        batch.mode = mode
        resume()
        if (error === deferred) {
          stopped.push(item)
          continue
        }
        // The real run raises the row's error in its turn.
        if (error === rerunStatement || (error instanceof DbError && error.code === 'serialization_failure')) break
        if (error !== abandoned && (!(error instanceof DbError) || failureClasses.test(error.sqlstate))) throw error
      } finally {
        run.return(undefined)
      }
      if (batch.assumed) assumed.push(item)
    }
    batch.assumed = outerAssumed
    return { stopped, assumed }
  }
}

/** Requests the wanted items: ROW or WAIT. */
export function fetchWanted(x: Execution): Step {
  const step = x.tx.batch!.flush()
  if (step === WAIT) x.blocker = x.tx.blocker
  return step
}

/** Runs `work` for each item, after dry runs of it where other nodes lead. */
export function* forEachPrefetched<T>(
  x: Execution,
  items: readonly T[],
  work: (item: T) => DryRun,
): Generator<Step, void, void> {
  const { batch } = x.tx
  const prefetches = batch?.locksRemotely && batch.mode === 'normal'
  const prefetcher = prefetches ? new Prefetcher({ locking: true, dryRun: (_, i) => work(items[i]) }) : undefined
  prefetcher?.start(items.length)
  try {
    for (let i = 0; i < items.length; i++) {
      for (let step: Step; prefetcher !== undefined && (step = prefetcher.before(x, i)) !== ROW; ) yield step
      if (x.tick()) yield YIELD
      yield* work(items[i])
    }
  } finally {
    prefetcher?.finish()
  }
}

/** A dry run of an operator, up to its row goal. */
export function* drain(x: Execution, operator: Operator, most = knobs.prefetchWindowRows): DryRun {
  operator.open(x)
  try {
    for (let rows = Math.min(most, operator.rowGoal); rows > 0; ) {
      let step: Step
      try {
        step = operator.next(x)
      } catch (error) {
        if (error !== suspended) throw error
        step = x.suspendedStep
      }
      if (step === END) return
      if (step === ROW) rows--
      else yield step
    }
  } finally {
    operator.close(x)
  }
}

/** Reads operators one after another. In a cluster their first reads are fetched together. */
export class Concatenation {
  #parts: readonly Operator[] = []
  #at = 0
  #open = false
  #prefetcher: Prefetcher | undefined

  start(x: Execution, parts: readonly Operator[]): void {
    this.#parts = parts
    this.#at = 0
    this.#open = false
    this.#prefetcher = x.tx.batch?.remote
      ? new Prefetcher({ locking: false, dryRun: (y, i) => firstReads(y, parts[i]) })
      : undefined
    this.#prefetcher?.start(parts.length)
  }

  next(x: Execution): Step {
    for (; this.#at < this.#parts.length; this.#at++) {
      const part = this.#parts[this.#at]
      if (!this.#open) {
        const step = this.#prefetcher?.before(x, this.#at) ?? ROW
        if (step !== ROW) return step
        part.open(x)
        this.#open = true
      }
      const step = part.next(x)
      if (step !== END) return step
      part.close(x)
      this.#open = false
    }
    return END
  }

  close(x: Execution): void {
    this.#prefetcher?.finish()
    if (this.#open) this.#parts[this.#at].close(x)
    this.#open = false
    this.#at = this.#parts.length
  }
}

/** A part that needs more than a few time slices gains little from prefetching, and would be computed twice. */
function* firstReads(x: Execution, part: Operator): DryRun {
  let slices = 0
  for (const step of drain(x, part, 1)) {
    if (step === YIELD && ++slices > 2) return
    yield step
  }
}
