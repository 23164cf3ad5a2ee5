/**
 * Cursors of a running routine. A variable holds a cursor's name; the cursor is the session's, which the client and other
 * routines can read from as well.
 *
 * Not here: reading (session/portals/cursor.ts), syntax (cursor-clauses.ts).
 */
import { DbError, WAIT } from '../../base/index.ts'
import { noteCommand, requireFinalRun } from '../execute/speculation.ts'
import type { RoutineContext } from '../session/contexts.ts'
import { type Cursor, cursorNamed } from '../session/portals/cursor.ts'
import { textOid } from '../types/oids.ts'
import type { Value } from '../types/type.ts'
import type { Frame } from './frame.ts'
import type { Running } from './queries.ts'

/** The row that a cursor has come to, and how many it has passed. */
export interface Fetched {
  readonly cursor: Cursor
  readonly row: readonly Value[] | undefined
  readonly count: number
}

export class Cursors {
  readonly #session: RoutineContext
  readonly #frame: Frame

  constructor(session: RoutineContext, frame: Frame) {
    this.#session = session
    this.#frame = frame
  }

  /** Opens what `make` gives under the name that the variable holds, or a new one. Raises duplicate_cursor. */
  *open(variable: string, make: () => Running<Cursor>): Running<Cursor> {
    requireFinalRun(this.#session.block.tx)
    noteCommand(this.#session)
    const { portals } = this.#session
    const frame = this.#frame
    const at = frame.at(variable)
    const given = frame.values[at]
    if (given !== null && portals.has(given)) throw new DbError('duplicate_cursor', `cursor "${given}" already in use`)
    const cursor = yield* make()
    const name = given ?? portals.freshName()
    portals.set(name, cursor)
    if (given === null) frame.set(at, name, frame.typeOf(textOid))
    return cursor
  }

  *read(variable: string, direction: string, howMany: number): Running<Fetched> {
    const cursor = cursorNamed(this.#session, this.#name(variable))
    let passage = cursor.move({ direction, howMany })
    while (typeof passage !== 'object') {
      yield passage
      passage = cursor.move({ direction, howMany })
    }
    const { left, next } = passage
    if (left === 0) return { cursor, row: undefined, count: 0 }
    let row = cursor.row(next)
    while (row === undefined) {
      yield WAIT
      row = cursor.row(next)
    }
    return { cursor, row: row.slice(0, cursor.fields!.length), count: left }
  }

  close(variable: string): void {
    const name = this.#name(variable)
    cursorNamed(this.#session, name).close()
    this.#session.portals.delete(name)
  }

  #name(variable: string): string {
    requireFinalRun(this.#session.block.tx)
    noteCommand(this.#session)
    const name = this.#frame.values[this.#frame.at(variable)]
    if (name === null) throw new DbError('null_value_not_allowed', `cursor variable "${variable}" is null`)
    return name
  }
}
