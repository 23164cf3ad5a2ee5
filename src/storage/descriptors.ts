/**
 * Connections and files share the descriptors of a process: many clients can use them up for a while (EMFILE). Storage
 * waits then, where giving up would end the node.
 *
 * Not here: flushes and compactions, which are tried again as a whole (lsm/background.ts).
 */
import { DbError } from '../base/index.ts'
import { type Io, sleep } from '../io/index.ts'

const retryMs = 200

export function lacksDescriptor(error: unknown): error is DbError {
  return error instanceof DbError && error.code === 'insufficient_resources'
}

/** Repeats work that opens a file or syncs a directory until there is a descriptor for it. */
export async function whenDescriptor<T>(io: Io, work: () => Promise<T>): Promise<T> {
  for (let first = true; ; first = false) {
    try {
      return await work()
    } catch (error) {
      if (!lacksDescriptor(error)) throw error
      if (first) io.log.warn('out-of-descriptors', { error: error.message })
      await sleep(io.tasks, retryMs)
    }
  }
}
