/**
 * Converts a standalone directory into that of a cluster's first node. No row is rewritten.
 *
 *   replay the standalone log ─► flush to SSTables ─► write NODE ─► create the first partition over the existing keys
 *
 * Writing NODE (cluster.ts) is the commit point: before it the directory is still a valid standalone one, and after it
 * each start repeats the remaining step. Other nodes receive the data as Raft snapshots.
 */
import { readPosition } from '../../backup/standby/position.ts'
import { logStreams } from '../../base/index.ts'
import { firstUnusedOid } from '../../database/index.ts'
import type { Io } from '../../io/index.ts'
import type { CommitLog, Engine } from '../../storage/index.ts'
import { recoverStandalone } from '../store/store.ts'

/** A standby cluster's identifiers start at a multiple of this, and leave its primary at least as many. */
export const standbyIdentifierStep = 2 ** 26

/** Leaves no standalone log entry to replay. Returns the first object id that the cluster may allocate. Idempotent. */
export async function prepareConversion(io: Io, log: CommitLog, engine: Engine, isStandby = false): Promise<number> {
  const { store, replica } = await recoverStandalone(io, log, engine)
  let firstOid = await firstUnusedOid(store)
  if (isStandby) {
    const highest = Math.max(firstOid, (await readPosition(store)).highestStorage)
    firstOid = (Math.floor(highest / standbyIdentifierStep) + 2) * standbyIdentifierStep
  }
  await replica.close()
  await engine.flush()
  io.log.info('converting-to-cluster', { firstOid })
  return firstOid
}

/** The parts of standalone commits are all flushed, and would otherwise pin their log segments. */
export function releaseStandaloneLog(log: CommitLog): void {
  const last = log.lastIndex(logStreams.commitParts)
  if (last > 0) log.release(logStreams.commitParts, last)
}
