/** Runs lists of work and operators with their remote reads and locks batched (transaction/prefetcher.ts). */
import { END, knobs, ROW, type Step, YIELD } from '../../base/index.ts'
import type { DryRun, Prefetcher } from '../../transaction/index.ts'
import { type Execution, type Operator, suspended } from './execution.ts'

/** Runs `work` for each item, after dry runs of it where other nodes lead. */
export function* forEachPrefetched<T>(
  x: Execution,
  items: readonly T[],
  work: (item: T) => DryRun,
): Generator<Step, void, void> {
  const options = { locking: true, dryRun: (_: Execution, i: number) => work(items[i]) }
  let prefetcher: Prefetcher<Execution> | undefined
  try {
    for (let i = 0; i < items.length; i++) {
      // A lease may move at any item.
      if (prefetcher === undefined && x.tx.run.mode === 'normal')
        (prefetcher = x.tx.prefetcher(options))?.start(items.length)
      for (let step: Step; prefetcher !== undefined && (step = prefetcher.before(x, i)) !== ROW;) yield step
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
    for (let rows = Math.min(most, operator.rowGoal); rows > 0;) {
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
  #prefetcher: Prefetcher<Execution> | undefined

  start(x: Execution, parts: readonly Operator[]): void {
    this.#parts = parts
    this.#at = 0
    this.#open = false
    this.#prefetcher = x.tx.prefetcher({ locking: false, dryRun: (y, i) => firstReads(y, parts[i]) })
    this.#prefetcher?.start(parts.length)
  }

  /** @param taker gets the next batch, in place of a row */
  next(x: Execution, taker?: Operator): Step {
    for (; this.#at < this.#parts.length; this.#at++) {
      const part = this.#parts[this.#at]
      if (!this.#open) {
        const step = this.#prefetcher?.before(x, this.#at) ?? ROW
        if (step !== ROW) return step
        part.open(x)
        this.#open = true
      }
      const step = taker === undefined ? part.next(x) : part.nextBatch(x)
      if (taker !== undefined) taker.batch = part.batch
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
export function* firstReads(x: Execution, part: Operator): DryRun {
  let slices = 0
  for (const step of drain(x, part, 1)) {
    if (step === YIELD && ++slices > 2) return
    yield step
  }
}
