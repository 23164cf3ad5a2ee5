/**
 * EXPLAIN ANALYZE: counts rows, loops, time and rejected rows of each operator, by wrapping its methods and tests for one
 * run. The plan is thrown away afterwards.
 */
import { END, ROW } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import type { ReadCounts } from '../../storage/index.ts'
import { Gather } from '../execute/distributed/gather.ts'
import type { Eval, Execution, Operator } from '../execute/execution.ts'
import { Filter } from '../execute/operators/basic.ts'
import { LateRegisters } from '../execute/operators/rename.ts'
import { Sort } from '../execute/operators/sort.ts'
import { TableScan } from '../execute/scan/scan.ts'
import { SystemScan } from '../execute/scan/sources.ts'
import { isDry } from '../execute/speculation.ts'

export interface Counts {
  rows: number
  loops: number
  micros: number
  /** Until the first row, or the end where there is none. */
  startupMicros: number
  /** Rows that did not pass the operator's own condition. */
  rejected: number
  /** Of the operator and its inputs, in all loops. */
  readonly reads: ReadCounts
}

export interface Measured {
  of(operator: Operator): Counts | undefined
}

/** @param totals the store's counts, if the operators' shares are wanted */
export function instrument(roots: readonly Operator[], clock: Clock, timing = true, totals?: ReadCounts): Measured {
  const counts = new Map<Operator, Counts>()
  const wrap = (operator: Operator): void => {
    const reads = { blocksHit: 0, blocksRead: 0, bytesDecoded: 0, versionsSkipped: 0 }
    const c: Counts = { rows: 0, loops: 0, micros: 0, startupMicros: 0, rejected: 0, reads }
    counts.set(operator, c)
    const open = operator.open.bind(operator)
    const next = operator.next.bind(operator)
    let starting = true
    let running = false
    const timed = <T>(run: () => T): T => {
      // A join's `next` calls its own `batches.start`.
      if (running) return run()
      running = true
      if (totals !== undefined) addReads(reads, totals, -1)
      const before = clock.monotonicMicros()
      try {
        return run()
      } finally {
        running = false
        const spent = clock.monotonicMicros() - before
        c.micros += spent
        if (starting) c.startupMicros += spent
        if (totals !== undefined) addReads(reads, totals, 1)
      }
    }
    operator.open = (x: Execution) => {
      if (isDry(x)) return open(x)
      c.loops++
      starting = true
      timed(() => open(x))
    }
    operator.next = (x: Execution) => {
      if (isDry(x)) return next(x)
      const step = timed(() => next(x))
      if (step === ROW) c.rows++
      if (step === ROW || step === END) starting = false
      return step
    }
    const skip = operator.skip.bind(operator)
    operator.skip = (rows) => {
      const skipped = skip(rows)
      c.rows += skipped
      return skipped
    }
    const { batches } = operator
    if (batches !== undefined) {
      const [start, nextBatch] = [batches.start.bind(batches), batches.next.bind(batches)]
      batches.start = (x) => (isDry(x) ? start(x) : timed(() => start(x)))
      batches.next = (x) => {
        if (isDry(x)) return nextBatch(x)
        const step = timed(() => nextBatch(x))
        if (step === ROW) c.rows += batches.batch.count
        if (step === ROW || step === END) starting = false
        return step
      }
    }
    countRejected(operator instanceof LateRegisters ? operator.source : operator, c)
    if (operator instanceof Sort) operator.reports = true
    if (operator instanceof Gather) operator.analyze = timing ? 'timing' : 'rows'
    for (const input of operator.possibleInputs()) wrap(input)
  }
  for (const root of roots) wrap(root)
  return { of: (operator) => counts.get(operator) }
}

function addReads(to: ReadCounts, from: ReadCounts, sign: 1 | -1): void {
  to.blocksHit += sign * from.blocksHit
  to.blocksRead += sign * from.blocksRead
  to.bytesDecoded += sign * from.bytesDecoded
  to.versionsSkipped += sign * from.versionsSkipped
}

/** Counts where the operator's condition is tested: row by row, and a batch at a time. */
function countRejected(operator: Operator, c: Counts): void {
  const counted =
    (test: Eval): Eval =>
    (x) => {
      const pass = test(x)
      if (pass !== true && !isDry(x)) c.rejected++
      return pass
    }
  const test =
    operator instanceof Filter
      ? operator.condition
      : operator instanceof SystemScan
        ? operator.filter
        : operator.rowFilter
  if (test !== undefined) (test as { eval: Eval }).eval = counted(test.eval)
  if (!(operator instanceof TableScan)) return
  const options = operator.options as { filter: Eval | undefined }
  if (options.filter !== undefined) options.filter = counted(options.filter)
  const { batch } = operator.options
  if (batch === undefined) return
  const select = batch.select.bind(batch)
  batch.select = (entries, types) => {
    const left = select(entries, types)
    c.rejected += entries.count - left
    return left
  }
}
