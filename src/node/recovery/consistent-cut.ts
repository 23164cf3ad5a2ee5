/**
 * Finds the newest timestamp at which no distributed transaction is torn among the surviving replicas.
 *
 * A follower may have one partition's part of a commit and lack another's. The logs name each commit's participants, and a
 * partition's log is in timestamp order, so a participant lacks a commit only if its log ends before it.
 */
import { maxTimestamp, successor, type Timestamp } from '../../base/index.ts'
import { compareKeys, type Engine, inSpan, visitAll } from '../../storage/index.ts'
import type { RecordEntry } from '../../transaction/partitions/entry.ts'
import { commitTimestampOf, type PartitionState, type Prepared } from '../../transaction/partitions/partition-state.ts'
import { type LogEvidence, readLogEvidence } from '../../transaction/partitions/recovery/log-evidence.ts'
import type { KeyRange, Source } from './key-ranges.ts'

export interface RecoveredRange extends KeyRange {
  readonly source: Source
  readonly state: PartitionState
  readonly evidence: LogEvidence
  /** The replica has every write and prepare up to this timestamp. */
  readonly frontier: Timestamp
}

export interface Cut {
  /** Later commits are discarded. `maxTimestamp` keeps all. */
  readonly at: Timestamp
  /** The commit timestamps of the distributed transactions that any survivor knows to be committed. */
  readonly commits: ReadonlyMap<number, Timestamp>
  /** The logs show every distributed commit from this timestamp on. */
  readonly checkedFrom: Timestamp
  /** Why the result is known or likely to have partial transactions. */
  readonly inconsistency: string | undefined
}

export async function examineRange(range: KeyRange, source: Source): Promise<RecoveredRange> {
  const { survivor, replica } = source
  const state = survivor.machine.state(replica)
  const evidence = await readLogEvidence(survivor.log, replica, state)
  for (const prepared of state.prepared.values()) {
    if (!(await hasInstalled(survivor.engine, prepared))) continue
    const { transaction, timestamp, anchor, firstKey, staging } = prepared
    evidence.anchors.set(transaction, anchor)
    evidence.commits.set(transaction, timestamp)
    if (compareKeys(firstKey, anchor) === 0)
      evidence.records.set(transaction, { transaction, timestamp, anchor, participants: staging!.participants })
  }
  let frontier = evidence.last
  // An attached partition's newest writes are in its carrier's log.
  if (frontier === 0 || replica.isAttached)
    await visitAll(survivor.engine.cursor(range, maxTimestamp, { deletions: true }), (_key, _value, timestamp) => {
      frontier = Math.max(frontier, timestamp)
    })
  return { ...range, source, state, evidence, frontier }
}

/** Whether a staged prepare's rows are in the store, which proves that its transaction has committed. */
async function hasInstalled(engine: Engine, { staging, isInstalled, firstKey, timestamp }: Prepared): Promise<boolean> {
  if (isInstalled || staging?.validTo !== timestamp) return isInstalled
  let newest = 0
  const cursor = engine.cursor({ start: firstKey, end: successor(firstKey) }, maxTimestamp, { deletions: true })
  await visitAll(cursor, (_key, _value, at) => {
    newest = at
  })
  return newest === timestamp
}

export function findCut(ranges: readonly RecoveredRange[]): Cut {
  const commits = new Map(ranges.flatMap(({ evidence }) => [...evidence.commits]))
  const records = new Map(ranges.flatMap(({ evidence }) => [...evidence.records]))
  for (const record of stagedCommits(ranges)) {
    commits.set(record.transaction, record.timestamp)
    records.set(record.transaction, record)
  }
  const checkedFrom = Math.max(
    0,
    ...ranges.filter(lacksOlderLog).map((range) => range.evidence.first || range.frontier),
  )
  const collected = Math.max(...ranges.map(({ source }) => source.survivor.engine.collectedBefore))
  let at = maxTimestamp
  let inconsistency: string | undefined
  for (const [{ frontier, source }, torn] of findTorn(ranges, commits, records, checkedFrom)) {
    at = Math.min(at, torn - 1)
    if (frontier >= checkedFrom) continue
    // It may also lack commits that the other logs no longer show.
    if (frontier > collected) at = Math.min(at, frontier)
    else inconsistency = `partition ${source.replica.partition.id} is further behind than the other logs reach`
  }
  if (at >= collected) return { at, commits, checkedFrom, inconsistency }
  inconsistency = 'some replicas are further behind than the MVCC history of the others reaches'
  return { at: maxTimestamp, commits, checkedFrom, inconsistency }
}

/** The parallel commits that are staged on all their partitions. They have committed, although they have no record yet. */
function stagedCommits(ranges: readonly RecoveredRange[]): RecordEntry[] {
  const prepared = ranges.flatMap(({ state }) => [...state.prepared.values()])
  return prepared.flatMap(({ transaction, anchor, staging, firstKey }) => {
    if (staging === undefined || compareKeys(firstKey, anchor) !== 0) return []
    const { participants } = staging
    const shares = [anchor, ...participants].map((key) =>
      ranges.find((range) => inSpan(range, key))?.state.validityOf(transaction, key),
    )
    const timestamp = shares.every((share) => share !== undefined) ? commitTimestampOf(shares) : 0
    return timestamp === 0 ? [] : { transaction, timestamp, anchor, participants }
  })
}

/** Whether the log was truncated, merged or replaced by a snapshot. A partition's first stream has its id. */
function lacksOlderLog({ source: { survivor, replica }, evidence }: RecoveredRange): boolean {
  const { stream, partition, state } = replica
  return evidence.merged || stream !== partition.id || survivor.log.firstIndex(stream) > state.baseIndex + 1
}

/**
 * Returns the outcome of a transaction with this prepare or commit timestamp, if the replica knows it.
 * A record or fence that arrives after a commit was forgotten is noted as an abort, which proves nothing.
 */
function outcomeAt({ state, source }: RecoveredRange, transaction: number, at: Timestamp): Timestamp | undefined {
  const outcome = state.outcome(transaction)
  if (outcome !== 0 || at > state.recent.commitMark) return outcome
  return source.survivor.machine.abortedPrepares!.has(transaction) ? 0 : undefined
}

/** Returns the ranges that are behind, each with the first commit that it may lack. */
function findTorn(
  ranges: readonly RecoveredRange[],
  commits: Cut['commits'],
  records: ReadonlyMap<number, RecordEntry>,
  checkedFrom: Timestamp,
): Map<RecoveredRange, Timestamp> {
  const anchors = new Map(ranges.flatMap(({ evidence }) => [...evidence.anchors]))
  const rangeOf = (key: Uint8Array) => ranges.find((range) => inSpan(range, key))
  const torn = new Map<RecoveredRange, Timestamp>()
  const note = (range: RecoveredRange, at: Timestamp) => torn.set(range, Math.min(at, torn.get(range) ?? at))
  for (const [transaction, timestamp] of commits) {
    const record = records.get(transaction)
    const keys = record ? [record.anchor, ...record.participants] : [anchors.get(transaction)]
    for (const range of keys.map((key) => key && rangeOf(key))) {
      if (range === undefined) continue
      const outcome = outcomeAt(range, transaction, timestamp)
      // Without the record the other participants are unknown, so a prepared anchor proves nothing.
      const isWhole = range.state.prepared.has(transaction)
        ? record !== undefined
        : (outcome ?? (range.frontier >= timestamp ? timestamp : 0)) > 0
      if (!isWhole) note(range, timestamp)
    }
  }
  // A partition that has detached without a shared write shows that the write was in an uncommitted tail.
  const byPartition = new Map(ranges.map((range) => [range.source.replica.partition.id, range]))
  for (const { partition, attachIndex, index, timestamp } of ranges.flatMap(({ evidence }) => evidence.carried)) {
    const range = byPartition.get(partition)
    if (index > (range?.evidence.handedBack.get(attachIndex) ?? index)) note(range!, timestamp)
  }
  for (const range of ranges)
    for (const { transaction, timestamp, anchor } of range.state.prepared.values()) {
      const deciding = rangeOf(anchor)
      const isUncommitted =
        deciding && (deciding.state.prepared.has(transaction) || outcomeAt(deciding, transaction, timestamp) === 0)
      const isKnown = commits.has(transaction) || isUncommitted
      // Its outcome may have left the logs.
      if (!isKnown && timestamp < checkedFrom) note(range, timestamp)
    }
  return torn
}
