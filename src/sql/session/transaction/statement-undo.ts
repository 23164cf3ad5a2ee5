/** What a statement does to its transaction, to be taken back when it starts over. Its locks stay. */

import { markParticipants, rollBackParticipants } from '../../execute/participant.ts'
import type { StatementContext } from '../contexts.ts'
import type { DeferredMark } from './deferred-checks.ts'
import type { Notifications } from './notifications.ts'

export class Effects {
  readonly #session: StatementContext
  readonly #overlay: number
  readonly #participants: readonly number[]
  readonly #deferred: DeferredMark
  readonly #notifications: Notifications['mark']

  /** Before the statement begins. */
  constructor(session: StatementContext) {
    this.#session = session
    this.#overlay = session.transaction().overlay.mark
    this.#participants = markParticipants(session)
    this.#deferred = session.deferred.mark
    this.#notifications = session.notifications.mark
  }

  takeBack(): void {
    const session = this.#session
    session.transaction().overlay.rollback(this.#overlay)
    rollBackParticipants(session, this.#participants)
    session.deferred.rollbackTo(this.#deferred)
    session.notifications.rollbackTo(this.#notifications)
  }
}
