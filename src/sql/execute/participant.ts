/**
 * Transaction participants: a session's writes outside the transactional store.
 *
 *   prepare (each) → the store commits, which decides the outcome → commit (each) → end (each)
 *
 * After any WAIT the sequence restarts, so `prepare` and `commit` must be idempotent. To survive a crash after the decision,
 * a participant writes its intent to the transaction in `prepare`.
 */
import { END, type Step, WAIT } from '../../base/index.ts'
import type { OwnedTransaction, Transaction } from '../../transaction/index.ts'

export interface TransactionParticipant {
  /** Set when a method returns WAIT. */
  readonly blocker?: { ready(): Promise<void> } | undefined
  /** Runs when a statement has its table locks and no snapshot yet. Returns END or WAIT. */
  admit?(tx: Transaction, locks: readonly { readonly key: string }[]): Step
  /** Returns a mark for `rollbackTo`; 0 is the transaction's start. Every statement takes one. */
  savepoint(): number
  rollbackTo(mark: number): void
  /** Returns whether `prepare` has work, which rules out an optimistic commit. */
  hasWork(tx: Transaction): boolean
  /** Returns END or WAIT. Throwing aborts the transaction. */
  prepare(tx: OwnedTransaction): Step
  /** Returns END or WAIT. */
  commit(): Step
  /** Discards the transaction's state, after a commit or an abort. */
  end(): void
  /** Runs before a request ends, to wait for work that `end` began. Returns END, or WAIT with the session's blocker set. */
  settle?(): Step
}

/** Most sessions never use a participant, and visiting their idle state would take a tenth of a short transaction. */
export class Participants {
  /** They all get `admit`, `hasWork` and `prepare`. */
  readonly all: readonly TransactionParticipant[]
  /** They get the other calls. Empty until `activate`, and then `all`. */
  active: readonly TransactionParticipant[] = []

  constructor(all: readonly TransactionParticipant[]) {
    this.all = all
  }

  /** `findParticipant` calls it. So must a participant that gains state in `admit` or `prepare`. */
  activate(): void {
    this.active = this.all
  }
}

export interface Participating {
  readonly participants: Participants
}

export function findParticipant<T>({ participants }: Participating, kind: new (...args: never[]) => T): T | undefined {
  participants.activate()
  for (const participant of participants.all) if (participant instanceof kind) return participant
  return undefined
}

/** Returns END, or WAIT with the session's blocker set. */
export function admitStatement(
  session: Participating & { blocker: TransactionParticipant['blocker'] },
  tx: Transaction,
  locks: readonly { readonly key: string }[],
): Step {
  for (const participant of session.participants.all) {
    if (participant.admit?.(tx, locks) !== WAIT) continue
    session.blocker = participant.blocker
    return WAIT
  }
  return END
}

const noMarks: readonly number[] = []

/** Allocates only if a participant has writes. */
export function markParticipants({ participants: { active } }: Participating): readonly number[] {
  for (const participant of active) if (participant.savepoint() !== 0) return active.map((p) => p.savepoint())
  return noMarks
}

export function rollBackParticipants({ participants: { active } }: Participating, marks: readonly number[]): void {
  for (let i = 0; i < active.length; i++) active[i].rollbackTo(marks[i] ?? 0)
}
