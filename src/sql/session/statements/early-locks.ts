/**
 * Portals lock their tables when they run, after the client was told of their columns. Behind ALTER TABLE that is too late:
 * `SELECT *` would wait, and then have other columns than were announced. So a query that mentions a table which somebody
 * has, or wants, for themselves waits before it is bound, as all queries do in PostgreSQL. So does any query while the
 * node may have missed DDL (admission.ts).
 *
 * Not here: texts so long that a worker parses them; statements that were prepared before, which are refused as in PostgreSQL (statements.ts).
 */

import { DbError, END, type Step } from '../../../base/index.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { bounded } from '../../bind/effort.ts'
import { awaited } from '../../execute/awaited.ts'
import { parse } from '../../parse/parser.ts'
import { lockList, type Plan } from '../../plan/plan.ts'
import { checkRights } from '../../plan/query-privileges.ts'
import { shortText } from '../../session-api.ts'
import type { Planning, QueryContext, StatementLifecycle, TransactionControl } from '../contexts.ts'
import { rebuildWait } from '../transaction/outdated-keys.ts'
import { lockTable } from '../transaction/table-locks.ts'
import { bindQueryNode, isQuery } from './statements.ts'

export class EarlyLocks {
  readonly #session: TransactionControl & StatementLifecycle & QueryContext
  #taking: Generator<Step, void, void> | undefined

  constructor(session: TransactionControl & StatementLifecycle & QueryContext) {
    this.#session = session
  }

  /** END, or WAIT and then again with the same text. Raises what a wait for a lock does. */
  advance(text: string): Step {
    if (this.#taking === undefined && !this.#mayWait(text)) return END
    this.#taking ??= this.#take(text)
    return this.#taking.next().value ?? END
  }

  #mayWait(text: string): boolean {
    const { database, owner } = this.#session
    const { failed } = this.#session.block
    if (failed || text.length > shortText) return false
    if (database.sync?.isCurrent() === false) return true
    const keys = database.store.tables.closedTo(owner)
    if (keys.length === 0) return false
    const lower = text.toLowerCase()
    const { catalog } = this.#session
    return keys.flatMap((key) => catalog.relation(Number(key)) ?? []).some((r) => lower.includes(r.name.toLowerCase()))
  }

  *#take(text: string): Generator<Step, void, void> {
    const session = this.#session
    session.timeouts.busy()
    session.latestStatement.note(text)
    const timer = session.timeout.start()
    try {
      const { sync } = session.database
      // What it names may be there by now.
      while (sync?.isCurrent(session.cachedSettings.maxStaleness) === false && locksOf(session, text) === undefined)
        yield* awaited(session, sync.renew())
      const locks = locksOf(session, text) ?? []
      // The portal waits for that job, which these locks would block.
      if (locks.length === 0 || rebuildWait(session, locks) !== undefined) return
      const { catalog } = session
      const earlier = session.block.tx?.lockedTables.length ?? 0
      for (const { key, mode } of locks) yield* lockTable(session, Number(key), mode)
      if (session.catalog !== catalog) session.block.tx!.unlockOutdated(earlier, locksOf(session, text) ?? [])
    } finally {
      timer?.cancel()
      this.#taking = undefined
    }
  }
}

/** Those of the first statement; none when it is no query, or will be refused; undefined when DDL could mend that. */
function locksOf(session: Planning, text: string): Plan['locks'] | undefined {
  try {
    const [first] = parse(text)
    if (first === undefined || !isQuery(Object.keys(first.node)[0])) return []
    const context = { ...session.bindContext(text, new ParameterTypes([])), notice: () => {} }
    return bounded(context, () => {
      const query = bindQueryNode(context, first.node)
      checkRights(session.rights, query)
      const { locks, prunable } = lockList(query, session.catalog)
      return locks.filter(({ key }) => !prunable.has(Number(key)))
    })
  } catch (error) {
    if (error instanceof DbError) return /^undefined_|^insufficient_privilege/.test(error.code) ? undefined : []
    throw error
  }
}
