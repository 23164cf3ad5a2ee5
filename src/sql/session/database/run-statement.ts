/** Runs SQL text in one of the node's own sessions. */
import { END, WAIT } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import type { WorkerContext } from '../contexts.ts'

/**
 * Returns the first column of the statement's last row.
 * @param name for the stall detector
 */
export async function runStatement(session: WorkerContext, text: string, name: string): Promise<Value | undefined> {
  const portal = session.script(text).next()!
  const slot = portal.fields?.[0].slot ?? 0
  let value: Value | undefined
  const row = (registers: readonly Value[]): boolean => {
    value = registers[slot]
    return true
  }
  try {
    const sink = { row, copyOut: () => true }
    for (let step = portal.run(sink, 0); step !== END; step = portal.run(sink, 0))
      await (step === WAIT ? portal.ready() : session.database.io.scheduler.pace(name))
    return value
  } finally {
    portal.close()
  }
}
