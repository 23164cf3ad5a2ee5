/**
 * Buffers a window of an operator's rows, so that the remote reads and locks of the work on them are prefetched together.
 * This makes nested loops, correlated subqueries, row locks and writes batched. Plans of a standalone node have none.
 */
import { DbError, END, ROW, type Step } from '../../base/index.ts'
import type { Value } from '../types/type.ts'
import { rowBytes } from '../types/value-bytes.ts'
import { type Eval, type Execution, type NodeDescription, Operator, patiently } from './execution.ts'
import { type DryRun, Prefetcher, windowBytes, windowRows } from './prefetch.ts'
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
}

export class Lookahead extends Operator {
  readonly #input: Operator
  readonly #options: LookaheadOptions
  #registers: readonly number[] | undefined
  /** Undefined while this node leads all partitions: rows then pass straight through. */
  #prefetcher: Prefetcher | undefined
  #rows: Value[][] = []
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
    super()
    this.#input = input
    this.#options = options
  }
  produces(): readonly number[] {
    return this.#input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.#input]
  }
  require(needed: ReadonlySet<number>): void {
    this.#input.require(needed)
  }
  describe(): NodeDescription {
    return { name: 'Lookahead' }
  }

  open(x: Execution): void {
    const { kind } = this.#options
    this.#clear()
    this.#prefetcher = x.tx.batch?.remote ? this.#newPrefetcher() : undefined
    // The first row of a statement that is run again keeps its values.
    if (kind === 'write') this.#draws[0] = x.draws
    this.#windows = 0
    this.#ended = false
    this.#stopped = false
    this.#failure = undefined
    this.#input.open(x)
  }

  /** The work is no longer wanted: the rows of the window, and then the input's, pass straight through. */
  stop(): void {
    this.#stopped = true
  }

  #passThrough(x: Execution): Step {
    if (this.#at >= 0 && this.#at < this.#rows.length) {
      this.#load(x, this.#at++)
      return ROW
    }
    if (this.#at > 0) {
      this.#load(x, this.#at - 1)
      this.#clear()
    }
    if (this.#failure !== undefined) throw this.#failure
    return this.#ended ? END : this.#input.next(x)
  }

  next(x: Execution): Step {
    if (this.#stopped) return this.#passThrough(x)
    const { work, kind } = this.#options
    // Even the leader of all partitions makes requests when it reads a leaderless table.
    if (
      this.#prefetcher === undefined &&
      kind === 'read' &&
      x.tx.batch?.traffic.requests &&
      x.tx.batch.mode === 'normal'
    )
      this.#prefetcher = this.#newPrefetcher()
    const prefetcher = this.#prefetcher
    if (prefetcher === undefined) return this.#input.next(x)
    if (this.#at === this.#rows.length) {
      // The input goes on from the registers that it left.
      this.#load(x, this.#at - 1)
      this.#clear()
    }
    if (this.#at < 0) {
      const step = this.#fill(x)
      if (step !== ROW) return step
      this.#at = 0
      this.#windows++
      prefetcher.start(this.#rows.length * work.length, this.#options.quota?.())
    }
    const step = prefetcher.before(x, this.#at * work.length)
    if (step !== ROW) return step
    if (kind === 'write') x.draws = this.#draws[this.#at]
    this.#load(x, this.#at++)
    return ROW
  }

  close(x: Execution): void {
    this.#clear()
    this.#input.close(x)
  }

  #newPrefetcher(): Prefetcher {
    const { kind, single } = this.#options
    return new Prefetcher({ locking: kind !== 'read', single, dryRun: (y, item) => this.#dryRun(y, item) })
  }

  #fill(x: Execution): Step {
    const rows = this.#rows
    const registers = (this.#registers ??= [...this.#input.produced()])
    const size = Math.min(windowRows, Math.max(1, this.rowGoal) * 8 ** this.#windows)
    const { volatileCalls, tableCalls } = (this.#callsBefore ??= {
      volatileCalls: x.volatileCalls,
      tableCalls: x.tableCalls,
    })
    while (!this.#ended && rows.length < size && this.#bytes < windowBytes) {
      const step = this.#read(x)
      this.#ended = step === END
      if (this.#ended) break
      if (step !== ROW) return step
      const row = registers.map((r) => x.r[r])
      rows.push(row)
      this.#bytes += rowBytes(row)
      // Side effects must not happen for rows that may never be asked for, or before the writes that they could see.
      if (x.volatileCalls !== volatileCalls && this.rowGoal < Number.POSITIVE_INFINITY) break
      if (x.tableCalls !== tableCalls) break
    }
    if (rows.length > 0) return ROW
    if (this.#failure !== undefined) throw this.#failure
    return END
  }

  #read(x: Execution): Step {
    try {
      return this.#input.next(x)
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
    speculation.rowsAhead = this.#rows.length - row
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
    this.#rows = []
    this.#draws = []
    this.#bytes = 0
    this.#at = -1
  }
}
