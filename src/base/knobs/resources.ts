/** The knobs and probes of the scheduler, the memory accounts and the plan cache. */
import { fastPath, threshold } from './knob.ts'

export const resourceKnobs = {
  /** The time slice of a short statement. */
  shortSliceMicros: threshold(1_000, 50),
  /** The slice that all long work shares in one turn while there is short work. */
  contendedSliceMicros: threshold(250, 50),
  /** The same on an otherwise idle thread. */
  idleSliceMicros: threshold(2_000, 50, 500),
  /** A statement that has run for this long is demoted. */
  longStatementMicros: threshold(10_000, 0, 500),
  /** New transactions queue once short statements have taken this much of a turn. */
  turnBudgetMicros: threshold(5_000, 0, 500),
  /** Long work that has had its share leaves the thread idle for a moment, expecting a client's next statement. */
  anticipation: fastPath(),
}

export const resourceProbes = ['anticipation', 'taskPromoted', 'transactionQueued', 'queuedForMemory'] as const
