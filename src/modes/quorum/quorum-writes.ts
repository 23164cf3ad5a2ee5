/** The entries of a transaction's write buffer for quorum tables. */
import {
  type Consistency,
  consistencyLevels,
  decodeRecord,
  encodeRecord,
  keyName,
  type Mutation,
  mergeRecords,
  mutationBytes,
  type RowRecord,
  stamped,
  tableOf,
} from '../../replication/quorum/index.ts'
import type { BufferedWrite, WriteCodec } from '../write-buffer.ts'

export interface QuorumWrite extends BufferedWrite {
  /** The storage id. */
  readonly table: number
  readonly mutation: Mutation
  readonly level: Consistency
  /** The owner cells that the policies have tested (policy-guards.ts). Empty if there are none. */
  readonly tested: Uint8Array
  /** Whether they came from the replicas, and not from an earlier write of the transaction. */
  readonly testedStored: boolean
}

/** Above every real timestamp. */
const uncommitted = 2 ** 52
/** The heap that the objects of one mutation, or of one of its parts, take. */
const overheadBytes = 400

export const quorumWriteCodec: WriteCodec<QuorumWrite> = {
  heapBytes: ({ mutation, tested }) =>
    mutationBytes(mutation) + tested.length + overheadBytes * (1 + mutation.draft.parts.length),
  encode({ mutation, statement, level, tested, testedStored }, out) {
    out.block(mutation.key)
    out.block(encodeRecord(mutation.draft))
    out.varint(statement)
    out.u8(consistencyLevels.indexOf(level))
    out.block(tested)
    out.u8(Number(testedStored))
  },
  decode(read, position) {
    const key = read.block()
    return {
      table: tableOf(key),
      key: keyName(key),
      position,
      mutation: { key, draft: decodeRecord(read.block()) },
      statement: read.varint(),
      level: consistencyLevels[read.u8()],
      tested: read.block(),
      testedStored: read.flag(),
    }
  },
}

/** Applies the transaction's own writes of a row, as its newest. */
export function withWrites(record: RowRecord, writes: readonly QuorumWrite[]): RowRecord {
  let merged = record
  for (const { mutation, position } of writes)
    merged = mergeRecords(merged, stamped(mutation, { timestamp: uncommitted + position, writer: 0 }))
  return merged
}
