/** DECLARE, FETCH, MOVE, CLOSE: cursors are portals with a name. */

import { DbError, END, type Step, WAIT, YIELD } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import { ParameterTypes } from '../bind/context.ts'
import { bindSelectNode } from '../bind/select.ts'
import { makePlan } from '../plan/plan.ts'
import type { Identity, PreparedStatements, RoutineContext, StatementLifecycle, Waiting } from '../session/contexts.ts'
import type { Variables } from '../session/modules.ts'
import { withKeys } from '../session/portals/current-row.ts'
import { type Cursor, cursorNamed, openCursor, type Passage } from '../session/portals/cursor.ts'
import { type Command, type CommandTable, PlainPortal } from '../session/portals/utility-portal.ts'
import { requireUnrestricted } from '../session/restricted.ts'
import { binaryCursors } from '../session/statements/binary-cursors.ts'
import type { Field, Portal, RowSink } from '../session-api.ts'

export const cursorCommands: CommandTable = {
  DeclareCursorStmt: { transactional: 'inside', writes: false, run: declare },
  ClosePortalStmt: { transactional: 'itself', writes: false, run: close },
}

const cursorBinary = 0x1
const cursorScroll = 0x2
const cursorNoScroll = 0x4
const cursorHold = 0x20

function* declare(session: RoutineContext & Identity, node: any, text: string, bound?: Variables): Command {
  const name: string = node.portalname
  const held = (node.options & cursorHold) !== 0
  if (held) requireUnrestricted(session, 'create a cursor WITH HOLD')
  if (!session.block.outlastsCommand && !held)
    throw new DbError('no_active_sql_transaction', 'DECLARE CURSOR can only be used in transaction blocks')
  if (session.portals.has(name)) throw new DbError('duplicate_cursor', `cursor "${name}" already exists`)
  const scroll = (node.options & cursorScroll) !== 0 || ((node.options & cursorNoScroll) !== 0 ? false : undefined)
  const make = () => {
    const context = session.bindContext(text, bound?.parameters ?? new ParameterTypes([], false))
    const query = bindSelectNode(context, undefined, node.query, true)
    if (query.marks.length > 0 && (scroll === true || held))
      throw new DbError(
        'feature_not_supported',
        `DECLARE ${held ? 'CURSOR WITH HOLD' : 'SCROLL CURSOR'} ... FOR UPDATE is not supported`,
        { detail: `${held ? 'Holdable' : 'Scrollable'} cursors must be READ ONLY.` },
      )
    context.parameters.values = bound?.values ?? []
    return makePlan(context, withKeys(session.catalog, query), session.tables, session.tableRows)
  }
  const cursor = yield* openCursor(session, make, bound?.values ?? [], { scroll, held, text })
  session.portals.set(name, cursor)
  if ((node.options & cursorBinary) !== 0) binaryCursors.add(cursor)
  // Rows of a cursor that outlives its transaction are all read now.
  if (held) yield* cursor.readAll()
  return { tag: 'DECLARE CURSOR' }
}

function* close(session: StatementLifecycle & PreparedStatements, node: any): Command {
  session.block.requireLive()
  if (node.portalname === undefined) {
    session.portals.closeAll()
    return { tag: 'CLOSE CURSOR ALL' }
  }
  const portal = session.portals.get(node.portalname)
  if (portal === undefined) throw new DbError('invalid_cursor_name', `cursor "${node.portalname}" does not exist`)
  portal.close()
  session.portals.delete(node.portalname)
  return { tag: 'CLOSE CURSOR' }
}

export function fetchPortal(session: RoutineContext & StatementLifecycle, node: any, last: boolean): Portal {
  session.block.requireLive()
  return new FetchPortal(session, cursorNamed(session, node.portalname), node, last)
}

class FetchPortal extends PlainPortal {
  override readonly fields: readonly Field[] | undefined
  readonly #session: StatementLifecycle & Waiting
  readonly #cursor: Cursor
  readonly #node: any
  readonly #last: boolean
  #timer: Timer | undefined
  #passage: Passage | undefined
  #count = 0

  constructor(session: StatementLifecycle & Waiting, cursor: Cursor, node: any, last: boolean) {
    super()
    this.#session = session
    this.#cursor = cursor
    this.#node = node
    this.#last = last
    this.fields = node.ismove ? undefined : cursor.fields
  }

  run(sink: RowSink): Step {
    this.#timer ??= this.#session.timeout.start()
    try {
      const step = this.#advance(sink)
      if (step === END) this.#timer?.cancel()
      return step
    } catch (error) {
      this.#timer?.cancel()
      throw error
    }
  }

  #advance(sink: RowSink): Step {
    if (this.#passage === undefined) {
      const moved = this.#cursor.move(this.#node)
      if (typeof moved !== 'object') return moved
      this.#passage = moved
      this.#count = moved.left
    }
    const passage = this.#passage
    while (!this.#node.ismove && passage.left > 0) {
      const step = this.#cursor.send(sink, passage.next)
      if (step === WAIT) return WAIT
      passage.next += passage.way
      passage.left--
      if (step === YIELD) return YIELD
    }
    this.tag = `${this.#node.ismove ? 'MOVE' : 'FETCH'} ${this.#count}`
    return this.#last ? this.#session.block.finishImplicit() : END
  }

  override ready(): Promise<void> {
    return this.#session.ready()
  }
  override close(): void {
    this.#timer?.cancel()
  }
}
