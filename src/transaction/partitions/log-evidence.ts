/** Reads from a replica's log and state which distributed transactions it took part in, for recovery after quorum loss. */
import type { Timestamp } from '../../base/index.ts'
import { WriteSetReader } from '../../encoding/index.ts'
import { mergeCommitOf, type PartitionReplica } from '../../replication/index.ts'
import type { CommitLog } from '../../storage/index.ts'
import {
  anchorEntry,
  decodeEntry,
  decodePrepare,
  isPrepare,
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
} from './entry.ts'
import type { PartitionState } from './partition-state.ts'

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
  }
  const noteWrites = (set: Uint8Array): void => {
    const { timestamp } = new WriteSetReader(set)
    evidence.first ||= timestamp
    evidence.last = Math.max(evidence.last, timestamp)
  }
  const records: RecordEntry[] = []
  /** Only the record of a commit is deleted. */
  const deleted = new Set<number>()
  /** Of the staged transactions that are anchored here. */
  const participantsOf = new Map<number, readonly Uint8Array[]>()
  const [from, to] = [Math.max(1, log.firstIndex(stream)), log.lastIndex(stream)]
  if (from <= to)
    await log.read(stream, from, to, ({ payload }) => {
      const merge = mergeCommitOf(payload)
      if (merge !== undefined) {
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
