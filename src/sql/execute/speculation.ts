/**
 * Keeps side effects out of dry and optimistic runs, which may be repeated or thrown away.
 *
 * A volatile call abandons such a run. The exception is a call that only generates a value for a written row, such as
 * nextval() or gen_random_uuid(): its result is recorded as a draw, and the row's later runs get the same value.
 */
import { requireOrderingThread } from '../../base/index.ts'
import { abandoned, deferred, type Transaction } from '../../transaction/index.ts'
import type { Value } from '../types/type.ts'
import { type Eval, type Execution, suspended } from './execution.ts'
import type { ExecutionSession } from './session.ts'

/** A kept value comes from the block that is being replayed, instead of the sequence's draws. */
export type SequenceValue = readonly [sequence: number, value: number | bigint, isKept: boolean]

/** A row's draws by call site, each with the sequence values that currval() must show after it. */
export type Draws = Map<Eval, { readonly value: Value; readonly sequences: readonly SequenceValue[] }>

export interface Speculation {
  /** Set while values are generated ahead of their row's write. Collects the results of nextval(). */
  sequences: SequenceValue[] | undefined
  /** The rows that the statement is known to write next, which sizes a sequence's reservation. */
  rowsAhead: number
}

const bySession = new WeakMap<ExecutionSession, Speculation>()

export function speculationOf(session: ExecutionSession): Speculation {
  let speculation = bySession.get(session)
  if (speculation === undefined) bySession.set(session, (speculation = { sequences: undefined, rowsAhead: 0 }))
  return speculation
}

export function isDry({ tx }: Execution): boolean {
  return tx.run.mode === 'dry'
}

/** Call before work that is done once per statement, or that a dry run cannot leave out. */
export function requireRealRun(x: Execution): void {
  if (isDry(x)) throw abandoned
}

/** Call before a side effect that rolling back the statement does not undo. */
export function requireFinalRun(tx: Transaction | undefined): void {
  if (tx !== undefined && tx.run.mode !== 'normal') throw abandoned
}

/** Call before a routine runs a command, or uses a cursor of the session. */
export function noteCommand(session: ExecutionSession): void {
  requireOrderingThread()
  session.effectCount++
}

/** A user's function counts as a generator until it touches a table or has a side effect. */
export type Volatility = 'generator' | 'routine' | 'currval' | 'effect'

/** @param drawable the call is made at most once per written row, and its arguments do not depend on the row */
export function guardVolatile(compute: Eval, kind: Volatility, drawable: boolean): Eval {
  let draws = drawable && (kind === 'generator' || kind === 'routine')
  // It outlasts a suspension, after which the call may end without another access.
  let hasTouchedTables = false
  const counted: Eval = (x) => {
    x.volatileCalls++
    if (kind !== 'routine') return compute(x)
    const { accesses } = x.tx.run
    try {
      return compute(x)
    } finally {
      if (x.tx.run.accesses !== accesses) {
        x.tableCalls++
        hasTouchedTables = true
      }
    }
  }
  const draw: Eval = (x) => {
    const speculation = speculationOf(x.session)
    const sequences: SequenceValue[] = (speculation.sequences = [])
    const { tableCalls } = x
    const { mark } = x.session.generated
    try {
      const value = counted(x)
      if (hasTouchedTables || x.tableCalls !== tableCalls) throw abandoned
      ;(x.draws ??= new Map()).set(compute, { value, sequences })
      return value
    } catch (error) {
      if (error !== suspended) {
        const { effects, catalog, generated } = x.session
        for (const [sequence, , isKept] of sequences)
          if (!isKept) effects.drawsOf(catalog.relationOf(sequence)).position--
        generated.rewind(mark)
      }
      if (error !== abandoned && error !== deferred) throw error
      draws = false
      throw abandoned
    } finally {
      speculation.sequences = undefined
    }
  }
  return (x) => {
    if (!x.tx?.isRemote()) return compute(x)
    const { run } = x.tx
    const drawn = x.draws?.get(compute)
    if (run.mode === 'normal') {
      if (drawn === undefined) return counted(x)
      x.draws!.delete(compute)
      for (const [sequence, value] of drawn.sequences) x.session.currvals.note(sequence, value)
      return drawn.value
    }
    const insideDraw = speculationOf(x.session).sequences !== undefined
    if (insideDraw ? kind === 'generator' || kind === 'routine' : kind === 'currval' && isDry(x)) return compute(x)
    if (drawn !== undefined && isDry(x)) return drawn.value
    if (drawn !== undefined || !draws || !x.recordsDraws) throw abandoned
    // Whether the row gets this far is not known yet.
    if (isDry(x) && run.assumed) throw deferred
    return draw(x)
  }
}
