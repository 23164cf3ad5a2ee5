/** Reads from a replica's log and state which distributed transactions it took part in, for recovery after quorum loss. */
import type { Timestamp } from '../../../base/index.ts'
import { WriteSetReader } from '../../../encoding/index.ts'
import {
  decodeSharedWrite,
  decodeSharingStep,
  kindSharedWrite,
  kindSharing,
  mergeCommitOf,
  type PartitionReplica,
} from '../../../replication/index.ts'
import type { CommitLog } from '../../../storage/index.ts'
import {
  anchorEntry,
  decodeEntry,
  decodePrepare,
  isPrepare,
  keysOf,
  kindForget,
  kindRecord,
  kindResolve,
  kindSettle,
  kindWrite,
  type RecordEntry,
  recordEntry,
  resolveEntry,
  settleEntry,
  writeHeader,
} from '../entry.ts'
import type { PartitionState } from '../partition-state.ts'

export interface LogEvidence {
  /** Of the first and last write or prepare in the log, which has them in timestamp order. 0 if it has none. */
  first: Timestamp
  last: Timestamp
  /** The partition absorbed another, whose log is gone. `first` is then the time of the merge. */
  merged: boolean
  /** The anchor key of each transaction that was prepared here. */
  readonly anchors: Map<number, Uint8Array>
  readonly commits: Map<number, Timestamp>
  readonly records: Map<number, RecordEntry>
  /** The rows of attached partitions in this log's shared writes. */
  readonly carried: { partition: number; attachIndex: number; index: number; timestamp: Timestamp }[]
  /** By the index of an attach entry: the carrier's index of the last commit before the partition detached. */
  readonly handedBack: Map<number, number>
}

/** The replica must have applied its whole log. */
export async function readLogEvidence(
  log: CommitLog,
  { stream }: PartitionReplica,
  state: PartitionState,
): Promise<LogEvidence> {
  const evidence: LogEvidence = {
    first: 0,
    last: 0,
    merged: false,
    anchors: new Map(),
    commits: new Map(),
    records: new Map(),
    carried: [],
    handedBack: new Map(),
  }
  const noteWrites = (set: Uint8Array): void => {
    const { timestamp } = new WriteSetReader(set)
    evidence.first ||= timestamp
    evidence.last = Math.max(evidence.last, timestamp)
  }
  const noteShared = (transaction: number, payload: Uint8Array): void => {
    const parts = decodeSharedWrite(payload)
    const [anchor, ...participants] = parts.map(({ set }) => new Uint8Array(keysOf(set, 0).first))
    const { timestamp } = new WriteSetReader(parts[0].set)
    evidence.records.set(transaction, { transaction, timestamp, anchor, participants })
    evidence.commits.set(transaction, timestamp)
  }
  let attachedAt = 0
  const records: RecordEntry[] = []
  /** Only the record of a commit is deleted. */
  const deleted = new Set<number>()
  /** Of the staged transactions that are anchored here. */
  const participantsOf = new Map<number, readonly Uint8Array[]>()
  const [from, to] = [Math.max(1, log.firstIndex(stream)), log.lastIndex(stream)]
  if (from <= to)
    await log.read(stream, from, to, ({ payload, transactionId, index }) => {
      const merge = mergeCommitOf(payload)
      const step = payload[0] === kindSharing ? decodeSharingStep(payload) : undefined
      if (payload[0] === kindSharedWrite) {
        noteShared(transactionId, payload)
        const parts = decodeSharedWrite(payload)
        noteWrites(parts[0].set)
        for (const { partition, attachIndex } of parts)
          if (attachIndex > 0) evidence.carried.push({ partition, attachIndex, index, timestamp: evidence.last })
      } else if (step?.step === 'attach') attachedAt = index
      else if (step?.step === 'detach') {
        for (const commit of step.commits) noteShared(commit.transaction, commit.payload)
        evidence.last = Math.max(evidence.last, step.timestamp)
        evidence.handedBack.set(attachedAt, step.commits.at(-1)?.index ?? step.checkpoint)
        attachedAt = 0
      } else if (merge !== undefined) {
        evidence.merged = true
        evidence.first = evidence.last = merge.timestamp
      } else if (payload[0] === kindWrite) noteWrites(payload.subarray(writeHeader))
      else if (payload[0] === kindRecord) records.push(decodeEntry(recordEntry, new Uint8Array(payload)))
      else if (payload[0] === kindForget) deleted.add(decodeEntry(anchorEntry, payload).transaction)
      else if (isPrepare(payload)) {
        const { transaction, anchor, staging, writes } = decodePrepare(payload)
        evidence.anchors.set(transaction, new Uint8Array(anchor))
        const participants = staging?.participants.map((key) => new Uint8Array(key))
        if (participants?.length) participantsOf.set(transaction, participants)
        noteWrites(writes)
      } else if (payload[0] === kindSettle) {
        for (const { transaction, timestamp } of decodeEntry(settleEntry, payload).settled) {
          evidence.commits.set(transaction, timestamp)
          const [anchor, participants] = [evidence.anchors.get(transaction), participantsOf.get(transaction)]
          if (participants) evidence.records.set(transaction, { transaction, timestamp, anchor: anchor!, participants })
        }
      } else if (payload[0] === kindResolve) {
        const { transaction, timestamp } = decodeEntry(resolveEntry, payload)
        if (timestamp > 0) evidence.commits.set(transaction, timestamp)
      }
    })
  for (const record of [...records, ...state.records.values()]) {
    const { transaction, timestamp } = record
    // A fence may have aborted the transaction before its record arrived.
    if (timestamp === 0 || (state.outcome(transaction) === 0 && !deleted.has(transaction))) continue
    evidence.records.set(transaction, record)
    evidence.commits.set(transaction, timestamp)
  }
  return evidence
}
