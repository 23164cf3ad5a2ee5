/** Runs the node's own SQL work in the scheduler's background class. */
import { knobs, type Step, WAIT } from '../../../base/index.ts'
import type { Io } from '../../../io/index.ts'
import type { WorkerContext } from '../contexts.ts'
import { asOwner } from '../restricted.ts'
import type { Database } from './database.ts'
import { ownSession } from './internal-sessions.ts'
import { within } from './within.ts'

export interface Background {
  readonly database: Database
  readonly databaseOid: number
  /** For the stall detector. */
  readonly name: string
  /** True when the work is to be left as it is. */
  readonly stopped: () => boolean
}

/** Runs the work as a restricted operation of the role, in its own READ COMMITTED transaction. Resolves to undefined if it was stopped. */
export async function inBackground<T>(
  { database, databaseOid, name, stopped }: Background,
  role: number,
  work: (session: WorkerContext) => Generator<Step, T, void>,
): Promise<T | undefined> {
  const session = ownSession(database, databaseOid, role)
  const { task } = session
  session.latestStatement.text = name
  const steps = asOwner(session, role, () => work(session))
  try {
    Object.assign(session.transaction(), { isolation: 'read committed', readOnly: false })
    session.startStatement()
    task.resume()
    while (!stopped()) {
      const result = steps.next()
      if (result.done) {
        while (session.block.commit() === WAIT) await task.wait(session.ready())
        return result.value
      }
      await (result.value === WAIT ? task.wait(session.ready()) : task.yield())
    }
    return undefined
  } finally {
    steps.return(undefined as T)
    session.close()
    task.finish()
  }
}

/** Runs the work of many objects one at a time. Work that outlasts its turn goes on beside the others, so it stalls none. */
export class Turns {
  readonly #io: Io
  readonly #running = new Map<number, Promise<void>>()

  constructor(io: Io) {
    this.#io = io
  }

  /** Does nothing while the object's earlier work is running. `work` must not reject. */
  async take(oid: number, work: () => Promise<void>): Promise<void> {
    if (this.#running.has(oid)) return
    const running = work().finally(() => this.#running.delete(oid))
    this.#running.set(oid, running)
    await within(this.#io, knobs.backgroundTurnMs, running)
  }

  async join(): Promise<void> {
    await Promise.all(this.#running.values())
  }
}
