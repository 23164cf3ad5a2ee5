/**
 * A standalone transaction that is too large for one log entry writes its rows to the log in parts before it commits.
 *
 * Not here: the entry that commits them (standalone-store.ts), clusters (partitions/commit/chunks.ts).
 */

import { knobs } from '../base/index.ts'
import type { Parts } from '../replication/index.ts'
import { sortedWrites } from './buffer/sorted-writes.ts'
import type { StandaloneTransaction } from './standalone-transaction.ts'

export interface PreparedParts {
  /** The number of parts in the log. */
  readonly count: number
  readonly parts: Parts
}

/** Resolves when the log has taken all parts that it needs, or the transaction has ended. Throws disk_full. */
export async function addParts(transaction: StandaloneTransaction): Promise<PreparedParts> {
  const { store, overlay, id } = transaction
  // While the parts fit in memory, they need not be read from the log to apply them.
  let kept: Uint8Array[] | undefined = []
  let keptBytes = 0
  const inFlight: Promise<void>[] = []
  let count = 0
  for await (const { writes: part } of sortedWrites(overlay, store)) {
    for (let room = store.makeRoom(part.length); room; room = store.makeRoom(part.length)) await room
    if (transaction.ended) break
    keptBytes += part.length
    if (!overlay.spilled || store.memory.used + keptBytes < store.memory.limit) kept?.push(part)
    else kept = undefined
    count++
    inFlight.push(store.addPart(part, id))
    if (inFlight.length > knobs.commitPartsInFlight) await inFlight.shift()
    else await store.io.scheduler.pace('preparing a large commit')
  }
  return { count, parts: kept ?? store.readParts(id) }
}
