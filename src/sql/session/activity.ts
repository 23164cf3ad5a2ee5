/** A session's state and latest statement, on whichever thread it runs. */
import { sessionStates } from '../../transaction/threads/session-slot.ts'
import type { ConnectionState, NodeAccess, TransactionControl, Waiting } from './contexts.ts'

export interface Activity {
  readonly state: (typeof sessionStates)[number]
  readonly waitsForLock: boolean
  readonly transactionMicros: number | undefined
  readonly text: string
  readonly micros: number
}

/** Limit: the characters of an idle session's last statement in pg_stat_activity. */
const maxIdleLength = 65_536

export class LatestStatement {
  text = ''
  /** When it arrived, on the wall clock. */
  micros = 0
  onChange: ((text: string, micros: number) => void) | undefined
  readonly #session: NodeAccess

  constructor(session: NodeAccess) {
    this.#session = session
  }

  /** A substring would keep the whole text alive, so it is copied. */
  trim(): void {
    if (this.text.length > maxIdleLength) this.text = Buffer.from(this.text.slice(0, maxIdleLength)).toString()
  }

  note(text: string): void {
    this.text = text
    this.micros = this.#session.clock.wallMicros()
    this.onChange?.(text, this.micros)
  }
}

export function activityOf(session: ConnectionState & TransactionControl & Waiting): Activity {
  const { block, running, owner, onWorker } = session
  const { tx } = session.block
  const own = { text: session.latestStatement.text, micros: session.latestStatement.micros }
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
    waitsForLock || (tx !== undefined && (running !== undefined || owner.remote !== undefined || !block.isExplicit))
  const state = sessionStates[isActive ? 1 : session.block.failed ? 3 : block.isExplicit ? 2 : 0]
  return { state, waitsForLock, transactionMicros: tx?.startMicros, ...own }
}
