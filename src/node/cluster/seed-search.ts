/**
 * A node that was a member before looks for its cluster. Those it knew may all have other addresses by now, so it keeps
 * asking the seeds it was given, until each has answered once; who answers tells where everybody is.
 *
 * Not here: joining for the first time, and the question itself (wire/peer/join.ts).
 */
import { DbError } from '../../base/index.ts'
import type { Member } from '../../cluster/index.ts'
import { Backoff, type Io, PeriodicTask } from '../../io/index.ts'
import { askSeed, type JoinOptions, Refusal, type SeedAddress } from '../../wire/index.ts'

const firstPauseMs = 200
const longestPauseMs = 10_000

/**
 * Asks until `stop` is called or every seed has answered.
 * @param found whom a seed knows, itself included
 * @param refused a seed says that this node is none of its cluster's: no waiting changes that
 */
export function searchSeeds(
  io: Io,
  seeds: readonly SeedAddress[],
  greeting: JoinOptions,
  found: (members: readonly Member[]) => void,
  refused: (error: DbError) => void,
): PeriodicTask {
  let left = seeds
  const backoff = new Backoff(firstPauseMs, longestPauseMs, (ms) => ms / 2 + io.random.below(ms))
  const round = async (): Promise<void> => {
    for (const seed of left) {
      try {
        const { members } = await askSeed(io, seed, greeting)
        if (task.stopped) return
        left = left.filter((other) => other !== seed)
        found(members)
      } catch (error) {
        if (task.stopped) return
        if (!(error instanceof DbError)) throw error
        if (error instanceof Refusal && !error.retryable) {
          left = left.filter((other) => other !== seed)
          refused(error)
        } else io.log.debug('seed-silent', { ...seed, reason: error.message })
      }
    }
    if (left.length === 0) void task.stop()
  }
  const task = new PeriodicTask(io, 'cluster discovery', () => backoff.next(), round)
  return task.start()
}
