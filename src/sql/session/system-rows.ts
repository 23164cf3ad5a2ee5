/** A session's cached rows of system relations, by oid. */

import { knobs } from '../../base/index.ts'
import type { RowReader } from '../catalog/system-schema.ts'
import type { QueryContext } from './contexts.ts'

export class SystemRows extends Map<number, RowReader> {
  readonly #session: QueryContext
  #version = -1
  #role = 0

  constructor(session: QueryContext) {
    super()
    this.#session = session
  }

  /** Each session's rows are as large as the catalog, so only the latest readers keep theirs. */
  override set(oid: number, rows: RowReader): this {
    const holders = this.#session.database.systemRowHolders
    holders.delete(this)
    holders.add(this)
    for (const holder of holders)
      if (
        holders.size > knobs.maxSystemRowSessions &&
        (holder.#session.running === undefined || holder.#session.closed) &&
        holders.delete(holder)
      )
        holder.clear()
    return super.set(oid, rows)
  }

  /** Clearing an empty map would allocate. */
  override clear(): void {
    if (this.size > 0) super.clear()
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
