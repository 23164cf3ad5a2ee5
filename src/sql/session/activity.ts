/** A session's state and latest statement, on whichever thread it runs. */
import { sessionStates } from '../../transaction/threads/session-slot.ts'
import type { ConnectionState, TransactionControl, Waiting } from './contexts.ts'

export interface Activity {
  readonly state: (typeof sessionStates)[number]
  readonly waitsForLock: boolean
  readonly transactionMicros: number | undefined
  readonly text: string
  readonly micros: number
}

export function activityOf(session: ConnectionState & TransactionControl & Waiting): Activity {
  const { tx, block, running, owner, onWorker } = session
  const own = { text: session.currentText, micros: session.stateMicros }
  const waitsForLock = owner.waiting !== undefined || owner.remote?.forLock === true
  if (onWorker !== undefined) {
    const { slot } = onWorker
    const there = slot.statement()
    const transactionMicros = slot.transactionMicros || undefined
    return {
      state: sessionStates[slot.state],
      waitsForLock,
      transactionMicros,
      ...(there.micros === 0 ? own : there),
    }
  }
  const isActive =
    waitsForLock || (tx !== undefined && (running !== undefined || owner.remote !== undefined || block === 'none'))
  const state = sessionStates[isActive ? 1 : session.failed ? 3 : block === 'explicit' ? 2 : 0]
  return { state, waitsForLock, transactionMicros: tx?.startMicros, ...own }
}
