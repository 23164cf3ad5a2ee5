/** The state of a session before a statement, to which a restart returns. The statement's row and table locks stay. */

import { markParticipants, rollBackParticipants } from '../../execute/participant.ts'
import type { Plan } from '../../plan/plan.ts'
import type { StatementContext } from '../contexts.ts'
import type { Notifications } from '../notify/notifications.ts'
import type { CatalogMark } from './catalog-writer.ts'
import type { DeferredMark } from './deferred-checks.ts'
import type { EffectMark } from './effect-log.ts'

export class Effects {
  readonly #session: StatementContext
  readonly #overlay: number
  readonly #participants: readonly number[]
  readonly #settings: number
  readonly #portals: number
  readonly #catalog: CatalogMark
  readonly #log: EffectMark
  readonly #cursors: (readonly [cursor: { at: unknown }, at: unknown])[] | undefined
  readonly #deferred: DeferredMark
  readonly #notifications: Notifications['mark']

  constructor(session: StatementContext, plan?: Plan) {
    // A function or a trigger may fetch from a cursor, which keeps its rows.
    if (plan === undefined || plan.builder.callsVolatile || plan.writes) this.#cursors = session.portals.positions()
    this.#session = session
    this.#overlay = session.transaction().overlay.mark
    this.#participants = markParticipants(session)
    this.#settings = session.settings.mark
    this.#portals = session.portals.mark
    this.#catalog = session.catalogWriter.mark
    this.#log = session.effects.mark
    this.#deferred = session.deferred.mark
    this.#notifications = session.notifications.mark
  }

  undoSlice(): boolean {
    return this.#session.transaction().overlay.undoSlice(this.#overlay)
  }

  takeBack(): void {
    const session = this.#session
    session.transaction().overlay.rollback(this.#overlay)
    rollBackParticipants(session, this.#participants)
    session.deferred.rollbackTo(this.#deferred)
    session.notifications.rollbackTo(this.#notifications)
    session.settings.rollbackTo(this.#settings)
    session.portals.rollbackTo(this.#portals)
    if (session.catalogWriter.mark.changes > this.#catalog.changes) session.catalogWriter.rollbackTo(this.#catalog)
    for (const [cursor, at] of this.#cursors ?? []) cursor.at = at
    session.effects.rewind(this.#log)
  }

  /** Call when the statement can no longer restart. */
  end(): void {
    this.#session.effects.end(this.#log)
  }
}
