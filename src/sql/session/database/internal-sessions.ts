/** Sessions of the node's own: what is computed for no client needs types and settings, too. */

import { getOrInsert } from '../../../base/index.ts'
import type { ClientSession, CommandContext, WorkerContext } from '../contexts.ts'
import { Session } from '../session.ts'
import { type Database, superuser } from './database.ts'

/** @param role where a table's checks, triggers or indexes may call functions: its owner, who could run anything in them. */
export function ownSession(database: Database, databaseOid: number, role: number): ClientSession {
  const user = database.catalog(databaseOid).role(role)?.name ?? ''
  return new Session(database, 0, databaseOid, role, { user, database: '', parameters: new Map(), client: '' })
}

/** Returns a session for a client's live queries. It counts as that client's, and needs an image of its settings. */
export function recordingCopy({
  database,
  processId,
  databaseOid,
  authenticated,
  options,
}: CommandContext): CommandContext {
  return new Session(database, processId, databaseOid, authenticated, { ...options, isCopy: true, recordsReads: true })
}

/** One for each database, for expressions without users' functions. */
export class OwnSessions {
  readonly #database: Database
  readonly #sessions = new Map<number, WorkerContext>()

  constructor(database: Database) {
    this.#database = database
  }

  of(database: number): WorkerContext {
    return getOrInsert(this.#sessions, database, () => {
      for (const oid of this.#sessions.keys()) if (!this.#database.knows(oid)) this.#sessions.delete(oid)
      return ownSession(this.#database, database, superuser)
    })
  }
}
