/**
 * A standalone transaction that is too large for one log entry writes its rows to the log in parts before it commits.
 *
 * One that mostly fills new storages, as an index build does, commits directly if its parts fit in memory: the log gets only an empty
 * entry, which orders it, and a manifest edit makes its SSTables durable. After a crash before that edit, the entry replays as empty.
 *
 * Not here: the entry that commits them (standalone-store.ts), clusters (partitions/commit/chunks.ts).
 */

import { knobs, successor } from '../base/index.ts'
import type { Parts } from '../replication/index.ts'
import { isSegment, isVacant } from '../storage/index.ts'
import { pieceBytesOf, sortedWrites } from './buffer/sorted-writes.ts'
import { UnloggedParts } from './sliced-apply.ts'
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
  let writeSetBytes = 0
  let isDirect = knobs.directCommits
  const unlogged: Uint8Array[] = []
  const inFlight: Promise<void>[] = []
  let count = 0
  const pace = (): Promise<unknown> => store.io.scheduler.pace('preparing a large commit')
  const log = async (): Promise<void> => {
    for (const part of unlogged.splice(0)) {
      for (let room = store.makeRoom(part.length); room; room = store.makeRoom(part.length)) await room
      if (transaction.ended) return
      count++
      inFlight.push(store.addPart(part, id))
      await (inFlight.length > knobs.commitPartsInFlight ? inFlight.shift() : pace())
    }
  }
  for await (const { low, high, writes: part } of sortedWrites(overlay, store)) {
    if (transaction.ended) break
    keptBytes += part.length
    if (!overlay.spilled || store.memory.used + keptBytes < store.memory.limit) kept?.push(part)
    else kept = undefined
    isDirect &&= isSegment(part)
      ? transaction.isMade(low) && (await isVacant(store.engine, { start: low, end: successor(high) }))
      : (writeSetBytes += part.length) <= pieceBytesOf(store)
    isDirect &&= kept !== undefined
    unlogged.push(part)
    await (isDirect ? pace() : log())
  }
  if (isDirect && unlogged.some(isSegment) && store.commitsDirectly)
    return { count, parts: new UnloggedParts(unlogged) }
  await log()
  return { count, parts: kept ?? store.readParts(id) }
}
