/** Divides the keyspace among the surviving replicas, which may disagree about splits. */
import { covers, firstKey, type PartitionReplica } from '../../replication/index.ts'
import { compareKeys, type Span } from '../../storage/index.ts'
import type { Survivor } from './survivor.ts'

export interface Source {
  readonly survivor: Survivor
  readonly replica: PartitionReplica
}

export interface KeyRange extends Span {
  /** Undefined if no replica of the range survived. */
  readonly source: Source | undefined
}

/** Returns adjacent ranges that cover the keyspace, each with its most recent replica. */
export function chooseRanges(survivors: readonly Survivor[]): KeyRange[] {
  const all = survivors.flatMap((survivor) => survivor.replicas.map((replica) => ({ survivor, replica })))
  const groups = Map.groupBy(all, ({ replica }) => replica.partition.id)
  for (const group of groups.values()) group.sort(byRecency)
  const newest = [...groups.values()].map((group) => besideCarrier(group, groups))
  const candidates = newest
    .filter((source) => !newest.some((other) => undoesSplit(other, source)))
    .sort((a, b) => b.replica.partition.generation - a.replica.partition.generation)
  const bounds = candidates.flatMap(({ replica: { partition } }) => [partition.start, partition.end ?? firstKey])
  const ranges: KeyRange[] = []
  for (const start of [firstKey, ...bounds].sort(compareKeys)) {
    const source = candidates.find(({ replica }) => covers(replica.partition, start))
    const last = ranges.at(-1)
    if (last !== undefined && last.source === source) continue
    if (last !== undefined) ranges[ranges.length - 1] = { ...last, end: start }
    ranges.push({ start, end: undefined, source })
  }
  return ranges
}

/** Returns a group's most recent replica. An attached one has only the rows of its own node's carrier, so the two are taken together. */
function besideCarrier(group: readonly Source[], groups: ReadonlyMap<number, readonly Source[]>): Source {
  const { attachment } = group[0].replica.state
  const carrier = attachment && groups.get(attachment.carrier)?.[0]
  const isBeside = ({ survivor, replica }: Source): boolean =>
    survivor === carrier?.survivor && replica.applied >= attachment!.index
  return group.find(isBeside) ?? group[0]
}

/** Raft's order of logs, the most recent first. */
function byRecency({ replica: a }: Source, { replica: b }: Source): number {
  const termOf = ({ window, applied }: PartitionReplica): number => window.term(applied) ?? 0
  return termOf(b) - termOf(a) || b.applied - a.applied
}

/** Whether `child` came from a split in an uncommitted tail, which the more recent log of its parent lacks. */
function undoesSplit(parent: Source, child: Source): boolean {
  const { partition } = parent.replica
  const own = child.survivor.replicas.find((replica) => replica.partition.id === partition.id)
  const { start } = child.replica.partition
  return own !== undefined && covers(partition, start) && !covers(own.partition, start)
}
