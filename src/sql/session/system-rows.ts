/** A session's cached rows of system relations, by oid. */
import type { Value } from '../types/type.ts'
import type { StatementContext } from './contexts.ts'

export class SystemRows extends Map<number, readonly (readonly Value[])[]> {
  readonly #session: StatementContext
  #version = -1
  #role = 0

  constructor(session: StatementContext) {
    super()
    this.#session = session
  }

  /** Drops the rows if the catalog or the role has changed. */
  refresh(): void {
    const { catalog, role, catalogWriter } = this.#session
    const hasChanges = catalogWriter.changes.length > 0
    if (catalog.version === this.#version && role === this.#role && !hasChanges) return
    this.clear()
    this.#version = hasChanges ? -1 : catalog.version
    this.#role = role
  }
}
