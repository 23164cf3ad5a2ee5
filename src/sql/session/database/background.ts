/** Work of the node's own, in slices with rests between them: clients' statements come first. */
import { type Step, WAIT } from '../../../base/index.ts'
import type { Session } from '../session.ts'
import type { Database } from './database.ts'
import { ownSession } from './internal-sessions.ts'

export interface Background {
  readonly database: Database
  readonly databaseOid: number
  /** Between slices; 0: others only have their turn. */
  readonly restMs: number
  /** True when the work is to be left as it is. */
  readonly stopped: () => boolean
}

/** Does the work in a transaction of its own, as the role. Resolves to its result, or undefined when it was stopped. */
export async function inBackground<T>(
  { database, databaseOid, restMs, stopped }: Background,
  role: number,
  work: (session: Session) => Generator<Step, T, void>,
): Promise<T | undefined> {
  const { tasks } = database.io
  const session = ownSession(database, databaseOid, role)
  const steps = work(session)
  try {
    session.startStatement()
    while (!stopped()) {
      const result = steps.next()
      if (result.done) {
        while (session.commit() === WAIT) await session.ready()
        return result.value
      }
      if (result.value === WAIT) await session.ready()
      else if (restMs === 0) await tasks.yield()
      else await new Promise<void>((resolve) => tasks.after(restMs, resolve))
    }
    steps.return(undefined as T)
    return undefined
  } finally {
    session.close()
  }
}
