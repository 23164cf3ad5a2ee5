/**
 * Lets teammates share a run. The queries of a binding differ only in parameters and custom settings. If a run read those
 * settings only within uncorrelated subqueries, such as the user's teams, then its rows are those of every identity for which
 * these subqueries have the same values at the same snapshot. Each identity evaluates them itself, and watches its own reads.
 */

import { isCustomSetting } from '../../base/identity-settings.ts'
import { DbError, knobs, probe, type Timestamp } from '../../base/index.ts'
import { patiently } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { ReadRecorder } from '../../sql/execute/reads/read-recorder.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import { isIdentical } from '../../sql/types/identical.ts'
import type { BoundQuery } from './bound-query.ts'

interface SharedRun {
  readonly plan: Plan
  readonly snapshot: Timestamp
  readonly parameters: string
  readonly reads: ReadRecorder
  readonly rows: readonly string[]
}

/** Returns the query's rows as text, from the binding's last run if that has them. `consume` sees each as it comes. */
export function* readOrShare(
  bound: BoundQuery,
  plan: Plan,
  consume: (row: string) => void,
): Writing<readonly string[]> {
  const { session, binding, parameters } = bound
  const [reads, tx, epoch] = [session.reads!, session.transaction(), session.epoch.value]
  const slot = binding.shared('last run', (): { last?: SharedRun } => ({}))
  const { last } = slot
  const isCandidate =
    last?.snapshot === tx.snapshot && last.parameters === parameters && last.plan === plan && reads.runsSubplans
  if (isCandidate && (yield* hasInputsOf(last, bound)) && session.epoch.value === epoch) {
    probe('liveRunShared')
    reads.adopt(last.reads)
    for (const row of last.rows) consume(row)
    return last.rows
  }
  const rows: string[] = []
  let [bytes, isPersonal] = [0, false]
  reads.separateInputs(plan.builder)
  session.settings.onRead = (name) => {
    isPersonal ||= !reads.isInInput && isCustomSetting(name)
  }
  try {
    yield* bound.read(plan, [], (values) => {
      const row = bound.format(values)
      bytes += row.length
      rows.push(row)
      consume(row)
    })
  } finally {
    session.settings.onRead = undefined
  }
  isPersonal ||=
    reads.readsClock ||
    reads.outside.size > 0 ||
    reads.readsCatalog ||
    reads.isSpoiled ||
    reads.refusal !== undefined ||
    session.epoch.value !== epoch
  const isShared = !isPersonal && binding.users > 1 && tx.snapshot > 0 && bytes <= knobs.maxLiveSharedRunBytes
  slot.last = isShared ? { plan, snapshot: tx.snapshot, parameters, reads, rows } : undefined
  return rows
}

/** Evaluates the subqueries in the run's order, up to the first that differs. */
function* hasInputsOf({ plan, reads }: SharedRun, bound: BoundQuery): Writing<boolean> {
  const x = bound.execution(plan)
  plan.busy = true
  try {
    for (const { compute, type, value } of reads.inputs)
      if (!isIdentical(type, yield* patiently(x, compute), value)) return false
    return true
  } catch (error) {
    // The run may have evaluated the subquery only to record it.
    if (error instanceof DbError) x.session.reads!.isSpoiled = true
    throw error
  } finally {
    plan.busy = false
    x.release()
  }
}
