/**
 * A standalone transaction that is too large for one log entry writes its rows to the log in parts before it commits.
 *
 * Not here: the entry that commits them (standalone-store.ts), clusters (partitions/chunks.ts).
 */
import type { Parts } from '../replication/index.ts'
import { sortedWrites } from './buffer/sorted-writes.ts'
import type { StandaloneTransaction } from './standalone-transaction.ts'

const maxPartsInFlight = 16

export interface LoggedParts {
  readonly count: number
  readonly parts: Parts
}

/** Resolves when the log has taken all parts, or the transaction has ended. Throws disk_full. */
export async function addParts(transaction: StandaloneTransaction): Promise<LoggedParts> {
  const { store, overlay, id } = transaction
  const kept: Uint8Array[] = []
  const inFlight: Promise<void>[] = []
  let count = 0
  for await (const part of partsOf(transaction)) {
    for (let room = store.makeRoom(part.length); room; room = store.makeRoom(part.length)) await room
    if (transaction.ended) break
    count++
    if (!overlay.spilled) kept.push(part)
    inFlight.push(store.addPart(part, id))
    await (inFlight.length > maxPartsInFlight ? inFlight.shift() : store.io.tasks.yield())
  }
  return { count, parts: overlay.spilled ? partsOf(transaction) : kept }
}

async function* partsOf(transaction: StandaloneTransaction): AsyncGenerator<Uint8Array> {
  const { store, overlay } = transaction
  try {
    for await (const { writes } of sortedWrites(overlay, store.io.tasks, store.largeBytes / 4)) yield writes
  } catch (error) {
    if (!transaction.committing) throw error
    // The commit is in the log, and the next start applies it from there.
    store.io.fatal('reading a spilled write set failed', error)
  }
}
