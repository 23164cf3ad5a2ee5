/**
 * Buffers a window of an operator's rows, so that dry runs (transaction/prefetcher.ts) can request the remote reads and locks of all of them
 * together. This batches nested loops, lateral joins, recursive CTEs, correlated subqueries, row locks and writes.
 */
import { DbError, END, knobs, ROW, type Step } from '../../base/index.ts'
import type { DryRun, Prefetcher, PrefetchOptions } from '../../transaction/index.ts'
import type { Value } from '../types/type.ts'
import { rowBytes } from '../types/value-bytes.ts'
import { type Eval, type Execution, type NodeDescription, type Operator, patiently } from './execution.ts'
import { OneInput } from './operators/one-input.ts'
import { type Draws, speculationOf } from './speculation.ts'

/** Expressions that may read tables for each row. The planner marks them in a cluster. */
export const readingExpressions = new WeakSet<Eval>()

/** Returns the input, behind a Lookahead if some of the expressions read tables. */
export function lookaheadFor(input: Operator, expressions: readonly Eval[]): Operator {
  const reading = expressions.filter((e) => readingExpressions.has(e))
  if (reading.length === 0) return input
  return new Lookahead(input, { work: reading.map((e) => (x) => patiently(x, e)), kind: 'read' })
}

export interface LookaheadOptions {
  /** Independent pieces of work on the row in the registers. */
  readonly work: readonly ((x: Execution) => DryRun)[]
  readonly kind: 'read' | 'lock' | 'write'
  /** See `PrefetchOptions.single`. */
  readonly single?: boolean
  /** For 'lock': the most locks to take for the next window. */
  quota?(): number
  /** Rows to add to the first window. */
  extraRows?(): number
  /** Set if each row's work locks the key in this register. */
  readonly rowLock?: { readonly register: number; readonly mode: number } | undefined
}

export class Lookahead extends OneInput {
  /** Set before the first `open` by a consumer that batches its reads by itself. */
  isBypassed = false
  readonly #options: LookaheadOptions
  readonly #prefetch: PrefetchOptions<Execution>
  #registers: readonly number[] | undefined
  /** Undefined while all reads are local. */
  #prefetcher: Prefetcher<Execution> | undefined
  /** The window is the first `#count` rows. The arrays are used again. */
  #rows: Value[][] = []
  #count = 0
  #draws: (Draws | undefined)[] = []
  #bytes = 0
  /** The next row to return, or -1 while the window fills. */
  #at = -1
  #windows = 0
  /** The execution's counters when the window began to fill. */
  #callsBefore: Pick<Execution, 'volatileCalls' | 'tableCalls'> | undefined
  #ended = false
  #stopped = false
  /** The input's error, raised after the rows before it. */
  #failure: DbError | undefined

  constructor(input: Operator, options: LookaheadOptions) {
    super(input)
    this.#options = options
    const { kind, single } = options
    const external = kind === 'read'
    this.#prefetch = { locking: !external, external, single, dryRun: (x, item) => this.#dryRun(x, item) }
  }
  describe(): NodeDescription {
    return { name: 'Lookahead' }
  }

  override open(x: Execution): void {
    this.#clear()
    this.#prefetcher = this.isBypassed ? undefined : x.tx.prefetcher(this.#prefetch)
    this.#windows = 0
    this.#ended = false
    this.#stopped = this.isBypassed
    this.#failure = undefined
    this.input.open(x)
  }

  /** The work is no longer wanted: the rows of the window, and then the input's, pass straight through. */
  stop(): void {
    this.#stopped = true
  }

  override get hasBatches(): boolean {
    return this.isBypassed && this.input.hasBatches
  }

  override nextBatch(x: Execution): Step {
    const step = this.input.nextBatch(x)
    this.batch = this.input.batch
    return step
  }

  #passThrough(x: Execution): Step {
    if (this.#at >= 0 && this.#at < this.#count) {
      this.#load(x, this.#at++)
      return ROW
    }
    if (this.#at > 0) {
      this.#load(x, this.#at - 1)
      this.#clear()
    }
    if (this.#failure !== undefined) throw this.#failure
    return this.#ended ? END : this.input.next(x)
  }

  next(x: Execution): Step {
    if (this.#stopped) return this.#passThrough(x)
    const { work, kind } = this.#options
    // A lease may have moved since `open`. Even the leader of all partitions makes requests when it reads a leaderless table.
    if (x.tx.run.requests > x.tx.run.barrierRequests) this.#prefetcher ??= x.tx.prefetcher(this.#prefetch)
    const prefetcher = this.#prefetcher
    if (prefetcher === undefined) return this.input.next(x)
    if (this.#at === this.#count) {
      // The input goes on from the registers that it left.
      this.#load(x, this.#at - 1)
      this.#clear()
    }
    if (this.#at < 0) {
      const extra = this.#windows === 0 ? (this.#options.extraRows?.() ?? 0) : 0
      const step = this.#fill(
        x,
        extra + Math.min(knobs.prefetchWindowRows, Math.max(1, this.rowGoal) * 8 ** this.#windows),
      )
      if (step !== ROW) return step
      this.#at = 0
      this.#windows++
      prefetcher.start(this.#count * work.length, this.#options.quota?.())
      this.#announce(prefetcher)
    }
    const step = prefetcher.before(x, this.#at * work.length)
    if (step !== ROW) return step
    if (kind === 'write') x.draws = this.#draws[this.#at]
    this.#load(x, this.#at++)
    return ROW
  }

  override close(x: Execution): void {
    this.#clear()
    if (this.#rows.length > 0) this.#rows = []
    this.batch = undefined
    this.input.close(x)
  }

  #fill(x: Execution, size: number): Step {
    const registers = (this.#registers ??= [...this.input.produced()])
    const { volatileCalls, tableCalls } = (this.#callsBefore ??= {
      volatileCalls: x.volatileCalls,
      tableCalls: x.tableCalls,
    })
    const epoch = x.session.epoch.value
    while (!this.#ended && this.#count < size && this.#bytes < knobs.prefetchWindowBytes) {
      const step = this.#read(x)
      this.#ended = step === END
      if (this.#ended) break
      if (step !== ROW) return step
      const row = (this.#rows[this.#count++] ??= new Array<Value>(registers.length))
      for (let i = 0; i < registers.length; i++) row[i] = x.r[registers[i]]
      this.#bytes += rowBytes(row)
      // Side effects must not happen for rows that may never be asked for, or before the writes that they could see.
      if (x.volatileCalls !== volatileCalls && this.rowGoal < Number.POSITIVE_INFINITY) break
      if (x.tableCalls !== tableCalls || !x.readsAhead || x.session.epoch.value !== epoch) break
    }
    if (this.#count > 0) return ROW
    if (this.#failure !== undefined) throw this.#failure
    return END
  }

  #announce(prefetcher: Prefetcher<Execution>): void {
    const { rowLock } = this.#options
    if (rowLock === undefined || this.#count < knobs.minAnnouncedLocks) return
    const at = this.#registers!.indexOf(rowLock.register)
    prefetcher.announce(() =>
      this.#rows.slice(0, this.#count).map((row) => ({ key: row[at], mode: rowLock.mode, use: 'change' })),
    )
  }

  #read(x: Execution): Step {
    try {
      return this.input.next(x)
    } catch (error) {
      if (!(error instanceof DbError) || !/^(2[12]|P0)/.test(error.sqlstate)) throw error
      this.#failure = error
      return END
    }
  }

  #dryRun(x: Execution, item: number): DryRun {
    const { work, kind } = this.#options
    const row = Math.floor(item / work.length)
    this.#load(x, row)
    const run = work[item % work.length](x)
    return kind === 'write' ? this.#drawing(x, row, run) : run
  }

  *#drawing(x: Execution, row: number, run: DryRun): DryRun {
    const speculation = speculationOf(x.session)
    speculation.rowsAhead = this.#count - row
    x.draws = this.#draws[row]
    x.recordsDraws = true
    try {
      return yield* run
    } finally {
      speculation.rowsAhead = 0
      x.recordsDraws = false
      this.#draws[row] = x.draws
    }
  }

  #load(x: Execution, row: number): void {
    const registers = this.#registers!
    const values = this.#rows[row]
    for (let i = 0; i < registers.length; i++) x.r[registers[i]] = values[i]
  }

  #clear(): void {
    this.#prefetcher?.finish()
    this.#callsBefore = undefined
    this.#count = 0
    if (this.#draws.length > 0) this.#draws = []
    this.#bytes = 0
    this.#at = -1
  }
}
