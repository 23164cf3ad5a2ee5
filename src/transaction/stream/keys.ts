/** The keys of stream replication's own storage (docs/formats/streams.md), and its JSON records. */
import { DbError, storageIds } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Span } from '../../storage/index.ts'
import { latestValue } from '../reads.ts'
import { readForUpdate } from '../transact.ts'
import type { Transaction } from '../transaction.ts'

export const streamSpaces = {
  logState: 1,
  positions: 2,
  tables: 3,
  members: 4,
  outbox: 5,
  log: 6,
  inbox: 7,
  quarantine: 8,
} as const

export function streamKey(space: number, first?: number, second = 0): Uint8Array {
  const key = new Uint8Array(first === undefined ? 5 : 17)
  scratch.reset()
  scratch.u32(storageIds.streams)
  scratch.u8(space)
  scratch.i64(first ?? 0)
  scratch.u32(second)
  for (let i = 0; i < key.length; i++) key[i] = scratch.buffer[i]
  return key
}

const scratch = new ByteWriter(32)

export function streamSpan(space: number, start = streamKey(space)): Span {
  return { start, end: streamKey(space + 1) }
}

export async function readRecord<T>(tx: Transaction, space: number): Promise<T | undefined> {
  const bytes = await latestValue(tx, streamKey(space))
  return bytes && JSON.parse(Buffer.from(bytes).toString())
}

export function writeRecord(tx: Transaction, space: number, record: unknown): void {
  tx.put(streamKey(space), Buffer.from(JSON.stringify(record)))
}

/** Compare-and-set, which fences a node that has lost the lease. Throws object_in_use. */
export async function replaceRecord(tx: Transaction, space: number, before: unknown, after: unknown): Promise<void> {
  const stored = await readForUpdate(tx, streamKey(space))
  if ((stored && Buffer.from(stored).toString()) !== JSON.stringify(before))
    throw new DbError('object_in_use', 'another node has taken over stream replication')
  writeRecord(tx, space, after)
}
