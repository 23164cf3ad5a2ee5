/**
 * EXPLAIN ANALYZE: counts rows, loops, time and rejected rows of each operator, by wrapping its methods and tests for one
 * run. The plan is thrown away afterwards.
 */
import { END, ROW, type Step } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import type { ReadCounts } from '../../storage/index.ts'
import { Gather } from '../execute/distributed/gather.ts'
import type { Eval, Execution, Operator } from '../execute/execution.ts'
import { Filter } from '../execute/operators/basic.ts'
import { OneInput } from '../execute/operators/one-input.ts'
import { LateRegisters } from '../execute/operators/rename.ts'
import { Replanning } from '../execute/operators/replanning.ts'
import { Sort } from '../execute/operators/sort.ts'
import { IndexScan } from '../execute/scan/index-scan.ts'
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
export function instrument(roots: readonly Operator[], clock?: Clock, timing = true, totals?: ReadCounts): Measured {
  const counts = new Map<Operator, Counts>()
  /** @param above the counts of the operators between it and the nearest join, which a batch of lookups also passes */
  const wrap = (operator: Operator, above: readonly Counts[] = []): void => {
    const reads = { blocksHit: 0, blocksRead: 0, bytesDecoded: 0, versionsSkipped: 0 }
    const c: Counts = { rows: 0, loops: 0, micros: 0, startupMicros: 0, rejected: 0, reads }
    counts.set(operator, c)
    const open = operator.open.bind(operator)
    const own = operator instanceof LateRegisters ? operator.source : operator
    /** Counts the rows that batches drop. */
    const rejecter = own instanceof TableScan ? own.options.batch : 'rejected' in own ? (own as Filter) : undefined
    let starting = true
    let running = false
    const timed = <T>(run: (x: Execution) => T, x: Execution): T => {
      running = true
      const rejected = rejecter?.rejected ?? 0
      if (totals !== undefined) addReads(reads, totals, -1)
      const before = clock?.monotonicMicros() ?? 0
      try {
        return run(x)
      } finally {
        running = false
        if (rejecter !== undefined) c.rejected += rejecter.rejected - rejected
        if (clock !== undefined) {
          const spent = clock.monotonicMicros() - before
          c.micros += spent
          if (starting) c.startupMicros += spent
        }
        if (totals !== undefined) addReads(reads, totals, 1)
      }
    }
    operator.open = (x: Execution) => {
      if (isDry(x)) return open(x)
      c.loops++
      starting = true
      timed(open, x)
    }
    const counted =
      (take: (x: Execution) => Step, rows: () => number) =>
      (x: Execution): Step => {
        // An operator's `next` may call its own `nextBatch`.
        if (running || isDry(x)) return take(x)
        const step = timed(take, x)
        if (step === ROW) c.rows += rows()
        if (step === ROW || step === END) starting = false
        return step
      }
    if (own instanceof IndexScan) {
      const lookUp = own.lookUp.bind(own)
      own.lookUp = (x, ...rest) => {
        const rows = timed(() => lookUp(x, ...rest), x)
        if (!isDry(x)) for (const one of [...above, c]) one.loops += rows - 1
        return rows
      }
    }
    operator.next = counted(operator.next.bind(operator), () => 1)
    operator.nextBatch = counted(operator.nextBatch.bind(operator), () => operator.batch!.count)
    const skip = operator.skip.bind(operator)
    operator.skip = (rows) => {
      const skipped = skip(rows)
      c.rows += skipped
      return skipped
    }
    countRejected(own, c)
    if (operator instanceof Replanning) operator.onReplace = (plan) => wrap(plan)
    if (operator instanceof Sort) operator.reports = true
    if (operator instanceof Gather) operator.analyze = timing ? 'timing' : 'rows'
    for (const input of operator.possibleInputs()) wrap(input, operator instanceof OneInput ? [...above, c] : [])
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

/** Counts the rows that fail the operator's condition, where it tests them one at a time. */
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
}
