/**
 * Prefetching by dry runs (batched-access.ts). A Prefetcher serves a window of items, such as the outer rows
 * of a join or the rows of an UPDATE:
 *
 *   dry-run every item ─► fetch ─► dry-run those that stopped early ─► fetch ─► … ─► the caller runs each item
 *
 * So the round trips follow the depth of one item's dependent reads, not the number of items.
 *
 * Not here: buffering an operator's rows (sql/execute/lookahead.ts), side effects (sql/execute/speculation.ts).
 */
import { DbError, knobs, probe, ROW, type Step, WAIT, YIELD } from '../base/index.ts'
import { abandoned, deferred, type KeyNeed, type RunState } from './batched-access.ts'
import { rerunStatement } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

export type DryRun = Generator<Step, unknown, void>

/** SQLSTATE classes of failures that do not depend on the row: connection, resources, cancel, system. */
const failureClasses = /^(08|53|57|58|72|XX|55P03)/

export interface SlicedTask {
  blocker: { ready(): Promise<void> } | undefined
  /** Returns true when the time slice is spent. */
  tick(): boolean
}

export interface PrefetchOptions<Task> {
  /** Returns undefined for an item with nothing to prefetch. */
  dryRun(task: Task, item: number): DryRun | undefined
  /** The items lock rows. */
  readonly locking: boolean
  /** One item may need several independent requests, so even a window of one is worth a dry run. */
  readonly single?: boolean
  /** The items may read from outside the store, which needs requests even where the store's reads do not. */
  readonly external?: boolean
  /** The caller announces its locks, which saves work even on their leaseholder. */
  readonly isEager?: boolean
}

export class Prefetcher<Task extends SlicedTask> {
  readonly #tx: TransactionState
  readonly #options: PrefetchOptions<Task>
  #count = 0
  #quota: number | undefined
  #prefetching: Generator<Step, void, void> | undefined
  #isLocking = false
  #releaseLocks: (() => void) | undefined
  #quiet = false
  /** The transaction's request count at the last call; -1 at the start of a window. */
  #requests = -1
  /** Items that have made their own requests since the last prefetch, and how many of them trigger the next. */
  #misses = 0
  #patience = 1
  #lastFrom = 0

  constructor(tx: TransactionState, options: PrefetchOptions<Task>) {
    this.#tx = tx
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

  /**
   * Names row locks that the window's items take, in their order. The first `lockRow`, `getLatest` or `newest` of one of the keys
   * requests all later ones too, without a dry run (partitions/locks/lock-batch.ts).
   * @param list is called at most once, and from within one of those calls only in a dry run
   */
  announce(list: () => Iterable<KeyNeed>): void {
    if (this.#tx.run.mode === 'normal') this.#releaseLocks = this.#tx.batch!.wantLocks(list)
  }

  /** Call before running an item. Returns ROW, or WAIT or YIELD to be called again. Dry runs overwrite registers. */
  before(task: Task, item: number): Step {
    const { run } = this.#tx
    if (this.#prefetching === undefined && this.#count - item > (this.#options.single ? 0 : 1) && this.#isDue(run))
      this.#prefetching = this.#prefetch(task, item)
    const step = this.#prefetching?.next().value
    if (step !== undefined) return step
    this.#prefetching = undefined
    this.#requests = run.otherRequests
    return ROW
  }

  /** Ends the window and releases the locks that it did not use. */
  finish(): void {
    this.#prefetching?.return()
    this.#releaseLocks?.()
    this.#prefetching = this.#releaseLocks = undefined
    if (this.#isLocking) this.#tx.batch!.endLocking()
    this.#isLocking = false
  }

  /** A lock wait, a snapshot refresh or the byte budget can leave the rest of a window without its data. */
  #isDue({ otherRequests: requests, mode }: RunState): boolean {
    if (!knobs.dryRunPrefetch) return false
    if (this.#requests < 0) return !this.#quiet || mode === 'dry'
    return this.#requests !== requests && ++this.#misses >= this.#patience
  }

  *#prefetch(task: Task, from: number): Generator<Step, void, void> {
    probe('dryRunPrefetch')
    const { run } = this.#tx
    const batch = this.#tx.batch!
    const { otherRequests: requests, bytes } = run
    if (this.#options.locking && !this.#isLocking) batch.beginLocking(this.#quota)
    this.#isLocking = this.#options.locking
    const maxLocks = (batch.prefetchedLocks ?? 0) + knobs.spareLocks
    let items = Array.from({ length: this.#count - from }, (_, i) => from + i)
    for (
      let pass = 0;
      items.length > 0 && pass < knobs.maxPrefetchPasses && run.bytes - bytes < knobs.maxPrefetchBytes;
      pass++
    ) {
      const { stopped, assumed } = yield* this.#pass(task, items, ((batch.prefetchedLocks ?? 0) + maxLocks) / 2)
      if (stopped.length + assumed.length === 0) break
      while (batch.flush() === WAIT) {
        task.blocker = this.#tx.blocker
        yield WAIT
      }
      items = batch.mispredicted ? stopped.concat(assumed).sort((a, b) => a - b) : stopped
    }
    const fetched = run.otherRequests > requests
    this.#quiet = !fetched && this.#count - from >= knobs.quietPrefetchItems
    // Unless the last prefetch has served most items since, the intervals double, which bounds the repeated dry runs.
    const hasServed = fetched && from - this.#lastFrom >= 4 * this.#patience
    this.#patience = from === 0 || hasServed ? 1 : 2 * this.#patience
    this.#misses = 0
    this.#lastFrom = from
  }

  /** @param maxLocks ends the pass. Too many prefetched locks would be released before their items run */
  *#pass(
    task: Task,
    items: readonly number[],
    maxLocks: number,
  ): Generator<Step, { stopped: number[]; assumed: number[] }, void> {
    const { run, batch } = this.#tx
    const { mode, assumed: outerAssumed } = run
    const resume = this.#tx.suspendStatement(true)
    const stopped: number[] = []
    const assumed: number[] = []
    for (const item of items) {
      if ((batch!.prefetchedLocks ?? 0) >= maxLocks) break
      if (task.tick()) yield YIELD
      const dryRun = this.#options.dryRun(task, item)
      if (dryRun === undefined) continue
      run.assumed = false
      try {
        for (;;) {
          run.mode = 'dry'
          const { done, value } = dryRun.next()
          run.mode = mode
          if (done) break
          yield value
        }
      } catch (error) {
        run.mode = mode
        resume()
        if (error === deferred) {
          stopped.push(item)
          continue
        }
        // The real run raises the row's error in its turn.
        if (error === rerunStatement || (error instanceof DbError && error.code === 'serialization_failure')) break
        if (error !== abandoned && (!(error instanceof DbError) || failureClasses.test(error.sqlstate))) throw error
      } finally {
        dryRun.return(undefined)
      }
      if (run.assumed) assumed.push(item)
    }
    run.assumed = outerAssumed
    return { stopped, assumed }
  }
}
